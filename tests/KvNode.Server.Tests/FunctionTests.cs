using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Tools;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Libraries of functions as replicated state. The replies are compared with Redis in the conformance suite.</summary>
public sealed class FunctionTests
{
    private const string Counter = "#!lua name=counters\nredis.register_function('add', function(keys, args) return redis.call('INCRBY', keys[1], args[1]) end)";

    [Fact]
    public void ASnapshotBringsTheLibraries()
    {
        using var directory = new TempDirectory("functions");
        using var source = new MachineNode(directory.Sub("source"));
        using var target = new MachineNode(directory.Sub("target"));
        Assert.Equal("$8\r\ncounters\r\n", Apply(source, 1, "FUNCTION", "LOAD", Counter));
        target.Install(source);
        Assert.Equal(":5\r\n", Apply(target, 2, "FCALL", "Add", "1", "k", "5"));
        Assert.StartsWith("-ERR Library 'counters' already exists", Apply(target, 3, "FUNCTION", "LOAD", Counter), StringComparison.Ordinal);
    }

    [Fact]
    public void ASnapshotAsCommandsLoadsScriptsAndLibraries()
    {
        using var directory = new TempDirectory("functions");
        using var node = new MachineNode(directory.Sub("node"));
        _ = Apply(node, 1, "FUNCTION", "LOAD", Counter);
        _ = Apply(node, 2, "EVAL", "return 1", "0");
        using var snapshot = node.Machine.OpenSnapshot();
        using var file = new MemoryStream();
        var piece = new byte[4000];
        for (int count; (count = snapshot.Read(piece)) > 0;)
        {
            file.Write(piece, 0, count);
        }

        file.Position = 0;
        using var commands = new MemoryStream();
        Assert.Equal(0, ParseSnapshot.Run(file, commands, TextWriter.Null));
        string[][] expected = [["FUNCTION", "LOAD", "REPLACE", Counter], ["SCRIPT", "LOAD", "return 1"]];
        Assert.Equal(
            string.Concat(expected.Select(static words => Wire.Text(Wire.Encode([.. words.Select(Wire.Bytes)]).Raw))), Wire.Text(ExportedCommands.OfData(commands.ToArray())));
    }

    /// <summary>A node that has the library compiled, and one that has just started, must come to the same result.</summary>
    [Fact]
    public void ALibraryThatIsLoadedStaysSoWhenTheLimitsSink()
    {
        const string Heavy = "#!lua name=heavy\nfor i = 1, 100000 do end redis.register_function('one', function() return 1 end)";
        using var directory = new TempDirectory("functions");
        using (var node = new MachineNode(directory.Sub("node")))
        {
            Assert.Equal("$5\r\nheavy\r\n", Apply(node, 1, "FUNCTION", "LOAD", Heavy));
            Assert.Equal(":1\r\n", Apply(node, 2, "FCALL", "one", "0"));
            Assert.Equal("+OK\r\n", Apply(node, 3, "CONFIG", "SET", "script-steps", "5000"));
            Assert.StartsWith("-ERR script used more", Apply(node, 4, "FCALL", "one", "0"), StringComparison.Ordinal);
            Assert.StartsWith("-ERR Error registering functions", Apply(node, 5, "FUNCTION", "LOAD", "REPLACE", Heavy), StringComparison.Ordinal);
        }

        using var restarted = new MachineNode(directory.Sub("node"));
        Assert.StartsWith("-ERR script used more", Apply(restarted, 6, "FCALL", "one", "0"), StringComparison.Ordinal);
        Assert.Equal("+OK\r\n", Apply(restarted, 7, "CONFIG", "SET", "script-steps", "5000000"));
        Assert.Equal(":1\r\n", Apply(restarted, 8, "FCALL", "one", "0"));
    }

    /// <summary>Libraries of one payload share the limits of one script, and all libraries together have a size.</summary>
    [Fact]
    public void HostileLibrariesAreRefusedAndLeaveNothingBehind()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        var body = new string('-', (1 << 20) - 200);
        var refused = 0;
        for (var i = 0; i < 10 && refused == 0; i++)
        {
            var reply = client.Ask("FUNCTION", "LOAD", $"#!lua name=l{i}\n--{body}\nredis.register_function('f{i}', function() end)");
            refused = reply.StartsWith('$') ? 0 : i;
            Assert.StartsWith(refused == 0 ? "$2\r\n" : "-ERR all libraries of functions together have at most", reply, StringComparison.Ordinal);
        }

        Assert.Equal(7, refused);
        Assert.Equal("-ERR Function not found\r\n", client.Ask("FCALL", $"f{refused}", "0"));
        Assert.Contains($"libraries_count\r\n:{refused}\r\n", client.Ask("FUNCTION", "STATS"), StringComparison.Ordinal);
        Assert.Equal("+OK\r\n", client.Ask("FUNCTION", "FLUSH"));
        Assert.StartsWith("-ERR the name of a library", client.Ask("FUNCTION", "LOAD", Counter.Replace("add", new string('a', 2000), StringComparison.Ordinal)), StringComparison.Ordinal);
        Assert.StartsWith("-ERR Error registering functions", client.Ask("FUNCTION", "LOAD", Counter + " while true do end"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR script used more", client.Ask("EVAL", "while true do end", "0"), StringComparison.Ordinal);
        Assert.Contains("libraries_count\r\n:0\r\n", client.Ask("FUNCTION", "STATS"), StringComparison.Ordinal);
        Assert.Equal("$8\r\ncounters\r\n", client.Ask("FUNCTION", "LOAD", Counter));
    }

    private static string Apply(MachineNode node, ulong index, params string[] words)
    {
        var (raw, ranges) = Wire.Encode([.. words.Select(Wire.Bytes)]);
        var args = new CommandArgs(raw, ranges);
        using var reply = new RespWriter();
        Assert.True(CommandTable.Default.TryFindRow(args, out var row));
        var view = node.Store.BeginBatch();
        view.AdvanceClock((long)index);
        view.BeginCommand();
        var cx = new WriteContext(args, view, reply) { Channels = new(), State = node.State };
        ((WriteCommand)row).Run(ref cx);
        node.Store.Publish(index, 1, (long)index);
        return Wire.Text(reply.Written);
    }
}
