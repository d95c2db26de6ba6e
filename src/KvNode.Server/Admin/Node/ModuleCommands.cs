using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;

namespace KvNode.Server.Admin;

/// <summary>MODULE: tools ask which modules there are before they use a server.</summary>
internal static class ModuleCommands
{
    // Clients choose what they send by the version: 21000 is 2.10.0.
    private static readonly (string Name, int Version, AclCategories Category, string UsedBy, string Uses)[] Modules =
    [
        ("ReJSON", 21000, AclCategories.Json, "search", ""),
        ("search", 21000, AclCategories.Search, "", "ReJSON"),
        ("bf", 20800, AclCategories.Bloom, "", ""),
        ("timeseries", 11200, AclCategories.TimeSeries, "", ""),
    ];

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("MODULE", "server", "The modules of Redis whose commands are built in.")
        {
            Since = "4.0.0",
            Subcommands =
            [
                new LocalCommand("MODULE|LIST", 2, CommandFlags.Admin | CommandFlags.NoScript, "server",
                    "Names ReJSON, search, bf and timeseries, whose commands are built in.", List)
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
        foreach (var (name, version, _, usedBy, uses) in Modules)
        {
            to.Add("module", $"name={name},ver={version},api=1,filters=0,usedby=[{usedBy}],using=[{uses}],options=[handle-io-errors]");
        }
    }

    private static void List(ref LocalContext cx)
    {
        cx.Reply.ArrayHeader(Modules.Length);
        foreach (var (name, version, _, _, _) in Modules)
        {
            cx.Reply.MapHeader(4);
            cx.Reply.Pair("name"u8, name);
            cx.Reply.Bulk("ver"u8);
            cx.Reply.Integer(version);
            cx.Reply.Pair("path"u8, "");
            cx.Reply.Bulk("args"u8);
            cx.Reply.ArrayHeader(0);
        }
    }
}
