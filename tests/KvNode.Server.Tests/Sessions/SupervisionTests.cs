using System.Net;
using System.Net.Sockets;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage.Tests;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>CLIENT PAUSE, CLIENT REPLY, MONITOR and SLOWLOG on a real node.</summary>
[Collection(nameof(WholeProcess))]
public sealed class SupervisionTests : IAsyncLifetime
{
    /// <summary>More than the timeout in these tests.</summary>
    private const long LongMs = 2_000_000;

    private readonly PortNode _node = new(CommandTable.Default);
    private Listener? _listener;
    private SessionServices? _services;

    public async ValueTask InitializeAsync()
    {
        _services = await _node.StartAsync(clientsMax: 10, NullLogger.Instance);
        _listener = await Listener.StartAsync(
            new ListenAddress("127.0.0.1", 0), new RespConnection(_services, _node.Clients, NullLogger.Instance), _node.Clients, 10);
    }

    public async ValueTask DisposeAsync()
    {
        await _listener!.StopAsync();
        await _node.DisposeAsync();
    }

    [Fact]
    public void APauseHoldsUpWritesAndLetsReadsPass()
    {
        using var admin = Connect();
        using var writer = Connect();
        Assert.Equal("+OK", admin.Text("CLIENT", "PAUSE", "1000000", "WRITE"));
        writer.Send("GET", "a");
        writer.Send("SET", "a", "1");
        writer.Send("GET", "a");
        writer.Flush();
        Assert.Equal("nil", writer.Read().ToString());
        Assert.Equal("nil", admin.Text("GET", "a"));
        Assert.Equal(0, writer.Socket.Available);
        Assert.Equal("+OK", admin.Text("CLIENT", "UNPAUSE"));
        Assert.Equal("+OK", writer.Read().ToString());
        Assert.Equal("\"1\"", writer.Read().ToString());
    }

    [Fact]
    public void APauseHoldsUpChangesOfIndexes()
    {
        using var admin = Connect();
        using var writer = Connect();
        Assert.Equal("+OK", admin.Text("CLIENT", "PAUSE", "1000000", "WRITE"));
        writer.Send("FT.DROPINDEX", "none", "DD");
        writer.Flush();
        Assert.False(writer.Socket.Poll(TimeSpan.FromMilliseconds(500), SelectMode.SelectRead));
        Assert.Equal("+OK", admin.Text("CLIENT", "UNPAUSE"));
        Assert.True(writer.Read().IsError);
    }

    /// <summary>As <c>nc -N</c> does.</summary>
    [Fact]
    public void AClientThatSendsNothingMoreGetsTheReplyThatItWaitsFor()
    {
        using var client = Connect();
        client.Send("WAIT", "1", "0");
        client.Send("SET", "a", "old");
        client.Flush();
        client.Socket.Shutdown(SocketShutdown.Send);
        Assert.Equal(":0", client.Read().ToString());

        // Others may have written since.
        Assert.Empty(client.ReadToEnd());
        using var other = Connect();
        Assert.Equal("nil", other.Text("GET", "a"));
    }

    [Fact]
    public void APauseOfAllEndsByItselfAndATransactionWaitsToo()
    {
        using var admin = Connect();
        using var other = Connect();
        Assert.Equal("+OK", other.Text("MULTI"));
        Assert.Equal("+QUEUED", other.Text("SET", "a", "1"));
        Assert.Equal("+OK", admin.Text("CLIENT", "PAUSE", "50"));
        Assert.Equal("[+OK]", other.Text("EXEC"));
        Assert.Equal("+PONG", admin.Text("PING"));
        Assert.False(_services!.Node.Pause.IsOn && _services.Node.Pause.Holds(writes: true));
    }

    [Fact]
    public void RepliesAreLeftOutAsAsked()
    {
        using var client = Connect();
        string[] commands =
        [
            "ECHO 1", "CLIENT REPLY SKIP", "SET a 1", "GET a", "CLIENT REPLY SKIP", "CLIENT REPLY SKIP", "ECHO 2", "ECHO 3",
            "CLIENT REPLY OFF", "SET a 2", "GET a", "KEYS *", "CLIENT REPLY SKIP", "ECHO 4", "CLIENT REPLY ON", "GET a",
        ];
        foreach (var command in commands)
        {
            client.Send([.. command.Split(' ').Select(static word => (RespArgument)word)]);
        }

        client.Flush();
        foreach (var reply in (string[])["\"1\"", "\"1\"", "\"3\"", "+OK", "\"2\""])
        {
            Assert.Equal(reply, client.Read().ToString());
        }
    }

