namespace KvNode.Storage;

/// <summary>The answer of a visitor of a <see cref="KeySweep"/> to a key.</summary>
public enum SweepVerdict
{
    Passed,
    Taken,

    /// <summary>It took the key, and wants no more for now.</summary>
    Enough,
}

/// <summary>The place at which a <see cref="KeySweep"/> meets a key.</summary>
/// <param name="Name">The beginning of the record's name on disk; empty in a buffer.</param>
public readonly record struct SweepPlace(int Stage, byte[] Name);

/// <summary>A clock hand: it goes round the keys of all databases, and each walk goes on where the last one stopped.</summary>
/// <remarks>
/// <para>A round has stages: the disk's table of each database, then each write buffer. A key is met in the layer that decides about it, so no layers
/// are merged. A flush moves keys between stages, so a round may miss a key or meet it twice. A walk within one view misses none.</para>
/// <para>The order is a node's own. Only one thread at a time may sweep a store, each time with a new view.</para>
/// </remarks>
/// <param name="onlyExpiring">It meets only keys that have a TTL.</param>
/// <param name="isByExpiry">It meets the keys on disk in the order of their expiry, if its scope has all keys.</param>
/// <param name="scope">Null: all keys.</param>
public sealed class KeySweep(bool onlyExpiring, bool isByExpiry, SweepScope? scope = null)
{
    private const int FlushingStage = StoreLimits.DatabasesMax;
    private const int TopStage = FlushingStage + 1;

    /// <summary>After so many records without a taken key the hand jumps to the next target.</summary>
    private const int PassedMax = 256;

    /// <summary>The index of expiry costs a lookup for each key. That pays when at most one in so many keys expires.</summary>
    private const int ExpiringShare = 8;
    private const int PlaceBytesMax = 512;

    /// <summary>So many draws estimate the number of keys in a part of a table.</summary>
    private const int SizingDraws = 8;

    private readonly SweepScope _scope = scope ?? SweepScope.All;
    private DatabaseTables? _stagesOf;
    private int[] _stages = [];

    // The hand. On disk it stands behind a record, or before the first one.
    private int _stage;
    private byte[]? _behind;
    private int _position;
    private int _passed;

    // The index of expiry is the first stage, and stands for all tables.
    private bool _usesIndex;

    public delegate SweepVerdict Visitor(int database, ReadOnlySpan<byte> key, in KeyInfo info);

    /// <param name="weight">The key stands for so many.</param>
    public delegate void Sampler(int database, ReadOnlySpan<byte> key, in KeyInfo info, SweepPlace place, double weight);

    /// <summary>Places of keys that the visitor will take. The hand leaves out long stretches without such keys. Null: it leaves out nothing.</summary>
    public List<SweepPlace>? Targets { get; set; }

    /// <summary>Records that all walks have met, deleted ones included.</summary>
    public long Steps { get; private set; }

    /// <summary>The next walk begins a round.</summary>
    public void Rewind() => Enter(stage: 0);

    /// <summary>Draws about so many records, and shows those that are keys. Their weights add up to about the number of keys.</summary>
    public void Sample(StoreReadView view, int count, Random random, Sampler sampler)
    {
        var sources = FindTableSources(view, random);
        ChooseIndex(view, keys: RecordsOf(sources));
        if (_usesIndex)
        {
            sources = [new Source(Stage: 0, KeySpan.Whole, (long)view.Layers.Disk.StatisticsOf(Tables.Expiry).Entries)];
        }

        sources.Add(new Source(FlushingStage, KeySpan.Whole, ListOf(view, FlushingStage)?.Count ?? 0));
        sources.Add(new Source(TopStage, KeySpan.Whole, ListOf(view, TopStage)?.Count ?? 0));
        var share = Math.Min(1, (double)count / Math.Max(1, RecordsOf(sources)));
        foreach (var source in sources)
        {
            var draws = (int)Math.Ceiling(share * source.Records);
            if (draws > 0 && source.Stage < FlushingStage)
            {
                SampleDisk(view, source, draws, random, sampler);
            }
            else if (draws > 0)
            {
                SampleBuffer(view, source.Stage, draws, random, sampler);
            }
        }
    }

    /// <summary>Shows keys until the visitor has enough.</summary>
    /// <returns>False: the hand has gone round once, and through its first stage a second time.</returns>
    public bool Walk(StoreReadView view, Visitor visitor)
    {
        var stages = StagesOf(view);
        for (var passed = 0; passed <= stages.Length; passed++)
        {
            if (_stage >= FlushingStage ? WalkBuffer(view, visitor) : (!_usesIndex || _stage == 0) && WalkDisk(view, visitor))
            {
                return true;
            }

            Enter(stages[(Array.IndexOf(stages, _stage) + 1) % stages.Length]);
        }

        return false;
    }

