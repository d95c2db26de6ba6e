using System.Text;
using KvNode.Commands;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>MULTI, EXEC, DISCARD, WATCH and UNWATCH. Their replies to a client alone are compared with Redis in the conformance
/// suite.</summary>
public sealed class TransactionTests : IDisposable
{
    private readonly LoneNode _node = new();

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ATransactionOfReadsNeedsNoEntryAndShowsOneMoment(bool readsLocally)
    {
        using var node = new LoneNode(readsLocally);
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Ask("MSET", "a", "1", "b", "2"));
        var before = node.Store.AppliedIndex;
        Assert.Equal(
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n$1\r\n1\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n:2\r\n",
            client.Ask(Lines("MULTI", "GET a", "KEYS *", "DBSIZE", "EXEC")));
        Assert.Equal(before, node.Store.AppliedIndex);
    }

    [Theory]
    [InlineData("SET k 2")]
    [InlineData("SET k 1")]
    [InlineData("DEL k")]
    [InlineData("EXPIRE k 100")]
    [InlineData("FLUSHALL")]
    [InlineData("FLUSHDB")]
    [InlineData("PDEL k*")]
    public void AWatchNoticesWhatAnotherClientDoes(string change)
    {
        using var watcher = _node.Connect();
        using var other = _node.Connect();
        Assert.Equal("+OK\r\n+OK\r\n", watcher.Ask(Lines("SET k 1", "WATCH x k")));
        _ = other.Ask(Lines(change));
        Assert.Equal("+OK\r\n+QUEUED\r\n*-1\r\n", watcher.Ask(Lines("MULTI", "SET done 1", "EXEC")));

        // The next transaction watches nothing any more.
        Assert.Equal("+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n", watcher.Ask(Lines("MULTI", "GET done", "EXEC")));
    }

    [Theory]
    [InlineData("GET k")]
    [InlineData("SET other 1")]
    [InlineData("SELECT 1;SET k 1;SELECT 0")]
    [InlineData("SET other 1;DEL other")]
    public void AWatchNoticesNothingElse(string change)
    {
        using var watcher = _node.Connect();
        using var other = _node.Connect();
        Assert.Equal("+OK\r\n+OK\r\n", watcher.Ask(Lines("SET k 1", "WATCH x k")));
        _ = other.Ask(Lines(change.Split(';')));
        Assert.Equal("+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n", watcher.Ask(Lines("MULTI", "SET done 1", "EXEC")));
    }

    [Fact]
    public void CommandsAboutTheConnectionRunInTheirPlace()
    {
        using var client = _node.Connect();
        Assert.EndsWith(
            "*7\r\n+PONG\r\n+OK\r\n+OK\r\n+OK\r\n$1\r\n3\r\n$4\r\nname\r\n*0\r\n",
            client.Ask(Lines("MULTI", "PING", "SET k 0", "SELECT 3", "SET k 3", "GET k", "ECHO name", "KEYS x", "EXEC")),
            StringComparison.Ordinal);
        Assert.Equal("$1\r\n3\r\n+OK\r\n$1\r\n0\r\n", client.Ask(Lines("GET k", "SELECT 0", "GET k")));
    }

    [Fact]
    public void NothingAboutTheConnectionHappensWhenAWatchedKeyHasChanged()
    {
        using var client = _node.Connect();
        Assert.EndsWith(
            "*-1\r\n$-1\r\n", client.Ask(Lines("WATCH k", "SET k 0", "MULTI", "SELECT 3", "CLIENT SETNAME x", "SET k 3", "EXEC", "CLIENT GETNAME")), StringComparison.Ordinal);
        Assert.Equal("$1\r\n0\r\n", client.Ask("GET", "k"));
    }

    /// <summary>However many commands one client sends at once, each transaction is one command of a batch.</summary>
    [Fact]
    public async Task PipelinedTransactionsShareABatch()
    {
        using var client = _node.Connect();
        var before = _node.Store.AppliedIndex;
        _node.HoldBatches();
        var asked = Task.Run(
            () => client.Ask([.. Enumerable.Repeat(Lines("MULTI", "INCR a", "INCR b", "EXEC"), 50), Lines("MGET a b")]),
            TestContext.Current.CancellationToken);
        _node.ReleaseBatches();
        Assert.EndsWith("*2\r\n:50\r\n:50\r\n*2\r\n$2\r\n50\r\n$2\r\n50\r\n", await asked, StringComparison.Ordinal);
        Assert.InRange(_node.Store.AppliedIndex - before, 1ul, 3ul);
    }

    [Fact]
    public void ALongTransactionIsOneEntryAndReadsItsOwnWrites()
    {
        using var client = _node.Connect();
        var sets = Enumerable.Range(0, 30_000).Select(static i => $"SET key{i} value{i}");
        var before = _node.Store.AppliedIndex;
        Assert.EndsWith(
            "+OK\r\n$10\r\nvalue29999\r\n:30000\r\n",
            client.Ask(Lines(["MULTI", .. sets, "GET key29999", "DBSIZE", "EXEC"])),
            StringComparison.Ordinal);
        Assert.Equal(1ul, _node.Store.AppliedIndex - before);
    }

    [Fact]
    public void WhatAClientMayQueueIsBounded()
    {
        using var client = _node.Connect();
        var many = Wire.Encode([Wire.Bytes("EXISTS"), .. Enumerable.Repeat(Wire.Bytes("k"), Limits.TransactionArgumentsMax / 32)]).Raw;
        Assert.Equal(
            $"+OK\r\n{string.Concat(Enumerable.Repeat("+QUEUED\r\n", 31))}-ERR the transaction is longer than the allowed maximum\r\n+QUEUED\r\n" +
            "-EXECABORT Transaction discarded because of previous errors.\r\n+PONG\r\n",
            client.Ask([Lines("MULTI"), .. Enumerable.Repeat(many, 32), Lines("SET k v", "EXEC", "PING")]));
        Assert.Equal("$-1\r\n", client.Ask("GET", "k"));
    }

    [Fact]
    public void WatchedKeysAreBounded()
    {
        using var client = _node.Connect();
        var watches = Enumerable.Range(0, 300)
            .Select(i => Wire.Encode(Wire.Bytes("WATCH"), [.. Wire.Bytes($"{i}"), .. new byte[CommandLimits.KeyBytesMax - 10]]).Raw);
        Assert.EndsWith(
            "-ERR the watched keys are longer together than the allowed maximum\r\n+OK\r\n+OK\r\n",
            client.Ask([.. watches, Lines("UNWATCH", "WATCH k")]),
            StringComparison.Ordinal);
    }

    /// <summary>Applications load their data so. None of these commands goes through what the others have written.</summary>
    [Theory]
    [InlineData("INCR k")]
    [InlineData("RPUSH k #;LTRIM k -100 -1")]
    [InlineData("SADD k #")]
    [InlineData("HSET k # v;HGET k #")]
    [InlineData("ZADD k # m#;ZREMRANGEBYSCORE k -inf (#;ZCARD k;EXPIRE k 60")]
    [InlineData("ZADD k # m#;ZREMRANGEBYRANK k 0 -101")]
    [InlineData("XADD k * field #;XTRIM k MAXLEN 100")]
    [InlineData("LPUSH k #;RPOPLPUSH k k")]
    [InlineData("SETBIT k # 1")]
    [InlineData("PFADD k #")]
    [InlineData("SET k# v;RENAME k# k")]
    public void ATransactionMayWriteManyTimesToOneKey(string repeated)
    {
        using var client = _node.Connect();
        var commands = Enumerable.Range(0, 6000)
            .SelectMany(number => repeated.Replace("#", $"{number}", StringComparison.Ordinal).Split(';')).ToArray();
        Assert.DoesNotContain("-EXECABORT", client.Ask(Lines(["MULTI", .. commands, "EXEC"])), StringComparison.Ordinal);
        Assert.Equal(":1\r\n", client.Ask("EXISTS", "k"));
    }

    /// <summary>The list is not in the store yet, and each LINSERT moves half of it.</summary>
    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void ATransactionMayNotGoThroughItsOwnListTooOften(string list)
    {
        using var client = _node.Connect();
        var push = "RPUSH a " + string.Join(' ', Enumerable.Range(0, 10_000));
        Assert.Equal("+OK\r\n", client.Ask("CONFIG", "SET", "work-budget", "100"));
        var inserts = Enumerable.Repeat($"LINSERT {list} BEFORE 5000 x", 1000);
        var answer = client.Ask(Lines(["MULTI", push, .. list == "b" ? ["RENAME a b"] : Array.Empty<string>(), .. inserts, "EXEC"]));
        Assert.Contains("-EXECABORT", answer, StringComparison.Ordinal);
    }

    [Fact]
    public void TheEndOfEachReplyIsFound()
    {
        foreach (var protocol in (int[])[2, 3])
        {
            using var writer = new RespWriter(protocol);
            var ends = new List<int>();
            foreach (var write in (Action<RespWriter>[])
                [
                    static reply => reply.Ok(), static reply => reply.Error("ERR *2"u8), static reply => reply.Integer(-5),
                    static reply => reply.Bulk("a\r\nb"u8), static reply => reply.Bulk([]), static reply => reply.Null(),
                    static reply => reply.NullArray(), static reply => reply.ArrayHeader(0), static reply => reply.VerbatimText("x\n"u8),
                    static reply =>
                    {
                        reply.MapHeader(1);
                        reply.Bulk("*9"u8);
                        reply.SetHeader(2);
                        reply.ArrayHeader(1);
                        reply.Null();
                        reply.Integer(1);
                    },
                ])
            {
                write(writer);
                ends.Add(writer.Length);
            }

            var at = 0;
            foreach (var end in ends)
            {
                at += ReplyReader.LengthOfFirst(writer.Written[at..]);
                Assert.Equal(end, at);
            }
        }
    }

    private static byte[] Lines(params IEnumerable<string> commands) =>
        Encoding.ASCII.GetBytes(string.Concat(commands.Select(static command => command + "\r\n")));
}
