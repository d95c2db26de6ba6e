using System.Text;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary>Nothing expires while <c>kvnode sync</c> replays a file. A real server that loads the same file has the right values.</summary>
public sealed class SyncFileTimeTests(NodeFixture fixture) : IClassFixture<NodeFixture>, IDisposable
{
    // Each time has passed when the next command runs, or soon after.
    private const string OfFields = $"""
        HSET h f v; HPEXPIREAT h 1000 FIELDS 1 f; HPEXPIREAT h {Far} FIELDS 1 f
        HSETEX c PXAT 1000 FIELDS 1 n 10; HINCRBY c n 1; HPEXPIREAT c {Far} FIELDS 1 n
        HSET s a 1 b 2 px 3 d 4; HEXPIREAT s 1 FIELDS 2 a b; HPEXPIREAT s {Far} GT FIELDS 1 a; HGETEX s EXAT 1 FIELDS 1 px; HPERSIST s FIELDS 1 px
        HPEXPIREAT s 70368744177663 FIELDS 1 d; HPEXPIREAT s 1000 GT FIELDS 1 d; RENAME s renamed; SELECT 2
        HSET gone f 1; HPEXPIREAT gone 1000 FIELDS 1 f; HINCRBY gone f 1; HSET soon a 1 b 1; HPEXPIRE soon 1 FIELDS 2 a b; HEXPIRE soon 0 FIELDS 1 b
        SET k1 1 PX 1; PSETEX k2 1 1; SET k3 1; PEXPIRE k3 1; SET k4 1; GETEX k4 PXAT 1000; SET k5 1; EXPIRE k5 0; SET k6 1 NX EXAT 1; SET k6 7 NX PX 1
        SET never 1 PXAT 9000000000000000; SET kept 1 PXAT {Far}; PEXPIREAT kept 1000 GT
        """;

    private const string Renewals = "HPERSIST soon FIELDS 2 a b; INCR k1; INCR k2; INCR k3; INCR k4; INCR k5; INCR k6; PERSIST k1; PERSIST k2; PERSIST k3; PERSIST k4; PERSIST k5; PERSIST k6";

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("times");

    private string Node => $"127.0.0.1:{fixture.Node.Port}";

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void CommandsMayExtendTimesOfKeysAndFieldsThatHavePassed()
    {
        // The renewals come in a later batch.
        var file = _directory.Sub("appendonly.aof");
        File.WriteAllBytes(file, Resp($"{OfFields}; {string.Concat(Enumerable.Repeat("INCR filler; ", 12_000))} {Renewals}"));
        using var client = fixture.ConnectEmptied();
        var redis = _servers.Start(Oracle.Redis8);
        _ = Program(0, "sync", file, Node);
        _ = Program(0, "sync", file, Address(redis));
        Assert.Equal(("\"v\"", "\"11\"", $"[:{Far}]"), (client.Text("HGET", "h", "f"), client.Text("HGET", "c", "n"), client.Text("HPEXPIRETIME", "c", "FIELDS", "1", "n")));
        Assert.Equal($"[:{Far}, :-2, :-1, :70368744177663]", client.Text("HPEXPIRETIME", "renamed", "FIELDS", "4", "a", "b", "px", "d"));
        Assert.Equal("[\"2\", \"2\", \"2\", \"2\", \"2\", \"2\"]", Do(redis, "SELECT 2", "MGET k1 k2 k3 k4 k5 k6"));
        _ = Program(0, "compare", Address(redis), Node);

        var valkey = _servers.Start(Oracle.Valkey9, "--dir", _directory.Path, "--appendonly", "yes");
        Until(valkey, "HGET c n", "\"11\"");
        _ = Program(0, "compare", Address(valkey), Node);
    }

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void CommandsMayExtendTheTimesInADumpAndInAPayload(Oracle oracle)
    {
        var source = _servers.Start(oracle, "--enable-debug-command", "yes");
        using var writer = source.Connect(Patience);
        byte[] payload;
        do
        {
            Run(source.Port, "DEBUG SET-ACTIVE-EXPIRE 0; HSET h n 10 gone 1 plain 1; HPEXPIRE h 300 FIELDS 2 n gone; SAVE");
            payload = writer.Call("DUMP", "h").Bytes!;
        }
        while (writer.Text("HEXISTS", "h", "n") != ":1");

        Until(source, "HEXISTS h n", ":0");
        var file = Path.Combine(source.Directory, "dump.rdb");
        File.AppendAllBytes(file, [.. Encoding.Latin1.GetBytes($"*4\r\n$7\r\nRESTORE\r\n$1\r\nr\r\n$1\r\n0\r\n${payload.Length}\r\n"), .. payload, .. "\r\n"u8]);
        File.AppendAllBytes(file, Resp("HINCRBY h n 1; HPERSIST h FIELDS 1 n; HINCRBY r n 1; HPERSIST r FIELDS 1 n"));
        using var client = fixture.ConnectEmptied();
        _ = Program(0, "sync", file, Node);
        Assert.All((string[])["h", "r"], key => Assert.Equal("[\"11\", nil, \"1\"]", client.Text("HMGET", key, "n", "gone", "plain")));
    }

    private static byte[] Resp(string commands) => Encoding.Latin1.GetBytes(string.Concat(
        from command in commands.Split([';', '\n'], StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
        let words = command.Split(' ')
        select $"*{words.Length}\r\n{string.Concat(words.Select(static word => $"${word.Length}\r\n{word}\r\n"))}"));
}
