using System.Net.Sockets;

namespace KvNode.Transfer.Codis;

/// <summary>Sends messages to another server, and reads the answers meanwhile. It waits for none before it sends the next.</summary>
/// <param name="chunkBytes">So much is written at a time.</param>
/// <param name="stop">Ends it; it ends itself by this too.</param>
internal sealed class MoveTransfer(TargetConnection connection, int chunkBytes, CancellationTokenSource stop)
{
    /// <summary>The reason when nothing else was wrong.</summary>
    public const string Canceled = "canceled";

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
        var reading = GuardAsync(ReadAnswersAsync);
        await GuardAsync(() => SendAsync(writer, messages));
        await reading;
        return _problem;
    }

    private async Task GuardAsync(Func<Task> run)
    {
        try
        {
            await run();
        }
        catch (OperationCanceledException)
        {
            Stop(Canceled);
        }
        catch (Exception e) when (e is TargetRefusedException or InvalidDataException)
        {
            Stop(e.Message);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            Stop("connection closed");
        }
        catch (ReplyTooLargeException)
        {
            Stop("a value is too long to move");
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
        if (Unanswered == 0)
        {
            // The reader may wait for an answer that nobody owes.
            connection.EndRead();
        }
    }

    private async ValueTask FlushAsync(RespWriter writer)
    {
        SentBytes += writer.Length;
        var sending = connection.SendAsync(writer.Written.ToArray(), stop.Token);
        if (!sending.IsCompletedSuccessfully)
        {
            await sending;

            // This is the thread that serves the clients. The next messages may be long.
            await Task.Yield();
        }

        writer.Reset();
    }

    private async Task ReadAnswersAsync()
    {
        while (!_isAllSent || Unanswered > 0)
        {
            var count = await connection.ReadConfirmationsAsync(stop.Token);
            _ = Interlocked.Add(ref _answers, count);
            Volatile.Write(ref _lastAnswerMs, Environment.TickCount64);
        }
    }
}
