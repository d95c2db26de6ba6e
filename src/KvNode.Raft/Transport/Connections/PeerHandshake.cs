using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using KvNode.Native;

namespace KvNode.Raft.Transport;

/// <summary>The purpose of a connection. ON THE WIRE.</summary>
internal enum PeerPurpose : byte
{
    Messages = 1,

    /// <summary>One snapshot.</summary>
    Bulk = 2,

    /// <summary>One request and its reply. The only one open to nodes of no cluster.</summary>
    Control = 3,

    /// <summary>RESP between the hosts of two nodes, which may be of different clusters.</summary>
    Foreign = 4,
}

/// <summary>Why a connection is not wanted. ON THE WIRE.</summary>
internal enum PeerRefusal : byte
{
    None = 0,

    /// <summary>No version that both speak, or a cluster level below the minimum.</summary>
    Version = 1,

    /// <summary>Another cluster's node.</summary>
    Cluster = 2,

    /// <summary>The answering node is not the one that was called for.</summary>
    WrongNode = 3,

    /// <summary>The caller has this node's own id.</summary>
    SameNode = 4,

    /// <summary>The caller has not proven that it belongs: another secret, or none, or no certificate.</summary>
    Proof = 5,

    /// <summary>Another start of the same node is connected: a newer one, or one that still answers.</summary>
    Outdated = 6,

    /// <summary>Too many connections at this moment.</summary>
    Busy = 7,

    /// <summary>The answering node takes part in no cluster yet: it is being let in, waits for that, or claims its seat.
    /// With the node id 0, it is still loading its data.</summary>
    NoCluster = 8,

    /// <summary>The caller runs as another user of the machine, and there is no secret that could prove anything.</summary>
    User = 9,

    /// <summary>The caller is a member whose seat is at another address.</summary>
    Seat = 10,

    /// <summary>The caller's certificate does not name the host of its address: see <see cref="CallerCheck"/>.</summary>
    Name = 11,

    /// <summary>The caller is not known, and has proven no password: see <see cref="CallerCheck"/>.</summary>
    Stranger = 12,
}

/// <param name="Expected">Node id that the caller wants to reach; 0 for whoever is there.</param>
internal readonly record struct PeerHello(PeerIdentity Caller, PeerPurpose Purpose, ulong Expected);

/// <summary>The other end refused, or is not who it should be.</summary>
internal sealed class PeerRefusedException(PeerRefusal refusal, string message) : IOException(message)
{
    public PeerRefusal Refusal { get; } = refusal;

    /// <summary>The id that a called node has named with its refusal; 0: none. It has proven nothing.</summary>
    public ulong Node { get; init; }

    /// <summary>The called node runs, and has not loaded its data yet.</summary>
    public bool IsLoading { get; init; }

    /// <summary>The other node is below this one's minimum level.</summary>
    public bool IsTooOld { get; init; }
}

/// <summary>The other end has closed the connection within the handshake, without a reason. A node that stops does that too.</summary>
internal sealed class PeerHungUpException(string hint) : IOException("the connection ended within the handshake" + hint);

/// <summary>
/// How two nodes come to know each other, before any frame. All numbers little-endian.
/// <code>
/// caller:  hello       0 magic   8 u16 lowest and highest version   12 u16 bytes of the hello   14 u8 purpose   15 u8 cluster level
///                     16 u64 cluster   24 u64 node   32 u64 incarnation   40 u64 node called for   48 u8[16] nonce
///                     64 address, UTF-8    then u32 CRC32C of all before
/// called:  challenge   0 magic   8 u16 version   10 u8 refusal   11 u8 asks for 1: a secret, 2: a password   12 u32 CRC32C of the rest
///                     16 u64 cluster   24 u64 node   32 u64 incarnation   40 u8[16] nonce   56 u64 cluster level
/// caller:  proof       0 u8[32] HMAC-SHA256(secret, "kvnode caller 1" hello challenge), zero without a secret; or a PasswordProof
/// called:  verdict     0 u8 refusal   1 u8[7] zero   8 u8[32] HMAC-SHA256(secret, "kvnode called 1" hello challenge)
/// </code>
/// </summary>
/// <remarks>
/// <para>Each proof covers both nonces, both ids and the purpose, so neither a recorded handshake nor one reflected to its
/// sender proves anything. The frames that follow carry checksums and no proof of their own: that would cost a microsecond
/// and more for each, and whoever can change bytes on the way can read them too. Against such a one TLS helps, which does
/// both.</para>
/// <para>The first twelve bytes stay the same in all versions.</para>
/// </remarks>
internal static class PeerHandshake
{
    public const ushort Version = 1;

