using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;

namespace KvNode.Transfer.Codis;

/// <summary>Makes the index of a database when somebody first needs it. Other clients are served meanwhile.</summary>
internal static class SlotIndexing
{
    /// <summary>Waits until the index has all keys. If nobody waits any more, the next command goes on from there.</summary>
    /// <returns>False after the error has been written.</returns>
    public static async ValueTask<bool> CompleteAsync(AsyncContext cx)
    {
        if (IsComplete(cx.Node, cx.Client.Database))
        {
            return true;
        }

        byte[] reply;
        do
        {
            reply = await cx.RunAsync("SLOTS.INDEX"u8.ToArray());
        }
        while (reply.AsSpan().SequenceEqual(":1\r\n"u8));

        var isError = reply is [(byte)'-', ..];
        if (isError)
        {
            cx.Reply.Raw(reply);
        }

        return !isError;
    }

    private static bool IsComplete(IFeatureHost node, int database)
    {
        using var view = node.OpenView();
        view.Database = database;
        using var index = new SlotIndex(view);
        return index.IsComplete;
    }
}
