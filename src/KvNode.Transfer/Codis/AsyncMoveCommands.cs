using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Codis;

/// <summary>Moves many keys to another server at a time, and looks after such a move.</summary>
internal static class AsyncMoveCommands
{
    private const string Group = "codis";
    private const int FirstKeyAt = 6;

    public static CommandSpec[] Table { get; } =
    [
        OfSlot("SLOTSMGRTSLOT-ASYNC", withTags: false, "Moves some keys of a Codis slot to another server."),
        OfSlot("SLOTSMGRTTAGSLOT-ASYNC", withTags: true, "Moves some keys of a Codis slot, each with all that have its tag, to another server."),
        OfKeys("SLOTSMGRTONE-ASYNC", withTags: false, "Moves keys to another server."),
        OfKeys("SLOTSMGRTTAGONE-ASYNC", withTags: true, "Moves keys, each with all that have its tag, to another server."),
        Dump("SLOTSMGRTONE-ASYNC-DUMP", withTags: false),
        Dump("SLOTSMGRTTAGONE-ASYNC-DUMP", withTags: true),
        new AsyncCommand("SLOTSMGRT-ASYNC-FENCE", 1, KeySpec.None, CommandFlags.NoScript | CommandFlags.Admin, Group,
            "Waits until the database's asynchronous move is over, and returns its reply.", FenceAsync),
        new LocalCommand("SLOTSMGRT-ASYNC-CANCEL", 1, CommandFlags.NoScript | CommandFlags.Admin, Group,
            "Ends the database's asynchronous move, and closes its connection.", Cancel),
        new LocalCommand("SLOTSMGRT-ASYNC-STATUS", 1, CommandFlags.NoScript | CommandFlags.Admin, Group,
            "Returns facts about the database's asynchronous move.", ShowStatus),
    ];

    private static AsyncCommand OfSlot(string name, bool withTags, string summary) =>
        SyncMoveCommands.Row(name, 8, "host port timeout maxbulks maxbytes slot numkeys", summary, cx => MoveSlotAsync(cx, withTags));

    private static AsyncCommand OfKeys(string name, bool withTags, string summary) =>
        SyncMoveCommands.Row(name, -7, "host port timeout maxbulks maxbytes name [name ...]", summary, cx => MoveKeysAsync(cx, withTags));

    private static AsyncCommand Dump(string name, bool withTags) =>
        SyncMoveCommands.Row(name, -4, "timeout maxbulks name [name ...]", "Returns the messages with which keys would move.",
            cx => DumpAsync(cx, withTags), CommandFlags.ReadOnly);

    private static async ValueTask MoveSlotAsync(AsyncContext cx, bool withTags)
    {
        if (AsyncMoveRequest.Read(cx, hasSlot: true) is { } request && await SlotIndexing.CompleteAsync(cx))
        {
            await MoveAsync(cx, request, () => SlotBatch.BeginAsync(cx, withTags, request.Slots, request.Keys), static (reply, moved, slotKeys) =>
            {
                reply.ArrayHeader(2);
                reply.Integer(moved);
                reply.Integer(slotKeys);
            });
        }
    }

    private static async ValueTask MoveKeysAsync(AsyncContext cx, bool withTags)
    {
        if (AsyncMoveRequest.Read(cx, hasSlot: false) is { } request && (!withTags || await SlotIndexing.CompleteAsync(cx)))
        {
            await MoveAsync(cx, request, () => SlotBatch.BeginAsync(cx, withTags, cx.Args.AsSpan(FirstKeyAt)), static (reply, moved, _) => reply.Integer(moved));
        }
    }

    private static async ValueTask MoveAsync(
        AsyncContext cx, AsyncMoveRequest request, Func<ValueTask<(SlotBatch? Batch, byte[] Error)>> begin, Action<RespWriter, long, long> answer)
    {
        using var move = new AsyncMove(cx, request.Target, request.Size, Math.Min(request.Size.Bytes, TransferLimits.MoveChunkBytes));
        var database = cx.Client.Database;
        if (!cx.Node.State.Moves.TryBegin(database, move))
        {
            cx.Reply.Error("ERR the specified DB is being migrated"u8);
            return;
        }

        try
        {
            await move.RunAsync(begin, answer);
        }
        finally
        {
            cx.Node.State.Moves.End(database);
        }
    }

    private static async ValueTask FenceAsync(AsyncContext cx)
    {
        if (cx.Node.State.Moves.Running(cx.Client.Database) is not { } move)
        {
            cx.Reply.Ok();
        }
        else if (await move.Reply.WaitAsync(cx.Gone) is { Length: > 0 } reply)
        {
            cx.Reply.Raw(reply);
        }
        else
        {
            cx.Reply.Error("ERR interrupted: canceled"u8);
        }
    }

    private static void Cancel(ref LocalContext cx)
    {
        var (moves, database) = (cx.Node.State.Moves, cx.Client.Info.Database);
        var running = moves.Running(database);
        running?.Cancel();
        var kept = moves.Take(database);
        kept?.Dispose();
        cx.Reply.Integer(running is not null || kept is not null ? 1 : 0);
    }

    private static void ShowStatus(ref LocalContext cx)
    {
        var (moves, database) = (cx.Node.State.Moves, cx.Client.Info.Database);
        var running = moves.Running(database);
        var kept = moves.Kept(database);
        if (running is null && kept is null)
        {
            cx.Reply.NullArray();
            return;
        }

        var name = running?.Target.Name ?? kept!.Name;
        var colon = name.LastIndexOf(':');
        var sinceLastUse = running is null ? Environment.TickCount64 - kept!.LastUsedMs : 0;
        (string Name, string Value)[] facts =
        [
            ("host", name[..colon]), ("port", name[(colon + 1)..]), ("used", running is null ? "0" : "1"),
            ("timeout", $"{running?.Target.TimeoutMs ?? 0}"), ("lastuse", $"{DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - sinceLastUse}"),
            ("since_lastuse", $"{sinceLastUse}"), ("sending_msgs", $"{running?.Unanswered ?? 0}"), ("blocked_clients", running is null ? "0" : "1"),
            ("batched_iterator", running is null ? "0" : "1"),
        ];
        cx.Reply.ArrayHeader(2 * facts.Length);
        foreach (var (fact, value) in facts)
        {
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(fact));
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(value));
        }
    }

    private static async ValueTask DumpAsync(AsyncContext cx, bool withTags)
    {
        if (AsyncMoveRequest.ReadSize(cx) is not { } size || (withTags && !await SlotIndexing.CompleteAsync(cx)) || !await cx.CatchUpAsync())
        {
            return;
        }

        using var view = cx.Node.OpenView();
        view.Database = cx.Client.Database;
        var (start, count) = (cx.Reply.Length, 0);
        try
        {
            foreach (var key in SlotIndex.WithTags(view, cx.Args.AsSpan(3), withTags))
            {
                count += KeyMessages.Write(cx.Reply, view, key, view.ClockMs, size).Count();
            }

            cx.Reply.InsertArrayHeader(start, count);
        }
        catch (NoPayloadException e)
        {
            cx.Reply.Truncate(start);
            cx.Reply.Error(Encoding.Latin1.GetBytes(e.Message));
        }
        catch
        {
            cx.Reply.Truncate(start);
            throw;
        }
    }
}
