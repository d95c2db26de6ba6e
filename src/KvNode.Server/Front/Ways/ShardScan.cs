using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>SCAN over shards, in key order. The client's cursor stands for a key, so it works at any node and through moves.</summary>
/// <remarks>
/// <para>A shard must run the client's own SCAN, so that it checks the rights and the options. But SCAN takes a cursor and not a key, and the shard does
/// not know the client's cursor. So the front makes up a <em>borrowed</em> cursor for one page, and sends each shard three commands:</para>
/// <code>
/// FRONT.SEEK borrowed key progress     the cursor stands for this key
/// SCAN borrowed MATCH ... COUNT ...    returns the shard's keys from there on
/// FRONT.TELL borrowed                  returns the key at which that SCAN has ended, and forgets the cursor
/// </code>
/// <para><see cref="ScanPage.Merge"/> makes one page of theirs, and this node gives the client a cursor for its end.</para>
/// </remarks>
internal sealed class ShardScan(FrontParts front, PendingCommand command)
{
    // No node gives out a cursor with this bit, so a shard can take it for one call.
    private const ulong BorrowedBit = 1UL << 62;

    private readonly ScanCursors _cursors = front.Session.Services.Executor.Cursors;

    public async ValueTask RunAsync()
    {
        var error = front.Output.BeginOwn();
        if (!ScanWalk.TryParseCursor(command.Args[1], error, out var cursor))
        {
            front.Output.Reply(error.Written);
            return;
        }

        if (await FindStartAsync(cursor) is not { } start)
        {
            front.Output.Reply("-ERR the cursor was lost too often, begin again with 0\r\n"u8);
            return;
        }

        if (await ReadPartsAsync(start) is { } parts)
        {
            Answer(cursor, ScanPage.Merge(start, parts, ScanWalk.CountIn(command.Args, optionsAt: 2)));
        }
    }

    /// <summary>If no node knows the cursor any more, the scan begins anew.</summary>
    /// <returns>Null: it has done so too often.</returns>
    private async ValueTask<ScanPosition?> FindStartAsync(ulong cursor)
    {
        if (_cursors.TryFind(cursor, out var key, out var progress))
        {
            return new ScanPosition(key, progress);
        }

        if (await AskIssuersAsync(cursor) is { } position)
        {
            _cursors.Adopt(cursor, position.Key, position.Progress);
            return position;
        }

        return ScanCursors.MayBeginAnew(cursor) ? new ScanPosition(Key: [], Progress: default) : null;
    }

    /// <summary>Asks the shards whose members may have given out the cursor. A cursor holds only some bits of its node's id, so there may be several.</summary>
    private async ValueTask<ScanPosition?> AskIssuersAsync(ulong cursor)
    {
        var others = front.Routes.Others.Where(shard => Array.Exists(shard.Members, member => ScanCursors.IsOf(cursor, member.Id)));
        ulong[] shards = [ShardRoutes.Own, .. others.Select(static shard => shard.Id)];
        var question = ChannelWords.Encode(ChannelWords.Cursor, ChannelWords.Of(cursor));
        var asking = front.Fronts.Calls.AskEachAsync(shards, question);
        var replies = await front.Channels.TryWaitAsync(asking, shards) ? await asking : [];
        return replies.OfType<byte[]>().Select(static reply => ScanPosition.Read(reply)).FirstOrDefault(static position => position is not null);
    }

    /// <returns>The page of each shard. Null after the client has got an error.</returns>
    private ValueTask<ScanPage[]?> ReadPartsAsync(ScanPosition start)
    {
        var borrowed = ChannelWords.Of(BorrowedBit | (ulong)Random.Shared.NextInt64(1L << 61));
        var seek = ChannelWords.Encode(ChannelWords.Seek, borrowed, start.Key, start.Progress.Encode());
        var scan = command.Args.Behind(2, command.Args[0].ToArray(), borrowed);
        var tell = ChannelWords.Encode(ChannelWords.Tell, borrowed);
        return new AllSlots(front).ReadAsync(command, [seek, scan, tell], part => ReadPart(start, ofScan: part.Replies[1], ofTell: part.Replies[2]));
    }

    /// <returns>Null: other scans have pushed a cursor out of the shard's table. Its SCAN has then begun at the first key, or its end is not known.</returns>
    private static ScanPage? ReadPart(ScanPosition start, byte[] ofScan, byte[] ofTell)
    {
        var scan = new ReplyReader(ofScan);
        _ = scan.ReadArray();
        var isLast = scan.ReadText().SequenceEqual("0"u8);
        var page = new ScanPage(ReplyReader.StringsIn(scan.Rest)!, ScanPosition.Read(ofTell));
        var hasAdvanced = page.End?.IsAfter(start.Key) ?? isLast;
        return hasAdvanced ? page : null;
    }

    private void Answer(ulong cursor, ScanPage page)
    {
        var next = page.End is { } end ? _cursors.Remember(cursor, end.Key, end.Progress) : 0;
        var reply = front.Output.BeginOwn();
        reply.ArrayHeader(2);
        reply.Bulk(ChannelWords.Of(next));
        reply.Bulks(page.Keys);
        front.Output.Reply(reply.Written);
    }
}
