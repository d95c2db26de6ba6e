namespace KvNode.Storage;

/// <summary>The items of any collection, as they are when they are asked for. A string has none.</summary>
/// <remarks>It goes on to show the collection when the key is removed within the same batch. Use it no longer than the view.</remarks>
public readonly struct ItemsOfKey
{
    private readonly KeyspaceView _view;
    private readonly ulong _id;

    internal ItemsOfKey(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        _view = view;
        Exists = view.TryGetStored(key, out var stored);
        if (Exists)
        {
            Kind = ValueHead.Kind(stored);
            _id = ValueHead.CollectionId(stored);
            Count = _id == 0 ? 0 : ValueHead.ItemCount(stored);
        }
    }

    public bool Exists { get; }

    /// <summary>The type of the key's value, if it exists.</summary>
    public ValueKind Kind { get; }

    /// <summary>Number of items of all kinds.</summary>
    public long Count { get; }

    /// <summary>Walks all items. If the layout has several kinds, the kind of an item stands before its name.</summary>
    public ItemCursor Scan() => _id == 0 ? ItemCursor.Empty : Collection.ScanAll(_view, _id, _view.Layouts[Kind]);

    /// <summary>Walks the items of the kind <see cref="Collection.Member"/>, by default in ascending byte order.</summary>
    public ItemCursor Members(in KeyRange names = default) =>
        _id == 0 ? ItemCursor.Empty : Collection.Scan(_view, _id, Collection.Member, names);

    /// <summary>Reads one of these.</summary>
    public bool TryGetMember(ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value)
    {
        value = default;
        return _id != 0 && Collection.TryGet(_view, _id, Collection.Member, name, out value);
    }
}
