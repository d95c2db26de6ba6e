using System.Globalization;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Many slow reads at a node of 256 MiB. A soak run has ten times as many.</summary>
public sealed class SlowReadBoundTests : IDisposable
{
    private const int MemoryMiB = 256;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);
    private static readonly int Times = Soak.IsOn ? 10 : 1;

    private readonly TempDirectory _directory = new("reads");
    private readonly List<RespClient> _readers = [];
    private readonly NodeProcess _node;
    private readonly RespClient _client;

    public SlowReadBoundTests()
    {
        _node = NodeProcess.Start(new NodeOptions { DataDirectory = _directory.Sub("data") }.WithMemory(MemoryMiB));
        _client = _node.Connect(Patience);
        Assert.Equal("+OK", _client.Text("FT.CREATE", "i", "SCHEMA", "t", "TAG"));
    }

    public void Dispose()
    {
        _readers.ForEach(static reader => reader.Dispose());
        _client.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void ManyFormattedDocumentsFitInTheMemory()
    {
        const int Elements = 100_000;
        Assert.Equal("+OK", _client.Text("JSON.SET", "j", "$", $"[{string.Join(',', Enumerable.Repeat($"\"{new string('x', 101)}\"", Elements))}]"));
        Send(16 * Times, "JSON.GET", "j", "INDENT", "____");
        var replies = _readers.ConvertAll(static reader => Task.Factory.StartNew(() => reader.Read().Bytes!.Length, TaskCreationOptions.LongRunning));
        while (!replies.TrueForAll(static reply => reply.IsCompleted))
        {
            RequireWithinMemory();
            Thread.Sleep(2);
        }

        Assert.All(replies, static reply => Assert.Equal((108 * Elements) + 1, reply.Result));
    }

    [Fact]
    public void AHalfClosedClientGetsItsReply()
    {
        SendEndlessQueries(clients: 1, timeoutMs: 3000);

        // A node that has just started drops the commands of a connection that has ended.
        _ = SpinWait.SpinUntil(() => _readers[0].Socket.Available > 0 || NumberIn(_client.Call("INFO", "clients").Text, "slow_reads_running") > 0, Patience);
        _readers[0].Socket.Shutdown(SocketShutdown.Send);
        Assert.Matches("^-.*(?i:timeout)", _readers[0].Read().ToString());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void EndlessQueriesStarveNobodyAndEndWithTheirClients(bool areKilled)
    {
        SendEndlessQueries(10 * Times, timeoutMs: 0);
        WaitForReads((running, waiting) => running <= 8 && running + waiting == _readers.Count);
        Assert.Equal((":1", ":1", "+OK"), (_client.Text("DBSIZE"), _client.Text("EVAL_RO", "return 1", "0"), _client.Text("SET", "k", "v")));
        Assert.Equal(":2", _client.Text("EVAL_RO", "for i = 1, 300000 do end return 2", "0"));
        if (areKilled)
        {
            _ = _client.Call("CLIENT", "KILL", "TYPE", "normal");
        }
        else
        {
            _readers.ForEach(static reader => reader.Dispose());
        }

        WaitForReads(static (running, waiting) => running + waiting == 0);
    }

    [Fact]
    public void ACursorPagesThroughMoreThanAQueryMayHold()
    {
        var (documents, body) = (10_000 * Times, new string('b', 4096));
        for (var first = 0; first < documents; first += 500)
        {
            Assert.Equal(":1", _client.Text("EVAL", $"for i = {first}, {first + 499} do redis.call('HSET', i, 'body', ARGV[1] .. i) end return 1", "0", body));
        }

        var page = _client.Call("FT.AGGREGATE", "i", "*", "LOAD", "*", "WITHCURSOR", "COUNT", "100", "TIMEOUT", "0");
        Assert.Equal(":1", _client.Text("DEL", $"{documents - 1}"));
        for (var seen = 0; seen < documents; seen += 100)
        {
            page = seen == 0 ? page : _client.Call("FT.CURSOR", "READ", "i", page[1].ToString()[1..]);
            Assert.Equal(101, page[0].Count);
            Assert.All(Enumerable.Range(0, 100), i => Assert.Equal($"{body}{seen + i}", page[0][i + 1][1].Text));
            RequireWithinMemory();
        }

        Assert.Equal(":0", page[1].ToString());
    }

    private static long NumberIn(string text, string name) =>
        long.Parse(text.Split($"\n{name}:")[1].Split('\r')[0], CultureInfo.InvariantCulture);

    private void RequireWithinMemory() => Assert.InRange(_node.Process.PrivateMemoryBytes >> 20, 1, MemoryMiB);

    private void WaitForReads(Func<long, long, bool> condition) => Assert.True(SpinWait.SpinUntil(
        () => _client.Call("INFO", "clients").Text is var info && condition(NumberIn(info, "slow_reads_running"), NumberIn(info, "slow_reads_waiting")), Patience));

    private void SendEndlessQueries(int clients, int timeoutMs)
    {
        // The row joins one group 2^60 times.
        _ = _client.Call("HSET", "a", "t", "a,a");
        Send(clients, ["FT.AGGREGATE", "i", "*", "APPLY", "split(@t)", "AS", "s", "GROUPBY", "60", .. Enumerable.Repeat("@s", 60), "TIMEOUT", timeoutMs]);
    }

    private void Send(int clients, params RespArgument[] command)
    {
        _readers.AddRange(Enumerable.Range(0, clients).Select(_ => _node.Connect(Patience)));
        foreach (var reader in _readers)
        {
            reader.Send(command);
            reader.Flush();
        }
    }
}
