namespace KvNode.Storage;

/// <summary>The form in which the store keeps a type of value. Immutable; any thread.</summary>
/// <remarks>PERSISTED: the tag, the length of the metadata, the item kinds, <see cref="MayBeEmpty"/> and a <see cref="Packing"/> of a type never
/// change. Only a type without a packing can get one, at a new cluster level.</remarks>
/// <param name="tag">See <see cref="Tag"/>.</param>
public sealed class ValueLayout(ValueKind tag)
{
    /// <summary>PERSISTED. A collection with this tag has one member without a name: a text in UTF-8, which the disk may hold compressed.</summary>
    public const ValueKind DocumentTag = (ValueKind)7;

    /// <summary>PERSISTED. A collection with this tag is a list, which the store may hold in pieces: see <see cref="ListItems"/>.</summary>
    public const ValueKind ListTag = (ValueKind)2;

    /// <summary>A string has its bytes in its head, and no items.</summary>
    public static ValueLayout OfStrings { get; } = new(ValueKind.String);

    /// <summary>The number of the type in each head and in snapshots: 1 to 15 for a collection.</summary>
    public ValueKind Tag { get; } = tag;

    /// <summary>The tag that the same type has while no member has a time: see <see cref="ItemTimes"/>. A collection that is opened by it takes
    /// this layout too.</summary>
    public ValueKind PlainTag { get; init; } = tag;

    /// <summary>The length of <see cref="Collection.Metadata"/>, 80 at most.</summary>
    public int MetadataBytes { get; init; }

    /// <summary>The kinds of its items, one lower-case letter each, ascending. A snapshot names the kind of an item only if there are several.</summary>
    public string ItemKinds { get; init; } = "";

    /// <summary>The key stays when its last item goes.</summary>
    public bool MayBeEmpty { get; init; }

    /// <summary>Commands cannot repeat all of its state, so an <see cref="IItemWatcher"/> hears of its items. It has no <see cref="Packing"/>.</summary>
    public bool ReportsItems { get; init; }

    /// <summary>A watcher gets the whole value, and only after the entry. It may not have the key yet, so it hears of a renamed key as of a copy.</summary>
    public bool IsReportedWhole { get; init; }

    /// <summary>A watcher's server may lack the type, and so the key. Its RENAME then fails, so it also hears that the key at the new name goes.</summary>
    public bool MayBeUnknown { get; init; }

    /// <summary>How a small collection keeps its items in its head.</summary>
    public ItemPacking Packing { get; init; }

    /// <summary>Null: its items count for <c>maxmemory</c> as they are stored. The two layouts of one type have the same.</summary>
    public PackedSize? PackedSize { get; init; }

    /// <summary>A small collection may have a <see cref="StoredOrder"/>.</summary>
    public bool MayHaveOrder { get; init; }

    /// <summary>For a type that keeps one fact in two items; else null.</summary>
    public ItemCheck? Check { get; init; }

    internal bool HasOneItemKind => ItemKinds.Length == 1;

    internal bool FitsItsPacking => Packing switch
    {
        ItemPacking.ByName => HasOneItemKind,
        ItemPacking.ByValue => ItemKinds.Length == 2,
        ItemPacking.Numbered => HasOneItemKind && MetadataBytes == sizeof(long),
        ItemPacking.Timed => Tag == ItemTimes.Tag,
        _ => true,
    };
}

/// <summary>The form of the items of a small collection in its head.</summary>
public enum ItemPacking
{
    /// <summary>Each item is a record, however few they are.</summary>
    None,

    /// <summary>Items of one kind, in the order of their names.</summary>
    ByName,

    /// <summary>Items of two kinds, in pairs. The values of the first kind have one length. The other item has no value, and its name is the first
    /// one's value and name. The head holds only the first item, in the order of the second. The type stores the first item before the second, says
    /// whether each is new, and deletes the second before the first.</summary>
    ByValue,

    /// <summary>Items of one kind whose names are consecutive big-endian numbers of 8 bytes. The metadata is the first name, and the head holds no
    /// other.</summary>
    Numbered,

    /// <summary>From cluster level 7 on, for <see cref="ItemTimes"/>. The head holds the members as with <see cref="ByName"/>, and then a time for each.
    /// The type changes the items of a time in the order x, t, n, and reads only the last in between. If it deletes a member, it takes its time next.</summary>
    Timed,
}

/// <summary>Lets <see cref="Store.Verify"/> find a collection whose items contradict each other.</summary>
/// <param name="Fingerprint">The numbers of all items of a sound collection have the sum 0.</param>
/// <param name="Finding">Words the fault of the collection with this id.</param>
public sealed record ItemCheck(ItemFingerprint Fingerprint, Func<ulong, string> Finding);

/// <summary>A number for an item.</summary>
public delegate ulong ItemFingerprint(byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value);

/// <summary>The layouts of all types that a store or a snapshot may hold, by their tags. Immutable; any thread.</summary>
public sealed class ValueLayouts
{
    private readonly ValueLayout?[] _byTag = new ValueLayout?[ValueHead.Tags];

    /// <param name="layouts">That of strings need not be among them.</param>
    /// <exception cref="ArgumentException">Two have one tag, or one is outside the limits of a head.</exception>
    public ValueLayouts(params IEnumerable<ValueLayout> layouts)
    {
        _byTag[(int)ValueKind.String] = ValueLayout.OfStrings;
        foreach (var layout in layouts)
        {
            var tag = (int)layout.Tag;
            var fault = layout == ValueLayout.OfStrings ? null
                : tag >= ValueHead.Tags ? $"is over {ValueHead.Tags - 1}"
                : _byTag[tag] is not null ? "is taken"
                : layout.MetadataBytes is < 0 or > ValueHead.MetadataBytesMax ? $"needs 0 to {ValueHead.MetadataBytesMax} bytes of metadata"
                : layout.ItemKinds.Length == 0 || layout.ItemKinds.AsSpan().ContainsAnyExceptInRange('a', 'z') ? "needs lower-case letters as its item kinds"
                : layout.Tag == ItemTimes.Tag && layout is not { MetadataBytes: ItemTimes.MetadataBytes, ItemKinds: ItemTimes.Kinds } ? "is for members that expire"
                : !layout.FitsItsPacking ? "has other items or metadata than its packing needs"
                : null;
            _byTag[tag] = fault is null ? layout : throw new ArgumentException($"the tag {tag} {fault}", nameof(layouts));
        }
    }

    /// <summary>For a store without collections.</summary>
    public static ValueLayouts OnlyStrings { get; } = new();

    /// <exception cref="DiskFormatException">No layout has this tag.</exception>
    public ValueLayout this[ValueKind tag] => Find(tag) ?? throw Unknown(tag);

    /// <summary>Null when no layout has this tag.</summary>
    public ValueLayout? Find(ValueKind tag) => (int)tag < _byTag.Length ? _byTag[(int)tag] : null;

    /// <summary>The error for a stored value whose tag no layout has.</summary>
    public static DiskFormatException Unknown(ValueKind tag) => new($"the store has a value with the tag 0x{(int)tag:x2} that this program does not know");
}
