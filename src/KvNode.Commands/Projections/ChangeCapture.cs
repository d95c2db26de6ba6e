using System.Runtime.InteropServices;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Commands.Projections;

/// <summary>In the order in which they can happen to one key in one step.</summary>
internal enum KeyFate
{
    Expired,
    Written,
    Deleted,
    Evicted,
}

/// <param name="Index">For <see cref="ChangeCapture.KeyOf"/>.</param>
/// <param name="Info">Of a key that is gone, only the revision at which it went.</param>
internal readonly record struct KeyChange(int Index, KeyFate Fate, KeyInfo Info);

/// <summary>Finds out what each step has done to the keys of a prefix. Apply thread.</summary>
internal abstract class ChangeCapture : IProjection
{
    private const int KeptChanges = 256;

    // Before: the key's revision when the step began, 0 if it was absent. Last: that of the last command that wrote it.
    private readonly ChangedKeys<(long Before, long Last)> _keys = new(isDistinct: true);
    private readonly List<KeyChange> _changes = [];
    private readonly Comparison<KeyChange> _order;
    private bool _hasGap;
    private bool _hasLostTrack;

    protected ChangeCapture(ProjectionSet all, byte[] name, int database, byte[] prefix) =>
        (All, Name, Database, Prefix, Records, _order) = (all, name, database, prefix, new ProjectionRecords(name), Compare);

    public byte[] Name { get; }

    public int Database { get; }

    public byte[] Prefix { get; }

    public abstract byte[][] Prefixes { get; }

    public ProjectionRecords Records { get; }

    public bool IsPending { get; private set; }

    protected ProjectionSet All { get; }

    /// <summary>This step may have changed keys of the prefix.</summary>
    protected bool HasChanges => _keys.Count > 0 || _hasGap;

    /// <summary>A shard follows a sealed slot until it knows that the target has taken it.</summary>
    public static bool IsOwn(SlotTable? table, int slot) => table is null || table[slot] is SlotState.Served or SlotState.Sealed;

    /// <inheritdoc cref="IsOwn(SlotTable, int)"/>
    public static bool IsOwn(KeyspaceView view, int database, ReadOnlySpan<byte> key) =>
        SlotTable.In(view) is not { ServesAll: false } table || IsOwn(table, table.Rule.SlotOf(database, key));

    /// <summary><see cref="Take"/> is called for this step, also if no key changes.</summary>
    public void Wake()
    {
        IsPending = true;
        All.Wake(this);
    }

    /// <summary>Something has happened that changes of single keys cannot tell.</summary>
    /// <param name="hasLostTrack">The records may be wrong now, so the walk begins anew.</param>
    public void NoteGap(bool hasLostTrack)
    {
        (_hasGap, _hasLostTrack) = (true, _hasLostTrack || hasLostTrack);
        Wake();
    }

    public virtual void Changing(WriteView view, ReadOnlySpan<byte> key)
    {
        if (!key.StartsWith(Prefix) || _hasLostTrack || !IsOwn(view, Database, key))
        {
            return;
        }

        // The lookup comes first: if it meets damage, the writer names the key again.
        using var selected = new SelectedDatabase(view, Database);
        var revision = InfoOf(view, key).Revision;
        if (_keys.TryAdd(Database, key, out var index))
        {
            _keys.NoteAt(index).Before = revision;
            Wake();
            if (_keys.Count > CommandLimits.FollowedKeysMax || !All.TryReserve(key.Length + CommandLimits.FollowedKeyBytes))
            {
                NoteGap(hasLostTrack: true);
            }
        }

        _keys.NoteAt(index).Last = view.Revision;
    }

    public void Clearing(WriteView view, bool isFlush) => NoteGap(hasLostTrack: true);

    public virtual void Swapping(WriteView view) => NoteGap(hasLostTrack: true);

    public virtual void FollowSlots(WriteView view, SlotTable? before, SlotTable? after)
    {
        var rule = (after ?? before)?.Rule ?? SpreadRule.Everything;
        if (before is not null && !before.Rule.SlotsOfPrefix(Database, Prefix).Equals(rule.SlotsOfPrefix(Database, Prefix)))
        {
            // Other shards will get keys of the prefix.
            NoteGap(hasLostTrack: false);
        }

        foreach (var (first, last) in rule.SlotsOfPrefix(Database, Prefix).Ranges)
        {
            for (var slot = first; slot <= last; slot++)
            {
                if (IsOwn(before, slot) != IsOwn(after, slot))
                {
                    NoteGap(hasLostTrack: IsOwn(after, slot));
                }
            }
        }
    }