    private const int FrontBytes = 16;
    private const int HelloFixedBytes = 64;
    private const int CrcBytes = 4;
    private const int HelloBytesMax = HelloFixedBytes + TransportLimits.AddressBytesMax + CrcBytes;
    private const int ChallengeBytes = 64;
    private const int NonceBytes = 16;
    private const int ProofBytes = HMACSHA256.HashSizeInBytes;
    private const int VerdictBytes = 8 + ProofBytes;
    private const byte SecretFlag = 1;
    private const byte PasswordFlag = 2;

    // A caller inside TLS is let in before its certificate is judged, and is not told.
    private const string CertificateHint = ": that node's log says whether it refused this one's certificate";

    private const string MemberHint = " (a node does that while it starts or stops; so does a proxy without its node)";

    private const string ForeignHint = " (a server that is no KvNode does that, and so does one that differs in TLS)";

    private static ReadOnlySpan<byte> CallerLabel => "kvnode caller 1"u8;

    private static ReadOnlySpan<byte> CalledLabel => "kvnode called 1"u8;

    /// <summary>The calling end.</summary>
    /// <param name="passwords">Gives the hashes for a <see cref="PasswordProof"/>, if the peer asks for one.</param>
    /// <returns>The identity of the peer that answered, without its address.</returns>
    /// <exception cref="PeerRefusedException">One of the two does not want the other.</exception>
    public static async Task<PeerIdentity> CallAsync(
        PeerChannel channel, PeerHello hello, TransportSecurity security, byte[] secret, Func<IEnumerable<byte[]>> passwords, CancellationToken cancellation)
    {
        RequireReach(channel, security);
        var helloBytes = Encode(hello);
        await channel.SendAsync(helloBytes, cancellation);
        var challenge = new byte[ChallengeBytes];
        var hint = hello.Purpose == PeerPurpose.Foreign ? ForeignHint : MemberHint;
        await ReceiveAsync(channel, challenge, cancellation, hint + (security.Tls is null ? "" : CertificateHint));
        var called = DecodeChallenge(challenge, hello, security);
        if (!await IsOfOwnUserAsync(channel, security))
        {
            Check(PeerRefusal.User);
        }

        var showsPasswords = (challenge[11] & PasswordFlag) != 0 && security.Tls is not null && secret.Length == 0;
        await channel.SendAsync(showsPasswords ? PasswordProof.Of(passwords(), helloBytes, challenge) : Prove(secret, CallerLabel, helloBytes, challenge), cancellation);
        var verdict = new byte[VerdictBytes];
        await ReceiveAsync(channel, verdict, cancellation);
        Check((PeerRefusal)verdict[0]);
        if (!CryptographicOperations.FixedTimeEquals(
            verdict.AsSpan(8), Prove(secret, CalledLabel, helloBytes, challenge)))
        {
            throw new PeerRefusedException(PeerRefusal.Proof, "it does not know the cluster's secret");
        }

        return called;
    }

    /// <summary>Sends a hello, and reads the cluster's id from the challenge. Neither end proves anything.</summary>
    /// <exception cref="IOException">No node answers.</exception>
    public static async Task<ulong> AskClusterAsync(Stream stream, CancellationToken cancellation)
    {
        await stream.WriteAsync(Encode(new PeerHello(new PeerIdentity(0, 0, 0, ""), PeerPurpose.Control, Expected: 0)), cancellation);
        var challenge = new byte[ChallengeBytes];
        await stream.ReadExactlyAsync(challenge, cancellation);
        RequireChallenge(challenge);
        return BinaryPrimitives.ReadUInt64LittleEndian(challenge.AsSpan(16));
    }

