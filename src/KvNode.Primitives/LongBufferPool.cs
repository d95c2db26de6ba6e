using System.Buffers;
using System.Numerics;
using KvNode.Native;

namespace KvNode;

/// <summary>Keeps a node's long byte arrays for their next use, because a new array costs a page fault for each of its pages. Any thread.</summary>
/// <remarks>.NET's shared pool keeps 32 arrays of each size for each processor, which is gigabytes. This pool keeps <see cref="KeptBytesMax"/> in all,
/// and gives the memory back when the node needs no long array any more. An array that is never returned is only garbage.</remarks>
public sealed class LongBufferPool : ArrayPool<byte>
{
    /// <summary>Arrays up to this length belong in the shared pool.</summary>
    public const int ShortBytesMax = 64 << 10;

    /// <summary>A longer array has the length that was asked for, and is left to the garbage collector.</summary>
    public const int BytesMax = 4 << 20;

    /// <summary>The pool empties after so many calls of <see cref="Tick"/> without a <see cref="Rent"/>.</summary>
    public const int IdleTicksMax = 10;

    // Four lengths lie between two powers of two, so an array is at most a quarter longer than its content.
    private const int StepBits = 2;

    private static readonly PerNode<LongBufferPool> Pools = new();

    private readonly Lock _gate = new();

    // By the length of their arrays.
    private readonly Dictionary<int, Stack<byte[]>> _kept = [];
    private long _keptBytes;
    private int _idleTicks;

    public static LongBufferPool OfNode => Pools.Value;

    public static long KeptBytesMax => (128L << 20) >> NodeScope.Current.Halvings;

    /// <summary>For tests: overwrites each returned array, so that a use after the return shows.</summary>
    public bool Poisons { get; set; }

    /// <summary>The pool keeps an array of this length.</summary>
    public static bool Keeps(int length) => length is > ShortBytesMax and <= BytesMax;

    /// <returns>Its content is anything.</returns>
    public override byte[] Rent(int minimumLength)
    {
        if (!Keeps(minimumLength))
        {
            return LargeArrays.Make(minimumLength);
        }

        var length = RoundUp(minimumLength);
        lock (_gate)
        {
            _idleTicks = 0;
            if (_kept.TryGetValue(length, out var kept) && kept.TryPop(out var array))
            {
                _keptBytes -= length;
                return array;
            }
        }

        return LargeArrays.Make(length);
    }

    public override void Return(byte[] array, bool clearArray = false)
    {
        Invariant.Check(!clearArray);
        if (!Keeps(array.Length) || RoundUp(array.Length) != array.Length)
        {
            return;
        }

        if (Poisons)
        {
            array.AsSpan().Fill(0xDB);
        }

        lock (_gate)
        {
            if (!_kept.TryGetValue(array.Length, out var kept))
            {
                _kept[array.Length] = kept = new Stack<byte[]>();
            }

            kept.Push(array);
            _keptBytes += array.Length;

            // The length that has most bytes makes room, so the pool follows a load whose sizes change.
            while (_keptBytes > KeptBytesMax)
            {
                _keptBytes -= Fullest().Pop().Length;
            }
        }
    }

    /// <summary>Once a second. An idle node has no garbage collection, so the pool itself gives the pages of its arrays back to the kernel.</summary>
    public void Tick()
    {
        while (TakeIfIdle() is { } array)
        {
            Libc.DiscardPages(array);
        }

        lock (_gate)
        {
            _idleTicks = Math.Min(_idleTicks + 1, IdleTicksMax);
        }
    }

    private static int RoundUp(int length)
    {
        var step = 1 << (BitOperations.Log2((uint)length) - StepBits);
        return (length + step - 1) / step * step;
    }

    private byte[]? TakeIfIdle()
    {
        lock (_gate)
        {
            if (_idleTicks < IdleTicksMax || _keptBytes == 0)
            {
                return null;
            }

            var array = Fullest().Pop();
            _keptBytes -= array.Length;
            return array;
        }
    }

    private Stack<byte[]> Fullest()
    {
        Stack<byte[]>? fullest = null;
        var most = 0L;
        foreach (var (length, kept) in _kept)
        {
            if ((long)length * kept.Count > most)
            {
                fullest = kept;
                most = (long)length * kept.Count;
            }
        }

        return fullest!;
    }
}
