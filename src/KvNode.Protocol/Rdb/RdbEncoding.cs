namespace KvNode.Protocol.Rdb;

/// <summary>The meaning of the byte that stands before a value.</summary>
/// <param name="Width">The elements of one item: 2 for a field and its value, or a member and its score.</param>
internal readonly record struct RdbEncoding(byte Type, RdbForm Form, int Width = 1)
{
    private const int VersionBits = 10;

    /// <summary>With <see cref="RdbForm.Module"/>: the name and the version of each module type that is meant.</summary>
    public ulong[] ModuleIds { get; init; } = [];

    /// <param name="value">This type byte, and at least the beginning of the value.</param>
    public bool Fits(ReadOnlySpan<byte> value) => Form != RdbForm.Module || ModuleIds.Contains(IdOf(value));

    /// <summary>The value is of one of these module types, in a version that is not read.</summary>
    public bool IsOtherVersion(ReadOnlySpan<byte> value) => !Fits(value) && IdOf(value) >> VersionBits is var name && Array.Exists(ModuleIds, id => id >> VersionBits == name);

    /// <summary>Names a value that does not fit.</summary>
    public string NameOf(ReadOnlySpan<byte> value) => RdbNames.OfValue(value) + (IsOtherVersion(value) ? $" in version {IdOf(value) % (1 << VersionBits)}" : "");

    private static ulong IdOf(ReadOnlySpan<byte> value) => new RdbReader(value[1..]).TryReadNumber(out var id) ? id : 0;
}

/// <summary>How a value's elements stand in a payload.</summary>
internal enum RdbForm : byte
{
    /// <summary>One string.</summary>
    String,

    /// <summary>The number of items, then their strings.</summary>
    Strings,

    /// <summary>The same with strings and scores by turns; the scores are text.</summary>
    TextScores,

    /// <summary>The same with scores of 8 bytes.</summary>
    BinaryScores,

    // One string that holds all elements.
    ZipMap,
    ZipList,
    ListPack,
    IntSet,

    // The two forms of a QuickList.
    ZipLists,
    ListPacks,

    /// <summary>Nodes of entries, and consumer groups. <see cref="RdbValue"/> does not read it.</summary>
    Stream,

    /// <summary>Fields, values and times, which <see cref="RdbTimedFields"/> reads.</summary>
    TimedFields,

    /// <summary>The id of a module's type, and parts that each say their kind.</summary>
    Module,
}

/// <summary>PERSISTED by every Redis: type bytes that several readers need.</summary>
internal static class RdbTypes
{
    /// <summary>Every Redis reads the types up to this one: plain strings, lists, sets, sorted sets and hashes.</summary>
    public const byte OldestMax = 4;

    /// <summary>A value of a module, such as a vector set.</summary>
    public const byte Module = 7;

    /// <summary>An array of Redis 8.8.</summary>
    public const byte Array = 28;

    /// <summary>The form of Redis 5 and 6. It does not count added entries, and knows no deleted ones.</summary>
    public const byte FirstStream = 15;

    /// <summary>The form of Redis 7.0.</summary>
    public const byte Stream = 19;

    /// <summary>A set as a listpack, since Redis 7.2.</summary>
    public const byte PackedSet = 20;

    /// <summary>The form of Redis 7.2.</summary>
    public const byte StreamWithActiveTimes = 21;

    /// <summary>A hash with times of fields, from Valkey 9. Trial versions of Redis 7.4 gave the number another meaning.</summary>
    public const byte ValkeyTimedHash = 22;

    /// <summary>The same from Redis, since 7.4.</summary>
    public const byte TimedHash = 24;

    /// <summary>Redis's form of a small one.</summary>
    public const byte PackedTimedHash = 25;

    /// <summary>The form of Redis 8.6.</summary>
    public const byte StreamWithProducers = 26;

    /// <summary>The form of Redis 8.8.</summary>
    public const byte StreamWithReleasedEntries = 27;

    public static bool HasFieldTimes(byte type) => type is ValkeyTimedHash or TimedHash or PackedTimedHash;

    /// <summary>A stream in any form.</summary>
    public static bool IsStream(byte type) => type is FirstStream or Stream or StreamWithActiveTimes or StreamWithProducers or StreamWithReleasedEntries;
}
