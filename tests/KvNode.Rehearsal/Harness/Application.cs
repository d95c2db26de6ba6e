using System.Collections.Concurrent;
using System.Diagnostics;
using KvNode.Testing;

namespace KvNode.Rehearsal.Harness;

/// <summary>One client at each machine, which writes and reads through the proxy. After a failure it tries the next machine.</summary>
internal sealed class Application : IDisposable
{
    private readonly Machine[] _machines;
    private readonly ConcurrentDictionary<string, byte[]> _acknowledged;
    private readonly Task<(TimeSpan Time, string Story)>[] _clients;
    private volatile bool _isStopping;

    /// <param name="acknowledged">Gets each key whose write was acknowledged.</param>
    public Application(Machine[] machines, ConcurrentDictionary<string, byte[]> acknowledged)
    {
        (_machines, _acknowledged) = (machines, acknowledged);
        _clients =
        [
            .. machines.Select((_, first) => Task.Factory.StartNew(() => Work(first), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)),
        ];
    }

    /// <returns>The longest time from the first try of a command to its answer, and what happened meanwhile.</returns>
    public (TimeSpan Time, string Story) Stop()
    {
        _isStopping = true;
        return Task.WhenAll(_clients).GetAwaiter().GetResult().MaxBy(static wait => wait.Time);
    }

    public void Dispose() => _isStopping = true;

    private (TimeSpan Time, string Story) Work(int at)
    {
        (TimeSpan Time, string Story) longest = (TimeSpan.Zero, "");
        RespClient? client = null;
        while (!_isStopping)
        {
            var (key, value) = ($"client:{Guid.NewGuid():N}", Guid.NewGuid().ToByteArray());
            if (Call("SET", key, value) is { } written)
            {
                Assert.Equal("+OK", written.ToString());
                _acknowledged[key] = value;
                Assert.Equal(value, Call("GET", key) is { } read ? read.Bytes : value);
            }
        }

        client?.Dispose();
        return longest;

        // Null if the application stops first.
        RespValue? Call(params RespArgument[] words)
        {
            var (clock, story) = (Stopwatch.StartNew(), $"from {DateTime.UtcNow:HH:mm:ss.fff}");
            RespValue? reply = null;
            while (reply is null && !_isStopping)
            {
                try
                {
                    reply = (client ??= _machines[at].Connect(isFar: true)).Call(words);
                    reply = reply.IsError ? throw new IOException(reply.Text) : reply;
                }
                catch (Exception failure) when (Machine.IsAbsence(failure))
                {
                    story += story.Length < 1000 ? $"; {_machines[at]} after {clock.ElapsedMilliseconds} ms: {failure.Message}" : "";
                    client?.Dispose();
                    (reply, client, at) = (null, null, (at + 1) % _machines.Length);
                }
            }

            longest = clock.Elapsed > longest.Time ? (clock.Elapsed, $"{story}; last at {_machines[at]}") : longest;
            return reply;
        }
    }
}
