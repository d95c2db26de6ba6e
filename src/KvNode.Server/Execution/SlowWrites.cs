using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Times the writes, scripts and transactions of clients, and puts the slow ones into this node's slow log. Apply thread.</summary>
/// <remarks>Every member applies a write, so a long script stalls them all, whichever node its client has called. The operator may ask any of
/// them, and would otherwise find only the commands that have waited. The log entry names the user and the node that has proposed it. Only that
/// node knows the client's address and name.</remarks>
internal sealed class SlowWrites(CommandTable table, ServerStats stats, ClusterState state, EntryUsers users)
{
    private readonly CommandsAhead _commands = new(table);

    // Stopwatch's time at which the present step began; 0: it is not timed.
    private long _stepBegan;

    // The part of the present transaction whose writes have entries of their own.
    private TimeSpan _logged;

    /// <summary>The command that a client has sent last for a transaction, which the log has in another form.</summary>
    public static CommandArgs Exec => CommandReader.Parse("*1\r\n$4\r\nEXEC\r\n"u8.ToArray());

    /// <summary>Gives the address of a member, or null. It is null itself while the node replays its log, because those writes stall nobody now.</summary>
    public Func<ulong, string?>? FindAddress { get; set; }

    /// <summary>The node that has proposed the present entry; 0: the entry is older than this process.</summary>
    public ulong Origin { get; set; }

    /// <summary>The present step is timed as a whole, so the commands in it must not count again.</summary>
    public bool IsTiming => _stepBegan != 0;

    /// <summary>Reads the clock, unless the write is like a short SET. That cannot be slow by itself, and the clock would cost it a tenth of its time.
    /// If such a command has been slow all the same, as under a search index, its statistics ask for the time.</summary>
    /// <returns>Stopwatch's time, or 0.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static long Begin(CommandSpec? spec, CommandArgs args) =>
        spec is null || (spec.HasShortCut && spec.Stats.UntimedMask != 0 && !CallSize.AreLong(args)) ? 0 : Stopwatch.GetTimestamp();

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void BeginStep(CommandSpec? spec, CommandArgs args) => _stepBegan = Begin(spec, args);

    /// <summary>Ends a step that <see cref="IsTiming"/>.</summary>
    /// <param name="args">Of a transaction only the raw bytes are still valid.</param>
    /// <param name="following">The entry after <paramref name="args"/>, where the commands of a transaction are.</param>
    public void EndStep(CommandSpec spec, CommandArgs args, ReadOnlySpan<byte> following, KeyspaceView view, in Replies replies)
    {
        var time = Stopwatch.GetElapsedTime(_stepBegan);
        ClientOf(replies)?.Load?.OfUser?.AddTime(time);
        if (spec is not TransactionCommand)
        {
            Offer(spec, args, time, view, replies);
        }
        else if (time - _logged >= Limits.SlowTransactionMin && stats.SlowLog.Takes((long)(time - _logged).TotalMicroseconds) && IsOfClient(spec, replies))
        {
            Log(Exec, isSecret: null, DescribeTransaction(args, following), time, view, replies);
        }

        _stepBegan = 0;
        _logged = TimeSpan.Zero;
        state.HasRolledBack = false;
    }

    /// <summary>Ends a write within a transaction. As in Redis, a slow one gets its own entry.</summary>
    /// <param name="began">The result of <see cref="Begin"/>.</param>
    public void EndInner(CommandSpec spec, CommandArgs args, long began, KeyspaceView view, in Replies replies)
    {
        var time = Stopwatch.GetElapsedTime(began);
        Offer(spec, args, time, view, replies);
        if (stats.SlowLog.Takes((long)time.TotalMicroseconds))
        {
            _logged += time;
        }

        state.HasRolledBack = false;
    }

    private static ClientInfo? ClientOf(in Replies replies) => replies.Batch?.Runs[replies.Run].Sink.Waiter;

    private void Offer(CommandSpec spec, CommandArgs args, TimeSpan time, KeyspaceView view, in Replies replies)
    {
        var isSlow = stats.SlowLog.Takes((long)time.TotalMicroseconds);
        if (!isSlow && time.Ticks < TimeSpan.TicksPerMillisecond)
        {
            return;
        }

        var sent = RunAsCommands.SentBy(spec, ref args);
        if (!IsOfClient(sent, replies))
        {
            return;
        }

        stats.Latency.OfferCommand(sent.Flags.HasFlag(CommandFlags.Fast), time);
        if (isSlow && !sent.Flags.HasFlag(CommandFlags.SkipSlowLog))
        {
            Log(args, sent.IsSecret, transaction: null, time, view, replies);
        }
    }

    /// <summary>False for a replayed write, and for the nodes' own work, such as evictions. That has no user, and its arguments may hold any secret.</summary>
    private bool IsOfClient(CommandSpec sent, in Replies replies)
    {
        if (replies.Batch is null && Origin == 0)
        {
            return false;
        }

        // A session also gives writes in its client's name, such as the steps of MIGRATE.
        return users.FindSender() is not null || (users.Current.Name.Length > 0 && !sent.IsOfNodes && !sent.Flags.HasFlag(CommandFlags.Admin));
    }

    private string DescribeTransaction(CommandArgs header, ReadOnlySpan<byte> commands)
    {
        var count = TransactionHeader.ReadCount(CommandReader.Parse(header.Raw.ToArray()));
        var ranges = new ArgRange[16];
        if (count == 0 || _commands.Parse(ref commands, ref ranges, out var args) is not { } first)
        {
            return "transaction";
        }

        return $"transaction with {RunAsCommands.SentBy(first, ref args).DisplayName} and {count - 1} more commands";
    }

    /// <param name="transaction">Its description; null: it is one write.</param>
    private void Log(CommandArgs args, Func<CommandArgs, int, bool>? isSecret, string? transaction, TimeSpan time, KeyspaceView view, in Replies replies)
    {
        var (user, client) = (users.Current.Name, ClientOf(replies));
        var node = FindAddress?.Invoke(Origin);

        // Client libraries parse the address as host and port, so the node's stands in for that of a client elsewhere.
        var source = new CommandSource(client?.RemoteAddress ?? node ?? CommandSource.NoAddress, client?.Name ?? "", user, node ?? CommandSource.NoAddress);
        var entry = CommandLog.Entry.Of(args, isSecret, (long)time.TotalMicroseconds, source);
        if (client is null)
        {
            // A member that catches up applies the write later than it has stalled the others.
            entry = entry with { TimeMs = Math.Min(entry.TimeMs, view.ClockOffset.ToWall(state.EntryTimeMs) + (long)time.TotalMilliseconds) };
        }

        // The plain reply has no place for the user and the node. But a quick write of this node's client keeps its arguments, as in Redis.
        var isOrdinary = transaction is null && !state.HasRolledBack;
        var isForwarded = client is { HasFarFront: true };
        var isLong = time.TotalMilliseconds >= Limits.SlowBatchMillisecondsMin;
        var needsNote = client is null || !isOrdinary || (isLong && (user != User.DefaultName || isForwarded));
        var way = isForwarded ? ", through another shard's balancer port" : "";
        var note = $"({transaction ?? "write"} of user {user} at node {source.Node}{way}{(state.HasRolledBack ? ", rolled back" : "")})";
        var noted = needsNote ? entry.With(Encoding.Latin1.GetBytes(note)) : entry;
        stats.SlowLog.Add(noted);

        // LATENCY DOCTOR names the user and the node in its own words.
        stats.Latency.OfferWrite(isOrdinary ? entry : noted);
    }
}
