using System.Runtime.InteropServices;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// The leader's next entry, and the forwarded proposals that wait for a place in it. An entry costs each member a message and a sync, however
/// little it holds. So one entry takes all proposals that wait, up to <see cref="DriverOptions.EntryBytesSoft"/>: first this node's, then those
/// of the followers. A forwarded proposal is checked before it may wait here. If a follower sent bytes that are no command, for example, an
/// entry with them would stop every node, at every start.
/// </summary>
/// <remarks>Within a turn. The entry is empty again after <see cref="OnProposed"/> or <see cref="Discard"/>.</remarks>
internal sealed class EntryBuilder(DriverOptions options, RaftCore core, OwnCluster cluster, EntryArena arena, IReplicatedStateMachine machine, IPeerTransport links)
{
    private readonly List<EntryPart> _parts = [];
    private long _bytes;
    private readonly List<(EntryPart Part, FrameBuffer? Buffer)> _forwards = [];
    private long _forwardBytes;

    // So many of the first forwards are among the parts.
    private int _forwardsTaken;

    // The entry's only part, if that is large. It is held here, because the applier may answer the proposal from an earlier leader's entry meanwhile.
    private LargePayload? _large;

    /// <summary>The largest proposal that fits into an entry.</summary>
    public static int ProposalBytesMax => Wal.WalFormat.EntryBytesMax - EntryStamp.Bytes - EntryPart.HeaderBytes;

    public bool IsEmpty => _parts.Count == 0;

    public bool HasForwards => _forwards.Count > 0;

    public static string TooLarge(int bytes) => $"{bytes} bytes are more than {ProposalBytesMax}";

    /// <summary>A peer's proposal. Taken only in the term it is meant for: in another one its node sends all that it has again,
    /// in order, and this one might come before an older one.</summary>
    public void AcceptForward(in Event item)
    {
        if (!core.IsLeader || item.Term != core.Term)
        {
            item.Buffer?.Release();
            return;
        }

        var payload = item.Payload;
        var (kind, refusal) = RefusalOf(item.Peer, ref payload);
        if (refusal is not null)
        {
            links.SendForwardRefused(item.Peer, item.Incarnation, item.Sequence, (byte)kind, refusal);
            item.Buffer?.Release();
            return;
        }

        _forwards.Add((new EntryPart(item.Peer, item.Incarnation, item.Sequence, payload), item.Buffer));
        _forwardBytes += payload.Length;
    }

    /// <summary>The leader or the term has changed. The followers send these proposals again.</summary>
    public void DropForwards() => ReleaseForwards(_forwards.Count);

    /// <summary>Adds a proposal of this node's.</summary>
    /// <returns>False: it must wait for the next entry.</returns>
    public bool TryAdd(in EntryPart part)
    {
        if (!MayJoin(part.Payload) || (_bytes > 0 && _bytes + part.Payload.Length > options.EntryBytesSoft))
        {
            return false;
        }

        Add(part);
        return true;
    }

    /// <summary>Fills the entry with forwarded proposals, in their order.</summary>
    public void AddForwards()
    {
        while (_forwardsTaken < _forwards.Count && _bytes < options.EntryBytesSoft && MayJoin(_forwards[_forwardsTaken].Part.Payload))
        {
            Add(_forwards[_forwardsTaken].Part);
            _forwardsTaken++;
        }
    }

    /// <summary>The sequence of a node's last proposal in the entry; 0 for none.</summary>
    public ulong LastSequenceOf(ulong node)
    {
        var last = 0UL;
        foreach (ref readonly var part in CollectionsMarshal.AsSpan(_parts))
        {
            last = part.Origin == node ? part.Sequence : last;
        }

        return last;
    }

