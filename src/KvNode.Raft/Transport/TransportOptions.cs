namespace KvNode.Raft.Transport;

/// <summary>This node's identity for its peers.</summary>
/// <param name="ClusterId">0 while the node belongs to none.</param>
/// <param name="NodeId">Never 0.</param>
/// <param name="Incarnation">Larger at each start of the same node: at one address, a newer one's connections replace an older one's.</param>
/// <param name="Address">The address at which others reach this node, as HOST:PORT.</param>
/// <param name="Level">The cluster level of the node's program, 1 to 255.</param>
public sealed record PeerIdentity(ulong ClusterId, ulong NodeId, ulong Incarnation, string Address, int Level = 1)
{
    /// <summary>The lowest <see cref="Level"/> that this node accepts of a peer. Not on the wire.</summary>
    public int LevelMin { get; init; } = 1;
}

/// <summary>How a peer proves that it belongs. With neither part only peers on this machine's loopback are dealt with.</summary>
public sealed record TransportSecurity
{
    public static TransportSecurity None { get; } = new();

    /// <summary><c>--cluster-secret</c> or its file; empty for none.</summary>
    public SecretRing Secrets { get; init; } = new();

    public TlsMaterial? Tls { get; init; }

    /// <summary>True when peers have no way to prove anything.</summary>
    public bool LoopbackOnly => Secrets.IsEmpty && Tls is null;

    /// <summary>Nothing tells a node's certificate from a client's of the same authority, so the <see cref="CallerCheck"/> must.</summary>
    internal bool NeedsCallerCheck => Secrets.IsEmpty && Tls is { ExpectedNames.Count: 0 };

    /// <summary>The secrets that a handshake may use; one empty one if there are none.</summary>
    internal IReadOnlyList<byte[]> Proofs => Secrets.IsEmpty ? [[]] : Secrets.All;
}

/// <summary>How a node talks to its peers. Times are checked against <see cref="Time"/>.</summary>
internal sealed record TransportOptions
{
    public required PeerIdentity Identity { get; init; }

    public TransportSecurity Security { get; init; } = TransportSecurity.None;

    public PeerCompression Compression { get; init; }

    /// <summary>Tells whether a node is known to be in another availability zone. Asked at each ping; any thread, must not block.</summary>
    public Func<ulong, bool> IsInOtherZone { get; init; } = static _ => false;

    /// <summary>Memory for received payloads.</summary>
    public IFrameMemory Memory { get; init; } = new PooledFrameMemory();

    /// <summary>The largest payload of a frame: the largest entry and what stands around it.</summary>
    public int PayloadBytesMax { get; init; } = TransportLimits.PayloadBytesMax;

    /// <summary>
    /// Bytes that may wait for one peer's socket. More than the core has in flight to one peer, so that only messages
    /// without flow control reach it. A single larger message still goes when nothing else waits.
    /// </summary>
    public long QueuedBytesMax { get; init; } = 24 << 20;

    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>For the caller's first bytes, which it sends at once and in one piece.</summary>
    public TimeSpan HelloTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>For the calling side of a handshake as a whole, and for what follows the hello at the called one.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Wait before the second attempt to connect; doubled after each, up to <see cref="BackOffMax"/>.</summary>
    public TimeSpan BackOffMin { get; init; } = TimeSpan.FromMilliseconds(50);

    public TimeSpan BackOffMax { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>A peer that could not be called for so long, and does not call either, is said to be out of reach.
    /// A peer that hangs up on each call for so long is said to refuse them.</summary>
    public TimeSpan UnreachableAfter { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Each connection carries a ping so often.</summary>
    public TimeSpan PingInterval { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>A connection from which nothing came for so many ping intervals is closed; of one that carries a snapshot, where
    /// nothing moved.</summary>
    public int SilentIntervalsMax { get; init; } = 20;

    public TimeProvider Time { get; init; } = RunningTime.Shared;

    /// <summary>Makes the timer of the pings. Null: <see cref="Time"/> does.</summary>
    public TimeProvider? PingTime { get; init; }

    /// <summary>Told what people should know; any thread, must not block.</summary>
    public Action<PeerNotice> Notice { get; init; } = static _ => { };
}

/// <summary>Bounds that nobody can turn.</summary>
internal static class TransportLimits
{
    /// <summary>One entry of a gibibyte and what stands around it still fits; arrays end not much higher.</summary>
    public const int PayloadBytesMax = (1 << 30) + (64 << 20);

    /// <summary>A request, a reply, the meta data of a snapshot.</summary>
    public const int ControlBytesMax = 1 << 20;

    /// <summary>One piece of a snapshot.</summary>
    public const int ChunkBytes = 1 << 20;

    /// <summary>The longest address that a peer may give.</summary>
    public const int AddressBytesMax = 255;

    /// <summary>Accepted connections that have not proven anything yet; a further one takes the place of the oldest.</summary>
    public const int HandshakesMax = 64;

    /// <summary>Nodes that are not members and are connected all the same: joining or removed ones. More are refused.</summary>
    public const int StrangersMax = 64;

    /// <summary>The callers that an empty node remembers; a further one takes the place of the oldest.</summary>
    public const int CallersMax = 32;

    /// <summary>A node that <see cref="IForeignTransport.Invite"/> has named may call for so long.</summary>
    public const int InvitationSeconds = 60;

    /// <summary>After so many ping intervals of silence, a large proposal does not wait for the peer any more.</summary>
    public const int LatePingsMax = 3;

    /// <summary>A connection is closed when it stays silent while the peer's other connection brings so many pings.</summary>
    public const int MissedPingsMax = 5;

    /// <summary>Connections in a row without progress before a snapshot transfer is given up.</summary>
    public const int SnapshotAttemptsMax = 5;

    /// <summary>A longer round trip most likely crosses zones, where traffic costs money.</summary>
    public static readonly TimeSpan NearRoundTripMax = TimeSpan.FromMicroseconds(500);

    /// <summary>The log names a host whose lookup takes longer.</summary>
    public static readonly TimeSpan SlowLookup = TimeSpan.FromSeconds(2);

    /// <summary>Only for a lookup that hangs. The system's resolver has timeouts of its own, for each name server and search domain.</summary>
    public static readonly TimeSpan LookupTimeout = TimeSpan.FromMinutes(1);
}

/// <summary>The subject of a notice.</summary>
public enum PeerNoticeKind
{
    /// <summary>Nobody can prove anything here, so only this machine's own nodes are dealt with.</summary>
    LoopbackOnly,

    /// <summary>A connection that was accepted is closed: it proved nothing, or sent what no peer sends.</summary>
    Refused,

    /// <summary>A peer that this node called refused the connection, or is not who it should be.</summary>
    CallRefused,

    /// <summary>A peer cannot be called and has not called: nobody answers there, or the name is not known.</summary>
    Unreachable,

    /// <summary>A way to a peer was made.</summary>
    Connected,

    /// <summary>No way to a peer is left.</summary>
    Disconnected,

    /// <summary>A call waits for the name server. The notice's address is the host's name.</summary>
    SlowLookup,
}

/// <param name="Peer">0 when not known.</param>
/// <param name="Address">The other end's.</param>
/// <param name="Suppressed">Notices of the same kind that were left out since the last one.</param>
public readonly record struct PeerNotice(
    PeerNoticeKind Kind, ulong Peer, string Address, string Detail, long Suppressed)
{
    /// <summary>The peer is no member, as far as is known here.</summary>
    public bool IsStranger { get; init; }
}
