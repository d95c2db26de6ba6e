using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>RAFT SCRUB. It only leaves a request, which the node's next periodic round takes to the leader.</summary>
internal static class ScrubCommand
{
    public static CommandSpec Row { get; } = new LocalCommand(
        "RAFT|SCRUB", -2, CommandFlags.NoScript | CommandFlags.Stale | CommandFlags.Admin, "raft",
        "Begins a pass of the scrub in the background, which verifies all data and compares the members.", Run)
    {
        Syntax = "[percent]",
        Since = "1.4.0",
        Level = Since.Scrub,
        Complexity = "O(1). The work in the background is O(N) where N is the size of the data.",
        Check = static (args, reply) => args.Count <= 3 || reply.Refuse(RespError.Syntax),
    };

    private static void Run(ref LocalContext cx)
    {
        var share = 0L;
        if (cx.Args.Count == 3 && !(CommandNumbers.TryParse(cx.Args[2], out share) && Limits.ScrubSharePercent.Contain(share)))
        {
            RespError.Because(cx.Reply, "RAFT SCRUB takes only a share of the time, from 1 to 100 percent. INFO persistence shows the progress");
            return;
        }

        cx.Control.Passes?.Request((int)share);
        cx.Reply.Ok();
    }
}
