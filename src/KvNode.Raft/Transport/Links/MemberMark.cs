using System.IO.Hashing;
using System.Net.Sockets;
using System.Text;
using KvNode.Native;

namespace KvNode.Raft.Transport;

/// <summary>Shows the other processes of this machine that this node has a peer at an address. An empty node there needs no timeout to learn of its cluster.</summary>
/// <remarks>The mark is an abstract Unix socket, so it lasts exactly as long as its process, even a frozen one. It proves nothing, and only makes a node wait.
/// Only Linux has such sockets.</remarks>
internal sealed class MemberMark : IDisposable
{
    // So many members can mark one address.
    private const int Slots = 4;

    private Socket? _socket;
    private string? _address;

    public static bool Exists(string address)
    {
        using var socket = OpenAny(address, static (socket, name) => socket.Connect(name));
        return socket is not null;
    }

    public void MoveTo(string address)
    {
        if (address != _address || _socket is null)
        {
            _socket?.Dispose();
            _socket = OpenAny(address, static (socket, name) => socket.Bind(name));
            _address = address;
        }
    }

    public void Dispose() => _socket?.Dispose();

    private static Socket? OpenAny(string address, Action<Socket, UnixDomainSocketEndPoint> open)
    {
        var hash = XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(address));
        for (var slot = 0; slot < Slots && Platform.HasAbstractSockets; slot++)
        {
            Socket? socket = null;
            try
            {
                socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
                open(socket, new UnixDomainSocketEndPoint($"\0kvnode-member-{hash:x16}-{slot}"));
                return socket;
            }
            catch (SocketException)
            {
                socket?.Dispose();
            }
        }

        return null;
    }
}
