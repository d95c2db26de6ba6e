using KvNode.Commands.Projections;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>Notes which keys with a mirrored prefix are written here. Without a mirror, the store's writer does not know it.</summary>
/// <remarks>When a command has run, the tracker looks at what has become of the keys. So the notes follow from the state, whatever the command
/// was. The apply thread's.</remarks>
internal sealed class MirrorChangeTracker : IKeyIndex
{
    /// <summary>Other databases have no mirrors.</summary>
    public const int Database = 0;

    // The note says whether the key existed before.
    private readonly ChangedKeys<bool> _changed = new();
    private MirrorChanges[] _mirrors = [];
    private WriteView _view = null!;
    private long _revision;

    public bool IsOn => _mirrors.Length > 0;

    /// <summary>The same as <see cref="IsOn"/>, for any thread.</summary>
    public FeatureSwitch InUse { get; } = new();

    /// <summary>The present command brings what the other site has written.</summary>
    public bool IsTaking { get; set; }

    /// <summary>Looks which mirrors there are.</summary>
    public void Load(KeyspaceView view)
    {
        _mirrors = [.. Mirror.All(view).Select(static mirror => new MirrorChanges(mirror.Prefix))];
        InUse.IsOn = IsOn;
    }

    /// <summary>The cluster has a new leader. The offsets of further changes get another mark.</summary>
    public void BeginTerm(WriteView view)
    {
        foreach (var changes in _mirrors)
        {
            view.BeginCommand();
            changes.SetOffsets(view, changes.Offsets(view) with { HasNewLeader = true });
        }
    }

    public void BeginCommand(WriteView view)
    {
        _view = view;
        _revision = view.Revision;
        IsTaking = false;
    }

    /// <summary>The other site has the same times. A note would overwrite what its clients write meanwhile.</summary>
    public void NoteOnlyExpiry() => IsTaking = true;

    public void Changing(int database, ReadOnlySpan<byte> key)
    {
        if (database != Database || IsTaking || Find(key) is null || !_changed.TryAdd(database, key, out var index))
        {
            return;
        }

        using var selected = new SelectedDatabase(_view, Database);
        _changed.NoteAt(index) = _view.Exists(key);
    }

    public void Clearing(int database) => Clear(database, MirrorWalk.None);

    public void Replacing(int database) => Clear(database, MirrorWalk.New);

    public void Swapping(int first, int second) => Clear(Math.Min(first, second), MirrorWalk.New);

    public void EndCommand()
    {
        if (_changed.Count == 0)
        {
            return;
        }

        using var selected = new SelectedDatabase(_view, Database);
        for (var i = 0; i < _changed.Count; i++)
        {
            var key = _changed[i];

            // A script may have taken its writes back.
            if ((_view.TryGetInfo(key, out var info) ? info.Revision >= _revision : _changed.NoteAt(i)) && !_view.IsFeed(key))
            {
                Find(key)!.Add(_view, key, _view.WallMs);
            }
        }

        _changed.Clear();
    }

    private MirrorChanges? Find(ReadOnlySpan<byte> key)
    {
        foreach (var mirror in _mirrors)
        {
            if (key.StartsWith(mirror.Prefix))
            {
                return mirror;
            }
        }

        return null;
    }

    /// <summary>All keys go. One note stands for all of them.</summary>
    /// <param name="walk">Others replace them.</param>
    private void Clear(int database, MirrorWalk walk)
    {
        if (database != Database)
        {
            return;
        }

        EndCommand();
        foreach (var changes in _mirrors)
        {
            changes.Clear(_view);
            var offsets = changes.Next(_view);
            (Mirror.Find(_view, changes.Prefix)! with { ClearedAt = offsets.Last, ClearedSeen = offsets.Known, Walk = walk, WalkNext = [] }).Save(_view);
        }
    }
}
