using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage.Tests;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A node keeps compiled scripts, and the memory of its last call. No reply may depend on them.</summary>
/// <remarks>It runs alone, because its counts of allocations depend on pools that all tests share.</remarks>
[Collection(nameof(WholeProcess))]
public sealed class ScriptReuseTests
{
    [Fact]
    public void EachCallHasItsOwnKeysAndArguments()
    {
        using var node = new CommandRunner();
        foreach (var (keys, line) in ((int, string)[])[(1, "a b c"), (2, "d e f"), (0, "gg"), (1, "hh i"), (0, ""), (20, string.Join(' ', Enumerable.Range(0, 40))), (1, "j k")])
        {
            var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            var expected = string.Join(',', words[..keys]) + ';' + string.Join(',', words[keys..]);
            Assert.Equal($"${expected.Length}\r\n{expected}\r\n", Run(node, ["EVAL", "return table.concat(KEYS, ',') .. ';' .. table.concat(ARGV, ',')", $"{keys}", .. words]));
        }
    }

    /// <summary>Of two equal long strings, chance decides which one takes the other's array.</summary>
    [Fact]
    public void NoCallChangesAConstantThatHasMetALongArgument()
    {
        using var node = new CommandRunner();
        for (var i = 10; i < 40; i++)
        {
            var text = new string('c', Script.BorrowedBytesMax) + i;
            var script = $"local constant = '{text}' local same = ARGV[1] == constant return constant";
            Assert.Equal(Run(node, "EVAL", script, "0", text), Run(node, "EVAL", script, "0", new string('x', text.Length)));
        }
    }

    [Fact]
    public void TheStoreDecidesWhetherACompiledScriptExists()
    {
        using var node = new CommandRunner();
        var name = Run(node, "SCRIPT", "LOAD", "return 7")[5..^2];
        Assert.All([name, name.ToUpperInvariant()], digits => Assert.Equal(":7\r\n", Run(node, "EVALSHA", digits, "0")));
        Assert.Equal("+OK\r\n", node.Run("SCRIPT FLUSH"));
        Assert.All([name, name.ToUpperInvariant()], digits => Assert.StartsWith("-NOSCRIPT ", Run(node, "EVALSHA", digits, "0"), StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("return redis.call('GET', 'a')")]
    [InlineData("return redis.call('SCAN', 0, 'COUNT', 1)")]
    public void CursorsDoNotDependOnEarlierScripts(string earlier)
    {
        Assert.Equal(CursorAfter(restarts: true), CursorAfter(restarts: false));

        string CursorAfter(bool restarts)
        {
            using var keyspace = new TestKeyspace();
            var state = new ClusterState(CommandTable.Default);
            _ = Apply(keyspace, state, "MSET", "a", "1", "b", "2", "c", "3");
            _ = Apply(keyspace, state, "EVAL", earlier, "0");
            var cursor = Apply(keyspace, restarts ? new ClusterState(CommandTable.Default) : state, "EVAL", "return redis.call('SCAN', 0, 'COUNT', 1)[1]", "0");
            Assert.Matches(@"^\$\d+\r\n[1-9]", cursor);

            // The revision shows how many cursors the script has stored.
            keyspace.Write(view => cursor += view.Revision);
            return cursor;
        }
    }

    [Theory]
    [InlineData("local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return n")]
    [InlineData("return redis.call('EXISTS', KEYS[1])")]
    public void ACallByNameAllocatesOnlyItsReply(string source)
    {
        const int Calls = 100;
        const int BytesMax = (32 + 12) * Calls;
        using var keyspace = new TestKeyspace();
        using var reply = new RespWriter();
        var (state, channels) = (new ClusterState(CommandTable.Default), new Channels());
        _ = Apply(keyspace, state, "EVAL", source, "1", "k", "60000");
        var (raw, ranges) = Wire.Encode([.. ((string[])["EVALSHA", Script.NameOf(Wire.Bytes(source)), "1", "k", "60000"]).Select(Wire.Bytes)]);
        Assert.True(CommandTable.Default.TryFindRow(new CommandArgs(raw, ranges), out var row));
        var allocated = 0L;
        keyspace.Write(view => allocated = Allocations.WhenWarm(() =>
        {
            for (var call = 0; call < Calls; call++)
            {
                reply.Reset();
                var cx = new WriteContext(new CommandArgs(raw, ranges), view, reply) { Channels = channels, State = state, Level = ClusterLevel.OfThisProgram };
                ((WriteCommand)row).Run(ref cx);
            }
        }));

        Assert.StartsWith(":", Wire.Text(reply.Written), StringComparison.Ordinal);
        Assert.InRange(allocated, 0, BytesMax);
    }

    private static string Run(CommandRunner node, params string[] words) => node.Run([.. words.Select(Wire.Bytes)]);

    private static string Apply(TestKeyspace keyspace, ClusterState state, params string[] words)
    {
        using var reply = new RespWriter();
        var (raw, ranges) = Wire.Encode([.. words.Select(Wire.Bytes)]);
        Assert.True(CommandTable.Default.TryFindRow(new CommandArgs(raw, ranges), out var row));
        keyspace.Write(view =>
        {
            var cx = new WriteContext(new CommandArgs(raw, ranges), view, reply) { Channels = new Channels(), State = state, Level = ClusterLevel.OfThisProgram };
            ((WriteCommand)row).Run(ref cx);
        });
        return Wire.Text(reply.Written);
    }
}
