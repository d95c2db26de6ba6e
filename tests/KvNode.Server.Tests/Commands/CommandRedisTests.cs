using System.Text.Json.Nodes;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>
/// What redis-server 7.0.15 answers to COMMAND INFO against what we answer. The golden file is made by
/// <c>testdata/redis-command-info.sh</c>.
/// </summary>
public class CommandRedisTests
{
    private const string FirstKey =
        """[{"flags":["RO","access"],"begin_search":{"type":"index","spec":{"index":1}},"find_keys":{"type":"range","spec":{"lastkey":0,"keystep":1,"limit":0}}}]""";

    private static readonly string[] Elements =
        ["name", "arity", "flags", "first key", "last key", "step", "categories", "tips", "key specifications"];

    private const string KeyOfSort =
        """[{"flags":["RO","access"],"begin_search":{"type":"index","spec":{"index":1}},"find_keys":{"type":"range","spec":{"lastkey":0,"keystep":1,"limit":0}}}]""";

    /// <summary>Where we differ from Redis on purpose: command, element, our value, why.</summary>
    private static readonly (string Name, string Element, string Ours, string Why)[] Differences =
    [
        ("pfcount", "key specifications",
            """[{"flags":["RO","access"],"begin_search":{"type":"index","spec":{"index":1}},"find_keys":{"type":"range","spec":{"lastkey":-1,"keystep":1,"limit":0}}}]""",
            "PFCOUNT stores nothing"),
        ("sort", "key specifications", KeyOfSort, "only the key that is sorted stands at a fixed place"),
        ("sort_ro", "key specifications", KeyOfSort, "only the key that is sorted stands at a fixed place"),
        ("georadius", "key specifications", FirstKey, "the key behind the option STORE has no specification"),
        ("georadiusbymember", "key specifications", FirstKey, "the key behind the option STORE has no specification"),
        ("blpop", "flags", """["write","blocking"]""", "since 7.2 a script may call it"),
        ("brpop", "flags", """["write","blocking"]""", "since 7.2 a script may call it"),
        ("blmove", "flags", """["write","denyoom","blocking"]""", "since 7.2 a script may call it"),
        ("brpoplpush", "flags", """["write","denyoom","blocking"]""", "since 7.2 a script may call it"),
        ("bzpopmin", "flags", """["write","blocking","fast"]""", "since 7.2 a script may call it"),
        ("bzpopmax", "flags", """["write","blocking","fast"]""", "since 7.2 a script may call it"),
        ("wait", "flags", """[]""", "since 7.2 a script may call it"),
        ("zrank", "arity", "-3", "since 7.2 it takes WITHSCORE"),
        ("zrevrank", "arity", "-3", "since 7.2 it takes WITHSCORE"),
        ("command|getkeys", "arity", "-3", "since 7.2 it takes a command without arguments"),
        ("command|getkeysandflags", "arity", "-3", "since 7.2 it takes a command without arguments"),
        ("keys", "arity", "-2", "KEYS takes PIVOT, LIMIT, DESC and WITHVALUES"),
        ("keys", "tips", """["request_policy:all_shards"]""", "the order of our KEYS is that of the bytes"),
        ("migrate", "key specifications",
            """[{"flags":["RW","access","delete"],"begin_search":{"type":"index","spec":{"index":3}},"find_keys":{"type":"range","spec":{"lastkey":0,"keystep":1,"limit":0}}}]""",
            "the keys behind the option KEYS have no specification"),
    ];

    /// <summary>Commands that Redis 7.0 does not have, or only as a Sentinel.</summary>
    private static readonly string[] Own =
    [
        "json.set", "json.mset", "json.merge", "json.del", "json.forget", "json.clear", "json.get", "json.mget", "json.numincrby", "json.nummultby", "json.toggle",
        "json.strappend", "json.arrappend", "json.arrinsert", "json.arrpop", "json.arrtrim", "json.type", "json.strlen", "json.objkeys", "json.objlen", "json.arrlen",
        "json.arrindex", "json.debug", "json.debug|memory", "json.debug|help",
        "bf.reserve", "bf.add", "bf.madd", "bf.insert", "bf.exists", "bf.mexists", "bf.card", "bf.info", "bf.debug", "bf.scandump", "bf.loadchunk",
        "ts.create", "ts.alter", "ts.add", "ts.madd", "ts.incrby", "ts.decrby", "ts.del", "ts.createrule", "ts.deleterule", "ts.get", "ts.info", "ts.range", "ts.revrange",
        "ts.queryindex", "ts.mget", "ts.mrange", "ts.mrevrange", "ts.querylabels", "ts.nrange", "ts.nrevrange", "ts.read",
        "ft.create", "ft.alter", "ft.dropindex", "ft.drop", "ft.aliasadd", "ft.aliasupdate", "ft.aliasdel", "ft.search", "ft.aggregate", "ft.hybrid", "ft.tagvals", "ft.info", "ft._list", "ft.cursor",
        "cluster|myshardid", "cluster|migrateslots", "cluster|getslotmigrations", "cluster|cancelslotmigrations", "raftbackup",
        "cluster|takeover", "cluster|detach", "cluster|leaving",
        "feed", "feed|create", "feed|drop", "feed|help", "feed|list",
        "delif", "pdel", "delex", "getrev", "raiserev", "raftleader", "raftstate", "raftstats", "raftpeers", "raftsnapshot", "raftshrinklog",
        "client|setinfo", "client|no-touch", "waitaof", "raftaddpeer", "raftremovepeer", "raft", "raft|info", "raft|server", "raft|transfer",
        "raft|snapshot", "raft|compact", "raft|scrub", "raft|follow", "raft|unfollow", "raft|mirror", "raft|dump", "raft|help", "sentinel",
        "hexpire", "hpexpire", "hexpireat", "hpexpireat", "hpersist", "httl", "hpttl", "hexpiretime", "hpexpiretime", "hgetdel", "hgetex", "hsetex",
        "msetex", "digest", "increx", "delifeq", "script|show", "client|capa", "commandlog", "commandlog|get", "commandlog|len", "commandlog|reset", "commandlog|help",
        "xackdel", "xcfgset", "xdelex", "xidmprecord", "xnack", "latency|timeline", "memory|prefixes", "cluster|slot-stats", "cluster|overview", "cluster|refusals",
        "hotkeys", "hotkeys|get", "hotkeys|help", "hotkeys|reset", "hotkeys|start", "hotkeys|stop",
    ];

