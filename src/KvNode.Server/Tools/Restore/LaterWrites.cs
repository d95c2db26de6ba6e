using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using KvNode.Archive;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft.Engine;
using KvNode.Server.Hosting;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>Finds what clients have done to the chosen keys after the restored state, up to the end of the archive.</summary>
/// <remarks>The first PDEL or flush of these keys is probably the one that the operator wants to undo. Writes before it are lost if the chosen time is too early.
/// A write after it may have deleted a key on purpose, which must then stay away. The log holds commands and not their effects,
/// so a failed write counts too, and a script counts only for the keys that it declares.</remarks>
internal sealed class LaterWrites(PutBackOrder order, Func<ReadOnlySpan<byte>, bool> isChosen, TextWriter output)
{
    // Stands for the database of a FLUSHALL.
    private const int AllDatabases = -1;

    // The memory that a key takes in a set, beside its name.
    private const int KeyOverheadBytes = 64;

    private readonly RecentWipes _recent = new(order.Rules.Only);
    private readonly byte[][] _excepted = [.. order.Rules.Except.Select(Encoding.UTF8.GetBytes)];
    private readonly List<ShardLog> _shards = [];
    private readonly Dictionary<int, Wipe> _lastWipes = [];
    private readonly Dictionary<(int Database, string Key), bool> _changed = [];
    private long _changedBytes;

