using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>RAFT COMPACT. It concerns only the files of the node that gets it, so nothing goes through the log.</summary>
internal static class CompactCommand
{
    public static CommandSpec Row { get; } = new LocalCommand(
        "RAFT|COMPACT", -2, CommandFlags.NoScript | CommandFlags.Stale | CommandFlags.Admin, "raft",
        "Rewrites this node's store in the background to give free space back, or cancels that.", Run)
    {
        Syntax = "[CANCEL]",
        Since = "1.1.0",
        Level = Since.Maintenance,
        Complexity = "O(1). The work in the background is O(N) where N is the size of the data.",
        Check = static (args, reply) =>
            args.Count == 2 || (args.Count == 3 && args.HasWord(from: 2, "CANCEL"u8)) || reply.Refuse(RespError.Syntax),
    };

    private static void Run(ref LocalContext cx) =>
        MemberCommands.Answer(cx.Reply, cx.Args.Count == 2 ? cx.Control.StartCompaction() : cx.Control.CancelCompaction());
}
