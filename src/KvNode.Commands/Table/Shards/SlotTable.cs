using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using KvNode.Commands.Clients;
using KvNode.Storage;

namespace KvNode.Commands.Table.Shards;

/// <summary>The part that a shard has in a slot. PERSISTED.</summary>
internal enum SlotState : byte
{
    /// <summary>Another shard has the slot, or none. Keys that are left here are hidden.</summary>
    Foreign = 0,

    /// <summary>Commands run here. They do in no other state.</summary>
    Served = 1,

    /// <summary>This shard has offered the slot to the target of a move, and does not know its decision.</summary>
    Sealed = 2,

    /// <summary>A move is bringing the keys here.</summary>
    Imported = 3,

    /// <summary>The slot is imported, and its hand-over is near. Commands wait at the gate.</summary>
    Closing = 4,
}

/// <summary>The slots that a shard serves, and hints where the others are. It never changes.</summary>
/// <remarks>Each view has the table of its own moment. A state without a table is no shard: it serves all slots, and checks nothing.
/// PERSISTED, little-endian, as the store's <see cref="PinnedRecord"/>:
/// <code>
/// table = epoch:u64 suspended:u8 run ... shard ... [rule]
/// run   = slots:u16 state:u8 owner:u64        until all hashed slots are there
/// shard = id:u64 address                      by ascending id; the address in UTF-8 behind its length, 7 bits a byte
/// rule  = 0:u64 prefixes state:u8 owner:u64   from cluster level 6 on, unless all keys are spread: a text as the address is, and the anchor slot
/// </code></remarks>
internal sealed class SlotTable
{
    private const ulong RuleMark = 0;

    private readonly SlotState[] _states;
    private readonly ulong[] _owners;
    private readonly ImmutableSortedDictionary<ulong, string> _addresses;

    private SlotTable(SlotState[] states, ulong[] owners, ImmutableSortedDictionary<ulong, string> addresses, ulong epoch, bool isSuspended, SpreadRule rule)
    {
        (_states, _owners, _addresses, Epoch, IsSuspended) = (states, owners, addresses, epoch, isSuspended);
        Rule = rule;
        Served = isSuspended ? SlotSet.Empty : SlotsIn(SlotState.Served);
        ServesAll = Served.Equals(rule.Slots);
        HasSealed = Array.IndexOf(states, SlotState.Sealed) >= 0;
        HasImported = Array.IndexOf(states, SlotState.Imported) >= 0;
        HasClosing = Array.IndexOf(states, SlotState.Closing) >= 0;
    }

    /// <summary>The table of a shard that has no slot, and knows no owner.</summary>
    public static SlotTable NoneServed { get; } = new(
        new SlotState[ClusterSlots.CountWithAnchor], new ulong[ClusterSlots.CountWithAnchor], ImmutableSortedDictionary<ulong, string>.Empty, epoch: 0, isSuspended: false,
        SpreadRule.Everything);

    /// <summary>The table with which an existing cluster becomes the first shard, if all keys are spread.</summary>
    public static SlotTable AllServed { get; } = NoneServed.With(SlotSet.All, SlotState.Served);

    /// <summary>Gives each key its slot.</summary>
    public SpreadRule Rule { get; }

    /// <summary>The epoch of this shard's claim to its slots.</summary>
    public ulong Epoch { get; }

    /// <summary>The log may lack a hand-over, so no command runs for now. The states stay.</summary>
    public bool IsSuspended { get; }

    /// <summary>Empty while the table is suspended.</summary>
    public SlotSet Served { get; }

    public bool ServesAll { get; }

    /// <summary>The shard has no part in any slot.</summary>
    public bool AreAllForeign => Array.TrueForAll(_states, static state => state == SlotState.Foreign);

    public bool HasSealed { get; }

    public bool HasImported { get; }

    public bool HasClosing { get; }

    /// <summary>This shard is the source or the target of a hand-over that is under way.</summary>
    public bool IsHandingOver => HasSealed || HasClosing;

    public SlotState this[int slot] => _states[slot];

    /// <summary>The table at the view's moment, without a lookup. The write view has its own changes.</summary>
    /// <returns>Null: the cluster is no shard.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static SlotTable? In(KeyspaceView view) => Of(view.Pinned);

    /// <summary>The table that this node has applied last. Any thread.</summary>
    /// <inheritdoc cref="In"/>
    public static SlotTable? Of(Store store) => Of(store.Pinned);

    /// <summary>There are other shards, which the reports for this client leave out.</summary>
    public static bool HidesOtherShards(SlotTable? table, ClientInfo client) => table is { ServesAll: false } && !client.IsAtBalancerPort;

    /// <summary>The cluster is no shard any more, and serves all slots.</summary>
    public static void Remove(WriteView view) => view.RemovePinned();

