using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace KvNode.Protocol.Resp;

/// <summary>
/// The pool for buffers of ordinary size. A large one, which a single client's command or reply made grow, is
/// allocated at the size asked for and left to the garbage collector: the pool rounds up to a power of two, and keeps what
/// it is given long after the client has gone.
/// </summary>
/// <remarks>
/// <para>.NET's shared pool keeps 32 arrays of each size for each processor, which is gigabytes. So it gets only the short ones, and the
/// others are kept here, up to <see cref="ProtocolLimits.PooledBytesMax"/>.</para>
/// <para>Any thread. Each buffer goes back to the pool from which it was rented, once.</para>
/// </remarks>
internal sealed class BufferPool
{
    private const int SharedBytesMax = 64 * 1024;

    private static readonly PerNode<BufferPool> OfNode = new();

    private readonly Lock _gate = new();

    // By the binary logarithm of their length.
    private readonly Stack<byte[]>?[] _kept = new Stack<byte[]>[BitOperations.Log2(ProtocolLimits.PooledBufferBytesMax) + 1];
    private long _keptBytes;

    /// <returns>An array of <paramref name="length"/> or more; its content is anything.</returns>
    public static T[] Rent<T>(int length)
        where T : unmanaged
    {
        if (!IsPooled<T>(length))
        {
            return LargeArrays.Make<T>(length, (long)length * Unsafe.SizeOf<T>());
        }

        if (typeof(T) == typeof(byte) && length > SharedBytesMax)
        {
            return Unsafe.As<T[]>(OfNode.Value.Take(BitOperations.Log2((uint)length - 1) + 1));
        }

        return ArrayPool<T>.Shared.Rent(length);
    }

    public static void Return<T>(T[] buffer)
        where T : unmanaged
    {
        if (!IsPooled<T>(buffer.Length))
        {
            return;
        }

        if (typeof(T) == typeof(byte) && buffer.Length > SharedBytesMax)
        {
            OfNode.Value.Keep(Unsafe.As<byte[]>(buffer));
        }
        else
        {
            ArrayPool<T>.Shared.Return(buffer);
        }
    }

    private static bool IsPooled<T>(int length) => (long)length * Unsafe.SizeOf<T>() <= ProtocolLimits.PooledBufferBytesMax;

    private byte[] Take(int logarithm)
    {
        lock (_gate)
        {
            if (_kept[logarithm] is { } kept && kept.TryPop(out var buffer))
            {
                _keptBytes -= buffer.Length;
                return buffer;
            }
        }

        return GC.AllocateUninitializedArray<byte>(1 << logarithm);
    }

    private void Keep(byte[] buffer)
    {
        lock (_gate)
        {
            (_kept[BitOperations.Log2((uint)buffer.Length)] ??= new()).Push(buffer);
            _keptBytes += buffer.Length;

            // The size that has most bytes makes room, so the pool follows a load whose sizes change.
            while (_keptBytes > ProtocolLimits.PooledBytesMax)
            {
                _keptBytes -= Fullest().Pop().Length;
            }
        }
    }

    private Stack<byte[]> Fullest()
    {
        var (fullest, most) = (0, 0L);
        for (var logarithm = 0; logarithm < _kept.Length; logarithm++)
        {
            var bytes = (long)(_kept[logarithm]?.Count ?? 0) << logarithm;
            (fullest, most) = bytes > most ? (logarithm, bytes) : (fullest, most);
        }

        return _kept[fullest]!;
    }
}
