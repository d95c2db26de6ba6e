using KvNode.Sockets;

namespace KvNode.Commands.Stats;

/// <summary>A counter that each request adds to. Each socket loop has its own part, in a cache line of its own, and all other threads share one.</summary>
/// <remarks>Any thread. It is a field of its owner and must not be copied. It takes no memory before its first use.</remarks>
internal struct LoopCounter
{
    public const int Parts = SocketLoop.CountMax + 1;

    // A cache line. The first one is left out, because all threads read the array's length there.
    private const int Stride = 8;

    private long[]? _cells;

    /// <summary>The caller's part, from 0.</summary>
    public static int OwnPart => SocketLoop.CurrentIndex + 1;

    public readonly long Value
    {
        get
        {
            var sum = 0L;
            for (var at = Stride; at < _cells?.Length; at += Stride)
            {
                sum += Volatile.Read(ref _cells[at]);
            }

            return sum;
        }
    }

    /// <summary>The count of the caller's part.</summary>
    public readonly long Own => _cells is null ? 0 : _cells[(OwnPart + 1) * Stride];

    /// <returns><see cref="Own"/>.</returns>
    public long Add(long count = 1) => Interlocked.Add(ref (_cells ?? MakeCells())[(OwnPart + 1) * Stride], count);

    public readonly void Clear()
    {
        for (var at = Stride; at < _cells?.Length; at += Stride)
        {
            _ = Interlocked.Exchange(ref _cells[at], 0);
        }
    }

    private long[] MakeCells()
    {
        _ = Interlocked.CompareExchange(ref _cells, new long[(Parts + 1) * Stride], null);
        return _cells;
    }
}
