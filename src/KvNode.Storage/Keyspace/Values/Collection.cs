using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>The common part of all collections: a head at the user's key, and items under the collection's id.</summary>
/// <remarks>Each type of value wraps one of these and gives its items names. A collection without items does not exist: the
/// first item makes the key, and <see cref="Save"/> removes it with the last. <see cref="ValueLayout.MayBeEmpty"/> is the exception.</remarks>
public ref struct Collection
{
    internal const int PrefixBytes = Layout.ItemPrefixBytes;

    /// <summary>The longest name of an item behind the collection's id: its kind, 8 bytes that order it, and a member.</summary>
    internal const int NameBytesMax = Layout.ItemBytesMax - sizeof(ulong);

    /// <summary>Items of this kind have the names that clients give: fields and members. PERSISTED.</summary>
    public const byte Member = (byte)'m';

    private readonly KeyspaceView _view;
    private readonly ValueLayout _layout;
    private readonly ReadOnlySpan<byte> _key;
    private KeyInfo _info;
    private ulong _id;
    private bool _isChanged;

    // A watcher has seen the key come, or go for a moment: it does not know when it expires.
    private bool _isNewToWatcher;
    private HeadMetadata _metadata;

    /// <summary>Looks the key up, once.</summary>
    /// <param name="kind">The tag of one of the view's layouts.</param>
    public Collection(KeyspaceView view, ReadOnlySpan<byte> key, ValueKind kind)
    {
        _view = view;
        _layout = view.Layouts[kind];
        _key = key;
        if (!view.TryGetStored(key, out var stored))
        {
            _info = new KeyInfo(kind, 0, 0);
            return;
        }

        _info = ValueHead.Info(stored);
        IsWrongType = _info.Kind != kind;
        if (!IsWrongType)
        {
            _id = ValueHead.CollectionId(stored);
            Items = ValueHead.ItemCount(stored);
            ValueHead.Metadata(stored).CopyTo(_metadata);
        }
    }

    public readonly bool IsWrongType { get; }

    /// <summary>The key is there, with this type of value.</summary>
    public readonly bool Exists => _id != 0;

    /// <summary>Number of items of all kinds.</summary>
    public long Items { get; private set; }

    /// <summary>No watcher hears of the changes. The caller tells of them.</summary>
    public bool IsSilent { get; set; }

    /// <summary>Hears of changes of this key; null: nobody wants to know. The type of value tells it of the items.</summary>
    public readonly IValueWatcher? Watcher => IsSilent ? null : Writer().Watcher;

    public readonly ReadOnlySpan<byte> Key => _key;

    public readonly int Database => _view.Database;

    /// <summary>The bytes that the type keeps in the head; zeros in a new collection. Call <see cref="Touch"/> after a change.</summary>
    [UnscopedRef]
    public Span<byte> Metadata => _metadata[.._layout.MetadataBytes];

    /// <summary>Writes the key of an item in the table of items: id 8, kind 1, member.</summary>
    internal static ReadOnlySpan<byte> NameItem(Span<byte> target, ulong id, byte kind, scoped ReadOnlySpan<byte> member)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, id);
        target[sizeof(ulong)] = kind;
        member.CopyTo(target[PrefixBytes..]);
        return target[..(PrefixBytes + member.Length)];
    }

    /// <summary>The same from the name that the item has in a snapshot.</summary>
    internal static ReadOnlySpan<byte> NameItem(Span<byte> target, ulong id, ValueLayout layout, ReadOnlySpan<byte> name) =>
        layout.HasOneItemKind ? NameItem(target, id, (byte)layout.ItemKinds[0], name) : NameItem(target, id, name[0], name[1..]);

    /// <summary>Walks all items of a collection, as a snapshot names them.</summary>
    internal static ItemCursor ScanAll(KeyspaceView view, ulong id, ValueLayout layout) =>
        new(ScanId(view, id), layout.HasOneItemKind ? PrefixBytes : sizeof(ulong), view.Meter);

    /// <summary>Walks the items of a kind in the collection of this id.</summary>
    internal static ItemCursor Scan(KeyspaceView view, ulong id, byte kind, in KeyRange members)
    {
        Span<byte> end = members.End.Length == 0 ? stackalloc byte[PrefixBytes] : new byte[PrefixBytes + members.End.Length];
        return new ItemCursor(view.Layers.ScanItems(id, new KeyRange
        {
            Start = view.NameItem(id, kind, members.Start),
            StartExclusive = members.StartExclusive,
            End = NameItem(end, id, members.HasEnd ? kind : (byte)(kind + 1), members.End),
            HasEnd = true,
            Descending = members.Descending,
        }), PrefixBytes, view.Meter, view.Layers);
    }

    /// <inheritdoc cref="TryGet(byte, ReadOnlySpan{byte}, out ReadOnlySpan{byte})"/>
    internal static bool TryGet(KeyspaceView view, ulong id, byte kind, scoped ReadOnlySpan<byte> member, out ReadOnlySpan<byte> value)
    {
        value = default;
        if (member.Length > NameBytesMax)
        {
            return false;
        }

        var name = view.NameItem(id, kind, member);
        view.Meter.Lookup(member.Length);
        var isFound = view.Layers.TryGetItem(id, name, WriteBuffer.Hash(Tables.Items, name), out value);
        view.Meter.Read(isFound ? value.Length : 0);
        return isFound;
    }

    /// <summary>Copies the items of a collection, of all kinds.</summary>
    /// <returns>The id of the copy.</returns>
    internal static ulong CopyItems(WriteView writer, ulong id)
    {
        using var items = ScanId(writer, id);
        var copy = writer.TakeCollectionId();
        while (items.MoveNext())
        {
            var name = writer.NameItem(copy, items.Key[sizeof(ulong)], items.Key[PrefixBytes..]);
            writer.Meter.Write((long)name.Length - PrefixBytes + items.Stored.Length);
            writer.PutItem(name, items.Stored, isNew: true);
        }

        return copy;
    }

    /// <summary>Reads an item. The span lives as long as those of the view.</summary>
    public readonly bool TryGet(byte kind, scoped ReadOnlySpan<byte> member, out ReadOnlySpan<byte> value)
    {
        value = default;
        return _id != 0 && TryGet(_view, _id, kind, member, out value);
    }

    /// <summary>Stores an item, replacing the one of this name.</summary>
    /// <returns>True when there was none.</returns>
    public bool Put(byte kind, scoped ReadOnlySpan<byte> member, scoped ReadOnlySpan<byte> value)
    {
        var isNew = !TryGet(kind, member, out _);
        Put(kind, member, value, isNew);
        return isNew;
    }

    /// <summary>The same for a caller who knows whether there is an item of this name.</summary>
    public void Put(byte kind, scoped ReadOnlySpan<byte> member, scoped ReadOnlySpan<byte> value, bool isNew)
    {
        var writer = Writer();
        writer.Meter.Write((long)member.Length + value.Length);
        Create();
        var layers = writer.Layers;
        var name = writer.NameItem(_id, kind, member);
        writer.NoteLength(value);
        writer.PutItem(name, value, isNew);
        if (isNew)
        {
            layers.Top.Notes.NoteAdded(layers.Sequence, _id, name);
        }

        Items += isNew ? 1 : 0;
        _isChanged = true;
    }

    /// <returns>True when there was an item of this name.</returns>
    public bool Delete(byte kind, scoped ReadOnlySpan<byte> member)
    {
        var exists = TryGet(kind, member, out _);
        if (exists)
        {
            DeleteKnown(kind, member);
        }

        return exists;
    }

    /// <summary>Deletes an item that is there.</summary>
    public void DeleteKnown(byte kind, scoped ReadOnlySpan<byte> member)
    {
        var writer = Writer();
        writer.Meter.Write(member.Length);
        var layers = writer.Layers;
        var name = writer.NameItem(_id, kind, member);
        layers.Top.DeleteItem(++layers.Sequence, name);
        layers.Top.Notes.NoteDeleted(layers.Sequence, _id, name);
        Items--;
        _isChanged = true;
        _isNewToWatcher |= Items == 0;
    }

    /// <summary>Makes an empty collection where there is none.</summary>
    public void Create()
    {
        if (_id != 0)
        {
            return;
        }

        var writer = Writer();
        _id = writer.TakeCollectionId();
        if (writer.ValueWatcher is not null && Watcher is { } watcher)
        {
            // It may still have a key that has expired here.
            watcher.Remove(writer.Database, _key);
            _isNewToWatcher = true;
        }
    }

    /// <summary>Says that the head changes.</summary>
    public void Touch() => _isChanged = true;

    /// <summary>Removes all items at once, whatever their number. Further ones belong to a new collection at the same key.</summary>
    public void Clear()
    {
        _ = Writer().RemoveSilently(_key);
        _id = 0;
        Items = 0;
        _isChanged = true;
    }

    /// <summary>Walks the items of a kind, as they are now.</summary>
    /// <param name="members">Only these.</param>
    public readonly ItemCursor Scan(byte kind, scoped in KeyRange members) =>
        _id == 0 ? ItemCursor.Empty : Scan(_view, _id, kind, members);

    /// <summary>The order of the items of a kind, to ask for ranks.</summary>
    /// <param name="count">Items of this kind.</param>
    public readonly ItemOrder OrderOf(byte kind, long count) => new(_view, _id, kind, count);

    /// <summary>Writes the head if anything changed.</summary>
    public void Save()
    {
        if (!_isChanged)
        {
            return;
        }

        _isChanged = false;
        var writer = Writer();
        if (Items == 0 && !_layout.MayBeEmpty)
        {
            _ = writer.RemoveSilently(_key);
            _id = 0;
            return;
        }

        Create();
        _info = _info with { Revision = writer.Revision };
        writer.PutHead(_key, _info, _id, Items, Metadata);
        if (_isNewToWatcher && _info.ExpireAtMs != 0)
        {
            Watcher?.SetExpiry(writer.Database, _key, _info.ExpireAtMs);
        }
    }

    private static MergedCursor ScanId(KeyspaceView view, ulong id)
    {
        Span<byte> bounds = stackalloc byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(bounds, id);
        BinaryPrimitives.WriteUInt64BigEndian(bounds[sizeof(ulong)..], id + 1);
        return view.Layers.ScanItems(
            id, new KeyRange { Start = bounds[..sizeof(ulong)], End = bounds[sizeof(ulong)..], HasEnd = true });
    }

    private readonly WriteView Writer() =>
        _view as WriteView ?? throw new InvalidOperationException("a read command does not write");

    [InlineArray(ValueHead.MetadataBytesMax)]
    private struct HeadMetadata
    {
        private byte _first;
    }
}

/// <summary>A collection at a key, of any type. It is the empty collection where there is no key.</summary>
public interface ICollectionValue
{
    /// <summary>The key holds something else; nothing but Dispose may follow.</summary>
    bool IsWrongType { get; }

    /// <summary>The key is there.</summary>
    bool Exists { get; }
}
