using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>An asynchronous move: one batch of keys of one database goes to another server, while all clients are served.</summary>
/// <param name="chunkBytes">So much is written at a time.</param>
internal sealed class AsyncMove(AsyncContext cx, MoveTarget target, PieceSize size, int chunkBytes) : IDisposable
{
    private readonly CancellationTokenSource _canceled = CancellationTokenSource.CreateLinkedTokenSource(cx.Gone);
    private readonly TaskCompletionSource<byte[]> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly int _database = cx.Client.Database;
    private MoveTransfer? _transfer;

    public MoveTarget Target => target;

    /// <summary>Messages that the other server has not answered yet.</summary>
    public long Unanswered => _transfer?.Unanswered ?? 0;

    /// <summary>The reply to the client that has asked for the move.</summary>
    public Task<byte[]> Reply => _reply.Task;

    /// <summary>Ends the move. Its keys stay here. Any thread.</summary>
    public void Cancel()
    {
        try
        {
            _canceled.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // It has just ended by itself.
        }
    }

    public void Dispose() => _canceled.Dispose();

    /// <summary>Moves a batch.</summary>
    /// <param name="begin">Chooses its keys.</param>
    /// <param name="answer">Writes the reply from the number of moved keys, and of those that the slot had before.</param>
    public async ValueTask RunAsync(Func<ValueTask<(SlotBatch? Batch, byte[] Error)>> begin, Action<RespWriter, long, long> answer)
    {
        using var reply = new RespWriter(cx.Reply.Protocol);
        try
        {
            var (batch, moved, error) = await MoveAsync(begin);
            if (error is null)
            {
                answer(reply, moved, batch!.SlotKeys);
            }
            else
            {
                reply.Raw(error);
            }

            cx.Reply.Raw(reply.Written);
        }
        finally
        {
            _reply.SetResult(reply.Written.ToArray());
        }
    }

    private static byte[] Error(string text) => Encoding.UTF8.GetBytes($"-ERR {text}\r\n");

    private async ValueTask<(SlotBatch? Batch, long Moved, byte[]? Error)> MoveAsync(Func<ValueTask<(SlotBatch? Batch, byte[] Error)>> begin)
    {
        var (connection, problem) = await ConnectAsync();
        var (batch, refusal) = problem is null ? await begin() : (null, Error(problem));
        if (batch is null || !batch.HasKeys)
        {
            Keep(connection);
            return (batch, 0, batch is null ? refusal : null);
        }

        try
        {
            var keys = batch.Keys();
            problem = connection is null ? "connection closed" : await SendAsync(connection, batch, writer => WriteKeys(writer, keys));
            if (problem is not null)
            {
                return (batch, 0, Error($"interrupted: {problem}"));
            }

            var (moved, changed, error) = await batch.DeleteAsync();
            if (changed > 0 && await SendAsync(connection!, batch, writer => WriteDeletions(writer, keys)) is { } failure)
            {
                return (batch, moved, Error($"interrupted: {failure}"));
            }

            Keep(connection);
            connection = null;
            return (batch, moved, error);
        }
        finally
        {
            connection?.Dispose();
            await batch.KeepAsync(mayBeCopied: connection is not null);
        }
    }

    /// <returns>No connection and no problem: nobody listens there.</returns>
    private async ValueTask<(MoveConnection? Connection, string? Problem)> ConnectAsync()
    {
        var kept = cx.Node.State.Moves.Take(_database);
        if (kept?.Name == target.Name && kept.Client.IsReady)
        {
            return (kept, null);
        }

        kept?.Dispose();
        var hurried = target with { TimeoutMs = Math.Min(TransferLimits.MoveConnectMilliseconds, target.TimeoutMs) };
        var (connection, failure, _) = await MoveConnection.OpenAsync(cx, hurried, mayBeOwn: false, _canceled.Token);
        return (connection, failure switch
        {
            ConnectFailure.None or ConnectFailure.Refused => null,
            ConnectFailure.OwnCluster => MoveConnection.OwnCluster,
            not ConnectFailure.UnknownHost when _canceled.IsCancellationRequested => "interrupted: canceled",
            _ => $"create client to {target.Name} failed",
        });
    }

    private void Keep(MoveConnection? connection)
    {
        if (connection is not null)
        {
            cx.Node.State.Moves.Keep(_database, connection);
        }
    }

    /// <summary>Sends messages.</summary>
    /// <returns>The reason why not all were confirmed; null: they were.</returns>
    private async ValueTask<string?> SendAsync(MoveConnection connection, SlotBatch batch, Func<RespWriter, IEnumerable<bool>> messages)
    {
        using var writer = KeyMessages.NewWriter(cx.Node, chunkBytes);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_canceled.Token);
        var transfer = new MoveTransfer(connection.Client, chunkBytes, stop);
        _transfer = transfer;
        var problem = await batch.HoldWhileAsync(transfer.RunAsync(writer, WriteGreeting(writer, connection).Concat(messages(writer))), stop, () =>
        {
            if (transfer.Unanswered > 0 && transfer.SilenceMs >= target.TimeoutMs)
            {
                transfer.Stop("migration timeout");
            }
        });
        _transfer = null;
        _ = cx.Node.Stats.NetOutputBytes.Add(transfer.SentBytes);
        return transfer.WasCanceled && batch.IsLost && !_canceled.IsCancellationRequested ? "the batch is over" : problem;
    }

    private IEnumerable<bool> WriteGreeting(RespWriter writer, MoveConnection connection)
    {
        if (connection.Database == _database)
        {
            yield break;
        }

        connection.Database = _database;
        var password = MoveAddress.PasswordFor(cx.Node);
        if (password.Length > 0)
        {
            writer.Command("SLOTSRESTORE-ASYNC-AUTH"u8, password);
            yield return true;
        }

        writer.Command("SLOTSRESTORE-ASYNC-SELECT"u8, CommandNumbers.Text(_database));
        yield return true;
    }

    private IEnumerable<bool> WriteKeys(RespWriter writer, List<byte[]> keys)
    {
        const int KeysOfView = 64;
        StoreReadView? view = null;
        try
        {
            for (var i = 0; i < keys.Count; i++)
            {
                if (i % KeysOfView == 0)
                {
                    // A view that stays open keeps old pages.
                    view?.Dispose();
                    view = cx.Node.OpenView();
                    view.Database = _database;
                }

                foreach (var message in KeyMessages.Write(writer, view!, keys[i], view!.ClockMs, size))
                {
                    yield return message;
                }
            }
        }
        finally
        {
            view?.Dispose();
        }
    }

    /// <summary>Takes back the copies of keys that stay here.</summary>
    private IEnumerable<bool> WriteDeletions(RespWriter writer, List<byte[]> keys)
    {
        foreach (var key in keys.Where(Stays))
        {
            KeyMessages.WriteDelete(writer, key);
            yield return true;
        }
    }

    private bool Stays(byte[] key)
    {
        using var view = cx.Node.OpenView();
        view.Database = _database;
        using var moving = new MovingKeys(view);
        return moving.Covers(key, out _);
    }
}
