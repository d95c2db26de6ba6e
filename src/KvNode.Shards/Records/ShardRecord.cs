using KvNode.Commands;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Records;

/// <summary>A shard's own description of itself. Only its log changes it, and the other shards keep copies.</summary>
/// <remarks>PERSISTED and ON THE WIRE, little-endian. A text is UTF-8 behind its length, 7 bits a byte:
/// <code>
/// record = id:u64 cluster:u64 life:u64 version:u64 epoch:u64 leader:u64 suspended:u8 slots:text pending:text digest:text members:i32 member ... [announced:text ... [rule:text]]
/// member = id:u64 address:text reachable:u8
/// </code>
/// The announced addresses, one for each member, are there if one is not empty. An entry below cluster level 3 drops them.
/// They are also there before the rule, which a record has from cluster level 6 on, unless all keys are spread.</remarks>
/// <param name="Id">Drawn at the first CLUSTER MEET. It stays when the shard is recovered or restored.</param>
/// <param name="Cluster">The id of the Raft cluster that is the shard now.</param>
internal sealed record ShardRecord(ulong Id, ulong Cluster)
{
    /// <summary>Rises with each new <see cref="Cluster"/>, whose <see cref="Version"/> may have gone back.</summary>
    public ulong Life { get; init; }

    /// <summary>Rises with each change.</summary>
    public ulong Version { get; init; }

    /// <inheritdoc cref="SlotTable.Epoch"/>
    public ulong Epoch { get; init; }

    /// <summary>The id of a member.</summary>
    public ulong Leader { get; init; }

    /// <summary>The leader is the first.</summary>
    public ShardMember[] Members { get; init; } = [];

    /// <summary>The slots that it serves, or served before it was suspended.</summary>
    public SlotSet Slots { get; init; } = SlotSet.Empty;

    /// <summary>Slots that it does not serve, but may serve soon: sealed ones, and those of a running ADDSLOTS.</summary>
    public SlotSet Pending { get; init; } = SlotSet.Empty;

    /// <inheritdoc cref="SlotTable.IsSuspended"/>
    public bool IsSuspended { get; init; }

    /// <inheritdoc cref="SharedState.Digest(IFeatureHost)"/>
    public string Digest { get; init; } = "";

    /// <summary>The other shards learn a new prefix from it.</summary>
    public SpreadRule Rule { get; init; } = SpreadRule.Everything;

    public string Name => NameOf(Id);

    /// <summary>The address of its leader.</summary>
    public string Address => Members[0].Address;

    private bool HasAnnounced => Array.Exists(Members, static member => member.Announced.Length > 0);

    /// <summary>The id as messages and INFO show it.</summary>
    public static string NameOf(ulong shard) => $"{shard:x16}";

    /// <summary>The part of a record that the leader knows, and the log does not.</summary>
    public static ShardRecord Draft(IFeatureHost host, ulong id, string digest)
    {
        var status = host.RaftStatus;
        var members = status.Members.Select(member => new ShardMember(member.Id, member.Address, IsReachable: member.Role is not null)
        {
            // A new leader may not have heard from a member yet.
            Announced = host.AnnouncedBy(member.Id) ?? host.State.Shards.Own?.Members.FirstOrDefault(known => known.Id == member.Id).Announced ?? "",
        });
        return new ShardRecord(id, status.ClusterId) { Leader = status.NodeId, Members = ShardMember.LeaderFirst(members, status.NodeId), Digest = digest };
    }

    /// <exception cref="IOException">It is no record.</exception>
    public static ShardRecord Parse(ReadOnlySpan<byte> bytes)
    {
        using var reader = new BinaryReader(new MemoryStream(bytes.ToArray()));
        var record = new ShardRecord(reader.ReadUInt64(), reader.ReadUInt64())
        {
            Life = reader.ReadUInt64(),
            Version = reader.ReadUInt64(),
            Epoch = reader.ReadUInt64(),
            Leader = reader.ReadUInt64(),
            IsSuspended = reader.ReadBoolean(),
            Slots = ReadSlots(reader),
            Pending = ReadSlots(reader),
            Digest = reader.ReadString(),
        };
        var members = new List<ShardMember>();
        for (var left = reader.ReadInt32(); left > 0; left--)
        {
            members.Add(new ShardMember(reader.ReadUInt64(), reader.ReadString(), reader.ReadBoolean()));
        }

        if (reader.BaseStream.Position < bytes.Length)
        {
            members = members.ConvertAll(member => member with { Announced = reader.ReadString() });
        }

        if (reader.BaseStream.Position < bytes.Length)
        {
            record = record with { Rule = SpreadRule.Parse(reader.ReadString()) ?? throw Malformed() };
        }

        return record.Id != 0 && members.Count > 0 ? record with { Members = [.. members] } : throw Malformed();
    }

    public byte[] Encode()
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        Array.ForEach([Id, Cluster, Life, Version, Epoch, Leader], writer.Write);
        writer.Write(IsSuspended);
        Array.ForEach([Slots.ToString(), Pending.ToString(), Digest], writer.Write);
        writer.Write(Members.Length);
        foreach (var member in Members)
        {
            writer.Write(member.Id);
            writer.Write(member.Address);
            writer.Write(member.IsReachable);
        }

        Array.ForEach(HasAnnounced || Rule.HasAnchor ? Members : [], member => writer.Write(member.Announced));
        if (Rule.HasAnchor)
        {
            writer.Write(Rule.Text);
        }

        return bytes.ToArray();
    }

    /// <summary>The record as an entry of this level stores it.</summary>
    public ShardRecord AtLevel(int level) =>
        level >= Since.ShardAdministration || !HasAnnounced ? this : this with { Members = Array.ConvertAll(Members, static member => member with { Announced = "" }) };

    /// <summary>Two clusters that were restored from one archive can have the same life. Neither replaces the other.</summary>
    /// <remarks>A copy of the same version lacks the announced addresses if it has passed a shard below level 3.</remarks>
    public bool IsNewerThan(ShardRecord other) => Life > other.Life
        || (Life == other.Life && Cluster == other.Cluster && (Version > other.Version || (Version == other.Version && HasAnnounced && !other.HasAnnounced)));

    /// <summary>The next version of the own record; this one if nothing has changed.</summary>
    /// <param name="table">Null: the cluster is no shard.</param>
    /// <param name="wanted">The slots of a running ADDSLOTS.</param>
    public ShardRecord Next(ShardRecord draft, SlotTable? table, SlotSet wanted)
    {
        table ??= SlotTable.AllServed;
        var (slots, pending) = (table.IsSuspended ? table.SlotsIn(SlotState.Served) : table.Served, table.HasSealed ? wanted.Union(table.SlotsIn(SlotState.Sealed)) : wanted);
        var isSame = Cluster == draft.Cluster && Members.AsSpan().SequenceEqual(draft.Members) && Leader == draft.Leader && Digest == draft.Digest
            && Epoch == table.Epoch && IsSuspended == table.IsSuspended && Slots.Equals(slots) && Pending.Equals(pending) && Rule.Equals(table.Rule);
        return isSame ? this : draft with
        {
            Id = Id,
            Life = Cluster == draft.Cluster ? Life : Life + 1,
            Version = Version + 1,
            Epoch = table.Epoch,
            IsSuspended = table.IsSuspended,
            Slots = slots,
            Pending = pending,
            Rule = table.Rule,
        };
    }

    private static SlotSet ReadSlots(BinaryReader reader) => SlotSet.TryParse(reader.ReadString(), out var slots) ? slots : throw Malformed();

    private static IOException Malformed() => new("the record of a shard is malformed");
}
