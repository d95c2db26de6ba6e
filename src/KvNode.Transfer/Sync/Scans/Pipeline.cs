using System.Runtime.ExceptionServices;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>Runs a job for each of many keys, so that their commands share round trips. A job awaits only replies of this pipeline.</summary>
/// <remarks>One thread. A job goes on as soon as its reply is read, so only the replies of one job are in memory.</remarks>
internal sealed class Pipeline
{
    private readonly Queue<(RespClient Connection, string[] Words, TaskCompletionSource<ServerReply> Reply)> _commands = new();
    private ExceptionDispatchInfo? _failure;

    /// <summary>The time at which the command of the reply in hand was sent, in milliseconds since 1970.</summary>
    public long SentAtMs { get; private set; }

    /// <param name="words">One letter for each byte.</param>
    public Task<ServerReply> AskAsync(RespClient connection, string[] words)
    {
        // The job must go on inside SetResult, on this thread.
        var reply = new TaskCompletionSource<ServerReply>();
        _commands.Enqueue((connection, words, reply));
        return reply.Task;
    }

    /// <summary>Returns when all jobs are done. The first exception of a job ends all of them, and the connections are of no use then.</summary>
    public void Run(IEnumerable<string> keys, Func<string, Task> job)
    {
        var jobs = keys.Select(key => GuardAsync(job, key)).ToArray();
        _failure?.Throw();
        while (_commands.Count > 0)
        {
            RunRound();
        }

        Invariant.Check(Array.TrueForAll(jobs, static task => task.IsCompleted), "a job awaits only replies");
    }

    private void RunRound()
    {
        foreach (var (connection, words, _) in _commands)
        {
            connection.Send(words);
        }

        SentAtMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        foreach (var (connection, _, _) in _commands)
        {
            connection.Flush();
        }

        for (var left = _commands.Count; left > 0; left--)
        {
            var (connection, _, reply) = _commands.Dequeue();
            reply.SetResult(connection.Read());
            _failure?.Throw();
        }
    }

    private async Task GuardAsync(Func<string, Task> job, string key)
    {
        try
        {
            await job(key);
        }
        catch (Exception e)
        {
            _failure ??= ExceptionDispatchInfo.Capture(e);
        }
    }
}
