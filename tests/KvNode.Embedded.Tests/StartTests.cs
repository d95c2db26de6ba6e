using System.Globalization;
using System.Net;
using System.Net.Sockets;
using KvNode.Testing;
using Xunit;
using static KvNode.Embedded.Tests.Nodes;

namespace KvNode.Embedded.Tests;

public sealed class StartTests : IDisposable
{
    private readonly Nodes _nodes = new();

    public void Dispose() => _nodes.Dispose();

    [Fact]
    public async Task TheLibraryAndTheProgramOpenEachOthersDirectory()
    {
        var first = await _nodes.StartAsync();
        Assert.Equal("1", Ask(first, "INCR", "n"));
        await Task.WhenAll(first.DisposeAsync().AsTask(), first.DisposeAsync().AsTask());
        Assert.True(first.Completion.IsCompletedSuccessfully);
        using (var program = NodeProcess.Start(_nodes.Path("a")))
        {
            using var client = program.Connect();
            Assert.Equal(":2", client.Text("INCR", "n"));
        }

        Assert.Equal("3", Ask(await _nodes.StartAsync(), "INCR", "n"));
    }

    [Fact]
    public async Task ARestartTakesAnotherPortIfItsOwnIsTaken()
    {
        var first = await _nodes.StartAsync();
        Assert.Equal("1", Ask(first, "INCR", "n"));
        using var other = new TcpListener(first.EndPoint);
        await first.DisposeAsync();
        other.Start();
        var second = await _nodes.StartAsync();
        Assert.NotEqual(first.EndPoint, second.EndPoint);
        Assert.Equal("2", Ask(second, "INCR", "n"));
    }

    [Theory]
    [InlineData("localhost:0")]
    [InlineData("127.0.0.1:0")]
    public async Task ShutdownCompletesTheNode(string address)
    {
        var node = await _nodes.StartAsync(address: address);
        Assert.Equal(IPAddress.Loopback, node.EndPoint.Address);
        using var client = new RespClient(node.EndPoint);
        client.Send("SHUTDOWN");
        client.Flush();
        await node.Completion.WaitAsync(Patience);
    }

    [Fact]
    public async Task ATakenPortOrDirectoryIsRefusedAndItsOwnerGoesOn()
    {
        var owner = await _nodes.StartAsync();
        var port = await Assert.ThrowsAnyAsync<IOException>(() => _nodes.StartAsync("b", address: $"{owner.EndPoint}"));
        Assert.Contains($"cannot listen on {owner.EndPoint}", port.Message);
        var directory = await Assert.ThrowsAnyAsync<IOException>(() => _nodes.StartAsync());
        Assert.Contains("two nodes must not share a data directory", directory.Message);
        Assert.Equal("1", Ask(owner, "INCR", "n"));
        Assert.Equal("1", Ask(await _nodes.StartAsync("b"), "INCR", "n"));
    }

    [Fact]
    public async Task DamagedFilesAreAnIOExceptionAndLeaveTheDirectoryFree()
    {
        await (await _nodes.StartAsync()).DisposeAsync();
        var file = _nodes.Path("a/identity");
        var sound = await File.ReadAllBytesAsync(file);
        await File.WriteAllTextAsync(file, "damage");
        await File.WriteAllTextAsync(file + ".copy", "damage");
        Assert.Contains(file, (await Assert.ThrowsAnyAsync<IOException>(() => _nodes.StartAsync())).Message);
        await File.WriteAllBytesAsync(file, sound);
        Assert.Equal("1", Ask(await _nodes.StartAsync(), "INCR", "n"));
    }

    [Theory]
    [InlineData("no-such-flag", "1", "no-such-flag")]
    [InlineData("durability", "total", "'total' is none of low, medium, high")]
    [InlineData("maxmemory", "much", "maxmemory")]
    [InlineData("hang-up", "perhaps", "--hang-up")]
    [InlineData("hang-up", "", "--hang-up")]
    [InlineData("data", "other", "--data is set twice")]
    [InlineData("port", "7000", "--addr is set twice")]
    [InlineData("timeout 5", "", "not the name of a flag")]
    [InlineData("timeout", null, "--timeout has no value")]
    [InlineData("parse-snapshot", "file", "only the flags of a node")]
    [InlineData("cluster-secret", "short", "secret")]
    public async Task AWrongFlagIsNamedBeforeAnythingIsWritten(string name, string? value, string message)
    {
        var options = _nodes.Options();
        options.Flags[name] = value!;
        Assert.Contains(message, (await Assert.ThrowsAsync<ArgumentException>(() => _nodes.StartAsync(options))).Message);
        Assert.False(Directory.Exists(options.DataDirectory));
    }

    [Fact]
    public async Task AnEmptyOptionIsUnset()
    {
        var options = _nodes.Options();
        (options.Memory, options.LogDirectory, options.Flags["http"]) = ("", "", "");
        using var client = new RespClient((await _nodes.StartAsync(options)).EndPoint, Patience);
        Assert.Equal("+PONG", client.Text("PING"));
    }