    private int[] StagesOf(StoreReadView view)
    {
        if (_stagesOf != view.DatabaseTables)
        {
            _stagesOf = view.DatabaseTables;
            _stages = [.. _stagesOf.List(), FlushingStage, TopStage];
        }

        return _stages;
    }

    private List<Source> FindTableSources(StoreReadView view, Random random)
    {
        var sources = new List<Source>();
        foreach (var database in view.DatabaseTables.List())
        {
            var table = view.DatabaseTables[database];
            var keys = view.Layers.Disk.CountKeys(table).Keys;
            foreach (var span in keys == 0 ? [] : _scope.SpansIn(database))
            {
                sources.Add(new Source(database, span, ReferenceEquals(span, KeySpan.Whole) ? keys : EstimateKeys(view, table, span, random)));
            }
        }

        return sources;
    }

    private static long RecordsOf(List<Source> sources)
    {
        var records = 0L;
        foreach (var source in sources)
        {
            records += source.Records;
        }

        return records;
    }

    private static long EstimateKeys(StoreReadView view, int table, KeySpan span, Random random)
    {
        using var trust = view.Layers.Disk.TrustGaps();
        using var records = view.Layers.Disk.OpenCursor(table);
        var sum = 0.0;
        for (var i = 0; i < SizingDraws && records.SeekRandom(random, span.Start, span.End, out var odds); i++)
        {
            sum += odds;
        }

        return (long)Math.Ceiling(sum / SizingDraws);
    }

    private void Enter(int stage) => (_stage, _behind, _position, _passed) = (stage, null, 0, 0);

    /// <param name="keys">On disk and within the scope. The index mixes the keys of all scopes, so a group always sweeps its own range.</param>
    private void ChooseIndex(StoreReadView view, long keys)
    {
        var expiring = 0L;
        foreach (var database in view.DatabaseTables.List())
        {
            expiring += view.Layers.Disk.CountKeys(view.DatabaseTables[database]).Expiring;
        }

        var isIndexShort = onlyExpiring && expiring * ExpiringShare < keys && _scope.Group == KeyGroups.Rest;
        if (_usesIndex != ((isByExpiry && _scope.IsAll) || isIndexShort))
        {
            _usesIndex = !_usesIndex;
            Rewind();
        }
    }

    private void SampleDisk(StoreReadView view, Source source, int draws, Random random, Sampler sampler)
    {
        var (stage, span, _) = source;
        using var trust = view.Layers.Disk.TrustGaps();
        using var records = OpenDisk(view, stage);
        for (var i = 0; i < draws && SeekRandom(records, span, random, out var odds); i++)
        {
            if (TryRead(view, stage, records, out var database, out var key, out var info))
            {
                sampler(database, key, info, new SweepPlace(stage, Beginning(records.Key).ToArray()), odds / draws);
            }
        }
    }

    private static bool SeekRandom(DiskCursor records, KeySpan span, Random random, out double odds) =>
        ReferenceEquals(span, KeySpan.Whole) ? records.SeekRandom(random, out odds) : records.SeekRandom(random, span.Start, span.End, out odds);

    private void SampleBuffer(StoreReadView view, int stage, int draws, Random random, Sampler sampler)
    {
        var list = ListOf(view, stage)!;
        for (var i = 0; i < draws; i++)
        {
            if (TryRead(view, stage, list, random.Next(list.Count), out var table, out var key, out var info)
                && view.DatabaseOf(table) is { } database)
            {
                sampler(database, key, info, new SweepPlace(stage, []), (double)list.Count / draws);
            }
        }
    }

    private bool WalkDisk(StoreReadView view, Visitor visitor)
    {
        using var trust = view.Layers.Disk.TrustGaps();
        using var records = OpenDisk(view, _stage);
        var more = _behind is not null ? records.SeekAtOrAfter(_behind) && (!records.Key.SequenceEqual(_behind) || records.MoveNext())
            : _usesIndex ? records.SeekAtOrAfter(ExpiryKey.StartOf(view.ClockMs + 1))
            : records.SeekFirst();
        while (more && (_usesIndex || _scope.TryEnter(_stage, records)))
        {
            Steps++;
            var verdict = TryRead(view, _stage, records, out var database, out var key, out var info) ? visitor(database, key, info) : SweepVerdict.Passed;
            _passed = verdict == SweepVerdict.Passed ? _passed + 1 : 0;
            if (verdict == SweepVerdict.Enough)
            {
                _behind = records.Key.ToArray();
                return true;
            }

            more = _passed < PassedMax || Targets is null ? records.MoveNext() : JumpToTarget(records, Targets);
        }

        return false;
    }

