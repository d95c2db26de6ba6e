using System.Buffers;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

internal enum EventKind : byte
{
    /// <summary>From a peer.</summary>
    Message,

    /// <summary>A peer's proposal for this leader. Peer, Incarnation, Sequence, Term and Payload.</summary>
    Forward,

    /// <summary>Peer, Incarnation, Sequence and Reason. State: the reason's text.</summary>
    ForwardRefused,

    /// <summary>Peer.</summary>
    Unreachable,

    /// <summary>Peer.</summary>
    Gone,

    /// <summary>Peer and Level.</summary>
    Connected,

    /// <summary>Peer, and its <see cref="WriteMemory"/> as the Index.</summary>
    Memory,

    /// <summary>Peer. State: its <see cref="Engine.Greeting"/>.</summary>
    Greeting,

    /// <summary>A proposal that may be overtaken, sealed. Payload: its bytes, in memory that the log can keep; State: the proposal.</summary>
    Large,

    /// <summary>A large payload may have got to where it is needed. Peer: the one that has it.</summary>
    PayloadHeld,

    /// <summary>Sequence.</summary>
    Persisted,

    /// <summary>Index.</summary>
    Applied,

    /// <summary>Peer. State: the entries, LogEntry[].</summary>
    Fetched,

    /// <summary>State: what to do within a turn.</summary>
    Action,
}

/// <summary>Something for the driver to deal with. Its kind says which fields it has.</summary>
internal struct Event
{
    public EventKind Kind;
    public byte Reason;

    /// <summary>The cluster level of the peer's program.</summary>
    public int Level;
    public ulong Peer;
    public ulong Incarnation;
    public ulong Sequence;

    /// <summary>The term that a proposal is meant for.</summary>
    public ulong Term;
    public ulong Index;
    public Message Message;
    public LogEntry[]? Rented;
    public ReadOnlyMemory<byte> Payload;
    public FrameBuffer? Buffer;
    public object? State;

    public static Event Persisted(ulong sequence) => new() { Kind = EventKind.Persisted, Sequence = sequence };

    public static Event Applied(ulong index) => new() { Kind = EventKind.Applied, Index = index };
}

/// <summary>
/// Everything on its way to the driver: events, and this node's proposals, which stay open until they are taken. Many producers, one
/// consumer at a time, no allocation once it has grown.
/// </summary>
/// <param name="wake">Sees to it that a turn follows. Null: somebody does anyway.</param>
internal sealed class Mailbox(Action? wake = null)
{
    private readonly Lock _gate = new();
    private readonly Queue<Proposal> _queue = new(64);
    private List<Event> _events = new(64);
    private bool _closed;
    private volatile int _proposalCount;

    /// <summary>Proposals that wait to be taken.</summary>
    public int ProposalCount => _proposalCount;

    /// <summary>Whether there is something to do. Proposals may be unwanted: there is no room for them.</summary>
    public bool HasWork(bool wantsProposals)
    {
        lock (_gate)
        {
            return _events.Count > 0 || (wantsProposals && _queue.Count > 0);
        }
    }

    public void Post(in Event item)
    {
        Add(item);
        wake?.Invoke();
    }

    public void Post(Action action) => Post(new Event { Kind = EventKind.Action, State = action });

    /// <summary>As <see cref="Post(in Event)"/>, by a thread that sees to the turn itself.</summary>
    public void Add(in Event item)
    {
        lock (_gate)
        {
            _events.Add(item);
        }
    }

    /// <summary>False when closed.</summary>
    public bool TryPropose(Proposal proposal)
    {
        if (proposal.MayBeOvertaken)
        {
            return TryProposeLarge(proposal);
        }

        lock (_gate)
        {
            if (_closed)
            {
                return false;
            }

            _queue.Enqueue(proposal);
            _proposalCount = _queue.Count;
        }

        wake?.Invoke();
        return true;
    }

    /// <summary>Nothing is added to it any more. The caller computes the checksum, so that no turn takes long over it.</summary>
    private bool TryProposeLarge(Proposal proposal)
    {
        lock (_gate)
        {
            if (_closed)
            {
                return false;
            }
        }

        var payload = LargePayload.Of(proposal.Seal());
        Post(new Event { Kind = EventKind.Large, Payload = payload.Body, State = proposal });
        return true;
    }

    public bool TryTakeProposal(out Proposal? proposal)
    {
        lock (_gate)
        {
            var any = _queue.TryDequeue(out proposal);
            _proposalCount = _queue.Count;
            return any;
        }
    }

    /// <summary>Exchanges the gathered events for an empty list.</summary>
    public void TakeEvents(ref List<Event> empty)
    {
        lock (_gate)
        {
            (_events, empty) = (empty, _events);
        }
    }

    /// <summary>Takes no more proposals.</summary>
    public void Close()
    {
        lock (_gate)
        {
            _closed = true;
        }
    }
}

/// <summary>Turns the transport's deliveries into events. The driver's owner sees to it that a turn follows.</summary>
internal abstract class MailboxSink(Mailbox mailbox)
{
    public void OnMessage(in Message message, FrameBuffer? buffer)
    {
        var item = new Event { Kind = EventKind.Message, Message = message, Buffer = buffer };
        if (!message.Entries.IsEmpty)
        {
            // The array is the connection's own; the payloads stay in the buffer.
            item.Rented = ArrayPool<LogEntry>.Shared.Rent(message.Entries.Length);
            message.Entries.CopyTo(item.Rented);
            item.Message = message with { Entries = item.Rented.AsMemory(0, message.Entries.Length) };
        }

        mailbox.Add(item);
    }

    public void OnForward(
        ulong from, ulong term, ulong incarnation, ulong sequence, ReadOnlyMemory<byte> payload, FrameBuffer? buffer) =>
        mailbox.Add(new Event
        {
            Kind = EventKind.Forward,
            Peer = from,
            Incarnation = incarnation,
            Sequence = sequence,
            Term = term,
            Payload = payload,
            Buffer = buffer,
        });

    public void OnForwardRefused(ulong from, ulong incarnation, ulong sequence, byte reason, string text) =>
        mailbox.Add(new Event { Kind = EventKind.ForwardRefused, Peer = from, Incarnation = incarnation, Sequence = sequence, Reason = reason, State = text });

    public void OnPayloadHeld(ulong peer) => mailbox.Add(new Event { Kind = EventKind.PayloadHeld, Peer = peer });

    public virtual void OnUnreachable(ulong peer) => mailbox.Post(new Event { Kind = EventKind.Unreachable, Peer = peer });

    public void OnGone(ulong peer) => mailbox.Post(new Event { Kind = EventKind.Gone, Peer = peer });

    public virtual void OnConnected(ulong peer, string address, int level) =>
        mailbox.Post(new Event { Kind = EventKind.Connected, Peer = peer, Level = level });
}
