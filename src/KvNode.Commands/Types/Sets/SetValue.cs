using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>A set at a key, or the empty set where there is none. Dispose it: that writes the key, once for all changes.</summary>
/// <remarks>One item <c>m member</c> without a value for each member. In a read view it can only be read.</remarks>
internal ref struct SetValue : IMemberValue
{
    private Collection _items;
    private OrderDraft _order;

    public SetValue(KeyspaceView view, ReadOnlySpan<byte> key) => _items = new Collection(view, key, SetType.Tag);

    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    public readonly long Count => _items.Items;

    public readonly RandomItems Draws => new(_items.OrderOf(Collection.Member, Count));

    public readonly bool Contains(ReadOnlySpan<byte> member) => _items.Contains(member);

    public void Fetch(scoped CommandArgs args, int first, int at, int step) => MemberArguments.Fetch(ref _items, args, first, at, step);

    /// <param name="sortsNumbers">False: a new set lists even integers in the order of insertion.</param>
    /// <returns>True when the member is new.</returns>
    public bool Add(scoped ReadOnlySpan<byte> member, bool sortsNumbers = true)
    {
        if (Contains(member))
        {
            return false;
        }

        var isFirst = !Exists;
        if (isFirst)
        {
            _order.Begin(ref _items, sortsNumbers);
        }

        if (!_items.Order.IsEmpty)
        {
            AddToOrder(member);
        }

        _items.Put(Collection.Member, member, default, isNew: true);
        if (isFirst && !sortsNumbers && !_items.Order.IsEmpty && _items.Changes is { } changes)
        {
            SetType.BeginUnsorted(changes, _items.Key, member);
        }

        _items.Changes?.Add("SADD"u8, _items.Key, member);
        return true;
    }

    /// <returns>True when it was a member.</returns>
    public bool Remove(scoped ReadOnlySpan<byte> member)
    {
        _order.Remove(_items, member);
        return _items.DeleteMember("SREM"u8, member);
    }

    /// <param name="areNeighbors">The members ascend, and the set has none between them.</param>
    public void Remove(MemberList members, bool areNeighbors)
    {
        using var run = areNeighbors && _items.Order.IsEmpty ? _items.BeginRun(Collection.Member) : default;
        for (var i = 0; i < members.Count; i++)
        {
            _ = Remove(members[i]);
        }
    }

    /// <summary>Removes the members of some ascending ranks: a new collection takes the others, and the flush thread removes the old one.</summary>
    /// <returns>False when nothing was done, because the others need more memory than the tombstones, or than the budget has.</returns>
    public bool TryKeepRest(IEnumerable<long> ranks)
    {
        var (removedBytes, keptBytes) = (0L, 0L);
        using (var all = Scan())
        {
            foreach (var isRemoved in Walk(all, ranks))
            {
                (isRemoved ? ref removedBytes : ref keptBytes) += WorkMeter.RecordBytes + all.Name.Length;
            }
        }

        if (keptBytes > Math.Min(removedBytes, _items.Meter.KeptBytesMax))
        {
            return false;
        }

        using var members = Scan();
        var changes = _items.Changes;
        _items.IsSilent = true;
        _items.Clear();
        foreach (var isRemoved in Walk(members, ranks))
        {
            if (isRemoved)
            {
                changes?.Add("SREM"u8, _items.Key, members.Name);
            }
            else
            {
                _items.Put(Collection.Member, members.Name, default, isNew: true);
            }
        }

        _items.IsSilent = false;
        return true;
    }

    /// <summary>Walks members in ascending byte order, as they are now.</summary>
    public readonly ItemCursor Scan(KeyRange members = default) => _items.Scan(Collection.Member, members);

    /// <inheritdoc cref="MemberOrder.Scan"/>
    public readonly ItemCursor ScanInOrder() => MemberOrder.Scan(_items);

    /// <inheritdoc cref="MemberOrder.List(in Collection)"/>
    public readonly ListedMembers? List() => MemberOrder.List(_items);

    public void Dispose() => _order.Save(ref _items);

    /// <summary>The set loses its order where Redis makes a hash table of it.</summary>
    private void AddToOrder(scoped ReadOnlySpan<byte> member)
    {
        var isByNumber = StoredOrder.IsByNumber(_items.Order);
        var staysByNumber = isByNumber && CommandNumbers.TryParse(member, out _);
        if (Count >= (staysByNumber ? SetType.PackedNumbersMax : SetType.PackedMembersMax) || member.Length > SetType.PackedBytesMax)
        {
            _items.Order = default;
            return;
        }

        if (isByNumber && !staysByNumber)
        {
            _order.EndNumbers(ref _items);
        }

        _order.Add(_items, member);
    }

    /// <summary>Moves the cursor to each member, and tells whether it has one of the ascending ranks.</summary>
    private static IEnumerable<bool> Walk(ItemCursor members, IEnumerable<long> ranks)
    {
        using var next = ranks.GetEnumerator();
        var hasNext = next.MoveNext();
        for (var rank = 0L; members.MoveNext(); rank++)
        {
            var isNamed = hasNext && next.Current == rank;
            hasNext = isNamed ? next.MoveNext() : hasNext;
            yield return isNamed;
        }
    }
}

/// <summary>Opens a set. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class SetAccess
{
    public static SetValue Set(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static SetValue Set(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Set(key));

    public static SetValue Set(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Set(key));
}
