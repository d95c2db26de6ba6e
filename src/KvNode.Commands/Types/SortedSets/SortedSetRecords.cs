using KvNode.Commands.Table.Costs;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>The <see cref="RecordFinder"/>s of the writes to sorted sets.</summary>
internal static class SortedSetRecords
{
    /// <summary>The command names members: its last argument, and each so many before it.</summary>
    public static RecordFinder Members(int step) => (args, keyAt, view) =>
    {
        using var set = view.SortedSet(args[keyAt]);
        for (var at = args.Count - 1; set.Exists && at > keyAt; at -= step)
        {
            set.Warm(args[at]);
        }
    };

    /// <summary>The command removes the members of a range, or stores them at another key.</summary>
    public static RecordFinder Range(RangeForm form, bool removes) => (args, keyAt, view) =>
    {
        using var set = view.SortedSet(args[keyAt]);
        if (keyAt != form.KeyAt || !set.Exists || !MemberRange.Read(args, form, out var range).IsEmpty)
        {
            return;
        }

        range.Orient(form, set.Count);
        using var members = new MemberWalk(set, range);
        while (members.MoveNext())
        {
            if (removes && view.ReadsReplacedKeys)
            {
                set.Warm(members.Member);
            }
        }
    };

    public static void WarmPop(KeyspaceView view, ReadOnlySpan<byte> key, bool isFront, long count)
    {
        using var set = view.SortedSet(key);
        using var members = set.Scan(ScoreRange.All, descending: !isFront);
        for (; count > 0 && members.MoveNext(); count--)
        {
            if (view.ReadsReplacedKeys)
            {
                set.Warm(members.Member);
            }
        }
    }
}
