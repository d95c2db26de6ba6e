using System.Diagnostics;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>Counts the time that the clients of a batch have waited, and names a slow batch in SLOWLOG and LATENCY.</summary>
/// <remarks>The thread that has the batch.</remarks>
internal sealed class BatchLatency(CommandTable table, ServerStats stats)
{
    private readonly CommandsAhead _commands = new(table);

    // The last entry of SLOWLOG for each cause: of reads, then of writes.
    private readonly (long At, TimeSpan Time)[] _logged = new (long, TimeSpan)[2 * RequestSplit.StageNames.Count];

    /// <summary>Looks at the command that has waited longest. Before the replies leave, so that its client finds it in SLOWLOG.</summary>
    public void NoteIfSlow(CommandBatch batch)
    {
        var runs = batch.Runs;
        var (oldest, operation) = (-1, 0);
        for (var (i, before) = (0, 0); i < runs.Length; before += runs[i++].Operations)
        {
            if (runs[i].ArrivedAt != 0 && (oldest < 0 || IsWorse(runs[i], runs[oldest])))
            {
                (oldest, operation) = (i, before);
            }
        }

        if (oldest < 0)
        {
            return;
        }

        var now = Stopwatch.GetTimestamp();
        var split = batch.Times.Split(runs[oldest].ArrivedAt, now);
        var isWrite = runs[oldest].Writes > 0;
        (isWrite ? stats.Writes : stats.Reads).Offer(split);
        if (TryNoteSlow(split, isWrite, now))
        {
            while (isWrite && batch.IsRead(operation))
            {
                operation++;
            }

            Log(batch, operation, runs[oldest].Sink, split);
        }
    }

    /// <summary>The same for a read that has waited for its loop's read barrier. Any thread.</summary>
    public void NoteIfSlow(CommandSpec read, CommandArgs args, ReplyReceiver sink, in RequestSplit split)
    {
        if (TryNoteSlow(split, isWrite: false, Stopwatch.GetTimestamp()))
        {
            Log(read, args, sink, split, isWrite: false);
        }
    }

    /// <summary>Counts all commands, after their replies have left. Runs that arrived together are counted together.</summary>
    public void Count(CommandBatch batch)
    {
        var now = Stopwatch.GetTimestamp();
        var runs = batch.Runs;
        var (reads, writes) = (0, 0);
        for (var i = 0; i < runs.Length; i++)
        {
            reads += runs[i].Operations - runs[i].Writes;
            writes += runs[i].Writes;
            if (i + 1 < runs.Length && runs[i + 1].ArrivedAt == runs[i].ArrivedAt)
            {
                continue;
            }

            if (runs[i].ArrivedAt != 0)
            {
                var split = batch.Times.Split(runs[i].ArrivedAt, now);
                stats.Reads.Add(split, reads);
                stats.Writes.Add(split, writes);
            }

            (reads, writes) = (0, 0);
        }
    }

    // A write stands for its batch, because the reads among the writes only wait for it.
    private static bool IsWorse(in CommandBatch.Run run, in CommandBatch.Run other) =>
        run.Writes > 0 == other.Writes > 0 ? run.ArrivedAt < other.ArrivedAt : run.Writes > 0;

    /// <returns>True: SLOWLOG shall get it.</returns>
    private bool TryNoteSlow(in RequestSplit split, bool isWrite, long now)
    {
        if (split.Total.TotalMilliseconds < Limits.SlowBatchMillisecondsMin || !stats.SlowLog.Takes((long)split.Total.TotalMicroseconds))
        {
            return false;
        }

        lock (_logged)
        {
            if (!TryPassRateLimit(split, isWrite, now))
            {
                return false;
            }
        }

        stats.Latency.Offer(new LatencyEvents.SlowBatch(DateTimeOffset.UtcNow, split, isWrite));
        return true;
    }

    // Rate limit: by cause, unless the batch took twice as long as the last one, or SLOWLOG is empty.
    private bool TryPassRateLimit(in RequestSplit split, bool isWrite, long now)
    {
        ref var last = ref _logged[(int)split.Cause + (isWrite ? RequestSplit.StageNames.Count : 0)];
        var pause = TimeSpan.FromSeconds(split.Total.TotalMilliseconds < Limits.VerySlowBatchMilliseconds ? 60 : 1);
        if (split.Total <= 2 * last.Time && Stopwatch.GetElapsedTime(last.At, now) < pause && stats.SlowLog.Length > 0)
        {
            return false;
        }

        last = (now, split.Total);
        return true;
    }

    private void Log(CommandBatch batch, int operation, ReplyReceiver sink, in RequestSplit split)
    {
        var isRead = batch.IsRead(operation);
        var rest = isRead ? batch.Reads : batch.Commands;
        var ranges = new ArgRange[16];
        for (var i = 0; i < operation; i++)
        {
            if (batch.IsRead(i) == isRead)
            {
                Skip(ref rest, ref ranges);
            }
        }

        var command = _commands.Parse(ref rest, ref ranges, out var args)!;
        Log(command, args, sink, split, isWrite: !isRead);
    }

    private void Log(CommandSpec command, CommandArgs args, ReplyReceiver sink, in RequestSplit split, bool isWrite)
    {
        var sent = RunAsCommands.SentBy(command, ref args);
        var note = Encoding.ASCII.GetBytes($"({split.Describe(isWrite)})");
        var source = sink.Waiter?.Source ?? new CommandSource(CommandSource.NoAddress, Name: "", User: "");
        stats.SlowLog.Offer(command is TransactionCommand ? SlowWrites.Exec : args, sent.IsSecret, (long)split.Total.TotalMicroseconds, source, note);
    }

    private void Skip(ref ReadOnlySpan<byte> rest, ref ArgRange[] ranges)
    {
        var inner = _commands.Parse(ref rest, ref ranges, out var args) is TransactionCommand ? TransactionHeader.ReadCount(args) : 0;
        for (; inner > 0; inner--)
        {
            _ = _commands.Parse(ref rest, ref ranges, out _);
        }
    }
}
