using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>Real servers follow a node, and have what the node has after each write command.</summary>
public sealed class ReplicaRowTests : IDisposable
{
    private static readonly Oracle[] Oracles = [Oracle.Redis8, Oracle.Valkey9, Oracle.Redis7];

    private static readonly string[] StreamForms =
    [
        "XADD x * f v", "XADD x * f v", "XADD x * f v", "XADD x {mode} MAXLEN 6 * f v", "XREADGROUP GROUP {g} {c} COUNT 3 STREAMS x >", "XREADGROUP GROUP {g} {c} COUNT 3 STREAMS x >",
        "XREADGROUP GROUP {g} {c} NOACK COUNT 1 STREAMS x >", "XREADGROUP GROUP {g} {c} STREAMS x 0", "XREADGROUP GROUP {g} {c} CLAIM 0 COUNT 2 STREAMS x >", "XACK x {g} {id} {id}",
        "XCLAIM x {g} {c} 0 {id} {id} FORCE", "XAUTOCLAIM x {g} {c} 0 {id} COUNT 1", "XDEL x {id}", "XDELEX x {mode} IDS 2 {id} {id}", "XACKDEL x {g} {mode} IDS 1 {id}",
        "XTRIM x MINID {id} {mode}", "XGROUP SETID x {g} {id}", "XGROUP DELCONSUMER x {g} {c}", "XSETID x {id}", "COPY x copy REPLACE", "RESTORE restored 0 <x> REPLACE",
    ];

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("rows");
    private readonly List<(Oracle Oracle, RespClient Client)> _replicas = [];
    private readonly NodeProcess _node;
    private readonly RespClient _client;
    private readonly RowWords _words;
    private int _marks;

    public ReplicaRowTests()
    {
        _node = NodeProcess.Start(_directory.Sub("data"), "--durability", "low");
        _client = _node.Connect(Patience);
        _words = new RowWords(_client);
    }

    public void Dispose()
    {
        _replicas.ForEach(static replica => replica.Client.Dispose());
        _client.Dispose();
        _servers.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void EachWriteRowHasACase()
    {
        var names = WriteRowCases.All.Concat(WriteRowCases.OfJson).Concat(WriteRowCases.OfOtherModules)
            .Select(static line => line.Split("; ")[^1].ToLowerInvariant().Split(' ')).SelectMany(static words => (string[])[words[0], string.Join('|', words.Take(2))]);

        // Search indexes do not reach replicas.
        names = names.Concat(_client.Call("ACL", "CAT", "search").Texts());
        Assert.Empty(_client.Call("COMMAND", "LIST", "FILTERBY", "ACLCAT", "write").Texts().Concat(["eval", "evalsha", "fcall"]).Except(names, StringComparer.Ordinal));
    }

    [Fact]
    public void ReplicasEqualTheNodeAfterEachCase()
    {
        using var other = new Codis.FakeTarget(Codis.FakeTarget.TakeAll).Start();
        StartReplicas();
        List<string> differences = [];
        foreach (var line in WriteRowCases.All)
        {
            Assert.Equal("+OK", _client.Text("FUNCTION", "FLUSH"));
            SampleKeys.Run(_node.Port, WriteRowCases.Keys);
            var commands = line.Replace("<other>", $"127.0.0.1 {other.Port}", StringComparison.Ordinal).Split("; ");
            Assert.All(commands[..^1], command => Assert.False(Call(command).IsError, command));
            var before = Content(_client, Oracle.Redis8);
            var reply = Call(commands[^1]);
            differences.AddRange(reply.IsError || Content(_client, Oracle.Redis8).SequenceEqual(before, StringComparer.Ordinal) ? [$"{line} changes nothing: {reply}"] : []);

            // Only Redis 8 has released entries.
            differences.AddRange(Differences(all: !line.Contains("XNACK", StringComparison.Ordinal)).Select(difference => $"{line}\n{difference}"));
        }

        Assert.True(differences.Count == 0, string.Join('\n', differences));
    }

    [Fact]
    public void AFullSyncBringsPendingEntriesThatAreDeleted()
    {
        SampleKeys.Run(_node.Port, $"{WriteRowCases.Keys}; COPY x empty; XTRIM empty MAXLEN 0; COPY x trimmed; XTRIM trimmed MAXLEN 3; XDEL x 1-1 3-1");
        StartReplicas();
        Assert.Empty(Differences(all: true));
        Assert.Equal(":3", _replicas[^1].Client.Call("XPENDING", "empty", "g")[0].ToString());

        var target = _servers.Start();
        _ = SampleKeys.Program(0, "sync", $"127.0.0.1:{_node.Port}", Address(target), "--once", "--except", "h");
        Assert.All((string[])["x", "empty", "trimmed"], key => Assert.Equal(_client.Text("XPENDING", key, "g"), Do(target, $"XPENDING {key} g")));
    }

    [Fact]
    public void ReplicasEqualTheNodeAfterRandomCommandsOfGroups() => Seeds.Run(nameof(ReplicasEqualTheNodeAfterRandomCommandsOfGroups), random =>
    {
        const string Ms = "9000000000000";
        StartReplicas();
        List<string> done = [];
        SampleKeys.Run(_node.Port, $"FLUSHALL; XADD x {Ms}-0 f v; XGROUP CREATE x g 0; XGROUP CREATE x h 0");
        for (var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero); done.Count < 150 || DateTime.UtcNow < end;)
        {
            var last = int.Parse(_client.Call("XINFO", "STREAM", "x").Field("last-generated-id")!.Text.AsSpan(Ms.Length + 1), System.Globalization.CultureInfo.InvariantCulture);
            done.Add(string.Concat(StreamForms[random.Next(StreamForms.Length)].Split('{', '}').Select((part, i) => i % 2 == 0 ? part : part switch
            {
                "g" => random.Next(2) == 0 ? "h" : "g",
                "c" => $"c{random.Next(3)}",
                "id" => $"{Ms}-{Math.Max(0, last + 1 - random.Next(8))}",
                _ => ((string[])["KEEPREF", "DELREF", "ACKED"])[random.Next(3)],
            })));
            _ = Call(done[^1]);
            var differences = Differences(all: true);
            Assert.True(differences.Count == 0, $"{string.Join('\n', differences)}\nafter {string.Join("; ", done.TakeLast(30))}");
        }
    });

