using System.Diagnostics;
using KvNode.Testing;
using static KvNode.Cluster.Tests.SmallNode;

namespace KvNode.Cluster.Tests;

/// <summary>Three small nodes take the most expensive inputs that we know. None exits, and each restarts. It prints the latency of a plain client.</summary>
public sealed class HeavyInputTests : IDisposable
{
    private static readonly Dictionary<string, Func<NodeProcess, int, Action>> Inputs = new(StringComparer.Ordinal)
    {
        ["appends to a document"] = Appends,
        ["a counter beside indexed text"] = Counter,
        ["SET beside many indexes"] = ManyIndexes,
        ["blocked readers"] = BlockedReaders,
        ["long JSON replies"] = LongDocuments,
        ["slow and abandoned queries"] = SlowQueries,
        ["a cursor over long documents"] = Cursor,
        ["ranges before a long member"] = Ranges,
    };

    private static readonly TimeSpan InputTimeMax = TimeSpan.FromMinutes(1);

    private readonly TempDirectory _directory = new("heavy");
    private readonly NodeProcess[] _nodes;

    public HeavyInputTests()
    {
        _ = Posix.RaiseOpenFileLimit();
        var first = Start(_directory.Sub("0"));
        _nodes = [first, .. Enumerable.Range(1, 2).Select(i => Start(_directory.Sub($"{i}"), "--join", $"127.0.0.1:{first.Port}"))];
        Array.ForEach(_nodes[1..], static node => node.LogWith("is a voter"));
    }

    public static TheoryData<string> Names { get; } = [.. Inputs.Keys];

    public void Dispose()
    {
        Array.ForEach(_nodes, static node => node.Dispose());
        _directory.Dispose();
    }

    [Fact(Explicit = true)]
    public void AllAtOnce()
    {
        var loads = Inputs.Values.Select((prepare, i) => prepare(_nodes[i % _nodes.Length], 1)).ToList();
        Survive("all at once", () => Task.WaitAll([.. loads.Select(OnThread)]));
    }

    [Theory(Explicit = true)]
    [MemberData(nameof(Names))]
    public void Tenfold(string input) => Survive(input, Inputs[input](_nodes[0], 10));

    private static Action Appends(NodeProcess node, int scale)
    {
        Run(node, 1, static _ => ["JSON.SET", "chat", "$", "[]"]);
        return () => Repeat(scale, () => Run(node, 4000, static _ => ["JSON.ARRAPPEND", "chat", "$", $"\"{new string('m', 200)}\""]));
    }

    private static Action Counter(NodeProcess node, int scale)
    {
        Run(node, 1, static _ => ["FT.CREATE", "articles", "PREFIX", 1, "a:", "SCHEMA", "body", "TEXT"]);
        Run(node, 1, _ => ["HSET", "a:1", "body", Words(0, 14_000 * scale)]);
        return () => Run(node, 1000 * scale, static _ => ["HINCRBY", "a:1", "views", 1]);
    }

    private static Action ManyIndexes(NodeProcess node, int scale)
    {
        Run(node, 1000, static i => ["FT.CREATE", $"tenant{i}", "PREFIX", 1, $"tenant{i}:", "SCHEMA", "name", "TAG"]);
        return () => Repeat(scale, () => Run(node, 20_000, static i => ["SET", $"key{i}", "v"]));
    }

    private static Action BlockedReaders(NodeProcess node, int scale) => () =>
    {
        var readers = Enumerable.Range(0, 9900).Select(_ => node.Connect(Patience)).ToList();
        using var writer = node.Connect(Patience);
        Repeat(scale, () =>
        {
            foreach (var reader in readers)
            {
                reader.Send("XREAD", "BLOCK", 0, "STREAMS", "news", "$");
                reader.Flush();
            }

            Assert.True(SpinWait.SpinUntil(() => NumberOf(writer.Call("INFO", "clients").Text, "blocked_clients") == readers.Count, Patience));
            _ = writer.Call("XADD", "news", "*", "text", new string('n', 1000));
            readers.ForEach(static reader => Assert.Equal(1, reader.Read().Count));
        });
        readers.ForEach(static reader => reader.Dispose());
    };

