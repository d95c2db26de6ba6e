using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Replicas;

/// <summary>Sends one replica what it lacks: all keys first, if need be, and then the stream of writes at its own pace.</summary>
internal sealed class ReplicaFeed(ReplicaFeeds feeds, IHandedConnection connection, ReplicaInfo replica, CancellationToken gone)
{
    private const int HeartbeatMilliseconds = 1000;

    private long _sentAtMs = Environment.TickCount64;

    public async Task RunAsync(ReplicaRequest request)
    {
        try
        {
            await ServeAsync(request);
        }
        catch (OperationCanceledException)
        {
            // The replica has gone, or the node stops.
        }
    }

    private async Task ServeAsync(ReplicaRequest request)
    {
        if (await feeds.FindStreamAsync() is not { } backlog)
        {
            // It asks again after a second.
            await SendAsync("-LOADING The node does not know the newest state now\r\n");
            return;
        }

        var cursor = feeds.Find(backlog, request);
        if (cursor is not null)
        {
            _ = Interlocked.Increment(ref feeds.Stats.PartialSyncs);
            await SendAsync(replica.TakesNewId ? $"+CONTINUE {feeds.IdOf(backlog.History, 0)}\r\n" : "+CONTINUE\r\n");
        }
        else
        {
            _ = Interlocked.Increment(ref feeds.Stats.FullSyncs);
            _ = request.Id == "?" ? 0 : Interlocked.Increment(ref feeds.Stats.PartialSyncsRefused);
            cursor = await CopyAsync(request);
        }

        using (cursor)
        {
            if (cursor is not null && !replica.WantsFileOnly)
            {
                await FollowAsync(cursor);
            }
        }
    }

    /// <summary>Waits for its turn, and runs the full sync on a thread of its own.</summary>
    /// <returns>The position where the stream goes on; null when that is not known any more, or there is no full sync.</returns>
    private async Task<ReplicaCursor?> CopyAsync(ReplicaRequest request)
    {
        while (!await feeds.Copies.WaitAsync(HeartbeatMilliseconds, gone))
        {
            await SendAsync("\n");
        }

        try
        {
            return await connection.RunChunkedAsync(() => Copy(request), gone);
        }
        finally
        {
            _ = feeds.Copies.Release();
        }
    }

    private ReplicaCursor? Copy(ReplicaRequest request)
    {
        using var view = feeds.OpenView();
        var position = ReplicationPosition.In(view);
        if (feeds.Backlog is not { } backlog || backlog.History != position.History || backlog.Open(position.Offset) is not { } cursor)
        {
            connection.CutOff("the stream for replicas has begun anew");
            return null;
        }

        try
        {
            if (TrySendFullSync(view, position, request))
            {
                return cursor;
            }
        }
        catch
        {
            cursor.Dispose();
            throw;
        }

        cursor.Dispose();
        return null;
    }

    /// <returns>False: the replica has got an error.</returns>
    private bool TrySendFullSync(StoreReadView view, in ReplicationPosition position, ReplicaRequest request)
    {
        // A server names its port or its abilities, and may be too old for streams and functions in a file. Other clients keep only the file:
        // redis-cli --rdb before 6.2 does not say so.
        var isServer = !replica.WantsFileOnly && replica.Filter is null && (replica.Port != 0 || replica.TakesNewId);

        // A plain server needs hidden keys too, because it does not know when they come to be served.
        var slots = isServer && !replica.KnowsSlots ? null : SlotTable.In(view)?.SlotsIn(SlotState.Served);

        // A backup job that ran against the replaced server needs a file which that server loads.
        var format = !isServer && feeds.ReplacedFormat is { } replaced && FullSyncWriter.Holds(replaced, view) ? replaced : (RdbFormat?)null;

        // Redis wants to know the length before.
        using var counted = new FullSyncWriter(view, Beat, isReal: false) { Slots = slots, Format = format };
        var length = counted.WriteFile(isServer ? CopyParts.Keys : replica.Filter ?? CopyParts.All);
        if ((counted.Refusal ?? (replica.KnowsSlots && SpreadRule.In(view).HasAnchor ? $"ERR {SlotNote.SpreadRefusal}" : null)) is { } refusal)
        {
            using var error = new RespWriter();
            error.Error(Encoding.UTF8.GetBytes(refusal));
            Send(error.Written);
            return false;
        }

        var commandBytes = isServer ? counted.WriteCommands() : 0;
        if (!request.IsOld)
        {
            Send(Encoding.ASCII.GetBytes($"+FULLRESYNC {feeds.IdOf(position.History, commandBytes == 0 ? 0 : position.Offset)} {position.Offset - commandBytes}\r\n"));
        }

        Send(Encoding.ASCII.GetBytes($"${length}\r\n"));
        using var copy = new FullSyncWriter(view, Send, isReal: true) { Slots = slots, Format = format };
        var sent = copy.WriteFile(counted.Found);
        Invariant.Check(sent == length, "a copy has the length that was announced", (ulong)sent, (ulong)length);
        _ = commandBytes == 0 ? 0 : copy.WriteCommands();
        return true;
    }

    private async Task FollowAsync(ReplicaCursor cursor)
    {
        // It says nothing while it takes the full sync, and that is no silence.
        replica.HeardAtMs = Environment.TickCount64;
        replica.IsOnline = true;
        var buffer = new byte[CommandLimits.ReplyChunkBytes];
        while (!connection.IsClosed)
        {
            var count = cursor.Backlog.Read(cursor, buffer);
            if (count < 0)
            {
                connection.CutOff("the replica is too slow, or the stream has begun anew");
                return;
            }

            if (count == 0)
            {
                await cursor.Backlog.WhenMoreAsync(cursor).WaitAsync(gone);
                continue;
            }

            await connection.SendAsync(buffer.AsSpan(0, count)).WaitAsync(gone);
        }
    }

    /// <summary>The full sync is only counted. The replica hears that somebody is there.</summary>
    private void Beat(ReadOnlySpan<byte> bytes)
    {
        gone.ThrowIfCancellationRequested();
        if (Environment.TickCount64 - _sentAtMs >= HeartbeatMilliseconds)
        {
            Send("\n"u8);
        }
    }

    /// <summary>Waits until the replica has taken the bytes.</summary>
    private void Send(ReadOnlySpan<byte> bytes)
    {
        for (; !bytes.IsEmpty; bytes = bytes[Math.Min(bytes.Length, CommandLimits.ReplyChunkBytes)..])
        {
            connection.SendAsync(bytes[..Math.Min(bytes.Length, CommandLimits.ReplyChunkBytes)]).Wait(gone);
            if (connection.IsClosed)
            {
                throw new OperationCanceledException("the replica has gone");
            }
        }

        _sentAtMs = Environment.TickCount64;
    }

    private Task SendAsync(string text) => connection.SendAsync(Encoding.ASCII.GetBytes(text)).WaitAsync(gone);
}
