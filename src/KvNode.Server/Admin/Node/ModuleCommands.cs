using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;

namespace KvNode.Server.Admin;

/// <summary>MODULE: tools ask which modules there are before they use a server.</summary>
internal static class ModuleCommands
{
    // Clients choose what they send by it: 2.10.0.
    private const int Version = 21000;

    private static readonly (string Name, AclCategories Category)[] Modules = [("ReJSON", AclCategories.Json), ("search", AclCategories.Search)];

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

    private static void List(ref LocalContext cx)
    {
        cx.Reply.ArrayHeader(Modules.Length);
        foreach (var (name, _) in Modules)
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
