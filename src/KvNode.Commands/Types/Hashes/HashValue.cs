using KvNode.Commands.Table;
using KvNode.Commands.Types.Common;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>A hash at a key, or the empty hash where there is none. Dispose it: that writes the key, once for all changes.</summary>
/// <remarks>One item <c>m field</c> for each field. In a read view it can only be read.</remarks>
internal ref struct HashValue : IMemberValue
{
    private Collection _items;

    public HashValue(KeyspaceView view, ReadOnlySpan<byte> key) => _items = new Collection(view, key, HashType.Tag);

    /// <summary>The key holds something else; nothing but Dispose may follow.</summary>
    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    public readonly long Count => _items.Items;

    public readonly RandomItems Draws => new(_items.OrderOf(Collection.Member, Count));

    public readonly bool TryGet(ReadOnlySpan<byte> field, out ReadOnlySpan<byte> value) => _items.TryGet(Collection.Member, field, out value);

    /// <returns>True when the field is new.</returns>
    public bool Set(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value)
    {
        var isNew = _items.Put(Collection.Member, field, value);
        if (_items.Changes is { } changes)
        {
            changes.Add(HashType.SetCommand(changes), _items.Key, field, value);
        }

        return isNew;
    }

    /// <returns>True when there was such a field.</returns>
    public bool Remove(scoped ReadOnlySpan<byte> field) => _items.DeleteMember("HDEL"u8, field);

    /// <summary>Walks fields in ascending byte order, as they are now.</summary>
    public readonly ItemCursor Scan(KeyRange fields = default) => _items.Scan(Collection.Member, fields);

    public void Dispose() => _items.Save();
}

/// <summary>Opens a hash. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class HashAccess
{
    public static HashValue Hash(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static HashValue Hash(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Hash(key));

    public static HashValue Hash(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Hash(key));
}
