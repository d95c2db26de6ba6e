using System.Buffers.Binary;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Bags;

/// <summary>A bag at a key, or the empty bag where there is none. Dispose it: that writes the key, once for all changes.</summary>
/// <remarks>PERSISTED: one item <c>m member</c> for each member, with its count in decimal digits. The metadata is the sum of all counts:
/// 8 bytes, big-endian. Each change also goes to replicas, as a command that repeats it.</remarks>
internal ref struct BagValue(KeyspaceView view, ReadOnlySpan<byte> key) : ICollectionValue
{
    private Collection _items = new(view, key, BagType.Tag);

    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    public readonly long Members => _items.Items;

    /// <summary>The sum of all counts.</summary>
    public long Total
    {
        get => BinaryPrimitives.ReadInt64BigEndian(_items.Metadata);
        private set
        {
            BinaryPrimitives.WriteInt64BigEndian(_items.Metadata, value);
            _items.Touch();
        }
    }

    /// <summary>A count has 31 bits, so that the total cannot overflow.</summary>
    public static bool IsCount(ReadOnlySpan<byte> digits) => Parse(digits) > 0;

    /// <returns>0 when it is no member.</returns>
    public readonly int CountOf(scoped ReadOnlySpan<byte> member) => _items.TryGet(Collection.Member, member, out var digits) ? Parse(digits) : 0;

    /// <param name="count">See <see cref="IsCount"/>.</param>
    /// <returns>True when the member is new.</returns>
    public bool Set(scoped ReadOnlySpan<byte> member, scoped ReadOnlySpan<byte> count)
    {
        var before = CountOf(member);
        _items.Put(Collection.Member, member, count, isNew: before == 0);
        _items.Changes?.Add("BAGSET"u8, _items.Key, member, count);
        Total += Parse(count) - before;
        return before == 0;
    }

    /// <returns>True when it was a member.</returns>
    public bool Remove(scoped ReadOnlySpan<byte> member)
    {
        var before = CountOf(member);
        if (before > 0)
        {
            _items.DeleteKnown(Collection.Member, member);
            _items.Changes?.Add("BAGDEL"u8, _items.Key, member);
            Total -= before;
        }

        return before > 0;
    }

    public void Dispose() => _items.Save();

    private static int Parse(ReadOnlySpan<byte> digits) => CommandNumbers.TryParseInt(digits, out var count) ? count : 0;
}

/// <summary>Opens a bag. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class BagAccess
{
    public static BagValue Bag(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static BagValue Bag(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Bag(key));

    public static BagValue Bag(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Bag(key));
}
