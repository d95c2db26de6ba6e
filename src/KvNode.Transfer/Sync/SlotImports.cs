using System.Collections.Immutable;
using KvNode.Commands.Table.Shards;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>The slots that the source is importing at an offset of its stream. Of a shard of KvNode it has all hidden slots. It never changes.</summary>
/// <remarks>PERSISTED in a <see cref="SyncCheckpoint"/>: <c>name:first-last,first-last;name:...</c></remarks>
internal sealed class SlotImports
{
    // PERSISTED. The two parts of a SlotNote.
    private const string Hidden = "kvnode-hidden";
    private const string Imported = "kvnode-imported";

    // PERSISTED. The id of the master follows from which Redis 8 imports the slots.
    private const string From = "from-";

    private readonly ImmutableSortedDictionary<string, SlotRange[]> _slots;

    private SlotImports(ImmutableSortedDictionary<string, SlotRange[]> slots) => _slots = slots;

    public static SlotImports Parse(string text) => new(text.Split(';', StringSplitOptions.RemoveEmptyEntries).Select(static import => import.Split(':'))
        .ToImmutableSortedDictionary(static import => import[0], static import => SlotMigration.Ranges(import[^1].Split(',', '-')), StringComparer.Ordinal));

    public bool IsEmpty => _slots.IsEmpty;

    public bool Contains(int slot) => _slots.Values.Any(ranges => Array.Exists(ranges, range => range.Contains(slot)));

    /// <summary>A move is bringing slots to this shard of KvNode.</summary>
    public bool IsShardImporting => _slots.ContainsKey(Imported);

    public bool IsImportedByShard(int slot) => _slots.TryGetValue(Imported, out var ranges) && Array.Exists(ranges, range => range.Contains(slot));

    /// <returns>Null: Redis 8 imports no such slot.</returns>
    public string? OldMasterOf(int slot) => _slots
        .FirstOrDefault(import => import.Key.StartsWith(From, StringComparison.Ordinal) && Array.Exists(import.Value, range => range.Contains(slot))).Key?[From.Length..];

    /// <summary>Redis 8 runs one import at a time, and a failover can change its old master.</summary>
    public SlotImports WithOldMaster(string id, SlotRange[] slots) =>
        new SlotImports(_slots.RemoveRange(_slots.Keys.Where(static name => name.StartsWith(From, StringComparison.Ordinal)))).With(From + id, slots);

    public SlotImports With(SlotNote note) => With(Hidden, [.. note.Hidden.Ranges]).With(Imported, [.. note.Imported.Ranges]);

    /// <param name="slots">None: the import has ended.</param>
    public SlotImports With(string name, SlotRange[] slots) =>
        new(slots.Length == 0 ? _slots.Remove(Uri.EscapeDataString(name)) : _slots.SetItem(Uri.EscapeDataString(name), slots));

    public override string ToString() => string.Join(';', _slots.Select(static import => $"{import.Key}:{string.Join(',', import.Value)}"));
}
