using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>Sends messages to another server, and reads the answers meanwhile. It waits for none before it sends the next.</summary>
/// <param name="chunkBytes">So much is written at a time.</param>
/// <param name="stop">Ends it; it ends itself by this too.</param>
internal sealed class MoveTransfer(RespClient connection, int chunkBytes, CancellationTokenSource stop)
{
    private const string NotTheProtocol = "the target does not speak the protocol";

    private long _messages;
    private long _answers;
    private long _lastAnswerMs = Environment.TickCount64;
    private volatile bool _isAllSent;
    private volatile string? _problem;

    /// <summary>Messages that the other side has not answered yet.</summary>
    public long Unanswered => Volatile.Read(ref _messages) - Volatile.Read(ref _answers);

    public long SentBytes { get; private set; }

    /// <summary>Since the last answer, or the beginning.</summary>
    public long SilenceMs => Environment.TickCount64 - Volatile.Read(ref _lastAnswerMs);

    /// <summary>The transfer was canceled, and nothing else was wrong before that.</summary>
    public bool WasCanceled { get; private set; }

    private bool IsDone => _isAllSent && Unanswered <= 0;

    /// <summary>Ends it with this error.</summary>
    public void Stop(string problem)
    {
        _ = Interlocked.CompareExchange(ref _problem, problem, null);
        stop.Cancel();
    }

    /// <summary>Sends all messages and waits for all answers.</summary>
    /// <param name="messages">Writes one at each step.</param>
    /// <returns>The reason why not all were confirmed; null: they were.</returns>
    public async Task<string?> RunAsync(RespWriter writer, IEnumerable<bool> messages)
    {
        using var done = CancellationTokenSource.CreateLinkedTokenSource(stop.Token);
        var reading = GuardAsync(() => ReadAnswersAsync(done.Token));
        await GuardAsync(() => SendAsync(writer, messages));
        if (IsDone)
        {
            // The reader may wait for an answer that nobody owes.
            await done.CancelAsync();
        }

        await reading;
        return _problem;
    }

    private async Task GuardAsync(Func<Task> run)
    {
        try
        {
            await run();
        }
        catch (OperationCanceledException) when (IsDone && !stop.IsCancellationRequested)
        {
            // The reader has waited for nothing.
        }
        catch (OperationCanceledException)
        {
            if (Interlocked.CompareExchange(ref _problem, "canceled", null) is null)
            {
                WasCanceled = true;
            }

            await stop.CancelAsync();
        }
        catch (NoPayloadException e)
        {
            Stop(e.Message);
        }
        catch (ReplyFormatException)
        {
            Stop(NotTheProtocol);
        }
        catch (ReplyTooLargeException)
        {
            Stop("a value is too long to move");
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            Stop("the store is damaged");
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            Stop("connection closed");
        }
    }

    private async Task SendAsync(RespWriter writer, IEnumerable<bool> messages)
    {
        foreach (var message in messages)
        {
            _ = Interlocked.Increment(ref _messages);
            if (writer.Length >= chunkBytes)
            {
                await FlushAsync(writer);
            }
        }

        await FlushAsync(writer);
        _isAllSent = true;
        Interlocked.MemoryBarrier();
    }

    private async ValueTask FlushAsync(RespWriter writer)
    {
        SentBytes += writer.Length;
        var sending = connection.SendAsync(writer.WrittenMemory, stop.Token);
        if (!sending.IsCompletedSuccessfully)
        {
            await sending;

            // This is the thread that serves the clients. The next messages may be long.
            await Task.Yield();
        }

        writer.Reset();
    }

    private async Task ReadAnswersAsync(CancellationToken done)
    {
        while (!IsDone)
        {
            if (RefusalIn((await connection.ReadAsync(done)).Span) is { } refusal)
            {
                Stop(refusal);
                return;
            }

            _ = Interlocked.Increment(ref _answers);
            Volatile.Write(ref _lastAnswerMs, Environment.TickCount64);
        }
    }

    /// <summary>Reads <c>SLOTSRESTORE-ASYNC-ACK errno text</c>.</summary>
    /// <returns>Null: the target has confirmed the message.</returns>
    private static string? RefusalIn(ReadOnlySpan<byte> answer)
    {
        var reader = new ReplyReader(answer);
        if (reader.ReadArray() != 3 || !reader.ReadText().SequenceEqual("SLOTSRESTORE-ASYNC-ACK"u8))
        {
            return answer[0] == (byte)'-' ? Passwords.HideIn(ReplyReader.TextOf(answer), password: "") : NotTheProtocol;
        }

        return reader.ReadText().SequenceEqual("0"u8) ? null : ReplyReader.TextOf(reader.Rest);
    }
}
