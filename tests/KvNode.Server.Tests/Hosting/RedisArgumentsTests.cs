using KvNode.Raft;
using KvNode.Server.Options;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Command lines as people write them for redis-server. A <c>|</c> stands between the arguments.</summary>
public sealed class RedisArgumentsTests : IDisposable
{
    private const int MiB = 1 << 20;

    private readonly ConfigFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("--maxmemory|256mb|--maxmemory-policy|allkeys-lru")]
    [InlineData("redis-server|--maxmemory=256mb|--maxmemory-policy=allkeys-lru")]
    [InlineData("valkey-server|--maxmemory 256mb|--maxmemory-policy allkeys-lru|--save \"\"")]
    [InlineData("-maxmemory|256mb|-addr|a:1|--MAXMEMORY-POLICY|ALLKEYS-LRU")]
    [InlineData("--save|60|1|--maxmemory|1gb|--save|--maxmemory|256mb|--save||--maxmemory-policy|allkeys-lru|--save|60 1|--save")]
    [InlineData("--appendonly|no|--cluster-mode|--maxmemory|256mb|--appendfsync|no|--data|d|--maxmemory-policy|allkeys-lru|--search-timeout|5")]
    public void ACacheHasItsLimitInEachSpelling(string line)
    {
        var options = Options(line);
        Assert.Equal("maxmemory 268435456, maxmemory-policy allkeys-lru", WantedBy(options));
        Assert.Equal(Durability.High, options.Durability);
    }

    [Theory]
    [InlineData("--masterauth|--odd|--masteruser|a b", "masterauth --odd, masteruser a b")]
    [InlineData("--notify-keyspace-events|", "notify-keyspace-events ")]
    [InlineData("--slowlog-log-slower-than|-1", "slowlog-log-slower-than -1")]
    [InlineData("--latency-tracking-info-percentiles|50|99", "latency-tracking-info-percentiles 50 99")]
    [InlineData("--rename-command|FLUSHALL||--rename-command|CONFIG|c=1|--rename-command FAILOVER \"\"", "rename-command config=c=1 failover= flushall=")]
    [InlineData("--rename-command|get|t|--rename-command|set|get|--rename-command|T|set", "rename-command get=set set=get")]
    [InlineData("--client-output-buffer-limit|pubsub|9|8|7|--client-output-buffer-limit|normal 3 2 1", "client-output-buffer-limit normal 3 2 1 slave 268435456 67108864 60 pubsub 9 8 7")]
    public void ASettingOfTheClusterIsAFlag(string line, string wanted) => Assert.Equal(wanted, WantedBy(Options(line)));

    [Theory]
    [InlineData("--maxmemory|1gb", null, "127.0.0.1:4920")]
    [InlineData("redis-server", null, ":6379")]
    [InlineData("redis-server", "a:1", "a:1")]
    [InlineData("--port|7000", null, ":7000")]
    [InlineData("--port|7000", "127.0.0.1:1", "127.0.0.1:7000")]
    [InlineData("--bind|b|-127.0.0.1", "a:1", "b:1 127.0.0.1:1")]
    [InlineData("--bind|* -::*", null, ":6379")]
    [InlineData("--port|7000|--addr|a:1", null, "a:1")]
    [InlineData("@FILE", null, "h:7")]
    [InlineData("@FILE", "a:1", "a:1")]
    [InlineData("redis-server|@FILE|--port|7000", null, "h:7000")]
    public void AFlagWinsOverTheVariableAndThatOverTheFile(string line, string? variable, string addresses)
    {
        _folder.Write("kvnode.conf", "bind h\nport 7");
        var options = Options(line, ("KVNODE_ADDR", variable));
        Assert.Equal(addresses, string.Join(' ', options.ListenToo.Prepend(options.Listen)));
    }

    [Fact]
    public void SettingsOfTheClusterHaveVariables()
    {
        _folder.Write("kvnode.conf", "maxmemory 1\nscript-steps 1000000\nmasteruser file\nmaxclients 1");
        (string, string?)[] environment =
            [("KVNODE_MAXMEMORY", "2"), ("KVNODE_MASTERUSER", "a b"), ("KVNODE_RENAME_COMMAND", "KEYS \"\" DEL d"), ("KVNODE_MAX_CLIENTS", "2")];
        var options = Options("@FILE|--maxmemory|3|--maxclients|3", environment);
        Assert.Equal("masteruser a b, maxmemory 3, rename-command del=d keys=, script-steps 1000000", WantedBy(options));
        Assert.Equal(["script-steps"], options.Wanted.OfFiles!);
        Assert.Equal((3, _folder.ConfigPath), (options.MaxClients, options.ConfigFile));
        Assert.Empty(new CommandLine(static _ => null).UnknownVariables(environment.Select(static pair => pair.Item1)));
        Assert.StartsWith("KVNODE_MAXMEMORY: ", Assert.IsType<Invocation.Refuse>(Parse("", ("KVNODE_MAXMEMORY", "x"))).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void FlagsThatRedisHasTooTakeItsFormsInItsLines()
    {
        var options = Options("redis-server|--requirepass|a|--requirepass b|--protected-mode|no|--enable-debug-command|local|--user|u|on|+@all|-config|-save");
        Assert.Equal(("b", false, false), (options.Security.Password, options.Security.IsProtected, options.IsDebugAllowed));
        Assert.Equal(5, Assert.Single(options.Security.UserLines).Words.Count);
        Assert.Equal("b", Options("--requirepass b").Security.Password);
        Assert.Contains("sets no password", Assert.Single(Options("redis-server|--requirepass|").Warnings), StringComparison.Ordinal);
        Assert.IsType<Invocation.Refuse>(Parse("--requirepass|"));
        Assert.IsType<Invocation.Say>(Parse("redis-server|-v"));
    }

    [Theory]
    [InlineData("--maxmemory|lots", "--maxmemory: argument must be a memory value")]
    [InlineData("--maxmemory", "--maxmemory: it needs a value")]
    [InlineData("redis-server|--requirepass|--maxmemory|1gb", "--requirepass: it needs a value")]
    [InlineData("--appendonly|yes|/etc/redis.conf", "must come before all flags")]
    [InlineData("--save|60|1|/etc/redis.conf", "Invalid save parameters")]
    [InlineData("--appendonly|maybe", "'yes' or 'no'")]
    [InlineData("--maxmemory|1gb|--maxmemory-polcy|x", "--maxmemory-polcy")]
    [InlineData("--maxclients|0", "--maxclients: '0'")]
    [InlineData("--maxmemory \"1gb", "not closed")]
    [InlineData("redis-server|/no/redis.conf", "/no/redis.conf")]
    [InlineData("redis-server|--sentinel", "Sentinel")]
    [InlineData("--loadmodule|ldap.so|x", "no modules")]
    [InlineData("--tls-ciphers|HIGH", "other ciphers")]
    [InlineData("--port|0", "needs unixsocket")]
    [InlineData("--port|0|--unixsocket|s|--join|a:1", "needs a TCP port")]
    [InlineData("--rename-command|FLUSHAL|", "no command 'flushal'")]
    [InlineData("--rename-command|DEL||--rename-command|DEL|d", "no command 'del'")]
    [InlineData("--rename-command|DEL|GET", "another command")]
    [InlineData("--rename-command|DEL|a b", "no blanks")]
    [InlineData("--rename-command|DEL", "its new name")]
    [InlineData("--maxmemory-clients|101%", "percent")]
    public void AWrongDirectiveIsNamed(string line, string reason) =>
        Assert.Contains(reason, Assert.IsType<Invocation.Refuse>(Parse(line)).Reason, StringComparison.Ordinal);

    [Theory]
    [InlineData("--proto-max-bulk-len|1gb", "so 512mb holds")]
    [InlineData("--client-query-buffer-limit|4gb", "so 1gb holds")]
    [InlineData("--client-query-buffer-limit|8mb", "its limit is 7mb")]
    [InlineData("--maxclients|4000000", "so 1000000 holds")]
    [InlineData("redis-server|--tcp-keepalive|40000", "so 32767 holds")]
    [InlineData("--client-output-buffer-limit|pubsub|0|0|0", "the limit is 256mb")]
    [InlineData("--client-output-buffer-limit|pubsub|2gb|0|0", "the limit is 1gb")]
    [InlineData("--client-output-buffer-limit|replica|0|0|0", "repl-backlog-size")]
    [InlineData("--maxmemory-clients|100gb", "all clients together")]
    [InlineData("--daemonize|yes", "foreground")]
    public void ADirectiveBeyondTheLimitsSaysWhichLimitHolds(string line, string warning) =>
        Assert.Contains(warning, Assert.Single(Options(line + "|--memory|16gb").Warnings), StringComparison.Ordinal);

    [Theory]
    [InlineData("", 65, 65, null)]
    [InlineData("|--query-buffer|80mb", 80, 65, "a write may be 32 MiB long")]
    [InlineData("|--client-output-buffer|80mb", 65, 80, null)]
    [InlineData("|--client-output-buffer-limit|pubsub|256mb|128mb|60", 65, 256, "together may hold 96 MiB")]
    public void ABufferFollowsTheMemoryUnlessItIsSet(string line, int queryMiB, int outputMiB, string? warning)
    {
        var options = Options("--memory|256mb" + line);
        var shown = NodeSettings.Of(options).ToDictionary(StringComparer.Ordinal);
        Assert.Equal((queryMiB * MiB, outputMiB * MiB), (options.QueryBufferBytes, options.OutputBufferBytes));
        Assert.Equal(($"{queryMiB * MiB}", $"{outputMiB * MiB}"), (shown["client-query-buffer-limit"], shown["client-output-buffer"]));
        Assert.Equal(warning is null ? 0 : 1, options.Warnings.Length);
        Assert.All(options.Warnings, text => Assert.Contains(warning!, text, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("0", 96 * MiB)]
    [InlineData("1mb", MiB)]
    [InlineData("5%", 5 * MiB)]
    public void MaxMemoryClientsLimitsAllBuffersTogether(string value, long bytes) =>
        Assert.Equal(bytes, Options($"--memory|256mb|--maxmemory-clients|{value}|--maxmemory|100mb").AllClientsBytes);

    private static string WantedBy(Options.NodeOptions options) =>
        string.Join(", ", options.Wanted.Values.Select(static value => $"{value.Key} {value.Value}").Order(StringComparer.Ordinal));

    private Invocation Parse(string line, params (string Name, string? Value)[] environment) =>
        new CommandLine(name => Array.Find(environment, pair => pair.Name == name).Value)
            .Parse(line.Length == 0 ? [] : line.Replace("@FILE", _folder.ConfigPath, StringComparison.Ordinal).Split('|'));

    private Options.NodeOptions Options(string line, params (string Name, string? Value)[] environment)
    {
        var invocation = Parse(line, environment);
        Assert.Null((invocation as Invocation.Refuse)?.Reason);
        return Assert.IsType<Invocation.RunNode>(invocation).Options;
    }
}
