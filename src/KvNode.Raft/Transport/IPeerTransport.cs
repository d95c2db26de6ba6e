using System.Collections.ObjectModel;
using KvNode.Raft.Core;

namespace KvNode.Raft.Transport;

/// <summary>
/// The way from this node to the other members, and from them to this node. It loses, delays and reorders as a network does;
/// what arrives is whole, checked and from a node that has proven to belong to the cluster.
/// </summary>
/// <remarks>
/// <para>All members may be called from any thread and none of them blocks; the Send methods and <see cref="Flush"/> are meant
/// for whoever has the turn, who sends during it and flushes at its end.</para>
/// <para>Appends and forwarded proposals to one peer arrive in the order sent for as long as the way to it stays the same. Small
/// messages may pass them. Each
/// <see cref="IPeerSink.OnConnected"/> names a new way: what was sent before may be lost, or arrive later than what is
/// sent after.</para>
/// </remarks>
internal interface IPeerTransport : IDisposable
{
    /// <summary>Begins to accept and to connect. Once, before anything else.</summary>
    void Start(IPeerSink sink);

    /// <summary>This node's cluster from now on: a joining node learns it by <see cref="AskAsync"/>. Until then it is 0, and
    /// nothing but requests goes in or out.</summary>
    void SetCluster(ulong clusterId);

    /// <summary>
    /// Sets the peers to be connected with, in place of the set before. This node's own id is ignored. A peer that is
    /// no longer named is disconnected; one whose address changed is called at the new one from the next connection on.
    /// </summary>
    void SetPeers(IReadOnlyDictionary<ulong, string> addressById);

    /// <summary>Ends the connections with a peer, and calls it at this address from now on, whatever <see cref="SetPeers"/> says.</summary>
    void MovePeer(ulong peer, string address)
    {
    }

    /// <summary>Ends the connections with all peers. The transport makes new ones when the sink <see cref="IPeerSink.IsSeated"/>.</summary>
    void Disconnect()
    {
    }

    /// <summary>
    /// Encodes a message into the peer's buffer; it leaves with the next <see cref="Flush"/>. All of it is copied. Dropped
    /// when there is no connection. An Append beyond the buffer's limit is dropped and reported by
    /// <see cref="IPeerSink.OnUnreachable"/>. The sink's greeting goes before a connection's first message, and before each one that needs a new one.
    /// </summary>
    void Send(in Message message);

    /// <summary>Sends <see cref="IPeerSink.GreetingFor"/> to a peer that is connected. No later message overtakes it. Only within a turn.</summary>
    void Greet(ulong peer)
    {
    }

    /// <summary>As <see cref="Greet"/>, for all peers.</summary>
    void GreetAll()
    {
    }

    /// <summary>A proposal of writes on its way to the leader, for it to merge into an entry.</summary>
    /// <param name="term">The term of the leader it is meant for: another one must not take it.</param>
    /// <returns>False when there is no connection or too much waits already: nothing was taken, try again later.</returns>
    bool SendForward(ulong to, ulong term, ulong incarnation, ulong sequence, ReadOnlyMemory<byte> payload);

    /// <summary>
    /// Brings a large payload to a peer before anything needs it, without holding up other messages. A forward or an Append to a
    /// peer that has it then carries a reference. Lost with the connection.
    /// </summary>
    /// <param name="oldest">Number of this node's oldest payload that is still in use.</param>
    void SendAhead(ulong to, LargePayload payload, ulong oldest);

    /// <summary>A peer has said that it has the payload; see <see cref="IPeerSink.OnPayloadHeld"/>.</summary>
    bool IsHeldBy(ulong peer, LargePayload payload);

    /// <summary>Tells a node that a forwarded proposal was not taken into the log.</summary>
    /// <param name="incarnation">The start of that node which the proposal is from: its numbers begin anew with each.</param>
    /// <param name="sequence">0: one that was told before may be lost, and the node gives all its proposals again.</param>
    /// <param name="reason">The driver's own number.</param>
    void SendForwardRefused(ulong to, ulong incarnation, ulong sequence, byte reason, string? text);

    /// <summary>The host tells the host of another node something. It leaves with the next <see cref="Flush"/>.</summary>
    /// <returns>False when it was not taken.</returns>
    bool SendNote(ulong to, NoteTag tag, ReadOnlySpan<byte> note);

    /// <summary>
    /// The end of a turn: one non-blocking send for each peer that has something. The rest is sent when the socket is
    /// writable again.
    /// </summary>
    void Flush();

    bool IsConnected(ulong peer);

    /// <summary>Completes when the first call of a member has connected or failed. A node that has no seat calls nobody, so it need not wait.</summary>
    Task FirstCallOf(ulong peer) => Task.CompletedTask;

    /// <summary>Connected, and its last pings have come. A peer that is frozen or cut off stays connected for some seconds longer.</summary>
    bool IsHeard(ulong peer) => IsConnected(peer);

    /// <summary>The address of a peer that <see cref="IsHeard"/>; null if it is not.</summary>
    string? HeardAt(ulong peer) => null;

    /// <summary>The traffic to each peer, by node id.</summary>
    IReadOnlyDictionary<ulong, LinkStatus> Links => ReadOnlyDictionary<ulong, LinkStatus>.Empty;

    /// <summary>False: peers are connected, and only by connections that this node has made.</summary>
    bool IsCalled => true;

    /// <summary>The addresses of the last nodes that have called this one as a member while it was in no cluster. They have proven nothing.</summary>
    IReadOnlyList<string> Callers => [];

    /// <summary>One request to whoever listens at an address, and its reply: joining, and administration passed to the leader.</summary>
    /// <param name="expected">The node that the request is for: another one there does not hear it. 0: whoever is there.</param>
    /// <exception cref="TransportException">No connection, no proof, or no reply; <see cref="TransportException.MayHaveArrived"/>
    /// says whether the request may have been carried out.</exception>
    ValueTask<ControlReply> AskAsync(
        string address, ControlRequest request, CancellationToken cancellation, ulong expected = 0);

    /// <summary>
    /// Brings a snapshot to a peer, on a connection of its own; resumes where the receiver stands when that breaks.
    /// Completes when the receiver has installed or refused it.
    /// </summary>
    /// <returns>The receiver's verdict.</returns>
    /// <exception cref="TransportException">Several connections in a row brought no progress.</exception>
    ValueTask<SnapshotVerdict> SendSnapshotAsync(
        ulong peer, SnapshotOffer offer, ISnapshotSource source, CancellationToken cancellation);
}

/// <summary>The kind of a note between two hosts. ON THE WIRE.</summary>
internal enum NoteKind : byte
{
    /// <summary>Nobody waits for an answer.</summary>
    News = 0,

    Question = 1,

    Answer = 2,

    /// <summary>For the engine itself. The number is the sender's <see cref="WriteMemory"/>.</summary>
    Memory = 3,

    /// <summary>For the engine itself: a <see cref="Engine.Greeting"/>.</summary>
    Greeting = 4,
}

/// <param name="Number">The asking node's number of a question, and of its answer.</param>
internal readonly record struct NoteTag(NoteKind Kind, ulong Number = 0);

/// <summary>A connection to a peer could not be made or broke; the message says for people what happened.</summary>
internal sealed class TransportException(string message, Exception? cause = null) : IOException(message, cause)
{
    /// <summary>False: what was to be said has certainly not been heard.</summary>
    public bool MayHaveArrived { get; init; }
}