    [Fact]
    public void AMonitorSeesTheCommandsOfOthersUntilItsReset()
    {
        using var monitor = Connect();
        using var client = Connect();
        Assert.Equal("+OK", monitor.Text("MONITOR"));
        _ = client.Text("SET", "a", "x y");
        _ = client.Text("CONFIG", "GET", "save");
        _ = client.Text("EVAL", "return 1", "0");
        _ = client.Text("SELECT", "3");
        Assert.Matches("""^\+\d+\.\d{6} \[0 127\.0\.0\.1:\d+\] "SET" "a" "x y"$""", monitor.Read().ToString());
        Assert.Matches("""^\+\d+\.\d{6} \[0 127\.0\.0\.1:\d+\] "EVAL" "return 1" "0"$""", monitor.Read().ToString());
        Assert.Matches("""^\+\d+\.\d{6} \[3 127\.0\.0\.1:\d+\] "SELECT" "3"$""", monitor.Read().ToString());
        Assert.Contains(" flags=O ", client.Text("CLIENT", "LIST", "TYPE", "normal"), StringComparison.Ordinal);
        monitor.Send("RESET");
        monitor.Flush();
        _ = monitor.Read();
        Assert.True(SpinWait.SpinUntil(() => !_services!.Node.Monitors.Any, TimeSpan.FromSeconds(60)));
    }

