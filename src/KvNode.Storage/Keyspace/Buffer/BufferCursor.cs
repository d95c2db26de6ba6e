using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>
/// Walks keys of a write buffer in order as of one sequence number, tombstones included: the layers below need them.
/// </summary>
/// <remarks>Seek, then move in one direction only: forward after SeekAtOrAfter, backward after SeekBefore and SeekLast. The
/// memory belongs to the buffer.</remarks>
internal abstract unsafe class BufferCursor
{
    private BufferKey* _key;
    private BufferVersion* _version;

    public ReadOnlySpan<byte> Key => BufferKey.Bytes(_key);

    /// <summary>The cursor also stops at keys whose writes were all taken back. A walk can then note them as dead, and jump over them next time.</summary>
    public bool ShowsUndone { get; set; }

    /// <summary>The buffer says nothing about this key, so the layers below decide.</summary>
    public bool IsUndone => _version == null;

    public bool IsTombstone
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => IsUndone || _version->Length == BufferVersion.Tombstone;
    }

    public ulong Sequence => _version->Sequence;

    /// <summary>No lower layer has this item. Only when nothing is written any more.</summary>
    public bool IsFreshItem => _key->Place == ItemPlace.Fresh;

    /// <summary>The value as stored; not for a tombstone.</summary>
    public ReadOnlySpan<byte> Value => BufferVersion.Value(_version);

    /// <summary>To the first key that is not before <paramref name="key"/>.</summary>
    public abstract bool SeekAtOrAfter(ReadOnlySpan<byte> key);

    /// <summary>To the last key that is before <paramref name="key"/>.</summary>
    public abstract bool SeekBefore(ReadOnlySpan<byte> key);

    public abstract bool SeekLast();

    public abstract bool MoveNext();

    public abstract bool MovePrevious();

    /// <summary>Stands on the key if it is visible.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    protected bool TryStandOn(BufferKey* key, ulong sequence)
    {
        _key = key;
        _version = BufferKey.VisibleAt(key, sequence);
        return _version != null || (ShowsUndone && key->Newest == 0);
    }

    protected BufferKey* Current => _key;
}

/// <summary>The items of one collection.</summary>
internal sealed unsafe class ItemListCursor(BufferKey* list, ulong sequence) : BufferCursor
{
    private LeafSlot _slot;

    /// <inheritdoc cref="ItemList.State.HasDeadEdge"/>
    public bool HasDeadEdge
    {
        get => ItemList.StateOf(list)->HasDeadEdge;
        set => ItemList.StateOf(list)->HasDeadEdge = value;
    }

    public override bool SeekAtOrAfter(ReadOnlySpan<byte> key)
    {
        _ = ItemList.Find(list, key, isForward: true, out var next, out _slot);
        return StandForward(next);
    }

    public override bool SeekBefore(ReadOnlySpan<byte> key) => StandBackward(ItemList.Find(list, key, isForward: false, out _, out _slot));

    public override bool SeekLast() => SeekBefore(KeyRange.EndOf(BufferKey.Bytes(list)));

    public override bool MoveNext() => Current != null && StandForward(BufferKey.Next(Current));

    public override bool MovePrevious() => Current != null && StandBackward(Before(Current));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool StandForward(BufferKey* key)
    {
        for (; key != null; key = BufferKey.Next(key))
        {
            _slot.StepForward();
            if (TryStandOn(key, sequence))
            {
                return true;
            }
        }

        return false;
    }

    private bool StandBackward(BufferKey* key)
    {
        while (key != list && !TryStandOn(key, sequence))
        {
            key = Before(key);
        }

        return key != list;
    }

    private BufferKey* Before(BufferKey* key)
    {
        var guess = _slot.StepBack();
        return guess != null && BufferKey.Next(guess) == key ? guess : ItemList.Find(list, BufferKey.Bytes(key), isForward: false, out _, out _slot);
    }
}

/// <summary>The user keys of one table.</summary>
/// <remarks>A binary heap over the runs gives the next key; keys are in one run each, so there are no ties.</remarks>
internal sealed unsafe class RunCursor(BufferOrder.Run[] runs, nint[] tail, ulong sequence, int table) : BufferCursor
{
    // Keys lie in memory in the order of their first writes: each would cost a cache miss.
    private const int FetchedAhead = 4;

    private readonly BufferOrder.Run[] _runs = runs;
    private readonly nint[] _tail = tail;
    private readonly ulong _sequence = sequence;
    private readonly int _table = table;

    // The runs that have keys left. The tail is the last run.
    private readonly Head[] _heap = new Head[runs.Length + 1];
    private int _heapCount;
    private bool _backward;

    public override bool SeekAtOrAfter(ReadOnlySpan<byte> key) => Seek(_table, key, backward: false);

