using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Shards.Records;

/// <summary>A change that has begun in the own log, and waits for other shards. A leader that has not begun it aborts it.</summary>
/// <param name="Token">Random. For a MEET it is the id that the shard will have.</param>
/// <param name="Slots">The slots that ADDSLOTS wants; empty for a MEET.</param>
internal sealed record Intent(ulong Token, SlotSet Slots)
{
    public bool IsMeeting => Slots.IsEmpty;
}

/// <summary>The shards that this one knows, at one position of its log. It never changes.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>, big-endian:
/// <code>
/// 'h' 'o' shard 8   -> the own record
/// 'h' 'r' shard 8   -> the record of another shard
/// 'h' 's' shard 8   -> nothing: that shard is silent
/// 'h' 'f' shard 8   -> nothing: that shard is forgotten, for good
/// 'h' 'p' shard 8   -> nothing: this cluster was that shard, and a restored one is now
/// 'h' 'i' token 8   -> the slots of the intent, as text
/// 'h' 'g' shard 8   -> the own record from before the suspension; from cluster level 3 on, as the next two
/// 'h' 't' 0 8       -> the address at which the original was heard
/// 'h' 'd' 0 8       -> nothing: this cluster is detached, and deletes its hidden keys
/// </code></remarks>
internal sealed record ShardMap
{
    private const byte Letter = (byte)'h';

    // Each exchange of records needs the digest. A field would be copied into the next map.
    private static readonly ConditionalWeakTable<ShardMap, string> Digests = [];

    public static ShardMap Empty { get; } = new();

    /// <summary>Null: this cluster has met nobody, or has left the others.</summary>
    public ShardRecord? Own { get; init; }

    public ImmutableSortedDictionary<ulong, ShardRecord> Others { get; init; } = ImmutableSortedDictionary<ulong, ShardRecord>.Empty;

    /// <summary>The other shards of which no leader answers.</summary>
    public ImmutableSortedSet<ulong> Silent { get; init; } = [];

    public ImmutableSortedSet<ulong> Forgotten { get; init; } = [];

    /// <summary>The ids that this cluster had when a restored one took its place. It must not say that these shards are gone.</summary>
    public ImmutableSortedSet<ulong> Replaced { get; init; } = [];

    public Intent? Intent { get; init; }

    /// <summary>The own record before this shard was suspended. A restored shard had another cluster then, and a forgotten one another id.</summary>
    public ShardRecord? Original { get; init; }

    /// <summary>The address at which a member of the original has run. Only CLUSTER TAKEOVER ends the hold. Null: this shard is not on hold.</summary>
    public string? HeldBy { get; init; }

    public bool IsDetaching { get; init; }

    /// <summary>The map for clients. A copy on hold must not send them to the real shards.</summary>
    public ShardMap Shown => HeldBy is null ? this : Empty with { Own = Own };

    public bool HasOthers => !Others.IsEmpty;

    /// <summary>The own record and those of the others.</summary>
    public IEnumerable<ShardRecord> All => Own is null ? Others.Values : Others.Values.Prepend(Own);

    public SlotSet Wanted => Intent?.Slots ?? SlotSet.Empty;

    public static ShardMap In(KeyspaceView view)
    {
        var map = Empty;
        foreach (var (key, value) in SystemDatabase.ReadAll(view, [Letter]))
        {
            var id = BinaryPrimitives.ReadUInt64BigEndian(key.AsSpan(2));
            map = (char)key[1] switch
            {
                'o' => map with { Own = ShardRecord.Parse(value) },
                'r' => map with { Others = map.Others.Add(id, ShardRecord.Parse(value)) },
                's' => map with { Silent = map.Silent.Add(id) },
                'f' => map with { Forgotten = map.Forgotten.Add(id) },
                'p' => map with { Replaced = map.Replaced.Add(id) },
                'i' => map with { Intent = new Intent(id, SlotSet.Parse(Encoding.ASCII.GetString(value))) },
                'g' => map with { Original = ShardRecord.Parse(value) },
                't' => map with { HeldBy = Encoding.UTF8.GetString(value) },
                'd' => map with { IsDetaching = true },
                _ => throw new InvalidDataException("the records of shards are malformed"),
            };
        }

        return map;
    }

