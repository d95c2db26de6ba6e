using System.Globalization;
using System.Text;
using KvNode.Archive;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Server.Hosting;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary>Finds what clients have done to the chosen keys after the restored state, up to the end of the archive.</summary>
/// <remarks>The first PDEL or flush of these keys is probably the one that the operator wants to undo. Writes before it are lost if the chosen time is too early.
/// A write after it may have deleted a key on purpose, which must then stay away.</remarks>
/// <param name="mayBeLost">False if the restored state lacks the key.</param>
internal sealed class LaterWrites(
    PutBackOrder order, ReturnMark mark, Func<ReadOnlySpan<byte>, bool> isChosen, Func<int, ReadOnlySpan<byte>, bool> mayBeLost, TextWriter output)
{
    private readonly RecentWipes _recent = new(order.Rules.Only);
    private readonly byte[][] _excepted = [.. order.Rules.Except.Select(Encoding.UTF8.GetBytes)];
    private readonly Dictionary<LaterLog, ShardLog> _shards = [];
    private readonly Dictionary<int, Wipe> _lastWipes = [];
    private readonly List<string> _blindSpots = [];
    private readonly LaterKeys _keys = new(mark, Limits.LaterKeysBytesMax);

    // The wipes that clients have sent to any shard. A slot may move on to a shard whose own log lacks them.
    private readonly WipeSet _sentWipes = new();
    private bool _mayHaveWipe;

    /// <summary>The logs were replayed without a gap, and their histories have reached the wanted time.</summary>
    public bool CanReadOn => _mayHaveWipe && _blindSpots.Count == 0;

    /// <param name="untilMs">Each write that was acknowledged before this time should count.</param>
    public void Read(List<LaterLog> logs, long untilMs)
    {
        logs.ForEach(log => TryRead(log, () =>
        {
            if (log.CatchUp(untilMs) is { } end)
            {
                _blindSpots.Add(end);
            }

            log.Survey((database, row, args, wallMs, _) =>
            {
                _mayHaveWipe |= row is WriteCommand { RunsScript: true };
                if (WipeOf(database, row, args, wallMs) is { } wipe && IsOfChosenKeys(wipe))
                {
                    _mayHaveWipe = true;
                    _sentWipes.Add(wipe);
                }
            });
        }));
        if (!_mayHaveWipe)
        {
            return;
        }

        foreach (var log in logs)
        {
            _ = _shards.TryAdd(log, new ShardLog());
            var shard = _shards[log];
            TryRead(log, () => log.Replay((database, row, args, wallMs, effect) => Take(shard, database, row, args, wallMs, effect)));
        }
    }

    /// <returns>The deletion that the restore undoes. Null: the log has none.</returns>
    public Wipe? FindAccident(IReadOnlySet<int> databases) => FirstWipesIn(databases).Parts is [var (first, _), ..] ? first : null;

    /// <inheritdoc cref="PastState.ReadOn"/>
    public List<ReturnedKey> ListReturned()
    {
        if (_blindSpots is [var spot, ..])
        {
            throw new IOException(spot);
        }

        if (_keys.HasOverflowed)
        {
            throw new IOException($"clients have written more than {_keys.All.Count} of these keys");
        }

        return _keys.ListReturned(_shards.Keys.Select(static log => (Func<RestoredState>)log.OpenState));
    }

    /// <summary>Prints what the later writes mean for the restore, and refuses a time that is too early.</summary>
    /// <param name="databases">The databases in which the restored state has chosen keys.</param>
    /// <exception cref="MomentNotFoundException">A real run would put back older values, which a second run then keeps, or keys that clients have deleted.</exception>
    /// <returns>Null: the archive has no later deletion of these keys.</returns>
    public LaterChanges? Report(IReadOnlySet<int> databases)
    {
        foreach (var spot in _blindSpots.Distinct(StringComparer.Ordinal))
        {
            output.WriteLine($"WARNING: {spot}. The tool knows no deletion beyond that point");
        }

        var (parts, used) = FirstWipesIn(databases);
        if (parts is not [var (first, _), ..])
        {
            return null;
        }

        var endMs = first.WallMs + Limits.WipeSpanMilliseconds;
        var accident = parts.FindAll(part => RecentWipes.AreAlike(part.Wipe, first) && part.Wipe.Database == first.Database && part.Wipe.WallMs <= endMs);
        var missed = accident.Select(static part => part.Before).Aggregate(Writes.None, Writes.Sum);
        if (missed.Count > 0)
        {
            var count = string.Create(CultureInfo.InvariantCulture, $"{missed.Count:n0} {(missed.Count == 1 ? "write" : "writes")}");
            var example = missed.Wipe is null ? "" : $", such as {RecentWipes.NameOf(missed.Wipe)}";
            output.WriteLine(missed.FirstMs < first.WallMs
                ? $"WARNING: this time is too early to undo {RecentWipes.NameOf(first)}: it leaves out {count} to these keys before that deletion{example}. "
                    + $"To include them, use --to-time {Moment.Text(first.WallMs - 1)}"
                : $"WARNING: {count} to these keys came just as {RecentWipes.NameOf(first)} ran, so no --to-time includes them. To see them, "
                    + $"give 'kvnode log' the flags --values --since {Moment.Text(first.WallMs)} --until {Moment.Text(accident[^1].Wipe.WallMs)}");
        }

        var newKey = missed.FirstMs < first.WallMs ? null : missed.NewKey;
        if (newKey is not null)
        {
            output.WriteLine($"WARNING: the keys that those writes have created do not come back, such as '{PrintableText.Of(ByteText.Decode(newKey))}'");
        }

        if (_lastWipes.Values.Where(wipe => used.Contains(wipe.Database)).MaxBy(static wipe => wipe.WallMs) is { } last && last.WallMs > endMs)
        {
            output.WriteLine($"WARNING: this also undoes the further deletions of these keys, up to {RecentWipes.NameOf(last)}. --except leaves a prefix out");
        }

        if (missed.FirstMs < first.WallMs && order is { IsDryRun: false, AllowsEarlyTime: false })
        {
            throw new MomentNotFoundException("the time is too early, so nothing was put back. Use the --to-time above, or add --allow-early if you mean this one");
        }

        if (_keys.HasOverflowed)
        {
            var problem = $"clients have written more than {_keys.All.Count} of these keys after {RecentWipes.NameOf(first)}, which is more than one run can follow";
            if (!order.Replaces)
            {
                throw new MomentNotFoundException($"{problem}. Nothing was put back. Put the keys back in parts, with longer prefixes for --only");
            }

            output.WriteLine($"WARNING: {problem}. The report does not name the others");
        }

        _keys.MarkReturned([.. _shards.Values.Select(static shard => shard.Wiped)]);
        return new LaterChanges(RecentWipes.NameOf(first), _keys.All, _keys.KeptWipes)
        {
            LacksNewKeys = newKey is not null,
            Clusters = CanReadOn ? [.. _shards.Keys.Select(static log => log.Id.Cluster)] : [],
        };
    }

    /// <returns>Null: it is another command.</returns>
    private static Wipe? WipeOf(int database, CommandSpec row, CommandArgs args, long wallMs) => row.Name switch
    {
        "PDEL" => new Wipe(row.Name, database, args[1].ToArray(), wallMs),
        "FLUSHDB" => new Wipe(row.Name, database, Pattern: null, wallMs),
        "FLUSHALL" => new Wipe(row.Name, Wipe.AllDatabases, Pattern: null, wallMs),
        _ => null,
    };

    /// <returns>The first wipes of the shards by their time, and the databases that count. A flush of another application's database is not the accident.</returns>
    private (List<(Wipe Wipe, Writes Before)> Parts, HashSet<int> Used) FirstWipesIn(IReadOnlySet<int> databases)
    {
        var parts = _shards.Values.SelectMany(static shard => shard.FirstWipes.Values).OrderBy(static part => part.Wipe.WallMs).ToList();
        HashSet<int> used = [Wipe.AllDatabases, .. databases, .. parts.Where(static part => part.Before.Count > 0).Select(static part => part.Wipe.Database)];
        return (parts.FindAll(part => used.Contains(part.Wipe.Database)), used);
    }

    /// <summary>The restore does not need the later entries, so one that cannot be read does not stop it.</summary>
    private void TryRead(LaterLog log, Action read)
    {
        try
        {
            read();
        }
        catch (Exception e) when (e is (IOException and not CannotCreateException) or InvalidDataException or UnauthorizedAccessException)
        {
            _blindSpots.Add($"the later log of {log.Id} cannot be read to its end: {e.Message.TrimEnd('.')}");
        }
    }

    private bool IsOfChosenKeys(Wipe wipe) => _recent.IsAbout(wipe) && !Array.Exists(_excepted, prefix => wipe.Prefix.AsSpan().StartsWith(prefix));

    private void Take(ShardLog shard, int database, CommandSpec row, CommandArgs args, long wallMs, WriteEffect effect)
    {
        if (WipeOf(database, row, args, wallMs) is { } wipe)
        {
            TakeWipe(shard, wipe);
            return;
        }

        if (row.IsOfNodes)
        {
            return;
        }

        var isAfterWipe = shard.FirstWipes.ContainsKey(database) || shard.FirstWipes.ContainsKey(Wipe.AllDatabases);
        var hasChosenKey = false;
        string? newKey = null;
        foreach (var at in new KeyPositions(row, args))
        {
            if (!isChosen(args[at]))
            {
                continue;
            }

            hasChosenKey = true;
            var phase = PhaseOf(shard, database, args[at], wallMs);
            var isChange = row is WriteCommand && effect.RevisionOf(at) != 0;
            if (!mayBeLost(database, args[at]))
            {
                if (phase == WipePhase.UnderWay && effect.RevisionOf(at) > 0)
                {
                    newKey = Encoding.Latin1.GetString(args[at]);
                }
            }
            else if (phase == WipePhase.Wiped || (isChange && (isAfterWipe || phase == WipePhase.UnderWay)))
            {
                _keys.Add(database, row, args, at, wallMs, effect.RevisionOf(at), phase);
            }
        }

        if (hasChosenKey && LoggedCommands.IsClientWrite(row))
        {
            shard.Count(database, new Writes(1, wallMs, NewKey: newKey));
        }
    }

    /// <remarks>The key's slot may have come from a shard that has run the wipe, so a wipe that was sent long enough ago counts too.</remarks>
    private WipePhase PhaseOf(ShardLog shard, int database, ReadOnlySpan<byte> key, long wallMs)
    {
        if (shard.Wiped.Deletes(database, key) || _sentWipes.Deletes(database, key, wallMs - Limits.WipeSpanMilliseconds))
        {
            return WipePhase.Wiped;
        }

        return _sentWipes.Deletes(database, key, wallMs) ? WipePhase.UnderWay : WipePhase.Spared;
    }

    private void TakeWipe(ShardLog shard, Wipe wipe)
    {
        if (!IsOfChosenKeys(wipe))
        {
            return;
        }

        // A deletion of a part of the lost keys is a newer write. One of all chosen keys repeats the accident, or clears the way for the restore.
        if (!_recent.IsOfAll(wipe) && (shard.Wiped.Exceeds(wipe) || _sentWipes.Exceeds(wipe, wipe.WallMs - Limits.WipeSpanMilliseconds)))
        {
            _keys.KeptWipes.Add(wipe);
            return;
        }

        shard.Wiped.Add(wipe);
        var before = shard.Writes.Where(pair => wipe.Database == Wipe.AllDatabases || wipe.Database == pair.Key)
            .Select(static pair => pair.Value).Aggregate(Writes.None, Writes.Sum);

        // A routine PDEL of a few of the keys must not pass for the accident, if one of all these and more follows.
        if (!shard.FirstWipes.TryGetValue(wipe.Database, out var known) || (wipe.Exceeds(known.Wipe) && !_recent.IsOfAll(known.Wipe)))
        {
            shard.FirstWipes[wipe.Database] = (wipe, before);
        }

        shard.Count(wipe.Database, new Writes(1, wipe.WallMs, wipe));
        if (!_lastWipes.TryGetValue(wipe.Database, out var last) || last.WallMs < wipe.WallMs)
        {
            _lastWipes[wipe.Database] = wipe;
        }
    }

    /// <param name="FirstMs">The wall time of the earliest one.</param>
    /// <param name="Wipe">One of them that has deleted a part of the keys.</param>
    /// <param name="NewKey">A key that one of them has created just as the wipe ran, with one character for each byte.</param>
    private readonly record struct Writes(long Count, long FirstMs, Wipe? Wipe = null, string? NewKey = null)
    {
        public static Writes None => new(0, long.MaxValue);

        public static Writes Sum(Writes first, Writes second) =>
            new(first.Count + second.Count, Math.Min(first.FirstMs, second.FirstMs), first.Wipe ?? second.Wipe, first.NewKey ?? second.NewKey);
    }

    /// <summary>The writes and the first deletion that one shard's log has had so far, by database.</summary>
    private sealed class ShardLog
    {
        public Dictionary<int, Writes> Writes { get; } = [];

        public Dictionary<int, (Wipe Wipe, Writes Before)> FirstWipes { get; } = [];

        /// <summary>The wipes that the restore undoes.</summary>
        public WipeSet Wiped { get; } = new();

        public void Count(int database, Writes more) => Writes[database] = Writes.TryGetValue(database, out var known) ? LaterWrites.Writes.Sum(known, more) : more;
    }
}