    public override bool SeekBefore(ReadOnlySpan<byte> key) => Seek(_table, key, backward: true);

    public override bool SeekLast() => Seek(_table + 1, default, backward: true);

    public override bool MoveNext() => Move(backward: false);

    public override bool MovePrevious() => Move(backward: true);

    private bool Move(bool backward)
    {
        Invariant.Check(_backward == backward, "a cursor keeps its direction");
        StepTop();
        return TakeVisible();
    }

    private bool Seek(int table, ReadOnlySpan<byte> key, bool backward)
    {
        _backward = backward;
        _heapCount = 0;
        for (var run = 0; run < _heap.Length; run++)
        {
            var position = KeySorter.LowerBound(Run(run), table, key) - (backward ? 1 : 0);
            if ((uint)position < (uint)Run(run).Length)
            {
                Raise(new Head(Run(run)[position], run, position), _heapCount++);
            }
        }

        return TakeVisible();
    }

    private ReadOnlySpan<nint> Run(int run) => run < _runs.Length ? _runs[run].Span : _tail;

    // Stands on the heap's first key that is visible; false when the table has none left.
    private bool TakeVisible()
    {
        while (_heapCount > 0 && (BufferKey*)_heap[0].Key is var key && key->Table == _table)
        {
            if (TryStandOn(key, _sequence))
            {
                return true;
            }

            StepTop();
        }

        return false;
    }

    private void StepTop()
    {
        if (_heapCount == 0)
        {
            return;
        }

        var (top, step) = (_heap[0], _backward ? -1 : 1);
        var keys = Run(top.Run);
        var position = top.Position + step;
        if (position + (FetchedAhead * step) is var ahead && (uint)ahead < (uint)keys.Length)
        {
            // The key, and the head of its first value.
            CacheLine.Prefetch((byte*)keys[ahead]);
            CacheLine.Prefetch((byte*)keys[ahead] + 64);
        }

        Sink((uint)position < (uint)keys.Length ? new Head(keys[position], top.Run, position) : _heap[--_heapCount]);
    }

    private bool Before(nint left, nint right) =>
        BufferKey.Sorted((BufferKey*)left).SequenceCompareTo(BufferKey.Sorted((BufferKey*)right)) < 0 != _backward;

    /// <summary>Puts a head into a free place of the heap, or above it.</summary>
    private void Raise(Head head, int at)
    {
        for (; at > 0 && Before(head.Key, _heap[(at - 1) / 2].Key); at = (at - 1) / 2)
        {
            _heap[at] = _heap[(at - 1) / 2];
        }

        _heap[at] = head;
    }

    /// <summary>Puts a head into the place of the first one, or below it.</summary>
    private void Sink(Head head)
    {
        var at = 0;
        for (var child = 1; child < _heapCount; child = (2 * at) + 1)
        {
            child += child + 1 < _heapCount && Before(_heap[child + 1].Key, _heap[child].Key) ? 1 : 0;

            // A run that loses the first place seldom has one of the next. So the free place goes to the bottom, with one comparison a level.
            if (at == 0 && Before(head.Key, _heap[child].Key))
            {
                break;
            }

            _heap[at] = _heap[child];
            at = child;
        }

        Raise(head, at);
    }

    /// <summary>The next key of a run.</summary>
    private readonly record struct Head(nint Key, int Run, int Position);
}

/// <summary>Walks every user key of a finished buffer with its newest version, by table and key.</summary>
internal sealed unsafe class FlushCursor(nint[] keys)
{
    private int _at = -1;

    public int Table => Record->Table;

    public ReadOnlySpan<byte> Key => BufferKey.Bytes(Record);

    public bool IsTombstone => Version->Length == BufferVersion.Tombstone;

    public ulong Sequence => Version->Sequence;

    /// <summary>The value as stored; not for a tombstone.</summary>
    public ReadOnlySpan<byte> Value => BufferVersion.Value(Version);

    private BufferKey* Record => (BufferKey*)keys[_at];

    private BufferVersion* Version => (BufferVersion*)Record->Newest;

    /// <summary>Adds the present key and the next ones to a list, up to a count.</summary>
    public void ListAhead(KeyList list, int count)
    {
        foreach (var key in keys.AsSpan(_at, Math.Min(count, keys.Length - _at)))
        {
            list.Add(((BufferKey*)key)->Table, BufferKey.Bytes((BufferKey*)key));
            if (list.IsFull)
            {
                return;
            }
        }
    }

    public bool MoveNext()
    {
        do
        {
            BufferKey.FetchAhead(keys, ++_at);
        }
        while (_at < keys.Length && Version == null);

        return _at < keys.Length;
    }
}
