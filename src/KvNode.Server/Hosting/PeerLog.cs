using System.Globalization;
using KvNode.Native;
using KvNode.Raft.Transport;

namespace KvNode.Server.Hosting;

/// <summary>Turns the notices of the transport between nodes into log lines.</summary>
internal static class PeerLog
{
    public static Action<PeerNotice> To(ILogger log) => notice =>
    {
        var peer = notice.Peer.ToString("x16", CultureInfo.InvariantCulture);
        if (notice is { Kind: PeerNoticeKind.Connected or PeerNoticeKind.Disconnected, Suppressed: > 0 })
        {
            Log.PeersFlap(log, peer, notice.Address, notice.Suppressed);
        }

        switch (notice.Kind)
        {
            case PeerNoticeKind.LoopbackOnly when !SocketOwner.CanTell:
                Log.NoPeers(log);
                break;
            case PeerNoticeKind.LoopbackOnly:
                Log.PeersOnLoopbackOnly(log);
                break;
            case PeerNoticeKind.Refused:
                Log.PeerRefused(log, notice.Address, notice.Detail, notice.Suppressed);
                break;
            case PeerNoticeKind.CallRefused:
                Log.PeerCallRefused(log, peer, notice.Address, notice.Detail, notice.Suppressed);
                break;
            case PeerNoticeKind.Unreachable:
                Log.PeerUnreachable(log, peer, notice.Address, notice.Detail);
                break;
            case PeerNoticeKind.SlowLookup:
                Log.SlowLookup(log, notice.Address);
                break;
            case PeerNoticeKind.Connected:
                Log.PeerConnected(log, peer, notice.Address);
                break;
            default:
                Log.PeerDisconnected(log, peer, notice.Address, notice.Detail);
                break;
        }
    };
}