    public virtual bool NeedsStep(KeyspaceView view, long nowMs) => Records.NextOfWalk(view) is not null || Records.FirstTimeMs(view) <= nowMs;

    public void Step(scoped in WriteContext cx)
    {
        var view = cx.Db;
        Wake();
        foreach (var key in Records.FindDue(view, view.ClockMs, CommandLimits.FollowStepKeysMax))
        {
            if (view.Hides(Database, key))
            {
                // The target of a hand-over may have extended the key's life, so it waits for the decision.
                _ = Records.SetTime(view, key, IsOwn(view, Database, key) ? view.ClockMs + CommandLimits.SealedExpiryMilliseconds : 0);
            }
            else
            {
                Changing(view, key);
            }
        }

        // Keys may have expired before the walk came to them.
        _hasGap |= Records.NextOfWalk(view) is { } next && Walk(view, next);
    }

    /// <summary>Drops the records, and makes the first step of the walk over the keys that exist.</summary>
    public void BeginWalk(WriteView view)
    {
        using var paused = view.Meter.Pause();
        Records.Clear(view);
        _ = Walk(view, Prefix);
    }

    public void EndStep(WriteView view, bool isEviction)
    {
        using var selected = new SelectedDatabase(view, Database);
        if (_hasLostTrack)
        {
            BeginWalk(view);
        }
        else
        {
            FindChanges(view, isEviction ? KeyFate.Evicted : KeyFate.Deleted);
        }

        Take(view, CollectionsMarshal.AsSpan(_changes), _hasGap);
        _keys.Clear();
        _changes.Clear();
        _changes.Capacity = Math.Min(_changes.Capacity, KeptChanges);
        IsPending = _hasGap = _hasLostTrack = false;
    }

    /// <summary>Gets the result of a step, with its database selected. No other of this class hears of what it writes.</summary>
    /// <param name="changes">By revision, and then by key.</param>
    /// <param name="hasGap">They are not all that has happened.</param>
    protected abstract void Take(WriteView view, ReadOnlySpan<KeyChange> changes, bool hasGap);

    /// <summary>The key counts as absent.</summary>
    protected abstract bool Skips(ReadOnlySpan<byte> key);

    protected ReadOnlySpan<byte> KeyOf(in KeyChange change) => _keys[change.Index];

    private KeyInfo InfoOf(WriteView view, ReadOnlySpan<byte> key) => !Skips(key) && view.TryGetInfo(key, out var info) ? info : default;

    private void FindChanges(WriteView view, KeyFate ofRemoved)
    {
        for (var i = 0; i < _keys.Count; i++)
        {
            var ((before, last), info) = (_keys.NoteAt(i), InfoOf(view, _keys[i]));
            var told = info.Revision == 0 ? info with { Revision = last } : info;
            if (Records.SetTime(view, _keys[i], info.AbsentAtMs) && before == 0)
            {
                _changes.Add(new KeyChange(i, KeyFate.Expired, told));
            }

            // They are equal if the key came and went, or if the write was undone.
            if (info.Revision != before)
            {
                _changes.Add(new KeyChange(i, info.Revision == 0 ? ofRemoved : KeyFate.Written, told));
            }
        }

        _changes.Sort(_order);
    }

    private int Compare(KeyChange left, KeyChange right) =>
        left.Info.Revision != right.Info.Revision ? left.Info.Revision.CompareTo(right.Info.Revision)
        : left.Index != right.Index ? KeyOf(left).SequenceCompareTo(KeyOf(right))
        : left.Fate - right.Fate;

    /// <returns>True when the walk has ended.</returns>
    private bool Walk(WriteView view, byte[] from)
    {
        using var selected = new SelectedDatabase(view, Database);
        using var keys = view.Scan(new KeyRange { Start = from });
        byte[]? next = null;
        for (int passed = 0, bytes = 0; next is null && keys.MoveNext() && keys.Key.StartsWith(Prefix); passed++, bytes += keys.Key.Length)
        {
            if (passed == CommandLimits.FollowStepKeysMax || bytes >= CommandLimits.FollowStepBytesMax)
            {
                next = keys.Key.ToArray();
            }
            else if (keys.Info.AbsentAtMs != 0 && IsOwn(view, Database, keys.Key) && !Skips(keys.Key))
            {
                _ = Records.SetTime(view, keys.Key, keys.Info.AbsentAtMs);
            }
        }

        Records.SetNextOfWalk(view, next);
        return next is null;
    }
}
