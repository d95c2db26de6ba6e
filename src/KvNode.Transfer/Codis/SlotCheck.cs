using System.Text;
using KvNode.Commands.Table;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>SLOTSCHECK: whether each key stands in the index of slots, and each key of the index exists.</summary>
/// <remarks>It compares both at one moment, and clients are served meanwhile. It is for debugging: the store keeps that moment until it
/// ends.</remarks>
internal static class SlotCheck
{
    private const int KeysBetweenLooks = 4096;

    public static async ValueTask RunAsync(AsyncContext cx)
    {
        if (!await SlotIndexing.CompleteAsync(cx) || !await cx.CatchUpAsync())
        {
            return;
        }

        var database = cx.Client.Database;
        using var view = cx.Node.OpenView();
        view.Database = database;
        if (await Task.Run(() => Find(view, cx.Gone), cx.Gone) is { } problem)
        {
            cx.Reply.Error(problem);
        }
        else
        {
            cx.Reply.Ok();
        }
    }

    /// <summary>Compares the selected database with its index.</summary>
    /// <returns>The error; null: there is none.</returns>
    public static byte[]? Find(KeyspaceView view, CancellationToken gone)
    {
        using var keys = view.Scan();
        using var index = new SlotIndex(view);
        return FindAlone(index, view.ClockMs, gone) ?? FindMissing(index, keys, gone);
    }

    /// <summary>Looks for keys of the index that are not there. One that has expired just now is still there.</summary>
    private static byte[]? FindAlone(SlotIndex index, long clockMs, CancellationToken gone)
    {
        var passed = 0;
        for (var slot = 0; slot < SlotSortKey.Slots; slot++)
        {
            using var keys = index.Scan(slot);
            while (keys.MoveNext())
            {
                Poll(ref passed, gone);
                if (!index.IsLive(keys.Key) && !index.IsExpired(keys.Key, clockMs))
                {
                    return Describe(1, keys.Key);
                }
            }
        }

        return null;
    }

    private static byte[]? FindMissing(SlotIndex index, KeyCursor keys, CancellationToken gone)
    {
        var passed = 0;
        while (keys.MoveNext())
        {
            Poll(ref passed, gone);
            if (!index.Has(keys.Key))
            {
                return Describe(2, keys.Key);
            }
        }

        return null;
    }

    private static void Poll(ref int passed, CancellationToken gone)
    {
        if (++passed % KeysBetweenLooks == 0)
        {
            gone.ThrowIfCancellationRequested();
        }
    }

    private static byte[] Describe(int step, ReadOnlySpan<byte> key) =>
        Encoding.Latin1.GetBytes($"ERR step {step}, miss = '{Encoding.Latin1.GetString(key).ReplaceLineEndings(" ")}'");
}
