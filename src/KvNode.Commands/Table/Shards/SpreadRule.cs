using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Shards;

/// <summary>The setting <c>spread-keys</c>, which gives each key its slot. It never changes.</summary>
/// <remarks>A queue's scripts and transactions use keys of many slots, and some use keys that they do not declare. So the operator names the prefixes of
/// database 0 that are <em>spread</em>, and only these keys are hashed. All other keys are <em>anchored</em>. They share <see cref="ClusterSlots.Anchor"/>,
/// a slot that never moves, and every check for one slot lets them be used together. The default, <c>*</c>, is Redis Cluster, and has no such slot.</remarks>
internal sealed class SpreadRule : IEquatable<SpreadRule>
{
    private readonly PrefixList _prefixes;

    public SpreadRule(PrefixList prefixes)
    {
        _prefixes = prefixes.Canonical();
        HasAnchor = !_prefixes.Cover([]);
    }

    public static SpreadRule Everything { get; } = new(PrefixList.All);

    /// <summary>False: all keys are hashed, and a shard has database 0 only.</summary>
    public bool HasAnchor { get; }

    public PrefixList Prefixes => _prefixes;

    /// <summary>PERSISTED. Equal rules have equal texts.</summary>
    public string Text => _prefixes.Text;

    /// <summary>Its owner has all channels of the balancer ports, and runs the commands that name no key.</summary>
    public int MessageSlot => HasAnchor ? ClusterSlots.Anchor : 0;

    /// <summary>The slots that need an owner.</summary>
    public SlotSet Slots => HasAnchor ? SlotSet.AllWithAnchor : SlotSet.All;

    /// <inheritdoc cref="PrefixList.Parse"/>
    public static SpreadRule? Parse(string text) => PrefixList.Parse(text) is { } prefixes ? new SpreadRule(prefixes) : null;

    /// <summary>The rule of a shard. The setting has no effect in a cluster that is none.</summary>
    public static SpreadRule In(KeyspaceView view) => SlotTable.In(view)?.Rule ?? Everything;

    /// <inheritdoc cref="In"/>
    public static SpreadRule Of(Store store) => SlotTable.Of(store)?.Rule ?? Everything;

    /// <summary>All keys that match the pattern of a command such as KEYS begin so.</summary>
    public static byte[] PrefixOf(CommandSpec spec, CommandArgs args) => KeyPattern.PrefixOf(PatternOf(spec, args));

    public int SlotOf(int database, ReadOnlySpan<byte> key) => HasAnchor && !IsSpread(database, key) ? ClusterSlots.Anchor : ClusterSlots.Of(key);

    /// <summary>True for a prefix if all of its keys are spread.</summary>
    public bool IsSpread(int database, ReadOnlySpan<byte> key) => database == 0 && _prefixes.Cover(key);

    /// <summary>The slots that the keys with this prefix can have.</summary>
    public SlotSet SlotsOfPrefix(int database, ReadOnlySpan<byte> prefix)
    {
        if (HasAnchor && (database != 0 || !_prefixes.Overlap(prefix)))
        {
            return SlotSet.Anchor;
        }

        if (ClusterSlots.OfPrefix(prefix) is not { } only)
        {
            return _prefixes.Cover(prefix) ? SlotSet.All : SlotSet.AllWithAnchor;
        }

        var hashed = SlotSet.Of(only, only);
        return _prefixes.Cover(prefix) ? hashed : hashed.Union(SlotSet.Anchor);
    }

    /// <summary>All keys with the prefix have the slot of this key, so no move separates them.</summary>
    public bool HaveOneSlot(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> prefix) => SlotsOfPrefix(database, prefix).Only == SlotOf(database, key);

    /// <summary>The slots in which a command finds keys without naming them, as KEYS and DBSIZE do.</summary>
    public SlotSet SlotsOf(CommandSpec spec, CommandArgs args, int database)
    {
        var pattern = PatternOf(spec, args);
        var prefix = KeyPattern.PrefixOf(pattern);
        if (KeyPattern.IsLiteral(pattern))
        {
            var slot = SlotOf(database, prefix);
            return SlotSet.Of(slot, slot);
        }

        return SlotsOfPrefix(spec.Reach.HasAllDatabases ? 0 : database, prefix);
    }

    /// <summary>The list covers each spread key with this prefix.</summary>
    public bool AreAllIn(PrefixList list, ReadOnlySpan<byte> prefix)
    {
        if (_prefixes.Cover(prefix))
        {
            return list.Cover(prefix);
        }

        foreach (var spread in _prefixes.Prefixes)
        {
            if (spread.AsSpan().StartsWith(prefix) && !list.Cover(spread))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The prefix that spreads a key; null: it is anchored.</summary>
    public byte[]? PrefixThatSpreads(int database, ReadOnlySpan<byte> key) => database == 0 ? _prefixes.Find(key) : null;

    /// <summary>The prefixes whose keys another rule does not all spread.</summary>
    public IEnumerable<byte[]> PrefixesBeyond(SpreadRule other) => _prefixes.Prefixes.Where(prefix => !other.IsSpread(0, prefix));

    public SpreadRule Union(SpreadRule other) => other.PrefixesBeyond(this).Any() ? Parse($"{Text} {other.Text}")! : this;

    public bool Equals(SpreadRule? other) => Text == other?.Text;

    public override bool Equals(object? obj) => Equals(obj as SpreadRule);

    public override int GetHashCode() => Text.GetHashCode(StringComparison.Ordinal);

    private static ReadOnlySpan<byte> PatternOf(CommandSpec spec, CommandArgs args) => spec.Reach.PatternAt?.Invoke(args) is > 0 and var at ? args[at] : "*"u8;
}

/// <summary>All that decides the slot of a client's key, and whether a write may be split.</summary>
internal readonly record struct KeyScope(SpreadRule Rule, int Database, PrefixList LooseKeys)
{
    public KeyScope(SpreadRule rule, int database)
        : this(rule, database, PrefixList.None)
    {
    }

    public int SlotOf(ReadOnlySpan<byte> key) => Rule.SlotOf(Database, key);
}