    [Fact]
    public void EveryCommandThatRedisHasIsDescribedAsRedisDescribesIt()
    {
        var golden = ReadGolden();
        var compared = 0;
        var found = new List<string>();
        foreach (var row in AllRows())
        {
            if (!golden.TryGetValue(row.DisplayName, out var theirs))
            {
                if (row.Group.Name != "codis")
                {
                    Assert.Contains(row.DisplayName.Split('|')[0] == "sentinel" ? "sentinel" : row.DisplayName, Own);
                }

                continue;
            }

            compared++;
            var ours = Describe(row);
            for (var i = 0; i < Elements.Length; i++)
            {
                var (a, b) = (ours[i]!.ToJsonString(), theirs[i]!.ToJsonString());
                if (a != b)
                {
                    found.Add($"{row.DisplayName}: {Elements[i]}: {a}");
                }
            }
        }

        var expected = Differences.Select(entry => $"{entry.Name}: {entry.Element}: {entry.Ours}");
        Assert.Equal(expected.Order(StringComparer.Ordinal), found.Order(StringComparer.Ordinal));
        Assert.True(compared > 30, $"{compared} compared");
        Assert.DoesNotContain(Own, golden.ContainsKey);
    }

    [Theory]
    [InlineData("get")]
    [InlineData("mget")]
    [InlineData("config|get")]
    [InlineData("command")]
    public void CommandInfoHasTheShapeOfRedis(string name)
    {
        var three = Wire.ToJson(new CommandRunner(3).Run($"COMMAND INFO {name}"))[0]!;
        Assert.Equal(10, three.AsArray().Count);
        var two = Wire.ToJson(new CommandRunner(2).Run($"COMMAND INFO {name}"))[0]!;
        Assert.Equal(three[6]!.ToJsonString(), two[6]!.ToJsonString());
        Assert.Equal(10, two.AsArray().Count);
    }

    private static IEnumerable<CommandSpec> AllRows()
    {
        foreach (var row in CommandTable.Default.Rows.ToArray())
        {
            yield return row;
            foreach (var subcommand in row.Subcommands)
            {
                yield return subcommand;
            }
        }
    }

    private static JsonArray Describe(CommandSpec row)
    {
        using var reply = new RespWriter(3);
        CommandDescription.WriteInfo(reply, row);
        return Wire.ToJson(Wire.Text(reply.Written)).AsArray();
    }

    private static Dictionary<string, JsonArray> ReadGolden()
    {
        var lines = new Dictionary<string, JsonArray>(StringComparer.Ordinal);
        foreach (var line in File.ReadAllLines(Path.Combine(TestData.Directory(), "redis-command-info.txt")))
        {
            if (line.StartsWith('#'))
            {
                Assert.Equal("# redis_version:7.0.15", line);
                continue;
            }

            var blank = line.IndexOf(' ', StringComparison.Ordinal);
            lines.Add(line[..blank], JsonNode.Parse(line[(blank + 1)..])![0]!.AsArray());
        }

        return lines;
    }
}

internal static class TestData
{
    /// <summary>The test data in the source tree, found upward from the test's program.</summary>
    public static string Directory()
    {
        for (var at = new DirectoryInfo(AppContext.BaseDirectory); at is not null; at = at.Parent)
        {
            var path = Path.Combine(at.FullName, "tests", "KvNode.Server.Tests", "testdata");
            if (System.IO.Directory.Exists(path))
            {
                return path;
            }
        }

        throw new DirectoryNotFoundException("testdata");
    }
}
