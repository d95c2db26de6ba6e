using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Codis;

/// <summary>How a synchronous move has ended.</summary>
/// <param name="IsAgain">Somebody has written the keys meanwhile. They are still here, and must move again.</param>
/// <param name="Error">The reply that says why they stay.</param>
internal readonly record struct SyncOutcome(long Moved, bool IsAgain = false, string? Error = null);

/// <summary>A synchronous move: its client waits until the other server has a few keys, and nobody else does.</summary>
internal sealed class SyncMove(AsyncContext cx, MoveTarget target)
{
    private const string Connecting = "IOERR error or timeout connecting to the client";
    private const string Writing = "IOERR error or timeout writing to target";
    private const string Reading = "IOERR error or timeout reading from target";

    // codis-server writes so much at a time.
    private const int PieceBytes = 64 * 1024;

    private readonly int _database = cx.Client.Database;

    /// <summary>Sends the keys of a batch, and deletes them here.</summary>
    public async ValueTask<SyncOutcome> RunAsync(SlotBatch batch)
    {
        MoveConnection? connection = null;
        try
        {
            string? error;
            (connection, error) = await ConnectAsync();
            var keys = batch.Keys();
            if (connection is null || (error = await SendAsync(connection, batch, keys)) is not null)
            {
                return new SyncOutcome(0, Error: error);
            }

            var (moved, changed, refusal) = await batch.DeleteAsync();
            if (refusal is not null || (changed > 0 && (error = await TakeBackAsync(connection, batch, keys)) is not null))
            {
                return new SyncOutcome(moved, Error: error ?? Encoding.UTF8.GetString(new ReplyReader(refusal).ReadText()));
            }

            cx.Node.State.Moves.GiveBack(connection);
            connection = null;
            return new SyncOutcome(moved, IsAgain: changed > 0);
        }
        catch (NoPayloadException e)
        {
            return new SyncOutcome(0, Error: e.Message);
        }
        finally
        {
            connection?.Dispose();
            await batch.KeepAsync(mayBeCopied: connection is not null);
        }
    }

    private async ValueTask<(MoveConnection? Connection, string? Error)> ConnectAsync()
    {
        if (cx.Node.State.Moves.TakeIdle(target.Name) is { } idle)
        {
            return (idle, null);
        }

        var (connection, failure, reason) = await MoveConnection.OpenAsync(cx, target, mayBeOwn: false, cx.Gone);
        return (connection, failure switch
        {
            ConnectFailure.None => null,
            ConnectFailure.UnknownHost => $"ERR Can't connect to target node: {reason}",
            ConnectFailure.OwnCluster => "ERR " + MoveConnection.OwnCluster,
            ConnectFailure.TimedOut => Connecting,
            _ => Writing,
        });
    }

    /// <returns>The error, or null.</returns>
    private async ValueTask<string?> SendAsync(MoveConnection connection, SlotBatch batch, List<byte[]> keys)
    {
        using var writer = KeyMessages.NewWriter(cx.Node, TransferLimits.MoveCommandBytes);
        var asked = WriteGreeting(writer, connection);
        for (var next = 0; next < keys.Count;)
        {
            // The payload of a long string takes seconds to make, and the batch must stay held meanwhile.
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cx.Gone);
            next = await batch.HoldWhileAsync(Task.Run(() => WriteKeys(writer, asked, keys, next)), stop);
            if (asked.Count > 0 && await ExchangeAsync(connection, batch, writer.WrittenMemory, asked) is { } error)
            {
                return error;
            }

            writer.Reset();
            asked.Clear();
        }

        return null;
    }

    /// <summary>The keys stay here, so the other server must not have them.</summary>
    private async ValueTask<string?> TakeBackAsync(MoveConnection connection, SlotBatch batch, List<byte[]> keys)
    {
        using var writer = new RespWriter();
        foreach (var key in keys)
        {
            writer.Command("DEL"u8, key);
        }

        return await ExchangeAsync(connection, batch, writer.WrittenMemory, [.. keys.Select(static _ => "deletion")]);
    }

    private List<string> WriteGreeting(RespWriter writer, MoveConnection connection)
    {
        var asked = new List<string>();
        if (connection.Database < 0 && MoveAddress.PasswordFor(cx.Node) is { Length: > 0 } password)
        {
            writer.Command("AUTH"u8, password);
            asked.Add("auth");
        }

        if (connection.Database != _database)
        {
            writer.Select(_database);
            asked.Add("select");
            connection.Database = _database;
        }

        return asked;
    }

    /// <summary>Writes a command with as many keys as it may have, or none if they have gone.</summary>
    /// <returns>The first key that it has not.</returns>
    private int WriteKeys(RespWriter writer, List<string> asked, List<byte[]> keys, int next)
    {
        var start = writer.Length;
        using var view = cx.Node.OpenView();
        view.Database = _database;
        var count = 0;
        while (next < keys.Count && count < TransferLimits.MoveCommandKeysMax && writer.Length - start < TransferLimits.MoveCommandBytes)
        {
            count += KeyMessages.TryWritePayload(writer, view, keys[next++], view.ClockMs) ? 1 : 0;
        }

        if (count > 0)
        {
            var end = writer.Length;
            writer.ArrayHeader(1 + (3 * count));
            writer.Bulk("SLOTSRESTORE"u8);
            writer.MoveBack(end, start);
            asked.Add("migration");
        }

        return next;
    }

    private async ValueTask<string?> ExchangeAsync(MoveConnection connection, SlotBatch batch, ReadOnlyMemory<byte> bytes, List<string> asked)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cx.Gone);
        return await batch.HoldWhileAsync(Task.Run(() => ExchangeAsync(connection, bytes, asked, stop.Token)), stop);
    }

    private async Task<string?> ExchangeAsync(MoveConnection connection, ReadOnlyMemory<byte> bytes, List<string> asked, CancellationToken stop)
    {
        using var soon = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var (step, answered) = (Writing, 0);
        try
        {
            for (var at = 0; at < bytes.Length; at += PieceBytes)
            {
                soon.CancelAfter(target.TimeoutMs);
                await connection.Client.SendAsync(bytes.Slice(at, Math.Min(PieceBytes, bytes.Length - at)), soon.Token);
            }

            step = Reading;
            for (; answered < asked.Count; answered++)
            {
                soon.CancelAfter(target.TimeoutMs);
                if ((await connection.Client.ReadAsync(soon.Token)).Span is not [(byte)'+' or (byte)':', ..])
                {
                    return Failed();
                }
            }

            // This may be the thread that serves the clients. The caller may have more keys to write.
            await Task.Yield();

            return null;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return e is ReplyFormatException ? Failed() : step;
        }

        string Failed() => $"ERR error on slotsrestore, {asked[answered]} failed";
    }
}
