using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Commands.Following;

/// <summary>Tells each <see cref="IFollower"/> of the writes to its database. Without one, the store's writer does not know it. Apply thread.</summary>
internal sealed class Followers : IFeature, IKeyIndex
{
    private readonly FollowerAlarm _alarm = new();
    private ClusterState _state = null!;
    private WriteView _view = null!;

    // By name: their order decides which of them finds no memory in a large step.
    private IFollower[] _all = [];

    // As it was when the step began.
    private SlotTable? _slots;
    private long _reservedBytes;
    private bool _isEviction;
    private bool _isFlush;
    private bool _isEnding;

    public static CommandSpec[] NodeCommands { get; } =
    [
        new WriteCommand(FollowerAlarm.Step, 2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Tells the follower of a prefix of some keys that have expired, and goes on with its walk.", Step)
        {
            Syntax = "name",
            HiddenFlags = CommandFlags.Write,
            Level = ClusterLevel.Third,
        },
    ];

    public IKeyIndex KeyIndex => this;

    public bool IsOn => _all.Length > 0;

    /// <summary>Some follower may have something to do at the end of this step.</summary>
    public bool HasPending { get; set; }

    /// <summary>The present command only removes what has expired.</summary>
    public bool IsOnlyExpiry { get; private set; }

    public void Attach(ClusterState state) => _state = state;

    public void Start(IFeatureHost host, TimeProvider time) => _alarm.Start(host, time);

    public void Stop() => _alarm.Stop();

    /// <summary>Readers may have seen writes that this state lacks.</summary>
    public void BeginCluster(WriteView view, NewCluster cluster) => Array.ForEach(_all, static follower => (follower as Follower)?.NoteGap(hasLostTrack: false));

    /// <summary>Replaces the followers of one class. A command that adds one then calls <see cref="KeyIndexes.Watch"/>.</summary>
    public void Set<T>(KeyspaceView view, T[] followers)
        where T : class, IFollower
    {
        _slots = IsOn ? _slots : SlotTable.In(view);
        _view = view as WriteView ?? _view;
        _all = [.. _all.Where(static follower => follower is not T).Concat(followers).OrderBy(static follower => follower.Name, KeyComparer.Instance)];
        _reservedBytes = IsOn ? _reservedBytes : 0;
        _alarm.Watch(_all);
    }

    public void Load(KeyspaceView view) => _slots = SlotTable.In(view);

    /// <summary>Takes from the memory that all followers share in one step.</summary>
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
        foreach (var follower in _all)
        {
            if (follower.Database == database && !(_isEnding && follower is Follower))
            {
                follower.Changing(_view, key);
            }
        }
    }

    public void Removing(int database, ReadOnlySpan<byte> key)
    {
        foreach (var follower in _all)
        {
            if (follower.Database == database)
            {
                follower.Removing(_view, key);
            }
        }
    }

    public void Clearing(int database)
    {
        foreach (var follower in _all.Where(follower => follower.Database == database))
        {
            follower.Clearing(_view, _isFlush);
        }
    }

    public void Replacing(int database) => Clearing(database);

    public void Swapping(int first, int second)
    {
        foreach (var follower in _all.Where(follower => (follower.Database == first) != (follower.Database == second)))
        {
            follower.Swapping(_view);
        }
    }

    public void FinishCommand()
    {
        foreach (var follower in HasPending ? _all : [])
        {
            if (follower.IsPending)
            {
                follower.EndCommand(_view);
            }
        }
    }

    public bool EndStep(WriteView view)
    {
        if (!IsOn || (!HasPending && SlotTable.In(view) == _slots))
        {
            return false;
        }

        using var paused = view.Meter.Pause();
        var slots = SlotTable.In(view);
        foreach (var follower in slots == _slots ? [] : _all)
        {
            follower.FollowSlots(view, _slots, slots);
        }

        // A feed writes its key, which an index may follow.
        for (_isEnding = true; HasPending;)
        {
            HasPending = false;
            foreach (var follower in _all)
            {
                if (follower.IsPending)
                {
                    follower.EndStep(view, _isEviction);
                }
            }
        }

        (_slots, _reservedBytes, _isEnding) = (slots, 0, false);
        return true;
    }

    private static void Step(ref WriteContext cx)
    {
        var name = cx.Args[1].ToArray();
        Array.Find(cx.State.Feature<Followers>()._all, follower => follower.Name.AsSpan().SequenceEqual(name))?.Step(cx);
        cx.Reply.Ok();
    }
}
