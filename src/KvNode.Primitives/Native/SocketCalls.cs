using System.Net.Sockets;
using System.Runtime.InteropServices;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>recv(2) and send(2) on a socket that never blocks. Any thread.</summary>
/// <remarks>A call keeps the handle open, so a close at the same time cannot give its number to another socket.</remarks>
internal static unsafe class SocketCalls
{
    private static readonly delegate* unmanaged<int, byte*, nint, int, nint> ReceivePointer =
        (delegate* unmanaged<int, byte*, nint, int, nint>)Libc.Export("recv");

    private static readonly delegate* unmanaged<int, byte*, nint, int, nint> SendPointer =
        (delegate* unmanaged<int, byte*, nint, int, nint>)Libc.Export("send");

    /// <returns>0: the other end has finished. -1: nothing is there.</returns>
    /// <exception cref="IOException">The connection is broken or closed.</exception>
    public static int Receive(SafeSocketHandle socket, Span<byte> bytes) => Call(ReceivePointer, socket, bytes, flags: 0);

    /// <returns>Bytes taken; 0 when the socket has no room.</returns>
    /// <exception cref="IOException">The connection is broken or closed.</exception>
    public static int Send(SafeSocketHandle socket, ReadOnlySpan<byte> bytes) => Math.Max(0, Call(SendPointer, socket, bytes, MSG_NOSIGNAL));

    /// <summary>Sends a byte of urgent data, which is no part of the stream. A second one would make the first a part of it.</summary>
    /// <inheritdoc cref="Send"/>
    public static int SendUrgent(SafeSocketHandle socket) => Math.Max(0, Call(SendPointer, socket, "\n"u8, MSG_OOB | MSG_NOSIGNAL));

    private static int Call(delegate* unmanaged<int, byte*, nint, int, nint> call, SafeSocketHandle socket, ReadOnlySpan<byte> bytes, int flags)
    {
        try
        {
            using var descriptor = new Descriptor(socket);
            fixed (byte* first = bytes)
            {
                int done, error;
                do
                {
                    done = (int)call(descriptor.Number, first, bytes.Length, flags);
                    error = done < 0 ? Marshal.GetLastSystemError() : 0;
                }
                while (error == EINTR);

                return error is 0 or EAGAIN ? done : throw new IOException(Marshal.GetPInvokeErrorMessage(error));
            }
        }
        catch (ObjectDisposedException e)
        {
            throw new IOException("the connection was closed", e);
        }
    }
}
