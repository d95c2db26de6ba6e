#if NEXT_CLUSTER_LEVEL
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Search;

namespace KvNode.Server.Admin;

/// <summary>Commands that the next version might add. They are only in a build with <c>-p:NextClusterLevel=true</c>,
/// with which the tests upgrade a cluster.</summary>
internal static class NextLevelCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("SETLEVEL", 2, KeySpec.At(1), CommandFlags.DenyOutOfSpace, "string",
            "Sets a key to the cluster level at which the command runs.", SetLevel)
        {
            Syntax = "key",
            Level = ClusterLevel.OfThisProgram,
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            Event = KeyEvent.None,
        },
    ];

    private static void SetLevel(ref WriteContext cx)
    {
        cx.Db.SetString(cx.Args[1], [(byte)('0' + cx.Level)]);

        // The next version also stores forms that today's cannot load.
        using var system = new SystemDatabase(cx.Db);
        cx.Db.SetString([IndexCatalog.DefinitionLetter, (byte)'i'], "a new kind of index"u8);
        cx.Reply.Ok();
    }
}
#endif