    /// <returns>Null: it is no other shard that this one knows.</returns>
    public ShardRecord? Find(ulong shard) => Others.GetValueOrDefault(shard);

    /// <summary>The shard of a node, which may be the own one.</summary>
    /// <param name="node">An id as CLUSTER NODES shows it.</param>
    public ShardRecord? OfNode(string node)
    {
        var id = ShardMember.IdOf(node);
        return All.FirstOrDefault(record => Array.Exists(record.Members, member => member.Id == id));
    }

    public bool IsForgotten(ulong shard) => Forgotten.Contains(shard);

    /// <summary>Equal for two shards that know the same shards in the same lives, and have forgotten the same ones.</summary>
    public string Digest() => Digests.GetValue(this, static map =>
    {
        var known = map.All.OrderBy(static record => record.Id).Select(static record => $"{record.Id} {record.Life}");
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.ASCII.GetBytes($"{string.Join(',', known)};{string.Join(',', map.Forgotten)}")).AsSpan(0, 16));
    });

    /// <summary>It is the record of another shard, and newer than the known one.</summary>
    public bool IsNews(ShardRecord record) =>
        Own is not null && record.Id != Own.Id && !IsForgotten(record.Id) && (Find(record.Id) is not { } known || record.IsNewerThan(known));

    public ShardMap With(ShardRecord other) => IsNews(other) ? this with { Others = Others.SetItem(other.Id, other) } : this;

    /// <summary>It keeps no forgotten shards: they would do harm in the Redis Cluster that it meets next, if it was a trial restore of one of them.</summary>
    public ShardMap Alone() => Empty with { Replaced = Replaced };

    public ShardMap Without(ulong other) => this with { Others = Others.Remove(other), Silent = Silent.Remove(other), Forgotten = Forgotten.Add(other) };

    /// <summary>Writes what differs from the stored map.</summary>
    public void Save(WriteView view, ShardMap stored)
    {
        using var system = new SystemDatabase(view);
        var before = stored.Entries().ToDictionary(static entry => (entry.Kind, entry.Id), static entry => entry.Value);
        foreach (var (kind, id, value) in Entries())
        {
            if (!before.Remove((kind, id), out var old) || !ReferenceEquals(old, value))
            {
                view.SetString(KeyOf(kind, id), value switch
                {
                    ShardRecord record => record.Encode(),
                    Intent intent => Encoding.ASCII.GetBytes(intent.Slots.ToString()),
                    string text => Encoding.UTF8.GetBytes(text),
                    _ => [],
                });
            }
        }

        foreach (var (kind, id) in before.Keys.Order())
        {
            _ = view.Remove(KeyOf(kind, id));
        }
    }

    private static byte[] KeyOf(char kind, ulong id)
    {
        byte[] key = [Letter, (byte)kind, .. new byte[sizeof(ulong)]];
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(2), id);
        return key;
    }

    private IEnumerable<(char Kind, ulong Id, object? Value)> Entries() =>
    [
        .. All.Select(record => (ReferenceEquals(record, Own) ? 'o' : 'r', record.Id, (object?)record)),
        .. Silent.Select(static id => ('s', id, (object?)null)),
        .. Forgotten.Select(static id => ('f', id, (object?)null)),
        .. Replaced.Select(static id => ('p', id, (object?)null)),
        .. Intent is null ? [] : ((char, ulong, object?)[])[('i', Intent.Token, Intent)],
        .. Original is null ? [] : ((char, ulong, object?)[])[('g', Original.Id, Original)],
        .. HeldBy is null ? [] : ((char, ulong, object?)[])[('t', 0, HeldBy)],
        .. IsDetaching ? ((char, ulong, object?)[])[('d', 0, null)] : [],
    ];
}