    private static Action LongDocuments(NodeProcess node, int scale)
    {
        Run(node, 1, static _ => ["JSON.SET", "long", "$", $"[{string.Join(',', Enumerable.Repeat("""{"id":12345,"tags":["a","b"],"n":1}""", 300_000))}]"]);
        return () => WithClients(node, 8 * scale, static client => Assert.Empty(Pipeline(client, [["JSON.GET", "long", "INDENT", " ", "NEWLINE", "\n"]])));
    }

    private static Action SlowQueries(NodeProcess node, int scale)
    {
        Run(node, 1, static _ => ["FT.CREATE", "words", "PREFIX", 1, "w:", "SCHEMA", "body", "TEXT"]);
        Run(node, 2000, static i => ["HSET", $"w:{i}", "body", Words(i * 25, 25)]);
        return () => WithClients(node, 8 * scale, static client =>
        {
            Assert.Empty(Pipeline(client, [Query(terms: 10)]));
            client.Send(Query(terms: 5000));
            client.Flush();
        });

        static RespArgument[] Query(int terms) => ["FT.SEARCH", "words", string.Join('|', Enumerable.Range(0, terms).Select(static i => $"%%%xyzq{i}%%%")), "DIALECT", 2];
    }

    private static Action Cursor(NodeProcess node, int scale)
    {
        Run(node, 1, static _ => ["FT.CREATE", "pages", "PREFIX", 1, "p:", "SCHEMA", "n", "NUMERIC"]);
        for (var part = 0; part < 5 * scale; part++)
        {
            Run(node, 2000, i => ["HSET", $"p:{part}:{i}", "n", i, "body", new byte[4096]]);
        }

        return () => WithClients(node, 1, client =>
        {
            var page = client.Call("FT.AGGREGATE", "pages", "*", "LOAD", "*", "WITHCURSOR", "COUNT", 100);
            var rows = page[0].Count - 1;
            while (page[1].Integer != 0)
            {
                page = client.Call("FT.CURSOR", "READ", "pages", page[1].Integer);
                rows += page[0].Count - 1;
            }

            Assert.Equal(10_000 * scale, rows);
        });
    }

    private static Action Ranges(NodeProcess node, int scale)
    {
        const string Script = "redis.call('SET', 'ran', 1) for i = 1, ARGV[1] do redis.call('ZRANGEBYSCORE', 'board', 0, 1) end";
        Run(node, 1, static _ => ["ZADD", "board", 1, "short", 2, new byte[1 << 20]]);
        return () => Run(node, scale, _ => ["EVAL", Script, 0, 1000 * scale]);
    }

    private static string Words(int first, int count) => string.Join(' ', Enumerable.Range(first, count).Select(static i => $"w{i % 50_000:d5}"));

    private static void Run(NodeProcess node, int count, Func<int, RespArgument[]> command) =>
        WithClients(node, 1, client => Assert.Empty(Pipeline(client, Enumerable.Range(0, count).Select(command))));

    private static void Repeat(int times, Action run)
    {
        var clock = Stopwatch.StartNew();
        for (var i = 0; i < times && clock.Elapsed < InputTimeMax; i++)
        {
            run();
        }
    }

    private void Survive(string name, Action load)
    {
        var clock = Stopwatch.StartNew();
        try
        {
            var bystander = Bystander.Beside(_nodes, load);
            Console.WriteLine($"{name}: {clock.ElapsedMilliseconds} ms, {bystander}");
            Assert.InRange(bystander.PeakBytes, 0, MemoryBytes);
        }
        finally
        {
            Assert.All(_nodes, static node => Assert.False(node.Process.HasExited, node.ErrorText));
        }

        for (var i = 0; i < _nodes.Length; i++)
        {
            _nodes[i].Dispose();
            _nodes[i] = NodeProcess.Spawn(_nodes[i].Options, _nodes[i].Port);
            _nodes[i].WaitUntilReady(Patience);
            Assert.True(SpinWait.SpinUntil(() => TakesWrites(_nodes[i]), Patience), _nodes[i].ErrorText);
        }
    }

    private static bool TakesWrites(NodeProcess node)
    {
        using var client = node.Connect(Patience);
        return client.Text("SET", "restarted", 1) == "+OK";
    }
}
