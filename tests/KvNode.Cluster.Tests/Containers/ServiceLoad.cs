using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>Clients behind a Service. Each writes new keys, and repeats a write at another endpoint until it is acknowledged.</summary>
internal sealed class ServiceLoad : IDisposable
{
    private const int Clients = 4;

    private readonly Func<IPAddress[]> _endpoints;
    private readonly Func<IPAddress, RespClient> _connect;
    private readonly int[] _acknowledged = new int[Clients];
    private readonly Lock _gate = new();
    private readonly Task[] _clients;
    private TimeSpan _longestWait;
    private volatile bool _stops;

    public ServiceLoad(Func<IPAddress[]> endpoints, Func<IPAddress, RespClient> connect)
    {
        (_endpoints, _connect) = (endpoints, connect);
        _clients = [.. Enumerable.Range(0, Clients).Select(client =>
            Task.Factory.StartNew(() => Write(client), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default))];
    }

    /// <summary>A Service still names a lost pod for a moment, and its address answers nothing. So a client needs a timeout for connecting.</summary>
    public static RespClient Connect(IPEndPoint pod, string password, SslClientAuthenticationOptions? tls)
    {
        var client = new RespClient(pod, TimeSpan.FromSeconds(10), connectTimeout: TimeSpan.FromMilliseconds(250));
        try
        {
            if (tls is not null)
            {
                client.UseTls(tls);
            }

            return client.Call("AUTH", password) is { IsError: true } error ? throw new IOException(error.Text) : client;
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }

    /// <summary>The longest time that a write has taken since the last call, with all its repetitions. It waits for a new write of each client.</summary>
    public TimeSpan TakeLongestWait()
    {
        var before = Counts();
        Patience.Until("each client has written again", () =>
        {
            Task.WaitAll(_clients.Where(static client => client.IsFaulted));
            return Counts().Zip(before).All(static pair => pair.First > pair.Second);
        });
        lock (_gate)
        {
            (var longest, _longestWait) = (_longestWait, TimeSpan.Zero);
            return longest;
        }
    }

    /// <summary>Ends the clients.</summary>
    /// <returns>The number of acknowledged writes.</returns>
    public int Stop()
    {
        _ = TakeLongestWait();
        _stops = true;
        Task.WaitAll(_clients);
        return _acknowledged.Sum();
    }

    /// <summary>Each endpoint returns each acknowledged write.</summary>
    public void ExpectAllWrites()
    {
        var keys = Counts().SelectMany(static (count, client) => Enumerable.Range(0, count).Select(number => $"{client}:{number}")).ToArray();
        Assert.NotEmpty(_endpoints());
        foreach (var address in _endpoints())
        {
            RespValue[] replies = [];
            Patience.Until($"{address} answers", () => Succeeds(() =>
            {
                using var client = _connect(address);
                replies = [.. keys.Chunk(1000).Select(chunk => client.Call(["MGET", .. chunk.Select(static key => (RespArgument)key)]))];
                return !Array.Exists(replies, static reply => reply.IsError);
            }));
            Assert.Equal(keys, replies.SelectMany(static reply => reply.Texts()));
        }
    }

    public void Dispose()
    {
        _stops = true;
        _ = Task.WaitAny(Task.WhenAll(_clients));
    }

    private static bool Succeeds(Func<bool> attempt)
    {
        try
        {
            return attempt();
        }
        catch (Exception e) when (e is IOException or SocketException or TimeoutException or AuthenticationException)
        {
            return false;
        }
    }

    private int[] Counts()
    {
        lock (_gate)
        {
            return [.. _acknowledged];
        }
    }

    private void Write(int index)
    {
        RespClient? client = null;
        var turn = index;
        for (var since = Stalls.Clock; !_stops; Thread.Sleep(10))
        {
            if (!Succeeds(TrySet))
            {
                client?.Dispose();
                client = null;
                continue;
            }

            lock (_gate)
            {
                _acknowledged[index]++;
                _longestWait = TimeSpan.FromTicks(Math.Max(_longestWait.Ticks, (Stalls.Clock - since).Ticks));
                since = Stalls.Clock;
            }
        }

        client?.Dispose();

        bool TrySet()
        {
            client ??= _endpoints() is [_, ..] endpoints ? _connect(endpoints[turn++ % endpoints.Length]) : throw new IOException("no pod is ready");
            var key = $"{index}:{_acknowledged[index]}";
            var reply = client.Call("SET", key, key);
            Assert.True(!reply.IsError || Replies.FateOf(reply) != Fate.Unexpected, reply.Text);
            return !reply.IsError;
        }
    }
}
