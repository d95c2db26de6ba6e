using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A node that is started with the command line of a Redis, also through the entry point of the container image.</summary>
public sealed class RedisFlagsTests : IDisposable
{
    private static readonly string EntryPoint = Path.Combine(Repository.Root, "deploy/docker-entrypoint.sh");

    private readonly TempDirectory _directory = new("redis-flags");
    private readonly int _port = Ports.Free();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ACacheOfAComposeFileStartsAndAnEditedLineCounts()
    {
        _ = File.CreateSymbolicLink(_directory.Sub("kvnode"), Repository.UnconfinedNodeBinary);
        using (Compose("--save 60 1 --loglevel notice --maxmemory 256mb --maxmemory-policy allkeys-lru --requirepass one"))
        using (var client = new RespClient(_port))
        {
            Assert.Equal(("+OK", "+OK"), (client.Text("AUTH", "one"), client.Text("SET", "k", "v")));
            Assert.Equal("268435456 allkeys-lru no", Settings(client, "maxmemory", "maxmemory-policy", "protected-mode"));
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "slowlog-max-len", "7", "timeout", "900"));
            Assert.Equal("60 1", Settings(client, "save"));
        }

        // A new container has another host name.
        using var again = Compose($"--maxmemory 512mb --requirepass two --timeout 800 --advertise localhost:{_port}");
        using var later = new RespClient(_port);
        Assert.StartsWith("-WRONGPASS", later.Text("AUTH", "one"), StringComparison.Ordinal);
        Assert.Equal(("+OK", "\"v\""), (later.Text("AUTH", "two"), later.Text("GET", "k")));
        Assert.Equal("536870912 noeviction 7", Settings(later, "maxmemory", "maxmemory-policy", "slowlog-max-len"));
        _ = again.LogWith("--timeout has no effect");

        ChildProcess Compose(string flags) => Listening(Enter([.. $"redis-server {flags} --bind 127.0.0.1 --port {_port}".Split(' ')]));
    }

    [Theory]
    [InlineData("", "*:4920 *:7379 /data | ")]
    [InlineData("--requirepass x --join=a:1", "*:4920 *:7379 /data | --requirepass x --join=a:1")]
    [InlineData("--requirepass x", "*:4920,*:6379 *:7379 /data | --requirepass x")]
    [InlineData("sync a b --flush", "*:4920 *:7379 /data | sync a b --flush")]
    [InlineData("--appendonly yes --timeout 1", "redis-defaults.conf | redis-server --appendonly yes --timeout 1")]
    [InlineData("--appendonly yes --memory 1gb", "*:4920,*:6379 *:7379 /data | --appendonly yes --memory 1gb")]
    [InlineData("--maxmemory 1gb --port 7", "redis-defaults.conf | redis-server --maxmemory 1gb --port 7")]
    [InlineData("help sync", "*:4920 *:7379 /data | help sync")]
    [InlineData("valkey-server --hz 1", "redis-defaults.conf | redis-server --hz 1")]
    [InlineData("/etc/redis.conf --port 7", "redis-defaults.conf | redis-server /etc/redis.conf --port 7")]
    [InlineData("/bin/echo other", "other")]
    [InlineData("ls -d /", "/")]
    [InlineData("kvnode cli PING", "*:4920 *:7379 /data | cli PING")]
    [InlineData("cli PING", "*:4920 *:7379 /data | cli PING")]
    [InlineData("--appendonly yes", ":4920 *:7379 /data | --appendonly yes", ":4920")]
    [InlineData("--requirepass x", "0.0.0.0:4920,0.0.0.0:6379 *:7379 /data | --requirepass x", "0.0.0.0:4920")]
    [InlineData("redis-server", "redis-defaults.conf | redis-server", "0.0.0.0:4920")]
    public void TheImageKeepsItsDefaultsUnlessTheLineIsRedis(string line, string started, string? address = null)
    {
        File.WriteAllText(_directory.Sub("kvnode"), $$"""
            #!/bin/sh
            [ "$1" != --list-names ] || exec '{{Repository.UnconfinedNodeBinary}}' --list-names
            echo $KVNODE_ADDR $KVNODE_HTTP $KVNODE_DATA ${KVNODE_CONFIG##*/} "| $*"
            """);
        _ = Tool.RunOk("chmod", ["+x", _directory.Sub("kvnode")]);
        using var entered = Enter(line.Split(' ', StringSplitOptions.RemoveEmptyEntries), hasNoOtherVariable: true, address);
        Assert.Equal((0, started + "\n"), (entered.WaitForExit(TimeSpan.FromMinutes(1)), entered.OutputText));
    }

    [Fact]
    public void RenamedCommandsAndTheChannelsOfUsersAreThoseOfRedis()
    {
        string[] flags =
        [
            "--rename-command", "FLUSHALL", "", "--rename-command", "INCR", "Up", "--rename-command", "OBJECT", "o", "--acl-pubsub-default", "allchannels",
            "--user", "app", "on", ">pw", "~*", "+@all", "--user", "mute", "on", ">pw", "resetchannels", "+@all", "(resetchannels", "+get)",
        ];
        string[] commands =
        [
            "FLUSHALL", "flushall ASYNC", "INCR n", "UP n", "uP", "O REFCOUNT none", "OBJECT REFCOUNT n", "MULTI", "up n", "EXEC", "MULTI", "INCR n", "EXEC",
            "EVAL return(redis.call('up','n')) 0", "EVAL return(type(redis.pcall('incr','n'))) 0", "EVAL return(type(redis.pcall('flushall').err)) 0", "GET n",
            "EVAL return(redis.acl_check_cmd('up','n')) 0", "COMMAND INFO flushall incr", "COMMAND LIST FILTERBY PATTERN flusha*", "CONFIG GET rename-command",
            "ACL SETUSER new on nopass +@all -incr ~*", "ACL DRYRUN new PUBLISH c m", "ACL SETUSER picky &c", "ACL SETUSER mute2 resetchannels (+publish)",
            "ACL DRYRUN mute2 PUBLISH c m", "ACL SETUSER mute2 reset +publish", "ACL DRYRUN mute2 PUBLISH c m", "CONFIG SET acl-pubsub-default resetchannels",
            "ACL SETUSER late on nopass +@all", "AUTH app pw", "PUBLISH c m", "AUTH new x", "UP n", "AUTH late x", "PUBLISH c m", "AUTH mute pw", "PUBLISH c m",
        ];
        using var redis = RedisProcess.TryStart(flags);
        if (redis is null)
        {
            TestSkip.Because("redis-server is not installed");
        }

        using var node = NodeProcess.Start(_directory.Sub("data"), [.. flags, "--sentinel-addr", $"127.0.0.1:{_port}", "--rename-command", "ROLE", ""]);
        _ = node.LogWith("Listening for Sentinel's clients");
        using var sentinel = new RespClient(_port);
        Assert.Equal("sentinel", sentinel.Call("ROLE")[0].Text);
        using var theirs = redis.Connect();
        using var ours = node.Connect();
        Assert.All(commands, command => Assert.Equal((command, Ask(theirs, command)), (command, Ask(ours, command))));
        Assert.Contains("immutable", ours.Text("CONFIG", "SET", "rename-command", ""), StringComparison.Ordinal);

        // The text of NOPERM differs between versions of Redis.
        static string Ask(RespClient client, string command) =>
            client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)]) is var reply && reply.StartsWith("-NOPERM", StringComparison.Ordinal) ? "-NOPERM" : reply;
    }

    [Fact]
    public void ALateSubscriberGetsAllMessagesWithinItsLimit()
    {
        var options = new NodeOptions { DataDirectory = _directory.Sub("data"), Arguments = ["--client-output-buffer-limit", "pubsub 256mb 128mb 60"] };
        using var node = NodeProcess.Start(options.WithMemory(1024));
        using var late = node.Connect();
        using var publisher = node.Connect();
        _ = late.Call("SUBSCRIBE", "news");
        var message = new string('x', 1 << 20);
        Assert.All(Enumerable.Range(0, 60), _ => Assert.Equal(":1", publisher.Text("PUBLISH", "news", message)));
        Assert.All(Enumerable.Range(0, 60), _ => Assert.Equal(message.Length, late.Read()[2].Text.Length));

        Assert.Equal("+OK", publisher.Text("CONFIG", "SET", "client-output-buffer-limit", "pubsub 1mb 0 0"));
        Assert.Contains(":0", Enumerable.Range(0, 30).Select(_ => publisher.Text("PUBLISH", "news", message)), StringComparer.Ordinal);
    }

    [Fact]
    public void WithPort0OnlyTheUnixSocketServes()
    {
        var path = _directory.Sub("s");
        string[] arguments = ["--port", "0", "--unixsocket", path, "--dir", _directory.Sub("data"), "--proto-max-bulk-len", "1gb"];
        using var node = Listening(new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = arguments }));
        Assert.Equal("OK\n", Tool.RunOk("redis-cli", ["-s", path, "SET", "k", "v"]).Text);
        Assert.Equal("port\n0\nproto-max-bulk-len\n536870912\n", Tool.RunOk("redis-cli", ["-s", path, "CONFIG", "GET", "port", "proto-max-bulk-len"]).Text);
        Assert.EndsWith(path, Assert.Single(node.ErrorText.Split('\n'), static line => line.Contains("Listening on", StringComparison.Ordinal)), StringComparison.Ordinal);
    }

    private static string Settings(RespClient client, params string[] names) => string.Join(' ', names.Select(name => client.Call("CONFIG", "GET", name)[1].Text));

    private static ChildProcess Listening(ChildProcess node)
    {
        try
        {
            bool Listens() => node.ErrorText.Contains("Listening on", StringComparison.Ordinal);
            Assert.True(SpinWait.SpinUntil(() => node.HasExited || Listens(), TimeSpan.FromMinutes(1)) && Listens(), node.ErrorText);
            return node;
        }
        catch
        {
            node.Dispose();
            throw;
        }
    }

    /// <summary>With the variables of the Dockerfile, and the test's directory as the volume.</summary>
    private ChildProcess Enter(string[] arguments, bool hasNoOtherVariable = false, string? address = null)
    {
        var variables = File.ReadLines(Path.Combine(Path.GetDirectoryName(EntryPoint)!, "Dockerfile")).Last(static line => line.StartsWith("ENV ", StringComparison.Ordinal));
        var environment = variables.Split(' ').Skip(1).Select(static pair => pair.Split('=')).ToDictionary(static pair => pair[0], static pair => pair[1], StringComparer.Ordinal);
        foreach (var name in Environment.GetEnvironmentVariables().Keys.Cast<string>().Where(name => hasNoOtherVariable && name.StartsWith("KVNODE_", StringComparison.Ordinal)))
        {
            _ = environment.TryAdd(name, "");
        }

        if (address is not null)
        {
            environment["KVNODE_ADDR"] = address;
        }

        environment["PATH"] = $"{_directory.Path}:{Environment.GetEnvironmentVariable("PATH")}";
        return new ChildProcess(new ChildStart { Program = EntryPoint, Arguments = arguments, Environment = environment, WorkingDirectory = _directory.Path });
    }
}
