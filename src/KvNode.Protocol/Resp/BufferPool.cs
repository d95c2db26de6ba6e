using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace KvNode.Protocol.Resp;

/// <summary>
/// The pool for buffers of ordinary size. A large one, which a single client's command or reply made grow, is
/// allocated at the size asked for and left to the garbage collector: the pool rounds up to a power of two, and keeps what
/// it is given long after the client has gone.
/// </summary>
/// <remarks>Short buffers come from .NET's shared pool, and long ones of bytes from the node's <see cref="LongBufferPool"/>.
/// Any thread. Each buffer goes back once.</remarks>
internal static class BufferPool
{
    /// <returns>An array of <paramref name="length"/> or more; its content is anything.</returns>
    public static T[] Rent<T>(int length)
        where T : unmanaged
    {
        if (!IsPooled<T>(length))
        {
            return LargeArrays.Make<T>(length, (long)length * Unsafe.SizeOf<T>());
        }

        if (typeof(T) == typeof(byte) && length > LongBufferPool.ShortBytesMax)
        {
            return Unsafe.As<T[]>(LongBufferPool.OfNode.Rent((int)BitOperations.RoundUpToPowerOf2((uint)length)));
        }

        return ArrayPool<T>.Shared.Rent(length);
    }

    /// <summary>As <see cref="Rent"/>, for a buffer that will not grow. A long one is not rounded up to a power of two.</summary>
    public static byte[] RentFinal(int length) => LongBufferPool.Keeps(length) ? LongBufferPool.OfNode.Rent(length) : Rent<byte>(length);

    public static void Return<T>(T[] buffer)
        where T : unmanaged
    {
        if (!IsPooled<T>(buffer.Length))
        {
            return;
        }

        if (typeof(T) == typeof(byte) && buffer.Length > LongBufferPool.ShortBytesMax)
        {
            LongBufferPool.OfNode.Return(Unsafe.As<byte[]>(buffer));
        }
        else
        {
            ArrayPool<T>.Shared.Return(buffer);
        }
    }

    private static bool IsPooled<T>(int length) => (long)length * Unsafe.SizeOf<T>() <= ProtocolLimits.PooledBufferBytesMax;
}
