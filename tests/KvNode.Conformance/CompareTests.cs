using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary><c>kvnode compare</c> between servers of all kinds.</summary>
public sealed class CompareTests : IDisposable
{
    private const string Reader = "ACL SETUSER reader on >secret ~* +@read +ping +select -dump -memory -pexpiretime";

    // Each command changes its key as little as a value can change.
    private const string Changes = """
        PERSIST text; SET number 13; SET empty x; PFADD seen d; LSET list 2 4; SREM set b; SADD set c; DEL numbers; HSET hash c 3; ZADD board 0.10000000000000002 a
        XCLAIM log g two 0 1-1; XCLAIM log g one 0 2-1; SETRANGE long-text 600002 x; APPEND two-pages x; LSET long-list 2400 x; HSET long-hash f2400 x
        ZPOPMAX long-board; ZADD long-board 1 x; SPOP long-set; SADD long-set x; XCLAIM long-log g one 0 1600-1 FORCE; XACK long-log g 1400-1; DEL k1; RPUSH k1 1; SET more 1
        HPEXPIREAT timed 9999999999998 FIELDS 1 a
        """;

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("compare");

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void EqualKeysAreEqualAtAnyTwoServersAndEachChangeIsFound()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        var (redis, valkey) = (_servers.Start(Oracle.Redis8).Port, _servers.Start(Oracle.Valkey9).Port);
        int[] ports = [_servers.Start("--hll-sparse-max-bytes", "0").Port, redis, valkey, node.Port];
        foreach (var port in ports)
        {
            AddSmall(port);
            AddLarge(port);
            Run(port, Reader);
        }

        for (var i = 0; i < ports.Length; i++)
        {
            Assert.All(ports[(i + 1)..], other => Assert.StartsWith("617 keys compared", Program(0, "compare", Plain(ports[i]), Plain(other)), StringComparison.Ordinal));
            _ = Program(0, "compare", Limited(ports[i]), Plain(ports[(i + 1) % ports.Length]));
        }

        Array.ForEach(ports[1..], AddFieldTimes);
        Run(ports[0], "HSET timed a 1 b 2");
        Assert.Equal(["timed"], Named(Program(1, "compare", Plain(ports[0]), Plain(redis))));
        _ = Program(0, "compare", Plain(valkey), Plain(node.Port));
        _ = Program(0, "compare", Limited(redis), Limited(valkey));

        Run(redis, Changes);
        string[] changed =
        [
            "board", "empty", "hash", "k1", "list", "log", "long-board", "long-hash", "long-list", "long-log", "long-set", "long-text",
            "more", "number", "numbers", "seen", "set", "text", "timed", "two-pages",
        ];
        _ = Parallel.ForEach(
            (string[][])[[Plain(valkey), Plain(redis)], [Plain(redis), Plain(node.Port)], [Limited(node.Port), Limited(redis)]],
            pair => Assert.Equal(changed, Named(Program(1, ["compare", .. pair]))));
    }

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void AFieldThatHasExpiredDoesNotCount(Oracle oracle)
    {
        var (one, other) = (_servers.Start(oracle, "--enable-debug-command", "yes"), _servers.Start());
        Run(one.Port, "DEBUG SET-ACTIVE-EXPIRE 0; HSET hash a 1 b 2; HPEXPIRE hash 1 FIELDS 1 a");
        Run(other.Port, "HSET hash b 2");
        _ = Program(0, "compare", Address(one), Address(other));
    }

    [Fact]
    public void KeysThatCannotBeComparedAreNamedAndAreNoSuccess()
    {
        var (one, other) = (_servers.Start(Oracle.Redis8), _servers.Start(Oracle.Redis8, "--rename-command", "DUMP", ""));
        Array.ForEach([one.Port, other.Port], static port => Run(port, "ARSET samples 0 x; SET text 1; SET hidden 1; ACL SETUSER reader on >secret ~text ~samples +@all"));
        _ = Program(0, "compare", Address(one), Address(one));
        var text = Program(74, "compare", Address(one), Limited(other.Port));
        Assert.Contains("\"samples\" cannot be compared: its type is array\n", text, StringComparison.Ordinal);
        Assert.Matches("hidden\" cannot be compared: .* refuses TYPE: NOPERM", text);
        Assert.EndsWith(" 0 differ, 2 cannot be compared\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public void FunctionsAreComparedByTheirSources()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        var (redis, hidden) = (_servers.Start(Oracle.Valkey9).Port, _servers.Start("--rename-command", "FUNCTION", "").Port);
        Run(redis, Reader);
        Assert.Contains("if there are functions, they are not compared", Program(0, "compare", Limited(redis), Plain(node.Port)), StringComparison.Ordinal);

        Load(node.Port, "same", 1);
        Load(redis, "same", 1);
        _ = Program(0, "compare", Plain(redis), Plain(node.Port));
        Assert.StartsWith("function library: \"same\"\n", Program(1, "compare", Plain(node.Port), Plain(hidden)), StringComparison.Ordinal);
        Assert.Matches("^the functions cannot be compared: .* NOPERM.*\n.* 1 cannot be compared\n$", Program(74, "compare", Limited(redis), Plain(node.Port)));

        Load(node.Port, "changed", 1);
        Load(redis, "changed", 2);
        Load(redis, "more", 1);
        Assert.Matches("^function library: \"changed\"\nfunction library: \"more\"\n0 keys .* 2 differ\n$", Program(1, "compare", Plain(node.Port), Plain(redis)));

        static void Load(int port, string name, int result)
        {
            using var client = new RespClient(port, Patience);
            Assert.Equal($"\"{name}\"", client.Text("FUNCTION", "LOAD", $"#!lua name={name}\nredis.register_function('{name}', function() return {result} end)"));
        }
    }

    [Fact]
    public void SettingsOfAStreamCountThoughANodeHidesItsDefaults()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        var (redis, valkey) = (_servers.Start(Oracle.Redis8).Port, _servers.Start(Oracle.Valkey9).Port);
        Array.ForEach([redis, valkey, node.Port], static port => Run(port, "XADD s 1-1 f v"));
        _ = Program(0, "compare", Plain(redis), Plain(node.Port));
        Run(redis, "XCFGSET s IDMP-MAXSIZE 7");
        Assert.Equal(["s"], Named(Program(1, "compare", Plain(redis), Plain(node.Port))));
        _ = Program(0, "compare", Plain(redis), Plain(valkey));
        Run(node.Port, "XCFGSET s IDMP-MAXSIZE 7");
        _ = Program(0, "compare", Plain(redis), Plain(node.Port));
    }

    private static string Plain(int port) => $"127.0.0.1:{port}";

    private static string Limited(int port) => $"redis://reader:secret@127.0.0.1:{port}";

    private static string[] Named(string output) =>
        [.. output.Split('\n').Where(static line => line.StartsWith("database", StringComparison.Ordinal))
            .Select(static line => line["database 0: ".Length..].Trim('"')).Order(StringComparer.Ordinal)];
}
