using System.Numerics;

namespace KvNode.Native;

/// <summary>Keeps the mappings that one <see cref="SpillingMemory"/> has given back for the next one. Any thread.</summary>
/// <remarks>The first touch of a fresh page is a page fault. In a virtual machine whose host has taken the page back, a huge page takes
/// several milliseconds.</remarks>
public sealed unsafe class SpareMemory(long bytesMax) : IDisposable
{
    // Other sizes are seldom asked for twice, or take too long to clear.
    private const long MappingBytesMin = 2 << 20;
    private const long MappingBytesMax = 32 << 20;

    private readonly Lock _gate = new();
    private readonly List<Mapping> _spare = [];
    private long _spareBytes;
    private long _usedBytes;
    private bool _isClosed;

    /// <summary>It keeps spare mappings only as far as they and those in use stay within this together.</summary>
    public long BytesMax
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = bytesMax;

    /// <summary>Bytes that nobody uses.</summary>
    public long SpareBytes => Volatile.Read(ref _spareBytes);

    /// <summary>Zeros, until <see cref="Return"/>.</summary>
    /// <exception cref="InsufficientMemoryException">The kernel refused.</exception>
    /// <param name="isCleared">False: any bytes will do, because the caller reads only what it has written.</param>
    public byte* Take(long bytes, bool isCleared = true)
    {
        if (TryTakeSpare(bytes) is { } spare)
        {
            if (isCleared && !spare.IsZero)
            {
                new Span<byte>((byte*)spare.Memory, (int)bytes).Clear();
            }

            return (byte*)spare.Memory;
        }

        Trim(BytesMax);
        try
        {
            return Libc.MapMemory((nuint)bytes);
        }
        catch (InsufficientMemoryException)
        {
            Count(-bytes);
            throw;
        }
    }

    public void Return(byte* memory, long bytes) => Keep(new Mapping((nint)memory, bytes, IsZero: false));

    /// <summary>A <see cref="Take"/> of this size may follow soon. If no such mapping is spare, the thread pool takes the page faults of one.</summary>
    public void Prepare(long bytes)
    {
        lock (_gate)
        {
            if (!MayKeep(bytes) || IndexOf(bytes) >= 0)
            {
                return;
            }

            _usedBytes += bytes;
        }

        NodeWork.Queue(static order => order.Spares.AddFresh(order.Bytes), (Spares: this, Bytes: bytes));
    }

    /// <summary>Gives all spare mappings back to the kernel.</summary>
    public void Clear() => Trim(0);

    /// <summary>Mappings that are still in use go back to the kernel when they are returned.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isClosed = true;
        }

        Clear();
    }

    private void Keep(Mapping mapping)
    {
        lock (_gate)
        {
            _usedBytes -= mapping.Bytes;
            if (MayKeep(mapping.Bytes))
            {
                _spare.Add(mapping);
                _spareBytes += mapping.Bytes;
                return;
            }
        }

        Libc.UnmapMemory((byte*)mapping.Memory, (nuint)mapping.Bytes);
    }

    private bool MayKeep(long bytes) =>
        !_isClosed && bytes is >= MappingBytesMin and <= MappingBytesMax && BitOperations.IsPow2(bytes) && _usedBytes + _spareBytes + bytes <= BytesMax;

    private int IndexOf(long bytes)
    {
        var at = _spare.Count - 1;
        while (at >= 0 && _spare[at].Bytes != bytes)
        {
            at--;
        }

        return at;
    }

    /// <summary>The bytes count as used, also if no mapping was spare.</summary>
    private Mapping? TryTakeSpare(long bytes)
    {
        lock (_gate)
        {
            _usedBytes += bytes;
            return IndexOf(bytes) is >= 0 and var at ? Remove(at) : null;
        }
    }

    private Mapping Remove(int at)
    {
        var mapping = _spare[at];
        _spare.RemoveAt(at);
        _spareBytes -= mapping.Bytes;
        return mapping;
    }

    private void Count(long usedBytes)
    {
        lock (_gate)
        {
            _usedBytes += usedBytes;
        }
    }

    private void Trim(long totalBytesMax)
    {
        while (true)
        {
            Mapping oldest;
            lock (_gate)
            {
                if (_spare.Count == 0 || _usedBytes + _spareBytes <= totalBytesMax)
                {
                    return;
                }

                oldest = Remove(0);
            }

            Libc.UnmapMemory((byte*)oldest.Memory, (nuint)oldest.Bytes);
        }
    }

    /// <summary>The bytes count as used already.</summary>
    private void AddFresh(long bytes)
    {
        try
        {
            var memory = Libc.MapMemory((nuint)bytes);
            for (var offset = 0L; offset < bytes; offset += Environment.SystemPageSize)
            {
                Volatile.Write(ref memory[offset], 0);
            }

            Keep(new Mapping((nint)memory, bytes, IsZero: true));
        }
        catch (InsufficientMemoryException)
        {
            // The next Take meets the refusal itself.
            Count(-bytes);
        }
    }

    private readonly record struct Mapping(nint Memory, long Bytes, bool IsZero);
}
