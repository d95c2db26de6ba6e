using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>Keeps the <see cref="Collection.Order"/> of a hash or a set true while a command changes it. The type calls it before each change of a member.</summary>
/// <remarks>An order consists of ranks, so the first member that comes, goes or moves needs all names. The store keeps them from one command to the next.
/// A set of integers needs none.</remarks>
internal struct OrderDraft
{
    // Null: the collection's order still fits its members.
    private ListedMembers? _names;

    /// <summary>Gives an order to a collection that is about to be made, if the cluster keeps orders.</summary>
    public void Begin(ref Collection items, bool isByNumber)
    {
        if (items.Database != KeyspaceView.SystemDatabase && MemberOrder.IsOn(items.View))
        {
            items.Order = isByNumber ? StoredOrder.ByNumber : StoredOrder.ByRanks;

            // No walk could find the members of a collection that is being filled.
            _names = ListedMembers.Rent();
        }
    }

    /// <summary>The collection has an order, and gets a new member.</summary>
    public void Add(scoped in Collection items, scoped ReadOnlySpan<byte> member)
    {
        if (NeedsNames(items))
        {
            NamesOf(items).Add(member);
        }
    }

    /// <summary>The collection loses this member, if it has it.</summary>
    public void Remove(scoped in Collection items, scoped ReadOnlySpan<byte> member)
    {
        if (NeedsNames(items) && items.Contains(member))
        {
            NamesOf(items).Remove(member);
        }
    }

    public void Move(scoped in Collection items, scoped ReadOnlySpan<byte> member, bool toFront)
    {
        if (NeedsNames(items))
        {
            NamesOf(items).Move(member, toFront);
        }
    }

    /// <summary>The integers of a set keep their present places, and later members follow them.</summary>
    public void EndNumbers(ref Collection items)
    {
        NamesOf(items).SortByNumber((int)items.Items);
        items.Order = StoredOrder.ByRanks;
    }

    /// <summary>Saves the collection with its order. No change may follow.</summary>
    public void Save(ref Collection items)
    {
        if (_names is not null && items.Order.StartsWith(StoredOrder.ByRanks))
        {
            items.Order = _names.ToOrder();
            items.Meter.Write(items.Order.Length, count: 0);
            items.Save();
            items.KeepNames(_names);
        }
        else
        {
            items.Save();
            _names?.Dispose();
        }

        _names = null;
    }

    private readonly bool NeedsNames(scoped in Collection items) => !items.Order.IsEmpty && (_names is not null || !StoredOrder.IsByNumber(items.Order));

    private ListedMembers NamesOf(scoped in Collection items)
    {
        if (_names is null)
        {
            // A walk is charged only within a budget, and this one must count for the load of a plain write too.
            // Nodes differ in the names that they have kept, so each pays for the walk.
            items.Meter.Visit(0, items.HasTimes ? items.Times.Members : items.Items);
            using var paused = items.Meter.Pause();
            _names = items.TakeNames();
        }

        return _names;
    }
}
