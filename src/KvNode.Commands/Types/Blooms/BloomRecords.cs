using System.Text;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Blooms;

/// <summary>The <see cref="RecordFinder"/>s of Bloom filters.</summary>
internal static class BloomRecords
{
    public static void OfAdd(CommandArgs args, int keyAt, KeyspaceView view) => WarmItems(view, args, keyAt + 1, isAdd: true);

    public static void OfQuestion(CommandArgs args, int keyAt, KeyspaceView view) => WarmItems(view, args, keyAt + 1, isAdd: false);

    public static void OfInsert(CommandArgs args, int keyAt, KeyspaceView view)
    {
        var at = keyAt + 1;
        while (at < args.Count && !Ascii.EqualsIgnoreCase(args[at], "ITEMS"u8))
        {
            at++;
        }

        WarmItems(view, args, at + 1, isAdd: true);
    }

    /// <summary>For BF.LOADCHUNK. The iterator of a chunk is one more than its end.</summary>
    public static void OfChunk(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var filter = view.Bloom(args[keyAt]);
        var length = args[3].Length;
        if (!filter.Exists || !CommandNumbers.TryParse(args[2], out var iterator) || iterator <= length
            || !filter.Shape().TryLocate(iterator - 1 - length, out var layer, out var offset))
        {
            return;
        }

        for (var block = offset / BloomValue.BlockBytes; block * BloomValue.BlockBytes < offset + length; block++)
        {
            _ = filter.WarmBlock(layer, block);
        }
    }

    private static void WarmItems(KeyspaceView view, CommandArgs args, int first, bool isAdd)
    {
        using var filter = view.Bloom(args[1]);
        if (!filter.Exists)
        {
            return;
        }

        filter.WarmGrowth(isAdd ? args.Count - first : 0);
        for (var at = first; at < args.Count; at++)
        {
            filter.Warm(args[at], isAdd);
        }
    }
}
