using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Finds the least <see cref="WriteMemory"/> of all members.</summary>
/// <remarks>A node tells its own on each new connection. A lower one counts from that moment on, and a higher one when the configuration has it.
/// Within a turn.</remarks>
internal sealed class MemberMemories(ulong self, WriteMemory own, IPeerTransport links)
{
    private readonly Dictionary<ulong, WriteMemory> _told = [];

    // Peers whose connection has not taken the note yet.
    private readonly List<ulong> _owed = [];
    private uint _leastMiB;
    private Membership? _listed;
    private ulong[] _ids = [];

    /// <summary>As of the last <see cref="Update"/>. Any thread.</summary>
    public WriteMemory Least => new(Volatile.Read(ref _leastMiB));

    public void OnConnected(ulong peer)
    {
        if (own != default && !TryTell(peer) && !_owed.Contains(peer))
        {
            _owed.Add(peer);
        }
    }

    public void OnTold(ulong peer, WriteMemory memory, Membership members)
    {
        _told[peer] = memory;
        Update(members);
    }

    /// <summary>After a change of the configuration, and with each tick.</summary>
    public void Update(Membership members)
    {
        for (var i = _owed.Count - 1; i >= 0; i--)
        {
            if (!links.IsConnected(_owed[i]) || TryTell(_owed[i]))
            {
                _owed.RemoveAt(i);
            }
        }

        var least = own;
        foreach (var member in IdsOf(members))
        {
            if (member != self)
            {
                least = WriteMemory.Least(least, WriteMemory.Least(members.Memories.GetValueOrDefault(member), PresentOf(member)));
            }
        }

        Volatile.Write(ref _leastMiB, least.MiB);
    }

    /// <summary>A change for the leader to propose; null when the configuration knows all. A single node needs none.</summary>
    public ConfigurationChange? FindNews(Membership members)
    {
        if (members.Addresses.Count == 1)
        {
            return null;
        }

        List<NodeChange>? news = null;
        foreach (var member in IdsOf(members))
        {
            if (PresentOf(member) is var memory && memory != default && memory != members.Memories.GetValueOrDefault(member))
            {
                (news ??= []).Add(new NodeChange(MembershipChangeKind.NoteMemory, member, "", Memory: memory));
            }
        }

        return news is null ? null : new ConfigurationChange(ChangeTransition.Auto, news);
    }

    /// <summary>A member without a connection may have started again with other memory, and have told another leader.</summary>
    private WriteMemory PresentOf(ulong member) =>
        member == self ? own : _told.TryGetValue(member, out var told) && links.IsConnected(member) ? told : default;

    /// <summary>A walk over the configuration's dictionary would allocate at each tick.</summary>
    private ulong[] IdsOf(Membership members)
    {
        if (!ReferenceEquals(members, _listed))
        {
            _listed = members;
            _ids = [.. members.Addresses.Keys];
        }

        return _ids;
    }

    private bool TryTell(ulong peer) => links.SendNote(peer, new NoteTag(NoteKind.Memory, own.MiB), []);
}
