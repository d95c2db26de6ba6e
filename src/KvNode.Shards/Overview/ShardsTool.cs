using System.Globalization;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Shards.Overview;

/// <summary><c>kvnode shards</c>: prints the reply to CLUSTER OVERVIEW as tables.</summary>
internal static class ShardsTool
{
    private const string Unknown = "-";
    private const int RangesMax = 8;

    /// <returns>The process's exit code.</returns>
    /// <exception cref="IOException">The reply is no overview.</exception>
    public static int Print(ServerReply reply, TextWriter output)
    {
        var shards = reply.Items is [] ? throw new IOException("the reply names no shard") : Array.ConvertAll(reply.Items, ShardStatus.Parse);
        WriteTable(output, "SHARD STATE LEADER KEYS BYTES BACKUP-AGE SLOTS RANGES", shards.Select(static shard => (string[])
        [
            shard.Id, shard.State == ShardStatus.Failed ? "DOWN" : shard.State, shard.Leader is "" ? Unknown : shard.Leader, Number(shard.Keys), Size(shard.Bytes),
            shard is { Keys: >= 0, BackupAgeMs: < 0 } ? "none" : Time(shard.BackupAgeMs), Number(shard.Slots.Count), Ranges(shard.Slots),
        ]));
        output.WriteLine();
        WriteTable(output, "SHARD MEMBER ROLE LAG DISK-FREE", shards.SelectMany(static shard => shard.Members.Select(member =>
            (string[])[shard.Id, member.Address, member.Role, Number(member.Lag), Size(member.FreeDiskBytes)])));
        if (Array.Exists(shards, static shard => shard.Moves.Length > 0))
        {
            output.WriteLine();
            WriteTable(output, "FROM TO STATE DONE KEYS-SENT TIME-LEFT RANGES MESSAGE", shards.SelectMany(static shard => shard.Moves.Select(move => (string[])
            [
                shard.Id, move.Target, move.State, move.Percent < 0 ? Unknown : $"{move.Percent}%",
                Number(move.KeysSent), Time(move.SecondsLeft * 1000), Ranges(move.Slots), move.Message,
            ])));
        }

        var unowned = shards.Aggregate(SlotSet.All, static (left, shard) => left.Except(shard.Slots));
        string[] notes =
        [
            .. shards.Where(static shard => shard.Problem.Length > 0).Select(static shard => $"WARNING: shard {shard.Id}: {shard.Problem}"),
            .. shards.Where(static shard => shard.Members.Count(static member => member.Role is "leader" or "follower") == 2)
                .Select(static shard => $"WARNING: shard {shard.Id} has two voters that answer, so it can lose no member"),
            .. unowned.IsEmpty ? [] : (string[])[$"WARNING: no shard has the slots {unowned}"],
        ];
        output.Write(notes is [] ? "" : $"\n{string.Join('\n', notes)}\n");
        var areOk = Array.TrueForAll(shards, static shard => shard.State == ShardStatus.Ok && !shard.ReportsNoAnchor);
        return unowned.IsEmpty && areOk ? ExitCodes.Ok : ExitCodes.NotServed;
    }

    private static void WriteTable(TextWriter output, string titles, IEnumerable<string[]> rows)
    {
        string[][] lines = [titles.Split(' '), .. rows];
        var widths = lines[0].Select((_, column) => lines.Max(line => line[column].Length)).ToArray();
        foreach (var line in lines)
        {
            output.WriteLine(new StringBuilder().AppendJoin("  ", line.Select((cell, column) => cell.PadRight(widths[column]))).ToString().TrimEnd());
        }
    }

    private static string Ranges(SlotSet slots)
    {
        var ranges = slots.Except(SlotSet.Anchor).Ranges.Select(static range => range.First == range.Last ? Number(range.First) : $"{range}").ToList();
        if (ranges.Count > RangesMax)
        {
            ranges = [.. ranges.Take(RangesMax), "..."];
        }

        if (slots.HasAnchor)
        {
            ranges.Add("anchor");
        }

        return ranges.Count == 0 ? Unknown : string.Join(',', ranges);
    }

    private static string Number(long number) => number < 0 ? Unknown : number.ToString(CultureInfo.InvariantCulture);

    private static string Size(long bytes) => bytes < 0 ? Unknown : InfoFields.Human(bytes);

    private static string Time(long ms) => (ms / 1000) switch
    {
        _ when ms < 0 => Unknown,
        < 120 and var seconds => $"{seconds}s",
        < 7200 and var seconds => $"{seconds / 60}m",
        < 172_800 and var seconds => $"{seconds / 3600}h",
        var seconds => $"{seconds / 86_400}d",
    };
}