    [Fact]
    public void SlowCommandsOfEachKindAreInTheSlowLogWithTheirClient()
    {
        using var client = Connect();
        Assert.Equal("+OK", client.Text("CLIENT", "SETNAME", "me"));
        _services!.Stats.SlowLog.Threshold = 0;
        _services.Executor.Stats.LookCloser();
        Assert.Equal("+OK", client.Text("SET", "a", "1"));
        Assert.Equal("\"1\"", client.Text("GET", "a"));
        Assert.Equal("[\"a\"]", client.Text("KEYS", "*"));
        Assert.Equal(":1", client.Text("EVAL", "return 1", "0"));

        // Its user's name stands before it in the log.
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "slowlog-log-slower-than", "0"));
        var entries = _services.Stats.SlowLog.Newest(100);
        foreach (var name in (string[])["SET", "GET", "KEYS", "EVAL", "CONFIG"])
        {
            Assert.Contains(entries, entry => Wire.Text(entry.Words[0]) == name && entry.Source.Name == "me" && entry.Source.Address.StartsWith("127.0.0.1:", StringComparison.Ordinal));
        }
    }

    [Fact]
    public void ErrorsAreCountedByCodeAndCommandsByTheirFailures()
    {
        using var client = Connect();
        var errors = _services!.Stats.Errors;
        _ = CommandTable.Default.TryFind("HGET"u8, out var row);
        var before = row!.Stats.Failed;
        _ = client.Text("SET", "a", "1");
        Assert.StartsWith("-WRONGTYPE", client.Text("HGET", "a", "b"), StringComparison.Ordinal);
        Assert.StartsWith("-WRONGTYPE", client.Text("HSET", "a", "b", "c"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR", client.Text("NOSUCH"), StringComparison.Ordinal);
        Assert.Equal([new("ERR", 1), new("WRONGTYPE", 2)], errors.List());
        Assert.True(row.Stats.Failed > before);
    }

    [Fact]
    public void BeyondMaxmemoryWritesThatNeedSpaceAreRefused()
    {
        using var client = Connect();
        Fill(client, "a");
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "1mb"));
        Assert.Equal("-OOM command not allowed when used memory > 'maxmemory'.", client.Text("SET", "x", "1"));
        Assert.StartsWith("-OOM command not allowed when used memory > 'maxmemory'.", client.Text("EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "x"), StringComparison.Ordinal);
        Assert.StartsWith("-OOM command not allowed", client.Text("EVAL", "#!lua\nreturn 1", "0"), StringComparison.Ordinal);
        Assert.Equal(":1", client.Text("EVAL", "return redis.call('DEL', KEYS[1])", "1", "a0"));
        Assert.Equal("+OK", client.Text("EVAL", "#!lua flags=allow-oom\nreturn redis.call('SET', KEYS[1], 1)", "1", "y"));
        Assert.Equal("+OK", client.Text("MULTI"));
        Assert.Equal("+QUEUED", client.Text("EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "x"));
        Assert.StartsWith("[-OOM command not allowed when used memory > 'maxmemory'.", client.Text("EXEC"), StringComparison.Ordinal);
        Assert.StartsWith("-OOM", client.Text("SLOTSMGRT-EXEC-WRAPPER", "y", "SET", "x", "1"), StringComparison.Ordinal);
        Assert.StartsWith("-OOM", client.Text("SLOTSMGRT-EXEC-WRAPPER", "y", "EVAL", "return redis.call('SET', 'x', 1)", "0"), StringComparison.Ordinal);

        Assert.Equal("nil", client.Text("GET", "x"));
        Assert.Equal("+OK", client.Text("FLUSHALL"));
        Assert.Equal("+OK", client.Text("SET", "x", "1"));
    }

    /// <summary>No timer looks at the size in these tests.</summary>
    [Theory]
    [InlineData("SET x 1")]
    [InlineData("EVAL return(redis.call('SET','x',1)) 0")]
    public void MaxmemoryTakesEffectWithTheNextWrite(string write)
    {
        using var client = Connect();
        RespArgument[] words = [.. write.Split(' ').Select(static word => (RespArgument)word)];
        foreach (var policy in (string[])["noeviction", "volatile-lru"])
        {
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "1", "maxmemory-policy", policy));
            Assert.StartsWith("-OOM", client.Text(words), StringComparison.Ordinal);
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "1gb"));
            Assert.Equal("+OK", client.Text(words));
        }
    }

    [Fact]
    public void AFastWriterStopsAtMaxmemory()
    {
        const int BytesMax = 2 << 20;
        using var client = Connect();
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", $"{BytesMax}"));
        var taken = Enumerable.Range(0, 400).TakeWhile(i => client.Text("SET", $"k{i}", new string('x', 12_000)) == "+OK").Count();
        Assert.InRange(taken, 150, 175);
        Assert.InRange(_services!.Store.Size.Bytes, BytesMax, BytesMax * 1.02);
    }

    [Fact]
    public void VolatileTtlDeletesWhatExpiresFirst()
    {
        using var client = Connect();
        Fill(client, "late", "EX", "2000000");
        Fill(client, "soon", "EX", "1000000");
        Assert.Equal("+OK", client.Text("SET", "lasting", "1"));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "volatile-ttl"));
        CheckUntil(() => Interlocked.Read(ref _services!.Stats.EvictedKeys) > 0 && !_services.Node.IsFull && _services.Store.Size.Bytes <= 3 << 20);
        Assert.Equal(":1", client.Text("EXISTS", "lasting"));
        Assert.Equal(":0", client.Text("EXISTS", "soon0"));
        Assert.Equal(":1", client.Text("EXISTS", "late1999"));
    }

    [Fact]
    public void AllkeysLruEvictsWhatWasUsedLeastRecently()
    {
        using var client = Connect();
        using var listener = Connect();
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "notify-keyspace-events", "EA"));
        Fill(client, "old");
        Fill(client, "new");
        _ = client.Call("GET", "old0");
        _ = client.Call("TOUCH", "old1");
        _ = client.Call("EVAL", "return redis.call('GET', KEYS[1])", "1", "old2");
        _ = client.Call("EXISTS", "old3");
        _ = client.Call("TTL", "old3");
        _ = client.Call("CLIENT", "NO-TOUCH", "ON");
        _ = client.Call("GET", "old3");
        using (var view = _services!.Store.OpenView())
        {
            Assert.Equal([true, true, true, false], Enumerable.Range(0, 4).Select(i => _services.Stats.KeyUses!.WorthOf(view, 0, Wire.Bytes($"old{i}")).Major > 0));
        }

        _ = listener.Call("PSUBSCRIBE", "__keyevent@0__:*");
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "3mb"));
        CheckUntil(() => Interlocked.Read(ref _services!.Stats.EvictedKeys) > 0 && !_services.Node.IsFull && _services.Store.Size.Bytes <= 3 << 20);

        Assert.Contains("__keyevent@0__:evicted", listener.Read().ToString(), StringComparison.Ordinal);
        Assert.Equal(":3", client.Text("EXISTS", "old0", "old1", "old2"));

        // Each sample costs old keys first. Chance alone would take as many of both.
        Assert.True(client.Call("KEYS", "new*").Count > 1.5 * client.Call("KEYS", "old*").Count);
    }

    [Fact]
    public void WaitCountsNobodyInAClusterOfOneAndUnblockEndsIt()
    {
        using var waiter = Connect();
        using var admin = Connect();
        Assert.Equal(":0", waiter.Text("WAIT", "0", "0"));
        Assert.Equal("[:1, :0]", waiter.Text("WAITAOF", "1", "0", "0"));
        var id = $"{waiter.Call("CLIENT", "ID").Integer}";
        waiter.Send("WAIT", "1", "0");
        waiter.Send("PING");
        waiter.Flush();
        Assert.True(SpinWait.SpinUntil(() => admin.Text("CLIENT", "UNBLOCK", id, "ERROR") == ":1", TimeSpan.FromSeconds(60)));
        Assert.StartsWith("-UNBLOCKED ", waiter.Read().ToString(), StringComparison.Ordinal);
        Assert.Equal("+PONG", waiter.Read().ToString());
    }

    [Fact]
    public void AClientThatWaitsForAJobIsNotIdleWhenItHasOne()
    {
        using var idle = Connect();
        using var waiter = Connect();
        Assert.Equal("+OK", idle.Text("CONFIG", "SET", "timeout", "1000"));
        var info = InfoOf(waiter);
        waiter.Send("BLPOP", "jobs", "0");
        waiter.Flush();
        Assert.True(SpinWait.SpinUntil(() => info.Wait is not null, TimeSpan.FromSeconds(60)));
        SweepLater(info);
        Assert.Equal(":1", idle.Text("RPUSH", "jobs", "7"));
        Assert.Equal("[\"jobs\", \"7\"]", waiter.Read().ToString());
        _node.Clients.Sweep();
        Assert.Equal("+PONG", waiter.Text("PING"));

        info = InfoOf(idle);
        SweepLater(info);
        Assert.True(SpinWait.SpinUntil(() => _node.Clients.Find(info.Id) is null, TimeSpan.FromSeconds(60)));
    }

    [Fact]
    public void AClientThatSendsOrTakesALongValueIsNotIdle()
    {
        using var client = Connect();
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "timeout", "1000"));
        var info = InfoOf(client);
        info.LastActiveMs -= LongMs;
        client.SendRaw("*2\r\n$4\r\nECHO\r\n$4\r\nab"u8);
        client.Flush();
        Assert.True(SpinWait.SpinUntil(() => info.QueryBufferBytes > 0, TimeSpan.FromSeconds(60)));
        _node.Clients.Sweep();
        client.SendRaw("cd\r\n"u8);
        client.Flush();
        Assert.Equal("\"abcd\"", client.Read().ToString());

        // More than the sockets hold.
        var value = new byte[32 << 20];
        Assert.Equal("+OK", client.Text("SET", "a", value));
        client.Send("GET", "a");
        client.Flush();
        var reply = new byte[value.Length + "$33554432\r\n\r\n".Length];
        var half = reply.Length / 2;
        Receive(client, reply.AsSpan(..half));
        SweepLater(info);
        Receive(client, reply.AsSpan(half..));
        Assert.Equal("+PONG", client.Text("PING"));
    }

    /// <summary>Redis's soft limit: eight MiB for a minute.</summary>
    [Fact]
    public void ASubscriberThatStaysFarBehindIsCutOffAfterAMinute()
    {
        using var slow = Connect();
        using var publisher = Connect();
        _ = slow.Call("SUBSCRIBE", "news");
        for (var i = 0; i < 24; i++)
        {
            Assert.Equal(":1", publisher.Text("PUBLISH", "news", new string('x', 1 << 20)));
        }

        Assert.True(SpinWait.SpinUntil(() => _node.Clients.Infos.Max(static client => client.OutputBufferBytes) > 8 << 20, TimeSpan.FromSeconds(60)));
        Sweep(59);
        Assert.Equal(":1", publisher.Text("PUBLISH", "news", "x"));
        Sweep(1);
        Assert.True(SpinWait.SpinUntil(() => publisher.Text("PUBLISH", "news", "x") == ":0", TimeSpan.FromSeconds(60)));
    }

    [Theory]
    [InlineData("normal 1mb 0 0", 1)]
    [InlineData("normal 0 1mb 5", 5)]
    public void AClientThatDoesNotReadIsCutOffByTheLimitOfItsClass(string limit, int seconds)
    {
        using var slow = Connect();
        using var other = Connect();
        Assert.Equal("+OK", other.Text("CONFIG", "SET", "client-output-buffer-limit", limit));
        slow.Send("ECHO", new string('x', 24 << 20));
        slow.Flush();
        Assert.True(slow.Socket.Poll(TimeSpan.FromSeconds(60), System.Net.Sockets.SelectMode.SelectRead));
        Assert.True(SpinWait.SpinUntil(() => _node.Clients.Infos.Max(static client => client.OutputBufferBytes) > 1 << 20, TimeSpan.FromSeconds(60)));
        Sweep(seconds - 1);
        Assert.Equal(2, _node.Clients.Count);
        Sweep(1);
        Assert.True(SpinWait.SpinUntil(() => _node.Clients.Count == 1, TimeSpan.FromSeconds(60)));
    }

    [Fact]
    public void DebugDescribesAValue()
    {
        using var client = Connect();
        Assert.Equal("+OK", client.Text("SET", "a", "hello"));
        Assert.Contains("encoding:embstr serializedlength:6 ", client.Text("DEBUG", "OBJECT", "a"), StringComparison.Ordinal);
        Assert.Equal("-ERR no such key", client.Text("DEBUG", "OBJECT", "b"));
        Assert.Equal("+OK", client.Text("DEBUG", "SLEEP", "0"));
    }

    /// <summary>The error for an unknown subcommand sends the user there.</summary>
    [Fact]
    public void DebugHasAHelp()
    {
        using var client = Connect();
        Assert.Matches("^.*DEBUG <subcommand>.*OBJECT key.*SLEEP seconds.*HELP", client.Text("DEBUG", "help").ReplaceLineEndings(" "));
    }

    private ClientInfo InfoOf(RespClient client)
    {
        var id = client.Call("CLIENT", "ID").Integer;
        return _node.Clients.Infos.Single(info => info.Id == id);
    }

    private static void Receive(RespClient client, Span<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var received = client.Socket.Receive(bytes);
            Assert.NotEqual(0, received);
            bytes = bytes[received..];
        }
    }

    /// <summary>Looks for idle clients as if this one had said its last word long ago.</summary>
    private void SweepLater(ClientInfo client)
    {
        client.LastActiveMs -= LongMs;
        _node.Clients.Sweep();
    }

    private void Sweep(int seconds)
    {
        for (var i = 0; i < seconds; i++)
        {
            _node.Clients.Sweep();
        }
    }

    private static void Fill(RespClient client, string prefix, params string[] options)
    {
        for (var i = 0; i < 2000; i++)
        {
            client.Send([.. ((string[])["SET", $"{prefix}{i}", new string('x', 1000), .. options]).Select(static word => (RespArgument)word)]);
        }

        client.Flush();
        for (var i = 0; i < 2000; i++)
        {
            Assert.Equal("+OK", client.Read().ToString());
        }
    }

    private void CheckUntil(Func<bool> isSo) => Assert.True(SpinWait.SpinUntil(
        () =>
        {
            _ = _node.SizeLimit!.CheckAsync();
            return isSo();
        },
        TimeSpan.FromSeconds(60)));

    private RespClient Connect() => new(IPEndPoint.Parse(_listener!.Address), TimeSpan.FromSeconds(60));
}
