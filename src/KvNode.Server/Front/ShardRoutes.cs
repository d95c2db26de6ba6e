using System.Buffers.Text;
using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Says to which shard a slot's commands go. These are hints: each shard's own log decides, and a MOVED corrects them. Any thread.</summary>
internal sealed class ShardRoutes
{
    /// <summary>The node's own shard. It also gets the slots without an owner, and answers with the error.</summary>
    public const ulong Own = 0;

    private readonly SessionServices _services;
    private readonly IOtherShards? _shards;
    private readonly Lock _lock = new();
    private volatile Hints _hints;
    private Layout _layout = new(Own, [Own]);

    public ShardRoutes(SessionServices services)
    {
        _services = services;
        _shards = services.Executor.State.OtherShards;
        _hints = new Hints(table: null);
        OwnerOf = slot => Current.Owners[slot];
    }

    /// <summary>The cluster has met other shards. Until then the own one has all keys, and refuses nothing.</summary>
    public bool IsSharded => SlotTable.Of(_services.Store) is not null;

    /// <summary>This node's rule, which may lack a prefix that another shard has just gained.</summary>
    public SpreadRule Rule => SpreadRule.Of(_services.Store);

    /// <summary>A delegate, so that the <see cref="RunRules"/> get it without an allocation.</summary>
    public Func<int, ulong> OwnerOf { get; }

    public IEnumerable<KnownShard> Others => _shards?.OtherShards(SlotTable.Of(_services.Store)) ?? [];

    /// <summary>The own shard comes first.</summary>
    public ulong[] All => [Own, .. Others.Select(static shard => shard.Id)];

    private Hints Current => SlotTable.Of(_services.Store) is var table && table == _hints.Table ? _hints : _hints = new Hints(table);

    /// <summary>The slot that a <c>-MOVED slot address</c> names.</summary>
    public static int SlotIn(ReadOnlySpan<byte> moved) => Utf8Parser.TryParse(moved["-MOVED "u8.Length..], out int slot, out _) ? slot : 0;

    /// <summary>As INFO shards has it.</summary>
    public string NameOf(ulong shard) => $"{(shard == Own ? _shards?.OwnShard ?? 0 : shard):x16}";

    /// <summary>The shards that seem to have these slots.</summary>
    public ulong[] OwnersOf(SlotSet slots)
    {
        var hashed = slots.Count > 1 ? Current.HashedOwners : [OwnerOf(slots.First)];
        return slots.HasAnchor ? [.. hashed.Union([OwnerOf(ClusterSlots.Anchor)])] : hashed;
    }

    /// <summary>A slot among these that no shard has; null: there is none.</summary>
    public int? FindOwnerless(SlotSet slots) =>
        Current.Ownerless is { IsEmpty: false } all && all.Intersect(slots) is { IsEmpty: false } ownerless ? ownerless.First : null;

    /// <summary>Takes the hint of a <c>-MOVED slot address</c>. It holds until this node's slot table changes.</summary>
    /// <returns>The member that it names; null: this node does not know it yet, or it is of the own shard.</returns>
    public (ulong Shard, string Address)? Learn(ReadOnlySpan<byte> moved)
    {
        var slot = SlotIn(moved);
        var address = Encoding.UTF8.GetString(moved[(moved.LastIndexOf((byte)' ') + 1)..^2]);
        foreach (var shard in Others)
        {
            if (Array.Find(shard.Members, member => Is(member.ForClients)) is { Address: not null } member)
            {
                Current.Learn(slot, shard.Id);
                return (shard.Id, member.Address);
            }
        }

        if (_services.Node.AddressesOfMembers.Any(Is))
        {
            Current.Learn(slot, Own);
        }

        return null;

        bool Is(string known) => ShardMember.WithoutBrackets(known) == address;
    }

    /// <summary>The present layout. It ends an earlier one, so the node also calls it once a second.</summary>
    public Layout CheckLayout()
    {
        var (messageShard, all) = (OwnerOf(Rule.MessageSlot), All);
        lock (_lock)
        {
            var last = _layout;
            var areShardsSame = last.All.AsSpan().SequenceEqual(all);
            if (last.MessageShard != messageShard || !areShardsSame)
            {
                _layout = last.Next(messageShard, all, areShardsSame);
            }

            return _layout;
        }
    }

    /// <summary>The shards at which clients listen.</summary>
    /// <param name="messageShard">The owner of the <see cref="SpreadRule.MessageSlot"/>. It has all channels, so their counts and their order are those of one cluster.</param>
#pragma warning disable CA1001 // the sources have no timer, and clients may still register with them
    internal sealed class Layout(ulong messageShard, ulong[] all)
#pragma warning restore CA1001
    {
        private CancellationTokenSource _moved = new();
        private CancellationTokenSource _changed = new();

        public ulong MessageShard => messageShard;

        public ulong[] All => all;

        public CancellationToken MessageShardMoved => _moved.Token;

        public CancellationToken ShardsChanged => _changed.Token;

        public Layout Next(ulong nextMessageShard, ulong[] nextAll, bool areShardsSame) => new(nextMessageShard, nextAll)
        {
            _moved = KeepOrCancel(_moved, nextMessageShard == messageShard),
            _changed = KeepOrCancel(_changed, areShardsSame),
        };

        private static CancellationTokenSource KeepOrCancel(CancellationTokenSource source, bool keeps)
        {
            if (keeps)
            {
                return source;
            }

            _ = source.CancelAsync();
            return new CancellationTokenSource();
        }
    }

    private sealed class Hints
    {
        private ulong[]? _hashedOwners;

        public Hints(SlotTable? table)
        {
            Table = table;
            for (var slot = 0; table is not null && slot < Owners.Length; slot++)
            {
                Owners[slot] = table.OwnerOf(slot);
            }

            Ownerless = table is null ? SlotSet.Empty : SlotSet.Where(slot => table[slot] == SlotState.Foreign && Owners[slot] == Own, table.Rule.HasAnchor);
        }

        public SlotTable? Table { get; }

        public ulong[] Owners { get; } = new ulong[ClusterSlots.CountWithAnchor];

        public SlotSet Ownerless { get; }

        public ulong[] HashedOwners => _hashedOwners ??= [.. Owners.Take(ClusterSlots.Count).Distinct()];

        public void Learn(int slot, ulong shard)
        {
            Volatile.Write(ref Owners[slot], shard);
            _hashedOwners = null;
        }
    }
}
