using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The statistics that a command at the balancer port fetches from one member of each other shard, by FRONT.REPORT. The names of the
/// reports are ON THE WIRE, and each reply is an array of strings.</summary>
/// <remarks>No report waits for the log. An operator needs these most while a write stalls a shard.</remarks>
internal static class ShardReports
{
    public const string Command = "FRONT.REPORT";

    /// <summary>See <see cref="MemberLoads"/>.</summary>
    public const string UserLoad = "users";

    /// <summary>With a count. Each string is an entry, as <see cref="CommandLog.Entry.Encode"/> has it.</summary>
    public const string SlowCommands = "slow";

    /// <summary>The same for the <see cref="LatencyEvents.NotableWrites"/>.</summary>
    public const string NotableWrites = "notable-writes";

    /// <summary>One number.</summary>
    public const string SlowLogLength = "slow-length";

    /// <summary>Empties the slow log, and has no string.</summary>
    public const string SlowLogReset = "slow-reset";

    /// <summary>Does a LATENCY RESET of all events, and has no string.</summary>
    public const string LatencyReset = "latency-reset";

    /// <returns>Empty for a cluster without shards.</returns>
    public static async Task<ShardReply[]> AskAsync(INodeControl node, string report, long count = 0)
    {
        var command = CommandArgs.Encode([Encoding.ASCII.GetBytes(Command), Encoding.ASCII.GetBytes(report), Encoding.ASCII.GetBytes($"{count}")]);
        return node.ShardCalls is { } calls ? await calls.AskEachAsync(calls.Others, command, Limits.ShardReportPatience) : [];
    }

    /// <param name="report">One of the resets.</param>
    /// <returns>False after the reply has the error.</returns>
    public static async ValueTask<bool> TryResetAsync(AsyncContext cx, string report)
    {
        var silent = Array.FindAll(await AskAsync(cx.Control, report), static shard => shard.Bytes is null);
        if (silent.Length > 0)
        {
            RespError.Say(cx.Reply, $"UNKNOWN the change may have missed these shards: {string.Join(", ", silent.Select(static shard => shard.Name))}");
        }

        return silent.Length == 0;
    }

    public static async ValueTask AnswerAsync(AsyncContext cx)
    {
        var stats = cx.Node.Stats;
        _ = CommandNumbers.TryParse(cx.Args[2], out long count);
        switch (Encoding.ASCII.GetString(cx.Args[1]))
        {
            case UserLoad:
                cx.Reply.Bulks(await MemberLoads.AnswerShardAsync(cx.Control));
                break;
            case SlowCommands:
                WriteEntries(cx, stats.SlowLog.Newest(count));
                break;
            case NotableWrites:
                WriteEntries(cx, stats.Latency.NotableWrites);
                break;
            case SlowLogLength:
                cx.Reply.Bulks([BitConverter.GetBytes(stats.SlowLog.Length)]);
                break;
            case SlowLogReset:
                stats.SlowLog.Clear();
                cx.Reply.ArrayHeader(0);
                break;
            case LatencyReset:
                _ = stats.Latency.Clear([]);
                cx.Reply.ArrayHeader(0);
                break;
            default:
                cx.Reply.Error(RespError.Syntax);
                break;
        }
    }

    private static void WriteEntries(AsyncContext cx, CommandLog.Entry[] entries) =>
        cx.Reply.Bulks(Array.ConvertAll(CommandLogCommands.WithNodes(cx.Control, entries), static entry => entry.Encode()));
}
