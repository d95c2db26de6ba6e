using KvNode.Commands.Table.Costs;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>The <see cref="RecordFinder"/>s of the writes to hashes.</summary>
internal static class HashRecords
{
    /// <summary>The command names fields: one argument, and each so many after it.</summary>
    public static RecordFinder Fields(int first, int step) => (args, keyAt, view) => Warm(new Collection(view, args[keyAt], HashType.Tag), args, first, args.Count, step);

    public static RecordFinder OfExpire(ExpiryUnit unit) => (args, _, view) =>
    {
        using var nobody = new RespWriter();
        if (FieldRequest.TryReadExpire(args, unit, view, nobody, out var request))
        {
            Warm(args, view, request, step: 1);
        }
    };

    /// <summary>For HSETEX and HGETEX.</summary>
    public static RecordFinder OfOptions(bool isSet) => (args, _, view) =>
    {
        using var nobody = new RespWriter();
        if (FieldRequest.TryReadOptions(args, isSet, view, nobody, out var request))
        {
            Warm(args, view, request, isSet ? 2 : 1);
        }
    };

    private static void Warm(CommandArgs args, KeyspaceView view, in FieldRequest request, int step)
    {
        var items = new Collection(view, args[1], HashType.Tag);
        if (request.HasTime)
        {
            _ = items.Warm(ItemTimes.CountByTime, ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], request.ExpireAtMs));
        }

        Warm(items, args, request.First, request.First + (request.Count * step), step);
    }

    private static void Warm(scoped in Collection items, CommandArgs args, int first, int end, int step)
    {
        if (!items.Exists)
        {
            return;
        }

        RecordFinders.WarmOrder(items);
        for (var at = first; at < end; at += step)
        {
            _ = items.Warm(Collection.Member, args[at]);
            FieldTimes.Warm(items, args[at]);
        }

        if (items.HasDueMembers)
        {
            // A write first removes some due fields.
            using var due = FieldTimes.ScanDue(items, ItemTimes.ByTime);
            for (var left = CommandLimits.DueFieldsOfWriteMax; left > 0 && due.MoveNext(); left--)
            {
                _ = items.Warm(Collection.Member, due.Name[sizeof(long)..]);
                FieldTimes.Warm(items, due.Name[sizeof(long)..]);
            }
        }
    }
}
