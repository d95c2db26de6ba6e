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

    public bool IsTombstone => _version->Length == BufferVersion.Tombstone;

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
    protected bool TryStandOn(BufferKey* key, ulong sequence)
    {
        _key = key;
        _version = BufferKey.VisibleAt(key, sequence);
        return _version != null;
    }

    protected BufferKey* Current => _key;
}

/// <summary>The items of one collection.</summary>
internal sealed unsafe class SkipListCursor(BufferKey* list, ulong sequence) : BufferCursor
{
    public override bool SeekAtOrAfter(ReadOnlySpan<byte> key) => StandForward(SkipList.AtOrAfter(list, key));

    public override bool SeekBefore(ReadOnlySpan<byte> key) => StandBackward(SkipList.Before(list, key));

    public override bool SeekLast() => StandBackward(SkipList.Last(list));

    public override bool MoveNext() => Current != null && StandForward(SkipList.Next(Current));

    public override bool MovePrevious() => Current != null && StandBackward(SkipList.Before(list, Key));

    private bool StandForward(BufferKey* key)
    {
        while (key != null && !TryStandOn(key, sequence))
        {
            key = SkipList.Next(key);
        }

        return key != null;
    }

    private bool StandBackward(BufferKey* key)
    {
        while (key != null && !TryStandOn(key, sequence))
        {
            key = SkipList.Before(list, BufferKey.Bytes(key));
        }

        return key != null;
    }
}

/// <summary>The user keys of one table.</summary>
/// <remarks>A binary heap over the runs gives the next key; keys are in one run each, so there are no ties.</remarks>
internal sealed unsafe class RunCursor(BufferOrder.Run[] runs, nint[] tail, ulong sequence, byte table) : BufferCursor
{
    private readonly BufferOrder.Run[] _runs = runs;
    private readonly nint[] _tail = tail;
    private readonly ulong _sequence = sequence;
    private readonly byte _table = table;

    // Position of each run (the tail is the last), and a heap of the runs that have keys left.
    private readonly int[] _positions = new int[runs.Length + 1];
    private readonly int[] _heap = new int[runs.Length + 1];
    private int _heapCount;
    private bool _backward;

    public override bool SeekAtOrAfter(ReadOnlySpan<byte> key) => Seek(_table, key, backward: false);

    public override bool SeekBefore(ReadOnlySpan<byte> key) => Seek(_table, key, backward: true);

    public override bool SeekLast() => Seek((byte)(_table + 1), default, backward: true);

    public override bool MoveNext() => Move(backward: false);

    public override bool MovePrevious() => Move(backward: true);

    private bool Move(bool backward)
    {
        Invariant.Check(_backward == backward, "a cursor keeps its direction");
        StepTop();
        return TakeVisible();
    }

    private bool Seek(byte table, ReadOnlySpan<byte> key, bool backward)
    {
        _backward = backward;
        _heapCount = 0;
        for (var run = 0; run < _positions.Length; run++)
        {
            _positions[run] = KeySorter.LowerBound(Run(run), table, key) - (backward ? 1 : 0);
            if ((uint)_positions[run] < (uint)Run(run).Length)
            {
                Push(run);
            }
        }

        return TakeVisible();
    }

    private ReadOnlySpan<nint> Run(int run) => run < _runs.Length ? _runs[run].Span : _tail;

    private BufferKey* KeyOf(int run) => (BufferKey*)Run(run)[_positions[run]];

    // Stands on the heap's first key that is visible; false when the table has none left.
    private bool TakeVisible()
    {
        while (_heapCount > 0 && KeyOf(_heap[0]) is var key && key->Table == _table)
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

        var run = _heap[0];
        _positions[run] += _backward ? -1 : 1;
        if ((uint)_positions[run] >= (uint)Run(run).Length)
        {
            _heap[0] = _heap[--_heapCount];
        }

        SiftDown();
    }

    private bool Before(int left, int right)
    {
        var order = BufferKey.Sorted(KeyOf(left)).SequenceCompareTo(BufferKey.Sorted(KeyOf(right)));
        return _backward ? order > 0 : order < 0;
    }

    private void Push(int run)
    {
        var at = _heapCount++;
        _heap[at] = run;
        while (at > 0 && Before(_heap[at], _heap[(at - 1) / 2]))
        {
            (_heap[at], _heap[(at - 1) / 2]) = (_heap[(at - 1) / 2], _heap[at]);
            at = (at - 1) / 2;
        }
    }

    private void SiftDown()
    {
        var at = 0;
        while (true)
        {
            var least = at;
            for (var child = 2 * at + 1; child <= 2 * at + 2; child++)
            {
                if (child < _heapCount && Before(_heap[child], _heap[least]))
                {
                    least = child;
                }
            }

            if (least == at)
            {
                return;
            }

            (_heap[at], _heap[least]) = (_heap[least], _heap[at]);
            at = least;
        }
    }
}

/// <summary>Walks every user key of a finished buffer with its newest version, by table and key.</summary>
internal sealed unsafe class FlushCursor(nint[] keys)
{
    // Keys lie in memory in the order of their first writes: each would cost a cache miss.
    private const int FetchedAhead = 12;

    private int _at = -1;

    public byte Table => Record->Table;

    public ReadOnlySpan<byte> Key => BufferKey.Bytes(Record);

    public bool IsTombstone => Version->Length == BufferVersion.Tombstone;

    /// <summary>The value as stored; not for a tombstone.</summary>
    public ReadOnlySpan<byte> Value => BufferVersion.Value(Version);

    private BufferKey* Record => (BufferKey*)keys[_at];

    private BufferVersion* Version => (BufferVersion*)Record->Newest;

    /// <summary>Another cursor, before the first key.</summary>
    public FlushCursor Copy() => new(keys);

    public bool MoveNext()
    {
        do
        {
            _at++;
            if (_at + FetchedAhead < keys.Length)
            {
                CacheLine.Prefetch((void*)keys[_at + FetchedAhead]);
            }
        }
        while (_at < keys.Length && Version == null);

        return _at < keys.Length;
    }
}
