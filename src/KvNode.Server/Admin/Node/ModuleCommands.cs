using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;

namespace KvNode.Server.Admin;

/// <summary>MODULE: tools ask which modules there are before they use a server.</summary>
internal static class ModuleCommands
{
    // Clients choose what they send by it: 2.10.0.
    private const int Version = 21000;

    private static readonly (string Name, AclCategories Category, string UsedBy, string Uses)[] Modules =
    [
        ("ReJSON", AclCategories.Json, "search", ""),
        ("search", AclCategories.Search, "", "ReJSON"),
    ];

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("MODULE", "server", "The modules of Redis whose commands are built in.")
        {
            Since = "4.0.0",
            Subcommands =
            [
                new LocalCommand("MODULE|LIST", 2, CommandFlags.Admin | CommandFlags.NoScript, "server",
                    "Names ReJSON and search, whose commands are built in.", List)
                {
                    Tips = ["nondeterministic_output_order"],
                },
                CommandHelp.Row("MODULE", "server", "5.0.0"),
            ],
        },
    ];

    /// <summary>The category of a module's commands; none for any other name.</summary>
    public static AclCategories CategoryOf(string name) => Array.Find(Modules, module => module.Name == name).Category;

    /// <summary>Redis's exporter reads the members of a line by position.</summary>
    public static void WriteInfo(InfoFields to)
    {
        foreach (var (name, _, usedBy, uses) in Modules)
        {
            to.Add("module", $"name={name},ver={Version},api=1,filters=0,usedby=[{usedBy}],using=[{uses}],options=[handle-io-errors]");
        }
    }

    private static void List(ref LocalContext cx)
    {
        cx.Reply.ArrayHeader(Modules.Length);
        foreach (var (name, _, _, _) in Modules)
        {
            cx.Reply.MapHeader(4);
            cx.Reply.Pair("name"u8, name);
            cx.Reply.Bulk("ver"u8);
            cx.Reply.Integer(Version);
            cx.Reply.Pair("path"u8, "");
            cx.Reply.Bulk("args"u8);
            cx.Reply.ArrayHeader(0);
        }
    }
}