    /// <exception cref="InvalidDataException">The record is malformed.</exception>
    public static SlotTable Parse(ReadOnlySpan<byte> record)
    {
        using var reader = new BinaryReader(new MemoryStream(record.ToArray()));
        try
        {
            var (epoch, isSuspended) = (reader.ReadUInt64(), reader.ReadBoolean());
            var (states, owners) = (new SlotState[ClusterSlots.CountWithAnchor], new ulong[ClusterSlots.CountWithAnchor]);
            for (int first = 0, slots; first < ClusterSlots.Count; first += slots)
            {
                slots = reader.ReadUInt16();
                states.AsSpan(first, slots).Fill((SlotState)reader.ReadByte());
                owners.AsSpan(first, slots).Fill(reader.ReadUInt64());
            }

            var addresses = ImmutableSortedDictionary.CreateBuilder<ulong, string>();
            var rule = SpreadRule.Everything;
            while (reader.BaseStream.Position < record.Length)
            {
                var (shard, text) = (reader.ReadUInt64(), reader.ReadString());
                if (shard == RuleMark)
                {
                    rule = SpreadRule.Parse(text) ?? throw new FormatException("its prefixes are malformed");
                    states[ClusterSlots.Anchor] = (SlotState)reader.ReadByte();
                    owners[ClusterSlots.Anchor] = reader.ReadUInt64();
                }
                else
                {
                    addresses.Add(shard, text);
                }
            }

            return new SlotTable(states, owners, addresses.ToImmutable(), epoch, isSuspended, rule);
        }
        catch (Exception e) when (e is IOException or ArgumentException or FormatException)
        {
            throw new InvalidDataException("the slot table is malformed", e);
        }
    }

    public bool Serves(int slot) => _states[slot] == SlotState.Served && !IsSuspended;

    public bool ServesKey(int database, ReadOnlySpan<byte> key) => ServesAll || Serves(Rule.SlotOf(database, key));

    /// <summary>A shard channel has the slot that its name has as a key of database 0.</summary>
    public bool ServesChannel(ReadOnlySpan<byte> name) => ServesKey(database: 0, name);

    public SlotSet SlotsIn(SlotState state) => SlotSet.Where(slot => _states[slot] == state, Rule.HasAnchor);

    /// <summary>The shard to which MOVED points; 0: the slot is served, or has no owner.</summary>
    public ulong OwnerOf(int slot) => _owners[slot];

    /// <summary>The slots for which MOVED points to this shard.</summary>
    public SlotSet SlotsOf(ulong owner) => SlotSet.Where(slot => _owners[slot] == owner && _states[slot] != SlotState.Served);

    /// <returns>Null when the table has none.</returns>
    public string? AddressOf(ulong shard) => _addresses.GetValueOrDefault(shard);

    /// <param name="owner">The shard to which MOVED points: the target for sealed slots, and the source for imported ones. 0: none.</param>
    public SlotTable With(SlotSet slots, SlotState state, ulong owner = 0)
    {
        var (states, owners) = ((SlotState[])_states.Clone(), (ulong[])_owners.Clone());
        foreach (var (first, last) in slots.Ranges)
        {
            states.AsSpan(first..(last + 1)).Fill(state);
            owners.AsSpan(first..(last + 1)).Fill(state == SlotState.Served ? 0 : owner);
        }

        return new SlotTable(states, owners, _addresses, Epoch, IsSuspended, Rule);
    }

    /// <param name="address">The <c>host:port</c> that MOVED names for this shard; null forgets it.</param>
    public SlotTable WithAddress(ulong shard, string? address) =>
        AddressOf(shard) == address ? this
        : new(_states, _owners, address is null ? _addresses.Remove(shard) : _addresses.SetItem(shard, address), Epoch, IsSuspended, Rule);

    public SlotTable WithEpoch(ulong epoch) => new(_states, _owners, _addresses, epoch, IsSuspended, Rule);

    public SlotTable WithSuspended(bool isSuspended) => new(_states, _owners, _addresses, Epoch, isSuspended, Rule);

    public SlotTable WithRule(SpreadRule rule) => Rule.Equals(rule) ? this : new(_states, _owners, _addresses, Epoch, IsSuspended, rule);

    /// <summary>The table of a shard that has left the others. The rule stays, because a trim must not take anchored keys for those of a hashed slot.</summary>
    public SlotTable WithoutSlots() => NoneServed.WithRule(Rule);

    /// <summary>The entry's next command sees this table, and readers see it together with the entry's keys. Only entries of cluster level 2 may
    /// call it.</summary>
    public void Save(WriteView view)
    {
        using var record = new MemoryStream();
        using var writer = new BinaryWriter(record);
        writer.Write(Epoch);
        writer.Write(IsSuspended);
        for (int first = 0, end = 1; first < ClusterSlots.Count; first = end++)
        {
            while (end < ClusterSlots.Count && _states[end] == _states[first] && _owners[end] == _owners[first])
            {
                end++;
            }

            writer.Write((ushort)(end - first));
            writer.Write((byte)_states[first]);
            writer.Write(_owners[first]);
        }

        foreach (var (shard, address) in _addresses)
        {
            writer.Write(shard);
            writer.Write(address);
        }

        if (Rule.HasAnchor)
        {
            writer.Write(RuleMark);
            writer.Write(Rule.Text);
            writer.Write((byte)_states[ClusterSlots.Anchor]);
            writer.Write(_owners[ClusterSlots.Anchor]);
        }

        view.SetPinned(record.ToArray()).Parsed = this;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static SlotTable? Of(PinnedRecord? record) => record is null ? null : (SlotTable)(record.Parsed ??= Parse(record.Bytes.Span));
}