    /// <summary>Reads one shard's log. The restore does not need these entries, so an entry that cannot be read is only a warning.</summary>
    public void Read(IObjectStore store, History history, ulong restoredIndex)
    {
        var shard = new ShardLog();
        _shards.Add(shard);
        var (commands, browser) = (new LoggedCommands(CommandTable.Default), new LogBrowser());
        var progress = new RestoreProgress(output, "reading the later log", (long)(history.Last - restoredIndex), "entries");
        LoggedCommands.Visitor visit = (_, database, row, args) => Take(shard, database, row, args, history.Clock.WallOf(browser.ClockMs));
        try
        {
            foreach (var entry in new EntryWalk(store, history.Segments, restoredIndex + 1, history.Last) { NeedsAll = restoredIndex > 0 }.Run())
            {
                browser.ProposalsOf(entry).ForEach(payload => commands.Read(entry.Id.Index, payload.Span, visit));
                progress.Note((long)(entry.Id.Index - restoredIndex));
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            output.WriteLine($"WARNING: the later log of {history.Id} cannot be read to its end, so this report may lack later writes: {e.Message}");
        }
    }

    /// <summary>Prints what the later writes mean for the restore, and refuses a time that is too early.</summary>
    /// <param name="databases">The databases in which the restored state has chosen keys.</param>
    /// <exception cref="MomentNotFoundException">A real run would put back older values, which a second run then keeps.</exception>
    /// <returns>Null: the archive has no later deletion of these keys.</returns>
    public LaterChanges? Report(IReadOnlySet<int> databases)
    {
        // A flush of another application's database is not the accident.
        var parts = _shards.SelectMany(static shard => shard.FirstWipes.Values).OrderBy(static part => part.Wipe.WallMs).ToList();
        HashSet<int> used = [AllDatabases, .. databases, .. parts.Where(static part => part.Before.Count > 0).Select(static part => part.Wipe.Database)];
        _ = parts.RemoveAll(part => !used.Contains(part.Wipe.Database));
        if (parts is not [var (first, _), ..])
        {
            return null;
        }

        var endMs = first.WallMs + Limits.WipeSpanMilliseconds;
        var missed = parts.Where(part => RecentWipes.AreAlike(part.Wipe, first) && part.Wipe.Database == first.Database && part.Wipe.WallMs <= endMs)
            .Select(static part => part.Before).Aggregate(Writes.None, Writes.Sum);
        if (missed.Count > 0)
        {
            var count = string.Create(CultureInfo.InvariantCulture, $"{missed.Count:n0} {(missed.Count == 1 ? "write" : "writes")}");
            output.WriteLine(missed.FirstMs < first.WallMs
                ? $"WARNING: this time is too early to undo {RecentWipes.NameOf(first)}: it leaves out {count} to these keys before that deletion. "
                    + $"To include them, use --to-time {Moment.Text(first.WallMs - 1)}"
                : $"WARNING: {count} to these keys came just as {RecentWipes.NameOf(first)} ran, so no --to-time includes them. 'kvnode log --values' shows them");
        }

        if (_lastWipes.Values.Where(wipe => used.Contains(wipe.Database)).MaxBy(static wipe => wipe.WallMs) is { } last && last.WallMs > endMs)
        {
            output.WriteLine($"WARNING: this also undoes the further deletions of these keys, up to {RecentWipes.NameOf(last)}. --except leaves a prefix out");
        }

        if (missed.FirstMs < first.WallMs && order is { IsDryRun: false, AllowsEarlyTime: false })
        {
            throw new MomentNotFoundException("the time is too early, so nothing was put back. Use the --to-time above, or add --allow-early if you mean this one");
        }

        if (_changedBytes > Limits.LaterKeysBytesMax)
        {
            output.WriteLine($"WARNING: clients have written too many keys after {RecentWipes.NameOf(first)}, so this report knows only {_changed.Count} of them");
        }

        return new LaterChanges(RecentWipes.NameOf(first), _changed);
    }

    /// <summary>The command ends any value that its keys have, whatever that is.</summary>
    private static bool DropsOldValue(CommandSpec row, CommandArgs args)
    {
        if (row.Name != "SET")
        {
            return row.Name is "DEL" or "UNLINK" or "GETDEL" or "SETEX" or "PSETEX" or "MSET";
        }

        // A condition might have kept the old value.
        for (var at = 3; at < args.Count; at++)
        {
            if (Encoding.Latin1.GetString(args[at]).ToUpperInvariant() is "NX" or "XX" or ['I', 'F', ..])
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The later deletion reaches chosen keys that the earlier one has left.</summary>
    private bool IsWider(byte[] later, byte[] earlier) => earlier.Length > later.Length && earlier.AsSpan().StartsWith(later)
        && !order.Rules.Only.All(prefix => Encoding.UTF8.GetBytes(prefix).AsSpan().StartsWith(earlier));

    private void Take(ShardLog shard, int database, CommandSpec row, CommandArgs args, long wallMs)
    {
        if (row.Name is "PDEL" or "FLUSHDB" or "FLUSHALL")
        {
            TakeWipe(shard, new Wipe(row.Name, row.Name == "FLUSHALL" ? AllDatabases : database, row.Name == "PDEL" ? args[1].ToArray() : null, wallMs));
            return;
        }

        if (!LoggedCommands.IsClientWrite(row))
        {
            return;
        }

        var isAfterWipe = shard.FirstWipes.ContainsKey(database) || shard.FirstWipes.ContainsKey(AllDatabases);
        var hasChosenKey = false;
        foreach (var at in new KeyPositions(row, args))
        {
            if (isChosen(args[at]))
            {
                hasChosenKey = true;
                if (isAfterWipe && _changedBytes <= Limits.LaterKeysBytesMax)
                {
                    ref var isSuperseded = ref CollectionsMarshal.GetValueRefOrAddDefault(_changed, (database, Encoding.Latin1.GetString(args[at])), out var isKnown);
                    isSuperseded |= DropsOldValue(row, args) && shard.HasWiped(database, args[at]);
                    _changedBytes += isKnown ? 0 : KeyOverheadBytes + (sizeof(char) * args[at].Length);
                }
            }
        }

        if (hasChosenKey)
        {
            shard.Writes[database] = Writes.Sum(shard.Writes.GetValueOrDefault(database, Writes.None), new Writes(1, wallMs));
        }
    }

    private void TakeWipe(ShardLog shard, Wipe wipe)
    {
        if (!_recent.IsAbout(wipe) || Array.Exists(_excepted, prefix => RecentWipes.PrefixOf(wipe).AsSpan().StartsWith(prefix)))
        {
            return;
        }

        var before = shard.Writes.Where(pair => wipe.Database == AllDatabases || wipe.Database == pair.Key).Select(static pair => pair.Value).Aggregate(Writes.None, Writes.Sum);

        // A routine PDEL of a few of the keys must not pass for the accident, if one of all these and more follows.
        if (!shard.FirstWipes.TryGetValue(wipe.Database, out var known) || IsWider(RecentWipes.PrefixOf(wipe), RecentWipes.PrefixOf(known.Wipe)))
        {
            shard.FirstWipes[wipe.Database] = (wipe, before);
            shard.Wiped.Add((wipe.Database, new KeyMatcher(wipe.Pattern ?? "*"u8)));
        }

        if (!_lastWipes.TryGetValue(wipe.Database, out var last) || last.WallMs < wipe.WallMs)
        {
            _lastWipes[wipe.Database] = wipe;
        }
    }

    /// <param name="FirstMs">The wall time of the earliest one.</param>
    private readonly record struct Writes(long Count, long FirstMs)
    {
        public static Writes None => new(0, long.MaxValue);

        public static Writes Sum(Writes first, Writes second) => new(first.Count + second.Count, Math.Min(first.FirstMs, second.FirstMs));
    }

    /// <summary>The writes and the first deletion that one shard's log has had so far, by database.</summary>
    private sealed class ShardLog
    {
        public Dictionary<int, Writes> Writes { get; } = [];

        public Dictionary<int, (Wipe Wipe, Writes Before)> FirstWipes { get; } = [];

        /// <summary>The keys of <see cref="FirstWipes"/>.</summary>
        public List<(int Database, KeyMatcher Keys)> Wiped { get; } = [];

        public bool HasWiped(int database, ReadOnlySpan<byte> key)
        {
            foreach (var (wiped, keys) in Wiped)
            {
                if ((wiped == database || wiped == AllDatabases) && keys.Matches(key))
                {
                    return true;
                }
            }

            return false;
        }
    }
}
