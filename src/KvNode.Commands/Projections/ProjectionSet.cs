using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Commands.Projections;

/// <summary>Tells each <see cref="IProjection"/> of the writes to its keys. Without one, the store's writer does not know it. Apply thread.</summary>
internal sealed class ProjectionSet : IFeature, IKeyIndex
{
    private readonly ProjectionAlarm _alarm = new();
    private volatile PrefixTree<IProjection>?[] _byDatabase = new PrefixTree<IProjection>?[StoreLimits.Databases];
    private readonly List<IProjection> _found = [];
    private ClusterState _state = null!;
    private WriteView _view = null!;

    // By name: their order decides which of them finds no memory in a large step.
    private IProjection[] _all = [];
    private Dictionary<IProjection, int> _positions = [];

    // By position: the projection may have something to do at the end of this step. The flag says that of any.
    private bool[] _woken = [];
    private bool _hasPending;

    // As it was when the step began.
    private SlotTable? _slots;
    private long _reservedBytes;
    private bool _isEviction;
    private bool _isFlush;
    private bool _isEnding;

    public static CommandSpec[] NodeCommands { get; } =
    [
        new WriteCommand(ProjectionAlarm.Step, 2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Tells the projection of a prefix of some keys that have expired, and goes on with its walk.", Step)
        {
            Syntax = "name",
            HiddenFlags = CommandFlags.Write,
            Level = Since.Feeds,
        },
    ];

    public IKeyIndex KeyIndex => this;

    public bool IsOn => _all.Length > 0;

    /// <summary>The present command only removes what has expired.</summary>
    public bool IsOnlyExpiry { get; private set; }

    public void Attach(ClusterState state) => _state = state;

    public void Start(IFeatureHost host, TimeProvider time) => _alarm.Start(host, time);

    public void Stop() => _alarm.Stop();

    /// <summary>Readers may have seen writes that this state lacks.</summary>
    public void BeginCluster(WriteView view, NewCluster cluster) => Array.ForEach(_all, static projection => (projection as ChangeCapture)?.NoteGap(hasLostTrack: false));

    /// <summary>Replaces the projections of one class. A command that adds one then calls <see cref="KeyIndexes.Watch"/>.</summary>
    public void Set<T>(KeyspaceView view, T[] projections)
        where T : class, IProjection
    {
        _slots = IsOn ? _slots : SlotTable.In(view);
        _view = view as WriteView ?? _view;
        foreach (var gone in _all.OfType<T>().Except(projections))
        {
            Array.ForEach(gone.Prefixes, prefix => _byDatabase[gone.Database]!.Remove(prefix, gone));
        }

        foreach (var added in projections.Where(projection => !_positions.ContainsKey(projection)))
        {
            if (added.Database >= _byDatabase.Length)
            {
                _byDatabase = [.. _byDatabase, .. new PrefixTree<IProjection>?[added.Database + 1 - _byDatabase.Length]];
            }

            var tree = _byDatabase[added.Database] ??= new PrefixTree<IProjection>();
            Array.ForEach(added.Prefixes, prefix => tree.Add(prefix, added));
        }

        _all = [.. _all.Where(static projection => projection is not T).Concat(projections).OrderBy(static projection => projection.Name, KeyComparer.Instance)];
        _positions = _all.Index().ToDictionary(static pair => pair.Item, static pair => pair.Index);
        _woken = Array.ConvertAll(_all, static projection => projection.IsPending);
        _reservedBytes = IsOn ? _reservedBytes : 0;
        _alarm.Watch(_all);
    }

    public void Load(KeyspaceView view) => _slots = SlotTable.In(view);

    /// <summary>Damage may have ended <see cref="EndStep"/> half way. The next call then finishes the projections that are left.</summary>
    public void Undo(WriteView view)
    {
        _hasPending |= _isEnding;
        _isEnding = false;
    }

    /// <summary>Whether a projection hears of a client's key. Any thread; the answer may be outdated at once.</summary>
    public bool Watches(int database, ReadOnlySpan<byte> key) => database < _byDatabase.Length && _byDatabase[database]?.HasPrefixOf(key) == true;

    public bool Ignores(WriteView view, ReadOnlySpan<byte> key) => !_hasPending && !Watches(view.Database, key) && SlotTable.In(view) == _slots;

    public void Wake(IProjection projection)
    {
        _hasPending = true;
        if (_positions.TryGetValue(projection, out var position))
        {
            _woken[position] = true;
        }
    }

    /// <summary>Takes from the memory that all projections share in one step.</summary>
    public bool TryReserve(long bytes)
    {
        var fits = _reservedBytes + bytes <= Math.Min(CommandLimits.FollowedBytesMax, _state.EntryMemory.Bytes / 2);
        _reservedBytes += fits ? bytes : 0;
        return fits;
    }

    public void BeginCommand(WriteView view) => (_view, _isEviction, _isFlush, IsOnlyExpiry) = (view, false, false, false);

    public void NoteOnlyExpiry() => IsOnlyExpiry = IsOn;

    public void NoteEviction() => _isEviction = IsOn;

    public void NoteFlush() => _isFlush = IsOn;

    public void Changing(int database, ReadOnlySpan<byte> key)
    {
        foreach (var projection in Find(database, key))
        {
            projection.Changing(_view, key);
        }
    }

    public void Removing(int database, ReadOnlySpan<byte> key)
    {
        foreach (var projection in Find(database, key))
        {
            projection.Removing(_view, key);
        }
    }

    public void Amending(int database, ReadOnlySpan<byte> key)
    {
        foreach (var projection in Find(database, key))
        {
            projection.Amending(_view, key);
        }
    }

    public void ChangingMember(in MemberChange change)
    {
        foreach (var projection in Find(change.View.Database, change.Key))
        {
            projection.ChangingMember(change);
        }
    }

    public void Clearing(int database)
    {
        foreach (var projection in _all.Where(projection => projection.Database == database))
        {
            projection.Clearing(_view, _isFlush);
        }
    }

    public void Replacing(int database) => Clearing(database);

    public void Swapping(int first, int second)
    {
        foreach (var projection in _all.Where(projection => (projection.Database == first) != (projection.Database == second)))
        {
            projection.Swapping(_view);
        }
    }

    public void FinishCommand()
    {
        for (var at = 0; _hasPending && TryFindPending(_all, ref at); at++)
        {
            _all[at].EndCommand(_view);
        }
    }

    public bool EndStep(WriteView view)
    {
        if (!IsOn || (!_hasPending && SlotTable.In(view) == _slots))
        {
            return false;
        }

        using var exempt = view.Meter.Exempt();
        var slots = SlotTable.In(view);
        foreach (var projection in slots == _slots ? [] : _all)
        {
            projection.FollowSlots(view, _slots, slots);
        }

        // A feed writes its key, which an index may follow.
        for (_isEnding = true; _hasPending;)
        {
            _hasPending = false;
            var all = _all;
            for (var at = 0; TryFindPending(all, ref at); at++)
            {
                all[at].EndStep(view, _isEviction);
            }
        }

        Array.Clear(_woken);
        (_slots, _reservedBytes, _isEnding) = (slots, 0, false);
        return true;
    }

    private static void Step(ref WriteContext cx)
    {
        var name = cx.Args[1].ToArray();
        Array.Find(cx.State.Feature<ProjectionSet>()._all, projection => projection.Name.AsSpan().SequenceEqual(name))?.Step(cx);
        cx.Reply.Ok();
    }

    /// <summary>The projections that hear of a key, each once and by name. The next call reuses the list.</summary>
    private List<IProjection> Find(int database, ReadOnlySpan<byte> key)
    {
        _found.Clear();
        if ((uint)database < _byDatabase.Length)
        {
            _byDatabase[database]?.Find(key, _found);
        }

        _found.Sort(static (left, right) => left.Name.AsSpan().SequenceCompareTo(right.Name));
        for (var i = _found.Count - 1; i >= 0; i--)
        {
            if ((i > 0 && _found[i] == _found[i - 1]) || (_isEnding && _found[i] is ChangeCapture))
            {
                _found.RemoveAt(i);
            }
        }

        return _found;
    }

    /// <summary>Finds the first pending projection from a position on.</summary>
    /// <param name="all">As they were when the caller began: one of them may have removed some since.</param>
    private bool TryFindPending(IProjection[] all, ref int at)
    {
        for (; at < all.Length; at++)
        {
            at = all == _all ? Array.IndexOf(_woken, value: true, at) : at;
            if (at < 0 || all[at].IsPending)
            {
                return at >= 0;
            }
        }

        return false;
    }
}