    [Fact]
    public async Task ANodeLeavesThreeQuartersOfTheMemoryToItsHost()
    {
        var limits = new List<long>();
        foreach (var memory in (string?[])[null, "100%"])
        {
            await using var node = await KvNodeServer.StartTemporaryAsync(options => options.Memory = memory, TestContext.Current.CancellationToken);
            using var client = new RespClient(node.EndPoint, Patience);
            limits.Add(long.Parse(client.Call("INFO", "memory").Text.Split("\nmemory_limit:")[1].Split('\r')[0], CultureInfo.InvariantCulture) >> 20);
        }

        Assert.Equal(Math.Max(limits[1] / 4, 160), limits[0]);
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("a b=\"c\":d")]
    public async Task EachOptionReachesTheNode(string password)
    {
        var node = await _nodes.StartAsync(new KvNodeOptions
        {
            DataDirectory = _nodes.Path("my data"),
            LogDirectory = _nodes.Path("log"),
            Address = "127.0.0.1:0",
            Join = "",
            Consistency = "low",
            Durability = "Medium",
            Memory = "300mb",
            Flags = { ["--maxmemory"] = "1mb", ["MAX_CLIENTS"] = "77", ["hang-up"] = "True", ["requirepass"] = password, ["save"] = "900 1" },
        });
        using var client = new RespClient(node.EndPoint, Patience);
        Assert.Equal("+OK", client.Text("AUTH", password));
        string[] names = ["consistency", "durability", "maxmemory", "maxclients"];
        Assert.Equal(["low", "medium", "1048576", "77"], names.Select(name => client.Call("CONFIG", "GET", name)[1].Text));
        Assert.Contains($":{300 << 20}\r\n", client.Call("INFO", "memory").Text);
        Assert.True(Directory.Exists(_nodes.Path("log/wal")));
        Assert.True(Directory.Exists(_nodes.Path("my data/lmdb")));
    }

    [Fact]
    public async Task TheHostsVariablesDoNotReachTheNode()
    {
        var port = Ports.Free();
        (string Name, string Value)[] variables = [("KVNODE_REQUIREPASS", "secret"), ("KVNODE_CONFIG", "missing"), ("ASPNETCORE_URLS", $"http://127.0.0.1:{port}")];
        Array.ForEach(variables, static variable => Environment.SetEnvironmentVariable(variable.Name, variable.Value));
        try
        {
            var options = _nodes.Options();
            options.Flags["http"] = "127.0.0.1:0";
            Assert.Equal("1", Ask(await _nodes.StartAsync(options), "INCR", "n"));
            using var listener = new TcpListener(IPAddress.Loopback, port);
            listener.Start();
        }
        finally
        {
            Array.ForEach(variables, static variable => Environment.SetEnvironmentVariable(variable.Name, null));
        }
    }

    [Fact]
    public async Task TheHostsCultureReachesNoReply()
    {
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        culture.NumberFormat.NegativeSign = "§";
        culture.NumberFormat.NumberDecimalSeparator = "§";
        CultureInfo.DefaultThreadCurrentCulture = culture;
        try
        {
            var node = await _nodes.StartAsync();
            Assert.Equal("-1.5", Ask(node, "ZINCRBY", "z", "-1.5", "m"));
            Assert.Equal("[-1.5] -2.50", Ask(node, "EVAL", "return cjson.encode({-1.5}) .. string.format(' %.2f', -2.5)", "0"));
            Assert.DoesNotContain("§", Ask(node, "INFO", "everything") + Ask(node, "CLIENT", "LIST") + Ask(node, "CONFIG", "GET", "*"));
            Assert.Same(culture, CultureInfo.CurrentCulture);
        }
        finally
        {
            CultureInfo.DefaultThreadCurrentCulture = null;
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("does not get into the cluster")]
    public async Task ACancelledStartLeavesItsPortAndDirectoryFree(string atLine)
    {
        using var cancellation = new CancellationTokenSource();
        var member = $"127.0.0.1:{Ports.Free()}";
        var options = _nodes.Options(join: member, address: $"127.0.0.1:{Ports.Free()}");
        options.LoggerFactory = new LineLogger(line =>
        {
            if (line.Contains(atLine))
            {
                _ = cancellation.CancelAsync();
            }
        });
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _nodes.StartAsync(options, cancellation.Token));
        _ = await _nodes.StartAsync("b", address: member);
        Assert.Equal("1", Ask(await _nodes.StartAsync(join: member, address: options.Address!), "INCR", "n"));
    }

    [Fact]
    public async Task ALoggerThatBlocksOrThrowsDoesNotStopTheNode()
    {
        var released = new TaskCompletionSource();
        var stopped = new TaskCompletionSource();
        var options = _nodes.Options();
        options.LoggerFactory = new LineLogger(Take);
        var node = await _nodes.StartAsync(options).WaitAsync(Patience);
        Assert.Equal("1", Ask(node, "INCR", "n"));
        released.SetResult();
        await node.DisposeAsync();
        await Task.WhenAll(node.Completion, stopped.Task).WaitAsync(Patience);

        void Take(string line)
        {
            _ = SpinWait.SpinUntil(() => released.Task.IsCompleted, 2 * Patience);
            if (line.Contains("asked by the application"))
            {
                stopped.SetResult();
            }

            throw new InvalidOperationException("the logger is broken");
        }
    }
}
