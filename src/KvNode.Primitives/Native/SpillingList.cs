using System.Numerics;

namespace KvNode.Native;

/// <summary>A list for the effects of one log entry, which may be larger than the node's memory. One thread at a time.</summary>
/// <remarks>No limit counts removals, so a PDEL of a few bytes can name gigabytes of keys. A short list is an array. A long one is in
/// <see cref="SpillingMemory"/>, and so in a file from <see cref="NodeScope.Spill"/> on. Growth moves the items, which voids earlier spans.</remarks>
public sealed unsafe class SpillingList<T>
    where T : unmanaged
{
    private const int ArrayBytesMax = 1 << 20;
    private const int KeptBytesMax = 64 << 10;

    // The items are in one of the two.
    private T[] _array = [];
    private T* _mapped;

    private SpillingMemory? _memory;
    private long _capacity;

    public long Count { get; private set; }

    public bool IsInFile => _memory?.SpilledBytes > 0;

    public ref T this[long index] => ref Slice(index, 1)[0];

    public Span<T> Slice(long start, int length)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(start);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(length, Count - start);
        return _mapped is null ? _array.AsSpan((int)start, length) : new Span<T>(_mapped + start, length);
    }

    /// <summary>If the disk has no room, the list takes the process's memory.</summary>
    /// <exception cref="InsufficientMemoryException">The kernel has none either.</exception>
    public void Add(params ReadOnlySpan<T> items) => _ = TryAdd(items, memoryBytesMax: long.MaxValue);

    /// <returns>False: the disk has no room, and the list would take more memory than the node affords for one write. Nothing was added.</returns>
    public bool TryAdd(ReadOnlySpan<T> items) => TryAdd(items, NodeScope.Current.Spill?.MemoryBytesMax ?? long.MaxValue);

    /// <summary>Keeps at most so many items.</summary>
    public void Truncate(long count) => Count = Math.Min(Count, count);

    /// <summary>Also gives back the file, and all memory but a short array.</summary>
    public void Clear()
    {
        Count = 0;
        if (_capacity * sizeof(T) > KeptBytesMax)
        {
            _memory?.Dispose();
            _memory = null;
            _mapped = null;
            _array = [];
            _capacity = 0;
        }
    }

    private bool TryAdd(ReadOnlySpan<T> items, long memoryBytesMax)
    {
        if (Count + items.Length > _capacity && !TryGrow(Count + items.Length, memoryBytesMax))
        {
            return false;
        }

        Count += items.Length;
        items.CopyTo(Slice(Count - items.Length, items.Length));
        return true;
    }

    private bool TryGrow(long count, long memoryBytesMax)
    {
        var capacity = (long)BitOperations.RoundUpToPowerOf2((ulong)count);
        var bytes = capacity * sizeof(T);
        if (bytes <= ArrayBytesMax)
        {
            Array.Resize(ref _array, (int)capacity);
            _capacity = capacity;
            return true;
        }

        var memory = new SpillingMemory(NodeScope.Current.Spill is { } spill ? new MemorySpill(spill.Directory, spill.FromBytes) : null);
        var mapped = bytes > memoryBytesMax ? memory.TryMapFile(bytes) : memory.Map(bytes);
        if (mapped is null)
        {
            memory.Dispose();
            return false;
        }

        fixed (T* array = _array)
        {
            Buffer.MemoryCopy(_mapped is null ? array : _mapped, mapped, bytes, Count * sizeof(T));
        }

        _memory?.Dispose();
        _memory = memory;
        _mapped = (T*)mapped;
        _array = [];
        _capacity = capacity;
        return true;
    }
}