    /// <summary>The called end: lets the caller in, or tells it why not and throws.</summary>
    /// <param name="onHello">Called when the caller's hello has come and is sound.</param>
    /// <param name="admit">Asked last, when the caller has proven itself; what is not <see cref="PeerRefusal.None"/> refuses.</param>
    /// <exception cref="PeerProtocolException">The caller is no peer.</exception>
    /// <exception cref="PeerRefusedException">The caller was refused.</exception>
    /// <exception cref="PeerHungUpException">The caller has left.</exception>
    public static async Task<PeerHello> AnswerAsync(
        PeerChannel channel,
        PeerIdentity self,
        TransportSecurity security,
        Action<PeerHello> onHello,
        Func<PeerHello, PeerRefusal> admit,
        CancellationToken cancellation,
        CallerCheck? check = null)
    {
        RequireReach(channel, security);
        var (hello, helloBytes) = await ReceiveHelloAsync(channel, self, cancellation);
        onHello(hello);
        var refusal = Judge(hello, self, channel, security);

        // A caller without an id only asks for the cluster's id, and tells no level.
        if (refusal == PeerRefusal.None && hello.Caller.NodeId != 0 && hello.Caller.Level < self.LevelMin)
        {
            await channel.SendAsync(EncodeChallenge(self, PeerRefusal.Version, security), cancellation);
            throw TooOld(hello.Caller, self);
        }

        if (refusal == PeerRefusal.None && !await IsOfOwnUserAsync(channel, security))
        {
            await RequireCallerAsync(channel);
            refusal = PeerRefusal.User;
        }

        var asksPassword = check?.AsksPasswordOf(hello.Caller) == true;
        var challenge = EncodeChallenge(self, refusal, security, asksPassword);
        await channel.SendAsync(challenge, cancellation);
        Check((PeerRefusal)challenge[10]);

        var proof = new byte[ProofBytes];
        await ReceiveAsync(channel, proof, cancellation);
        byte[]? secret = asksPassword ? [] : null;
        foreach (var one in security.Proofs)
        {
            secret = CryptographicOperations.FixedTimeEquals(proof, Prove(one, CallerLabel, helloBytes, challenge)) ? one : secret;
        }

        refusal = secret is null ? PeerRefusal.Proof : PeerRefusal.None;
        if (refusal == PeerRefusal.None && check is not null)
        {
            refusal = await check.JudgeAsync(channel, hello.Caller, hello.Caller.ClusterId == self.ClusterId, hash => PasswordProof.Has(proof, hash, helloBytes, challenge));
        }

        if (refusal == PeerRefusal.None)
        {
            refusal = admit(hello);
        }

        var verdict = new byte[VerdictBytes];
        verdict[0] = (byte)refusal;
        if (refusal == PeerRefusal.None)
        {
            Prove(secret!, CalledLabel, helloBytes, challenge).CopyTo(verdict, 8);
        }

        await channel.SendAsync(verdict, cancellation);
        Check(refusal);
        return hello;
    }

    /// <summary>The answer to any hello while a node loads its data. It names no node and no cluster.</summary>
    public static byte[] EncodeLoadingRefusal() => EncodeChallenge(new PeerIdentity(0, 0, 0, ""), PeerRefusal.NoCluster, TransportSecurity.None);

    // Closes without an answer: who is not on this machine learns nothing from a node that cannot tell friend from foe.
    private static void RequireReach(PeerChannel channel, TransportSecurity security)
    {
        if (security.LoopbackOnly && !IsLoopback(channel.Remote))
        {
            throw new PeerRefusedException(
                PeerRefusal.Proof,
                "without a cluster secret or TLS only peers on this machine are dealt with: give all nodes the same --cluster-secret-file, or certificates");
        }
    }

    /// <summary>Without a proof, only the system can tell that another user of this machine is at the other end. A node lets in nodes,
    /// and nodes need no password: they read and write everything.</summary>
    /// <remarks>Called when the other end has said something: before that, its program may not have the connection yet.</remarks>
    private static async ValueTask<bool> IsOfOwnUserAsync(PeerChannel channel, TransportSecurity security) =>
        !security.LoopbackOnly || channel is not { Local: IPEndPoint near, Remote: IPEndPoint far }
        || await Task.Run(() => SocketOwner.IsOwn(near, far));

    /// <summary>A node that was frozen finds the hellos of callers that have given up meanwhile. A closed socket has no user, so such a caller
    /// is not let in. But a refusal would put a warning about another user into the log, so the connection ends like any broken one.</summary>
    private static async Task RequireCallerAsync(PeerChannel channel)
    {
        if (channel is { Local: IPEndPoint near, Remote: IPEndPoint far } && await Task.Run(() => SocketOwner.HasClosed(near, far)))
        {
            throw new IOException("the caller has closed the connection");
        }
    }

    private static bool IsLoopback(EndPoint? remote) =>
        remote is IPEndPoint { Address: var address }
        && IPAddress.IsLoopback(address.Unmapped());

