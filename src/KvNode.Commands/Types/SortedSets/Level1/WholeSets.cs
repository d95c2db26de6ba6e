using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Sets;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets.Level1;

/// <summary>At cluster level 1, ZUNION and its like cost all members of their keys, and must have room to gather them. PERSISTED.</summary>
internal static class WholeSets
{
    private const int StoredCost = 256;

    public static long OfRead(CommandArgs args, KeyspaceView db) => Estimate(args, db, countAt: 1, isStored: false);

    public static long OfStore(CommandArgs args, KeyspaceView db) => Estimate(args, db, countAt: 2, isStored: true);

    /// <summary>ZLEXCOUNT.</summary>
    public static long OfCount(CommandArgs args, KeyspaceView db) => db.ItemsOf(args[1]).Count / 2 * ItemPrice.Step;

    /// <summary>False: at this level the members take more than so many bytes. A union counts a member for each set that has it.</summary>
    public static bool Fit(MemberSources sources, int level, long bytesMax, WorkMeter meter)
    {
        if (level >= Since.MeteredWrites)
        {
            return true;
        }

        if (sources.Operation != SetOperation.Union)
        {
            using var result = sources.Open(meter);
            while (bytesMax >= 0 && result.MoveNext())
            {
                bytesMax -= MemberList.EntryBytes + result.Member.Length;
            }

            return bytesMax >= 0;
        }

        foreach (var set in sources.Sets)
        {
            using var members = set.Items.Members();
            while (bytesMax >= 0 && members.MoveNext())
            {
                bytesMax -= MemberList.EntryBytes + members.Name.Length;
            }
        }

        return bytesMax >= 0;
    }

    private static long Estimate(CommandArgs args, KeyspaceView db, int countAt, bool isStored)
    {
        var cost = 0L;
        for (var i = countAt + 1; CommandNumbers.TryParse(args[countAt], out var keys) && i < args.Count && i <= countAt + keys; i++)
        {
            var items = db.ItemsOf(args[i]);
            var members = items.Kind == SortedSetType.Tag ? items.Count / 2 : items.Count;
            cost += isStored ? (members * StoredCost) + (2 * RandomItems.LengthOf(db, args[i], members)) : members * ItemPrice.Step;
        }

        return cost;
    }
}
