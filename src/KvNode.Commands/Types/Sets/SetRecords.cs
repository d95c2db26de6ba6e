using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>The <see cref="RecordFinder"/>s of the writes that go through sets.</summary>
internal static class SetRecords
{
    // A leaf has about so many members. A command that needs one in so many of a set's members reads nearly all its pages.
    private const int MembersOfLeaf = 128;

    // A draw walks a set up to this size.
    private const int WalkedMembersMax = 1024;

    /// <summary>The log entry decides which members SPOP draws. So this names all of them, unless the command needs few of the set's pages.</summary>
    public static void OfPop(CommandArgs args, int keyAt, KeyspaceView view)
    {
        var set = view.ItemsOf(args[keyAt]);
        var wanted = args.Count > 2 && CommandNumbers.TryParse(args[2], out var count) ? count : 1;
        if (set.Count <= WalkedMembersMax || wanted >= set.Count / MembersOfLeaf)
        {
            set.Members().Warm();
        }
    }

    /// <summary>Names the members that a union, an intersection or a difference reads. Sorted sets may be among the keys.</summary>
    public static void WarmSources(SetOperation operation, CommandArgs args, KeyspaceView view, int first, int keys)
    {
        var areCached = keys > 0;
        for (var at = first; at < first + keys; at++)
        {
            areCached &= view.WarmHead(args[at]);
        }

        if (!areCached)
        {
            return;
        }

        // The result has only members of this set, unless it is a union.
        var bound = view.ItemsOf(args[first]);
        for (var at = first; operation == SetOperation.Intersection && at < first + keys; at++)
        {
            if (view.ItemsOf(args[at]) is var set && SetCost.CountOf(set) < SetCost.CountOf(bound))
            {
                bound = set;
            }
        }

        for (var at = first; at < first + keys; at++)
        {
            var set = view.ItemsOf(args[at]);
            if (operation == SetOperation.Union || SetCost.CountOf(set) / MembersOfLeaf <= SetCost.CountOf(bound))
            {
                set.Members().Warm();
            }
            else
            {
                WarmMembers(view, args[at], bound);
            }
        }
    }

    private static void WarmMembers(KeyspaceView view, ReadOnlySpan<byte> key, in ItemsOfKey wanted)
    {
        var id = view.Warm(key, out _);
        using var members = wanted.Members();
        while (id != 0 && members.MoveNext())
        {
            view.Meter.Lookup(members.Name.Length);
            view.WarmMember(id, members.Name);
        }
    }
}
