using KvNode.Raft.Core;

namespace KvNode.Raft.Transport;

/// <summary>
/// Receives the transport's deliveries. Calls come from I/O threads, those of one connection one at a time, those of
/// several at the same time, and <see cref="OnUnreachable"/> also from within <see cref="IPeerTransport.Send"/>: an
/// implementation puts things into a mailbox and returns, and deals with them in <see cref="OnDelivered"/> at the
/// earliest, which alone is called without any of the transport's locks. It never blocks and never throws.
/// </summary>
internal interface IPeerSink
{
    /// <summary>False: this process may run on a copy of its member's directory. Only requests then go in or out.</summary>
    bool IsSeated => true;

    /// <summary>False: the node is a member, and its seat is at another address. Its connections then carry only requests.</summary>
    bool Admits(PeerIdentity peer) => true;

    /// <summary>Null: each certificate that can be a node's is one.</summary>
    ICallerRules? CallerRules => null;

    /// <summary>A node that <see cref="Admits"/> does not admit has called.</summary>
    void OnCallFromElsewhere(PeerIdentity caller)
    {
    }

    /// <summary>A member has called while this node is not <see cref="IsSeated"/>, or has refused this node's call because it has the seat elsewhere.</summary>
    void OnSeatInDoubt(string memberAddress)
    {
    }

    /// <summary>The note that a peer must have before this node's messages. The transport calls this only from the methods that send them.</summary>
    /// <returns>Null: there is none.</returns>
    byte[]? GreetingFor(ulong peer) => null;

    /// <summary>True: an earlier greeting on the same connection is too old for this message.</summary>
    bool NeedsNewGreeting(in Message message) => false;

    /// <summary>A message; <see cref="Message.From"/> is the peer that has proven its id.</summary>
    /// <param name="message">
    /// The array behind <see cref="Message.Entries"/> is the connection's and is valid during the call only; copy the
    /// <see cref="LogEntry"/> values. Their payloads, and <see cref="Message.Membership"/>, lie in <paramref name="buffer"/>.
    /// </param>
    /// <param name="buffer">Holds the message's bytes; null when it has none. The sink owns it from here and
    /// calls <see cref="FrameBuffer.Release"/> when nothing points into it any more.</param>
    void OnMessage(in Message message, FrameBuffer? buffer);

    /// <summary>A proposal that another node's clients wait for.</summary>
    /// <param name="term">The term of the leader it is meant for.</param>
    /// <param name="payload">Lies in <paramref name="buffer"/>.</param>
    /// <param name="buffer">As in <see cref="OnMessage"/>; null for an empty payload.</param>
    void OnForward(
        ulong from, ulong term, ulong incarnation, ulong sequence, ReadOnlyMemory<byte> payload, FrameBuffer? buffer);

    void OnForwardRefused(ulong from, ulong incarnation, ulong sequence, byte reason, string text);

    /// <param name="note">Valid during the call.</param>
    void OnNote(ulong from, NoteTag tag, ReadOnlySpan<byte> note);

    /// <summary>A peer has a large payload: <see cref="IPeerTransport.IsHeldBy"/> knows it from now on.</summary>
    void OnPayloadHeld(ulong peer);

    /// <summary>All messages, forwards and refusals that one piece of received bytes held have been delivered. A connection that
    /// ends may leave it out.</summary>
    void OnDelivered();

    /// <summary>The way to a peer broke and there is no other, or an Append was dropped: too much waits, or the peer lacks bytes that it left out.</summary>
    void OnUnreachable(ulong peer);

    /// <summary>There is no way to a member, and a call has failed: most likely its process is gone. Said again after each call.</summary>
    void OnGone(ulong peer);

    /// <summary>There is a way to a peer, or a new way in place of the one before.</summary>
    /// <param name="address">The peer's address, as it says itself.</param>
    /// <param name="level">The cluster level of its program.</param>
    void OnConnected(ulong peer, string address, int level);

    /// <summary>A request from a node of this cluster, or from one that wants to join (<see cref="ControlRequest.From"/>).</summary>
    ValueTask<ControlReply> OnControlAsync(ControlRequest request, CancellationToken cancellation);

    /// <summary>A peer wants to send a snapshot. Null refuses it, and <paramref name="refusal"/> says why.</summary>
    ISnapshotReceiver? OnSnapshotOffer(ulong from, SnapshotOffer offer, out SnapshotVerdict refusal);
}
