using KvNode.Commands.Table;

namespace KvNode.Server.Admin;

/// <summary>MODULE: tools ask which modules there are before they use a server.</summary>
internal static class ModuleCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("MODULE", "server", "Modules, of which there are none.")
        {
            Since = "4.0.0",
            Subcommands =
            [
                new LocalCommand("MODULE|LIST", 2, CommandFlags.Admin | CommandFlags.NoScript, "server",
                    "Returns an empty list: there are no modules.", (ref LocalContext cx) => cx.Reply.ArrayHeader(0))
                {
                    Tips = ["nondeterministic_output_order"],
                },
                CommandHelp.Row("MODULE", "server", "5.0.0"),
            ],
        },
    ];
}