    private static PeerRefusal Judge(PeerHello hello, PeerIdentity self, PeerChannel channel, TransportSecurity security)
    {
        var caller = hello.Caller;
        var isControl = hello.Purpose == PeerPurpose.Control;
        if (!isControl && hello.Purpose != PeerPurpose.Foreign && self.ClusterId == 0)
        {
            return PeerRefusal.NoCluster;
        }

        var isOfCluster = hello.Purpose is PeerPurpose.Messages or PeerPurpose.Bulk;
        if (caller.ClusterId != self.ClusterId && hello.Purpose != PeerPurpose.Foreign && !(isControl && (caller.ClusterId == 0 || self.ClusterId == 0)))
        {
            return PeerRefusal.Cluster;
        }

        if (isOfCluster && caller.NodeId == self.NodeId)
        {
            return PeerRefusal.SameNode;
        }

        if (hello.Expected != 0 && hello.Expected != self.NodeId)
        {
            return PeerRefusal.WrongNode;
        }

        return security.Tls is not null && !channel.IsCertified ? PeerRefusal.Proof : PeerRefusal.None;
    }

    private static byte[] Encode(PeerHello hello)
    {
        var address = Encoding.UTF8.GetBytes(hello.Caller.Address);
        Invariant.Check(address.Length <= TransportLimits.AddressBytesMax);
        var bytes = new byte[HelloFixedBytes + address.Length + CrcBytes];
        PeerMagic.Value.CopyTo(bytes);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(8), Version);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(10), Version);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(12), (ushort)bytes.Length);
        bytes[14] = (byte)hello.Purpose;
        bytes[15] = (byte)hello.Caller.Level;
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(16), hello.Caller.ClusterId);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(24), hello.Caller.NodeId);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(32), hello.Caller.Incarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(40), hello.Expected);
        RandomNumberGenerator.Fill(bytes.AsSpan(48, NonceBytes));
        address.CopyTo(bytes, HelloFixedBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(^CrcBytes..), Crc32C.Of(bytes.AsSpan(..^CrcBytes)));
        return bytes;
    }

    private static async Task<(PeerHello Hello, byte[] Bytes)> ReceiveHelloAsync(
        PeerChannel channel, PeerIdentity self, CancellationToken cancellation)
    {
        var front = new byte[FrontBytes];
        await ReceiveAsync(channel, front, cancellation);
        if (!front.AsSpan().StartsWith(PeerMagic.Value))
        {
            throw new PeerProtocolException("not a peer");
        }

        var lowest = BinaryPrimitives.ReadUInt16LittleEndian(front.AsSpan(8));
        var highest = BinaryPrimitives.ReadUInt16LittleEndian(front.AsSpan(10));
        if (Version < lowest || Version > highest)
        {
            await channel.SendAsync(EncodeChallenge(self, PeerRefusal.Version, TransportSecurity.None), cancellation);
            throw new PeerRefusedException(
                PeerRefusal.Version, $"it speaks versions {lowest} to {highest} of the peer protocol, this node {Version}");
        }

        var length = BinaryPrimitives.ReadUInt16LittleEndian(front.AsSpan(12));
        if (length is < HelloFixedBytes + CrcBytes or > HelloBytesMax)
        {
            throw new PeerProtocolException("a broken hello");
        }

        var bytes = new byte[length];
        front.CopyTo(bytes, 0);
        await ReceiveAsync(channel, bytes.AsMemory(FrontBytes), cancellation);
        return (DecodeHello(bytes), bytes);
    }

    private static PeerHello DecodeHello(ReadOnlySpan<byte> bytes)
    {
        var purpose = (PeerPurpose)bytes[14];
        var caller = new PeerIdentity(
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[24..]),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[32..]),
            Encoding.UTF8.GetString(bytes[HelloFixedBytes..^CrcBytes]),
            bytes[15]);
        if (BinaryPrimitives.ReadUInt32LittleEndian(bytes[^CrcBytes..]) != Crc32C.Of(bytes[..^CrcBytes])
            || purpose is < PeerPurpose.Messages or > PeerPurpose.Foreign
            || (purpose != PeerPurpose.Control && (caller.NodeId == 0 || (caller.ClusterId == 0 && purpose != PeerPurpose.Foreign))))
        {
            throw new PeerProtocolException("a broken hello");
        }

        return new PeerHello(caller, purpose, BinaryPrimitives.ReadUInt64LittleEndian(bytes[40..]));
    }

    private static byte[] EncodeChallenge(PeerIdentity self, PeerRefusal refusal, TransportSecurity security, bool asksPassword = false)
    {
        var bytes = new byte[ChallengeBytes];
        PeerMagic.Value.CopyTo(bytes);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(8), Version);
        bytes[10] = (byte)refusal;
        bytes[11] = (byte)((security.Secrets.IsEmpty ? 0 : SecretFlag) | (asksPassword ? PasswordFlag : 0));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(16), self.ClusterId);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(24), self.NodeId);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(32), self.Incarnation);
        RandomNumberGenerator.Fill(bytes.AsSpan(40, NonceBytes));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(56), (ulong)self.Level);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(12), ChallengeCrc(bytes));
        return bytes;
    }

    private static uint ChallengeCrc(ReadOnlySpan<byte> bytes) =>
        Crc32C.Of(bytes[16..]) ^ Crc32C.Of(bytes[..12]);

    private static void RequireChallenge(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.StartsWith(PeerMagic.Value)
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[12..]) != ChallengeCrc(bytes))
        {
            throw new PeerProtocolException("no node of ours answers there");
        }
    }

    private static PeerIdentity DecodeChallenge(ReadOnlySpan<byte> bytes, PeerHello hello, TransportSecurity security)
    {
        RequireChallenge(bytes);
        var called = new PeerIdentity(
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[24..]),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[32..]),
            "",
            bytes[56]);
        if (called.NodeId == 0 && (PeerRefusal)bytes[10] == PeerRefusal.NoCluster)
        {
            throw new PeerRefusedException(PeerRefusal.NoCluster, "the node is starting, and still loads its data") { IsLoading = true };
        }

        Check((PeerRefusal)bytes[10], called.NodeId);
        if (hello.Expected != 0 && called.NodeId != hello.Expected)
        {
            throw new PeerRefusedException(PeerRefusal.WrongNode, "another node answers there");
        }

        if (hello.Purpose is PeerPurpose.Messages or PeerPurpose.Bulk && called.ClusterId != hello.Caller.ClusterId)
        {
            throw new PeerRefusedException(PeerRefusal.Cluster, "a node of another cluster answers there");
        }

        if (called.Level < hello.Caller.LevelMin)
        {
            throw TooOld(called, hello.Caller);
        }

        // Said here and not only by a proof that is wrong, because it is the likelier mistake and has a clear remedy.
        return (bytes[11] & SecretFlag) != 0 == security.Secrets.IsEmpty
            ? throw new PeerRefusedException(
                PeerRefusal.Proof, security.Secrets.IsEmpty ? "it asks for a cluster secret" : "it has no cluster secret")
            : called;
    }

    private static PeerRefusedException TooOld(PeerIdentity peer, PeerIdentity self) => new(
        PeerRefusal.Version,
        $"node {peer.NodeId:x16} has cluster level {peer.Level}, and this release needs level {self.LevelMin}: see docs/upgrade.md")
    {
        IsTooOld = true,
    };

    private static byte[] Prove(byte[] secret, ReadOnlySpan<byte> label, byte[] hello, byte[] challenge) =>
        secret.Length == 0 ? new byte[ProofBytes] : HMACSHA256.HashData(secret.AsSpan(), [.. label, .. hello, .. challenge]);

    private static void Check(PeerRefusal refusal, ulong node = 0)
    {
        if (refusal != PeerRefusal.None)
        {
            var reason = refusal switch
            {
                PeerRefusal.Version => "no version of the peer protocol in common",
                PeerRefusal.Cluster => "a node of another cluster",
                PeerRefusal.WrongNode => "not the node that was called for",
                PeerRefusal.SameNode => "the same node id on both ends",
                PeerRefusal.Proof => "no proof of belonging to the cluster: check secret, certificate and tls-expected-peer-name on both ends",
                PeerRefusal.Outdated => "another start of the same node is connected",
                PeerRefusal.NoCluster => "a node that takes no part in a cluster yet: its log says why",
                PeerRefusal.Seat => "the member is known at another address, and has not moved yet",
                PeerRefusal.Name => "the caller's certificate does not name the host of its --advertise, as it must without a cluster secret or tls-expected-peer-name",
                PeerRefusal.Stranger => "the caller is no member, and a certificate alone admits no node: start it with the present password of an administrator "
                    + "of the cluster, or send that cluster RAFT SERVER ADD, or CLUSTER MEET for a new shard",
                PeerRefusal.Busy => "too many connections",
                PeerRefusal.User => "the other node has ended the connection, or belongs to another user of this machine: that needs a cluster secret"
                    + ", as all nodes on Windows and macOS do",
                _ => "an unknown reason",
            };
            throw new PeerRefusedException(refusal, reason) { Node = node };
        }
    }

    private static async Task ReceiveAsync(
        PeerChannel channel, Memory<byte> buffer, CancellationToken cancellation, string hint = "")
    {
        while (!buffer.IsEmpty)
        {
            var received = await channel.ReceiveAsync(buffer, cancellation);
            if (received == 0)
            {
                throw new PeerHungUpException(hint);
            }

            buffer = buffer[received..];
        }
    }
}