    /// <summary>The payload of the log's next entry: its stamp, then the proposals. A large proposal has room for what stands in front of it.</summary>
    public ReadOnlyMemory<byte> Encode(in EntryStamp stamp)
    {
        if (_large is not null)
        {
            Span<byte> head = stackalloc byte[EntryStamp.Bytes + EntryPart.HeaderBytes];
            stamp.Encode(head);
            _parts[0].EncodeHeader(head[EntryStamp.Bytes..]);
            var large = _large.WithHead(head);
            arena.Hold(large, core.Log.Last.Index + 1);
            return large.Memory;
        }

        var payload = arena.Rent(EntryStamp.Bytes + (int)_bytes, core.Log.Last.Index + 1);
        stamp.Encode(payload.Span);
        var at = EntryStamp.Bytes;
        foreach (ref readonly var part in CollectionsMarshal.AsSpan(_parts))
        {
            at += part.Encode(payload.Span[at..]);
        }

        return payload;
    }

    /// <summary>The core has taken the entry, so its forwarded proposals wait no more.</summary>
    public void OnProposed()
    {
        ReleaseForwards(_forwardsTaken);
        Discard();
    }

    /// <summary>Why the leader's state machine takes no such payload now; null if it does.</summary>
    /// <param name="payload">Gets the form in which the machine admits it.</param>
    public string? WriteRefusalOf(ref ReadOnlyMemory<byte> payload)
    {
        if (machine.WriteRefusal is not { } refusal)
        {
            return HasRoomFor(payload.Length) || TryAdmit(ref payload) ? null : machine.RefuseForRoom();
        }

        // The refusal may have ended between the two questions.
        if (!machine.AdmitsSomeWrites)
        {
            return machine.WriteRefusal;
        }

        return TryAdmit(ref payload) ? null : refusal;
    }

    /// <summary>Empties the entry. Its forwarded proposals wait for the next one.</summary>
    public void Discard()
    {
        _parts.Clear();
        _large?.Release();
        _large = null;
        _bytes = 0;
        _forwardsTaken = 0;
    }

    /// <returns>The text is null if the proposal may go into the log.</returns>
    private (ForwardRefusal Kind, string? Text) RefusalOf(ulong peer, ref ReadOnlyMemory<byte> payload)
    {
        var flaw = payload.Length > ProposalBytesMax ? TooLarge(payload.Length) : machine.Check(payload.Span);
        if (flaw is not null)
        {
            return (ForwardRefusal.ForGood, flaw);
        }

        // A node that has just been added may be ahead of what this leader has applied: it hears of it, and may ask again.
        if (!cluster.Membership.Contains(peer))
        {
            return (ForwardRefusal.AsStranger, "the leader does not know this node as a member");
        }

        return (ForwardRefusal.ForNow, WriteRefusalOf(ref payload));
    }

    /// <summary>A write takes disk space twice: in the log, and in the state before the log can go. The writes before it have not taken theirs in the state yet.</summary>
    private bool HasRoomFor(int bytes) => bytes == 0 || !core.Log.ExceedsAfter(core.Applied, machine.WriteRoomBytes - _forwardBytes - (2L * bytes));

    private bool TryAdmit(ref ReadOnlyMemory<byte> payload)
    {
        var proposed = payload;
        var isAdmitted = machine.TryAdmit(ref payload, core.Term);

        // A follower fills its own proposals into the entries that it receives, unless their length differs (ForwardGaps).
        Invariant.Check(payload.Equals(proposed) || payload.Length > proposed.Length, "a verdict makes a proposal longer");
        return isAdmitted;
    }

    /// <summary>A large payload is an entry by itself, so that the entry can be made of it and be sent as a reference.</summary>
    private bool MayJoin(ReadOnlyMemory<byte> payload) => _parts.Count == 0 || (_large is null && !LargePayload.TryGet(payload, out _));

    private void Add(in EntryPart part)
    {
        if (LargePayload.TryGet(part.Payload, out var large))
        {
            large.Hold();
            _large = large;
        }

        _parts.Add(part);
        _bytes += part.EncodedBytes;
    }

    private void ReleaseForwards(int count)
    {
        for (var i = 0; i < count; i++)
        {
            _forwardBytes -= _forwards[i].Part.Payload.Length;
            _forwards[i].Buffer?.Release();
        }

        _forwards.RemoveRange(0, count);
    }
}

/// <summary>Why a leader does not take a forwarded proposal. ON THE WIRE.</summary>
internal enum ForwardRefusal : byte
{
    ForNow = 1,
    ForGood = 2,
    AsStranger = 3,
}
