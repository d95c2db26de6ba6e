using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>SCAN over shards, in key order. The cursor stands for a key, so it works at any node and through moves.</summary>
/// <remarks>Each shard scans from that key, and says how far it has come. The page ends at the least of these positions, or after COUNT keys.
/// The cursor's <see cref="ScanProgress"/> is that of all shards together.</remarks>
internal sealed class ShardScan(FrontParts front, PendingCommand command)
{
    // No node gives out a cursor with this bit, so a shard can take it for one call.
    private const ulong BorrowedCursor = 1UL << 62;

    private readonly ScanCursors _cursors = front.Session.Services.Executor.Cursors;

    public async ValueTask RunAsync()
    {
        var reply = front.Output.BeginOwn();
        if (!ScanWalk.TryParseCursor(command.Args[1], reply, out var cursor))
        {
            front.Output.Reply(reply.Written);
            return;
        }

        if (!_cursors.TryFind(cursor, out _))
        {
            await front.Channels.WaitAsync(FetchAsync(cursor));
        }

        if (!_cursors.TryFind(cursor, out var start, out var progress) && !ScanCursors.MayBeginAnew(cursor))
        {
            front.Output.Reply("-ERR the cursor was lost too often, begin again with 0\r\n"u8);
            return;
        }

        var borrowed = ChannelWords.Of(BorrowedCursor | (ulong)Random.Shared.NextInt64(1L << 61));
        byte[][] commands =
        [
            ChannelWords.Encode(ChannelWords.Seek, borrowed, start, progress.Encode()),
            command.Args.Behind(2, command.Args[0].ToArray(), borrowed),
            ChannelWords.Encode(ChannelWords.Tell, borrowed),
        ];
        if (await new AllSlots(front).ReadAsync(command, commands, replies => Array.TrueForAll(replies, ofShard => HasGoneOn(ofShard, start))) is { } pages)
        {
            Answer(cursor, start, progress, pages);
        }
    }

    /// <summary>False: other scans have pushed the borrowed cursor out of the shard's table.</summary>
    private static bool HasGoneOn(byte[][] replies, byte[] start) => ChannelCommands.TryReadPosition(replies[2], out var next, out _)
        ? next.AsSpan().SequenceCompareTo(start) > 0
        : new ReplyReader(KeySplit.ElementsOf(replies[1])[0].Span).ReadText().SequenceEqual("0"u8);

    /// <summary>Asks the shards whose members may have given out the cursor. If nobody knows it, the scan begins anew.</summary>
    private async Task FetchAsync(ulong cursor)
    {
        var shards = front.Routes.Others.Where(shard => Array.Exists(shard.Members, member => ScanCursors.IsOf(cursor, member.Id))).Select(static shard => shard.Id);
        foreach (var reply in await front.Fronts.Calls.AskEachAsync(shards.Append(ShardRoutes.Own), ChannelWords.Encode(ChannelWords.Cursor, ChannelWords.Of(cursor))))
        {
            if (reply is not null && ChannelCommands.TryReadPosition(reply, out var next, out var progress))
            {
                _cursors.Adopt(cursor, next, progress);
            }
        }
    }

    private void Answer(ulong cursor, byte[] start, ScanProgress before, byte[][][] pages)
    {
        var (end, progress) = Merge(before, pages);
        var keys = pages.SelectMany(static replies => KeySplit.ElementsOf(KeySplit.ElementsOf(replies[1])[1]))
            .Select(static key => new ReplyReader(key.Span).ReadText().ToArray())
            .Where(key => key.AsSpan().SequenceCompareTo(start) >= 0 && (end is null || key.AsSpan().SequenceCompareTo(end) < 0)).ToArray();
        Array.Sort(keys, static (left, right) => left.AsSpan().SequenceCompareTo(right));

        // Each shard gets the whole COUNT, because one of them may have all keys of the page.
        var keysMax = Math.Min(ScanWalk.CountIn(command.Args, optionsAt: 2), keys.Length) + before.ExtraNames;
        if (keys.Length > keysMax)
        {
            end = keys[keysMax];
            keys = keys[..(int)keysMax];
            progress = progress with { Visited = before.Visited + keysMax };
        }

        var reply = front.Output.BeginOwn();
        reply.ArrayHeader(2);
        reply.Bulk(ChannelWords.Of(end is null ? 0 : _cursors.Remember(cursor, end, progress)));
        reply.Bulks(keys);
        front.Output.Reply(reply.Written);
    }

    /// <returns>The least position of the shards, or null if all have reached their last key; and the progress there.</returns>
    private static (byte[]? End, ScanProgress Progress) Merge(ScanProgress before, byte[][][] pages)
    {
        byte[]? end = null;
        var progress = before;
        var namesAhead = 0L;
        foreach (var replies in pages)
        {
            if (!ChannelCommands.TryReadPosition(replies[2], out var next, out var ofShard))
            {
                continue;
            }

            namesAhead += Math.Max(0, ofShard.Expected - before.Visited);
            if (end is null || next.AsSpan().SequenceCompareTo(end) < 0)
            {
                (end, progress) = (next, ofShard);
            }
        }

        // Each shard has counted only its own keys. By that number the scan would be overdue too early, and its pages would grow.
        return (end, before.NeedsSize && namesAhead > 0 ? progress with { Expected = before.Visited + namesAhead } : progress);
    }
}