    /// <returns>False when the stage has no further target.</returns>
    private bool JumpToTarget(DiskCursor records, List<SweepPlace> targets)
    {
        _passed = 0;
        byte[]? next = null;
        foreach (var (stage, name) in targets)
        {
            if (stage == _stage && Beginning(records.Key).SequenceCompareTo(name) <= 0 && (next is null || name.AsSpan().SequenceCompareTo(next) < 0))
            {
                next = name;
            }
        }

        return next is not null && (records.Key.StartsWith(next) ? records.MoveNext() : records.SeekAtOrAfter(next));
    }

    private bool WalkBuffer(StoreReadView view, Visitor visitor)
    {
        var list = ListOf(view, _stage);
        var hasTargets = Targets?.Exists(static target => target.Stage >= FlushingStage) ?? true;
        while (_position < list?.Count && (hasTargets || _passed < PassedMax))
        {
            Steps++;
            if (!TryRead(view, _stage, list, _position, out var table, out var key, out var info))
            {
                list.RemoveAt(_position);
                continue;
            }

            _position++;
            var verdict = view.DatabaseOf(table) is { } database ? visitor(database, key, info) : SweepVerdict.Passed;
            _passed = verdict == SweepVerdict.Passed ? _passed + 1 : 0;
            if (verdict == SweepVerdict.Enough)
            {
                return true;
            }
        }

        return false;
    }

    private DiskCursor OpenDisk(StoreReadView view, int stage) => view.Layers.Disk.OpenCursor(_usesIndex ? Tables.Expiry : view.DatabaseTables[stage]);

    private LiveKeys? ListOf(StoreReadView view, int stage)
    {
        var layers = view.Layers;
        var buffer = stage == TopStage ? layers.Top : layers.Flushing;
        var list = onlyExpiring ? buffer?.LiveExpiringKeys : buffer?.LiveKeys;
        list?.CatchUp(stage == TopStage ? layers.Changes : buffer!.Changes, layers.Sequence, view.ClockMs, _scope.PrefixesIn(view.DatabaseTables), _scope.Group);
        return list;
    }

    /// <returns>False when the record is no key of the sweep, is damaged, or a buffer decides about it.</returns>
    private bool TryRead(StoreReadView view, int stage, DiskCursor records, out int database, out ReadOnlySpan<byte> key, out KeyInfo info)
    {
        var isIndexed = _usesIndex && ExpiryKey.IsWellFormed(records.Key);
        var table = isIndexed ? ExpiryKey.Table(records.Key) : records.Table;
        key = isIndexed ? ExpiryKey.UserKey(records.Key) : records.Key;
        database = _usesIndex ? view.DatabaseOf(table) ?? -1 : stage;
        info = default;
        scoped var stored = ReadOnlySpan<byte>.Empty;
        try
        {
            if (database < 0 || isIndexed != _usesIndex || !_scope.Contains(database, key) || view.Layers.NewestBuffer(table, key) is not null
                || ((_usesIndex || view.Layers.HasRanges) && !view.Layers.TryGetKey(table, key, out stored)))
            {
                return false;
            }

            stored = stored.IsEmpty ? records.StoredHead : stored;
        }
        catch (DiskFormatException)
        {
            return false;
        }

        info = ValueHead.Info(stored);
        return !ValueHead.IsDue(stored, view.ClockMs) && (!onlyExpiring || info.ExpireAtMs != 0);
    }

    /// <returns>False when the key is gone, or a newer buffer decides about it.</returns>
    private static bool TryRead(StoreReadView view, int stage, LiveKeys list, int position, out int table, out ReadOnlySpan<byte> key, out KeyInfo info)
    {
        var layers = view.Layers;
        var exists = list.TryGet(position, layers.Sequence, view.ClockMs, out table, out key, out var stored)
            && (stage == TopStage || layers.NewestBuffer(table, key) != layers.Top)
            && (!layers.HasRanges || layers.TryGetKey(table, key, out _));
        info = exists ? ValueHead.Info(stored) : default;
        return exists;
    }

    private static ReadOnlySpan<byte> Beginning(ReadOnlySpan<byte> name) => name[..Math.Min(name.Length, PlaceBytesMax)];

    /// <summary>A stage, or a part of one, with about so many records to draw from.</summary>
    private readonly record struct Source(int Stage, KeySpan Span, long Records);
}
