using KvNode.Commands.Table;

namespace KvNode.Transfer.Replicas;

/// <summary>Commands that nodes give to the log for their replicas. No client can send it.</summary>
internal static class ReplicaLogCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("REPLICAS", 1, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Says that a node has replicas: the stream of writes for them begins, or goes on.", Want)
        {
            HiddenFlags = CommandFlags.Write,
        },
        new WriteCommand("EXPIRED", 2, KeySpec.At(1), CommandFlags.NoScript, "server",
            "Tells replicas to delete a key that has expired.", Expire)
        {
            Syntax = "key",
            HiddenFlags = CommandFlags.Write,
        },
    ];

    private static void Want(ref WriteContext cx)
    {
        cx.State.Replicas.Want(cx.Db);
        cx.Reply.Integer(1);
    }

    private static void Expire(ref WriteContext cx)
    {
        cx.State.Replicas.Expire(cx.Db, cx.Args[1]);
        cx.Reply.Integer(1);
    }
}