    /// <summary>All that a client can see of databases 0 and 1 and of the functions, as far as the oracle has it.</summary>
    private static List<string> Content(RespClient server, Oracle oracle)
    {
        List<string> lines = [.. server.Call("FUNCTION", "LIST", "WITHCODE").Items!.Select(static library => library.Field("library_code")!.Text).Order(StringComparer.Ordinal)];
        foreach (var database in (string[])["1", "0"])
        {
            _ = server.Call("SELECT", database);
            lines.AddRange(server.Call("KEYS", "*").Texts().Order(StringComparer.Ordinal).Select(key => $"{database} {key} {server.Call("PEXPIRETIME", key)} {ValueOf(server, key, oracle)}"));
        }

        return lines;
    }

    private static string ValueOf(RespClient server, string key, Oracle oracle) => server.Call("TYPE", key).Text switch
    {
        "string" => server.Text("GET", key),
        "list" => server.Text("LRANGE", key, 0, -1),
        "set" => string.Join(' ', server.Call("SMEMBERS", key).Texts().Order(StringComparer.Ordinal)),
        "zset" => string.Join(' ', server.Call("ZRANGE", key, 0, -1, "WITHSCORES").ScoredTexts()),
        "hash" => string.Join(' ', server.Call("HGETALL", key).Texts().Chunk(2)
            .Select(pair => $"{pair[0]}={pair[1]}{(oracle == Oracle.Redis7 ? "" : server.Text("HPEXPIRETIME", key, "FIELDS", 1, pair[0]))}").Order(StringComparer.Ordinal)),
        _ => StreamOf(server.Call("XINFO", "STREAM", key, "FULL", "COUNT", 0), oracle),
    };

    /// <summary>Each server has its own times of consumers. No command sets the greatest deleted id back to 0-0, so a replica may have 0-1 for it.</summary>
    private static string StreamOf(RespValue stream, Oracle oracle)
    {
        var groups = stream.Field("groups")!.Items!.Select(group =>
            $"{Fields(group, "name", "last-delivered-id", "pending")} {(oracle == Oracle.Redis8 ? Fields(group, "lag") : "")} "
            + $"{(group.Field("entries-read") is { IsNull: false } read ? Math.Min(read.Integer, stream.Field("entries-added")!.Integer) : null)} "
            + string.Join(' ', group.Field("consumers")!.Items!.Select(static consumer => Fields(consumer, "name", "pending"))));
        var producers = oracle == Oracle.Redis8 ? $"{stream.Field("idmp-duration")?.Integer ?? 100} {stream.Field("iids-tracked")?.Integer ?? 0}" : "";
        var deleted = stream.Field("max-deleted-entry-id")!.Text is not "0-1" and var id ? id : "0-0";
        return $"{Fields(stream, "last-generated-id", "entries-added", "entries")} {deleted} {producers} {string.Join(' ', groups)}";

        static string Fields(RespValue map, params string[] names) => string.Join(' ', names.Select(name => $"{name}={map.Field(name)}"));
    }

    private RespValue Call(string command) => _client.Call(_words.Of(command));

    private void StartReplicas()
    {
        foreach (var oracle in Oracles)
        {
            var replica = _servers.Start(oracle, "--replicaof", "127.0.0.1", $"{_node.Port}");
            WaitForLink(replica);
            _replicas.Add((oracle, replica.Connect(Patience)));
        }
    }

    private List<string> Differences(bool all)
    {
        SampleKeys.Run(_node.Port, $"SELECT 9; SET mark {++_marks}");
        List<string> differences = [];
        foreach (var (oracle, replica) in all ? _replicas : _replicas[..1])
        {
            Assert.True(SpinWait.SpinUntil(() => replica.Text("SELECT", 9) == "+OK" && replica.Text("GET", "mark") == $"\"{_marks}\"", Patience));
            var (expected, found) = (Content(_client, oracle), Content(replica, oracle));
            differences.AddRange(expected.Except(found, StringComparer.Ordinal).Select(static line => $"  node: {line}"));
            differences.AddRange(found.Except(expected, StringComparer.Ordinal).Select(line => $"  {oracle}: {line}"));

            // Redis 7.0 refuses the times of fields.
            var stats = replica.Call("INFO", "stats").Text;
            differences.AddRange(oracle == Oracle.Redis7 || stats.Contains("unexpected_error_replies:0", StringComparison.Ordinal) ? [] : [$"  {oracle} has refused a command"]);
            _ = replica.Call("CONFIG", "RESETSTAT");
        }

        // A further full sync would hide a wrong command.
        Assert.Contains($"sync_full:{Oracles.Length}\r", _client.Call("INFO", "stats").Text, StringComparison.Ordinal);
        return differences;
    }
}
