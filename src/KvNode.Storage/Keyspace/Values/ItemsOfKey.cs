namespace KvNode.Storage;

/// <summary>The items of any collection, which must not change while they are in use. A string has none.</summary>
/// <remarks>It goes on to show the collection when the key is removed within the same command. Use it no longer than the view.</remarks>
public readonly struct ItemsOfKey
{
    private readonly KeyspaceView _view;
    private readonly ulong _id;
    private readonly InlineItems _inline;
    private readonly bool _hasDueMembers;

    // The head of a list in pieces; else null.
    private readonly byte[]? _listHead;

    /// <param name="stored">The key's value; empty when there is none.</param>
    internal ItemsOfKey(KeyspaceView view, ReadOnlySpan<byte> stored)
    {
        _view = view;
        Exists = !stored.IsEmpty;
        Kind = Exists ? ValueHead.Kind(stored) : default;
        if (Kind != ValueKind.String)
        {
            _id = ValueHead.CollectionId(stored);
            _inline = ValueHead.IsInline(stored) ? new InlineItems(view.Layouts[Kind], stored) : default;
            Count = ValueHead.ItemCount(stored);
            CountWithoutTimes = ValueHead.CountWithoutTimes(stored);
            HasOrder = ValueHead.HasOrder(stored);
            _hasDueMembers = view.HasDueItems(stored);
            _listHead = ValueHead.HasPieces(stored) ? stored.ToArray() : null;
        }
    }

    public bool Exists { get; }

    /// <summary>The type of the key's value, if it exists.</summary>
    public ValueKind Kind { get; }

    /// <summary>Number of items of all kinds.</summary>
    public long Count { get; }

    /// <summary>The same without the items that hold the times of members.</summary>
    public long CountWithoutTimes { get; }

    /// <summary>See <see cref="Collection.Order"/>.</summary>
    public bool HasOrder { get; }

    internal KeyspaceView View => _view;

    /// <summary>Walks all items. If the layout has several kinds, the kind of an item stands before its name.</summary>
    public ItemCursor Scan()
    {
        if (_id == 0)
        {
            return _inline.IsPresent ? ItemCursor.OverAll(_view, _inline) : ItemCursor.Empty;
        }

        return _listHead is null ? Collection.ScanAll(_view, _id, _view.Layouts[Kind]) : new ItemCursor(ListCursor.OverAll(_view, _listHead), _view.Meter);
    }

    /// <summary>Walks the items of the kind <see cref="Collection.Member"/>, by default in ascending byte order.</summary>
    public ItemCursor Members(in KeyRange names = default) =>
        _hasDueMembers ? Collection.ScanLive(_view, _id, _inline, names) : Collection.Scan(_view, _id, _inline, Collection.Member, names).Of(_view, Kind);

    /// <summary>Opens a walk over members in records that no meter counts. Its steps show deleted members too, and it ends at a long name on disk.</summary>
    /// <returns>Null: the members have no records.</returns>
    internal ItemCursor? PassMembers()
    {
        if (_id == 0)
        {
            return null;
        }

        var start = Collection.NameItem(stackalloc byte[Collection.PrefixBytes], _id, Collection.Member, default);
        var end = Collection.NameItem(stackalloc byte[Collection.PrefixBytes], _id, Collection.Member + 1, default);
        var records = _view.Layers.ScanItems(_id, new KeyRange { Start = start, End = end, HasEnd = true });
        records.EndsAtLongKey = true;
        return new ItemCursor(records, Collection.PrefixBytes, meter: null);
    }

    /// <summary>Reads one of these, due or not.</summary>
    public bool TryGetMember(ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value) =>
        Collection.TryGet(_view, _id, _inline, Collection.Member, name, out value);
}
