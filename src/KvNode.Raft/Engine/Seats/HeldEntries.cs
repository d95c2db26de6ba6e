using System.Runtime.InteropServices;
using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// For each other member, the last committed entry that it has had in its log. A member never loses such an entry, so a start with a shorter
/// log runs on an old copy. The commit index alone would not do: two followers can commit an entry that the leader's disk never gets.
/// </summary>
/// <remarks>The index travels in a field that its message does not use. Raft thread.</remarks>
internal sealed class HeldEntries(Dictionary<ulong, ulong> stored)
{
    public HeldEntries()
        : this([])
    {
    }

    /// <summary>Adds this node's own index to a message that has room for it.</summary>
    public static Message Tell(in Message message, RaftCore core)
    {
        var held = Math.Min(core.Commit, core.Durable);
        if (message.Type is MessageType.Ping or MessageType.Pong)
        {
            return message with { ReadRound = held };
        }

        return HasRoomInHint(message) ? message with { Hint = new EntryId(0, held) } : message;
    }

    public void Hear(in Message message)
    {
        if (message.Type is MessageType.Ping or MessageType.Pong)
        {
            Raise(message.From, message.ReadRound);
        }
        else if (HasRoomInHint(message))
        {
            Raise(message.From, message.Hint.Index);
        }
    }

    public ulong Of(ulong member) => stored.GetValueOrDefault(member);

    /// <summary>The member has lost entries, and gets a floor in their place. That floor covers the index, and may cover no more.</summary>
    public void Lower(ulong member, ulong index) => stored[member] = Math.Min(Of(member), index);

    public HeldEntries Copy() => new(new Dictionary<ulong, ulong>(stored));

    /// <summary>Forgets former members. A leader adds the entries that were committed after each member's last acknowledgement.</summary>
    public HeldEntries Update(RaftCore core)
    {
        foreach (var peer in core.Peers)
        {
            Raise(peer.Id, Math.Min(peer.Acknowledged, core.Commit));
        }

        foreach (var node in stored.Keys)
        {
            if (!core.Membership.Contains(node))
            {
                _ = stored.Remove(node);
            }
        }

        return this;
    }

    /// <summary>PERSISTED: the members' ids, and then the index of each.</summary>
    public byte[] Encode()
    {
        var writer = new CoreWriter();
        ulong[] members = [.. stored.Keys.Order()];
        writer.Ids(members);
        foreach (var member in members)
        {
            writer.Number(stored[member]);
        }

        return writer.ToArray();
    }

    /// <exception cref="FormatException">The bytes are not those of <see cref="Encode"/>.</exception>
    public static HeldEntries Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new CoreReader(bytes);
        var indexes = new Dictionary<ulong, ulong>();
        foreach (var member in reader.Ids())
        {
            indexes.Add(member, reader.Number());
        }

        return new HeldEntries(indexes);
    }

    private static bool HasRoomInHint(in Message message) =>
        message.Type is MessageType.Append or MessageType.AppendResponse or MessageType.Heartbeat or MessageType.HeartbeatResponse && !message.Reject;

    private void Raise(ulong member, ulong index)
    {
        ref var known = ref CollectionsMarshal.GetValueRefOrAddDefault(stored, member, out _);
        known = Math.Max(known, index);
    }
}
