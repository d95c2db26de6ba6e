using KvNode.Commands.Settings;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Commands.Table.Values;

/// <summary>Lists the members of a collection by its <see cref="StoredOrder"/>, under <c>collection-order redis</c>.</summary>
internal static class MemberOrder
{
    /// <summary>The setting in this view. The meter does not count the lookup, because the writer remembers it for a batch.</summary>
    public static bool IsOn(KeyspaceView view) => view is WriteView writer ? writer.KeepsOrder ??= ReadSetting(view) : ReadSetting(view);

    /// <summary>Walks all members in the order that clients see.</summary>
    public static ItemCursor Scan(scoped in Collection items) => List(items)?.Walk() ?? items.Scan(Collection.Member, default);

    /// <param name="items">Of the key.</param>
    /// <returns>Null: the members are in byte order.</returns>
    public static ListedMembers? List(KeyspaceView view, ReadOnlySpan<byte> key, in ItemsOfKey items) => items.HasOrder ? List(new Collection(view, key, items.Kind)) : null;

    /// <returns>Null: the members are in byte order.</returns>
    public static ListedMembers? List(scoped in Collection items)
    {
        if (items.Order.IsEmpty || !IsOn(items.View))
        {
            return null;
        }

        var listed = items.ListMembers(withValues: true);
        if (items.HasTimes)
        {
            AddTimes(listed, items);
        }

        return listed;
    }

    /// <summary>Reads the items of a snapshot's record that has an order.</summary>
    public static ListedMembers List(ISnapshotRecords record, IItemSource items)
    {
        var listed = ListedMembers.Rent();
        while (items.MoveNext())
        {
            if (items.Kind == Collection.Member)
            {
                listed.Append(items.Name, items.Read(items.ValueLength));
            }
            else if (items.Kind == ItemTimes.ByMember)
            {
                listed.SetTime(items.Name, ItemTimes.ReadNumber(items.Read(sizeof(long))));
            }
        }

        listed.Arrange(record.Order);
        listed.SortByTime();
        return listed;
    }

    private static void AddTimes(ListedMembers listed, scoped in Collection items)
    {
        using var times = items.Scan(ItemTimes.ByMember, default);
        while (times.MoveNext())
        {
            var timeMs = ItemTimes.ReadNumber(times.Value);
            if (timeMs <= items.View.ClockMs)
            {
                listed.Remove(times.Name);
            }
            else
            {
                listed.SetTime(times.Name, timeMs);
            }
        }

        listed.SortByTime();
    }

    private static bool ReadSetting(KeyspaceView view)
    {
        using var paused = view.Meter.Pause();
        return ClusterSettings.In(view).HasRedisOrder;
    }
}
