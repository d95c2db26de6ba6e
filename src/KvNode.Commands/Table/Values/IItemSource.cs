using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Values;

/// <summary>The items of one value, in the form in which the store keeps them. They come from a view, a snapshot or an RDB payload.</summary>
/// <remarks>Items come by kind, then by name. A payload has only the first kind, in its own order. A string is one item without a name.
/// Spans are valid until the next call.</remarks>
internal interface IItemSource
{
    /// <summary>The items of all kinds; 0 for a payload, which may not say it.</summary>
    long Count { get; }

    /// <summary>The metadata in the value's head.</summary>
    ReadOnlySpan<byte> Metadata { get; }

    /// <summary>One of <see cref="ValueLayout.ItemKinds"/>.</summary>
    byte Kind { get; }

    ReadOnlySpan<byte> Name { get; }

    int ValueLength { get; }

    /// <summary>Goes to the next item; false at the end. The first call goes to the first.</summary>
    bool MoveNext();

    /// <summary>Takes the next bytes of the item's value, all at once.</summary>
    ReadOnlySpan<byte> Read(int length);

    /// <summary>Writes the next bytes of the item's value as one word. A snapshot never has a long one in memory.</summary>
    void CopyTo(RespWriter command, int length);
}

/// <summary>The items of a collection in a view.</summary>
internal ref struct StoredItems(DataType type, KeyspaceView db, ReadOnlySpan<byte> key) : IItemSource, IDisposable
{
    private readonly ReadOnlySpan<byte> _key = key;
    private Collection _head = new(db, key, type.Layout.Tag);
    private ItemCursor? _cursor;
    private ReadOnlySpan<byte> _value;
    private int _kinds;

    public readonly long Count => _head.Items;

    public ReadOnlySpan<byte> Metadata => _head.Metadata.ToArray();

    public readonly byte Kind => (byte)type.Layout.ItemKinds[_kinds - 1];

    public readonly ReadOnlySpan<byte> Name => _cursor!.Name;

    public int ValueLength { get; private set; }

    /// <inheritdoc cref="MemberOrder.List(in Collection)"/>
    public readonly ListedMembers? List() => MemberOrder.List(_head);

    public bool MoveNext()
    {
        while (_cursor?.MoveNext() != true)
        {
            Dispose();
            if (_kinds == type.Layout.ItemKinds.Length)
            {
                return false;
            }

            _kinds++;
            _cursor = type.Scan(db, _key, Kind);
        }

        _value = _cursor.Value;
        ValueLength = _value.Length;
        return true;
    }

    public ReadOnlySpan<byte> Read(int length)
    {
        var bytes = _value[..length];
        _value = _value[length..];
        return bytes;
    }

    public void CopyTo(RespWriter command, int length) => command.Bulk(Read(length));

    public void Dispose()
    {
        _cursor?.Dispose();
        _cursor = null;
    }
}
