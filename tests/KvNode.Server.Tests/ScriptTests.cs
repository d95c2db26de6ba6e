using System.Buffers.Binary;
using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using KvNode.Storage;
using KvNode.Transfer.Codis;
using KvNode.Transfer.Mirrors;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The server's additions to the interpreter: budgets, and the sources that all nodes keep. The replies are compared with
/// Redis in the conformance suite.</summary>
public sealed class ScriptTests
{
    private const string Endless = "local s = 'x' while true do s = s .. s end";

    [Fact]
    public void AScriptBeyondItsBudgetLeavesNothingBehind()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.StartsWith("-ERR ", client.Ask("EVAL", $"redis.call('SET', 'a', '1') redis.call('HSET', 'h', 'f', '1') {Endless}", "0"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR ", client.Ask("EVAL", $"redis.call('FLUSHALL') {Endless}", "0"), StringComparison.Ordinal);
        Assert.Equal(":0\r\n", client.Ask("EXISTS", "a", "h"));
        Assert.Equal(":3\r\n", client.Ask("EVAL", "redis.call('SET', 'a', '2') return redis.call('INCR', 'a')", "0"));
    }

    /// <summary>These commands trust their arguments. A wrong one ends every node, and again at each start.</summary>
    [Fact]
    public void NoScriptReachesACommandOfNodes()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        CommandSpec[] rows =
        [
            .. SlotLogCommands.Table, .. MirrorLogCommands.Table, .. RedisMirrorCommands.Table, .. ReplicaLogCommands.Table, .. SourceCommands.OfNodes,
            .. EvictionCommands.OfNodes, .. RunAsCommands.Table,
        ];
        foreach (var row in rows)
        {
            string[] words = [row.Name, .. Enumerable.Repeat("99999", Math.Abs(row.Arity) - 1)];
            foreach (var script in (string[])["EVAL", "EVAL_RO"])
            {
                Assert.StartsWith(
                    "-ERR Unknown Redis command called from script", client.Ask([script, "return redis.call(unpack(ARGV))", "0", .. words]), StringComparison.Ordinal);
                Assert.Contains("Invalid command", client.Ask([script, "return redis.acl_check_cmd(unpack(ARGV))", "0", .. words]), StringComparison.OrdinalIgnoreCase);
            }
        }
    }

    /// <summary>Scripts ask whether they may run a command, without its arguments.</summary>
    [Fact]
    public void ARightCanBeAskedForWithoutArguments()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Ask("ACL", "SETUSER", "guest", "on", "nopass", "~mine:*", "+@all", "-config"));
        Assert.Equal("+OK\r\n", client.Ask("AUTH", "guest", "x"));
        foreach (var row in CommandTable.Default.Rows)
        {
            Assert.Equal(
                row.Name == "CONFIG" ? "$-1\r\n" : ":1\r\n", client.Ask("EVAL", "return redis.acl_check_cmd(unpack(ARGV))", "0", row.Name));
        }
    }

    [Fact]
    public void AScriptOfLevel1CannotGoThroughMoreThanAWriteMay()
    {
        using var node = new LoneNode { Level = 1 };
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Ask(Wire.Encode(Wire.Bytes("SET"), Wire.Bytes("k"), new byte[8 << 20]).Raw));
        Assert.StartsWith(
            "-ERR the commands of a script may go through 134217728 bytes of values",
            client.Ask("EVAL", "for i = 1, 1000000 do redis.call('APPEND', KEYS[1], 'x') end", "1", "k"),
            StringComparison.Ordinal);
    }

    /// <summary>These look at many items for a short reply.</summary>
    [Theory]
    [InlineData("'MEMORY', 'USAGE', 'h', 'SAMPLES', '0'")]
    [InlineData("'OBJECT', 'ENCODING', 'h'")]
    public void AScriptPaysForTheItemsThatItsCommandsLookAt(string command)
    {
        using var node = new CommandRunner();
        Assert.Equal("+OK\r\n", node.Run("CONFIG SET work-budget 20"));
        var source = $"for i = 1, 500 do redis.call('HSET', 'h', i, i) end while true do redis.call({command}) end";
        Assert.StartsWith("-ERR 'eval' needs more work", node.Run([.. new[] { "EVAL", source, "0" }.Select(Wire.Bytes)]), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(ClusterLevel.Second - 1, "-ERR script used more than its budget of memory")]
    [InlineData(ClusterLevel.Second, ":44000")]
    public void GarbageCountsAtTheFirstLevelOnly(int level, string reply)
    {
        using var node = new CommandRunner { Level = level };
        var source = "local s = '' for i = 1, 4000 do s = s .. 'abcdefghij,' end return #s"u8.ToArray();
        Assert.StartsWith(reply, node.Run("EVAL"u8.ToArray(), source, "0"u8.ToArray()), StringComparison.Ordinal);
    }

    /// <summary>Every node would gather the whole reply, to end the script then.</summary>
    [Fact]
    public void NoReplyIsLongerThanTheMemoryOfTheScript()
    {
        using var node = new CommandRunner();
        Assert.Equal("+OK\r\n", node.Run([.. new[] { "CONFIG", "SET", "script-memory", "100000" }.Select(Wire.Bytes)]));
        for (var i = 0; i < 40; i++)
        {
            _ = node.Run("RPUSH"u8.ToArray(), "l"u8.ToArray(), new byte[1_000_000]);
        }

        var allocated = Testing.Allocations.OfThread;
        Assert.StartsWith(
            "-ERR script used more than its budget of memory",
            node.Run([.. new[] { "EVAL", "return #redis.call('LRANGE', 'l', 0, -1)", "0" }.Select(Wire.Bytes)]),
            StringComparison.Ordinal);
        Assert.InRange(Testing.Allocations.OfThread - allocated, 0, 20_000_000);
    }

    /// <summary>Nobody knows how long a script takes before it has run, however short it is and however short the last ones were.</summary>
    [Theory]
    [InlineData(false, "SET k 1")]
    [InlineData(false, "MULTI|INCR k|EXEC")]
    [InlineData(true, "EVAL return 0")]
    [InlineData(true, "EVAL return 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20")]
    [InlineData(true, "EVALSHA 06b2b9ae8a5ab9bc3e6aa2ab0f0ba1aa2ff0ba5c 0")]
    [InlineData(true, "SCRIPT LOAD return")]
    [InlineData(true, "FCALL f 0")]
    [InlineData(true, "FUNCTION LOAD x")]
    [InlineData(true, "MULTI|INCR k|FCALL f 0|EXEC")]
    [InlineData(true, "MULTI|EVAL return 0|SELECT 1|EXEC")]
    public void TheThreadThatServesClientsAppliesNoScript(bool isLong, string commands)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        _ = client.Ask([.. commands.Split('|').Select(static command => Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]).Raw)]);
        Assert.Equal(isLong, node.IsLastEntryLong);
    }

    /// <summary>Nothing else runs before a transaction has ended, so its scripts take no longer together than one alone.</summary>
    [Fact]
    public void TheScriptsOfATransactionShareOneBudget()
    {
        const string Half = "for i = 1, 3e7 do end return 1";
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal(":1\r\n", client.Ask("EVAL", Half, "0"));
        Assert.Equal(":1\r\n", client.Ask("EVAL", Half, "0"));
        byte[][] script = [.. new[] { "EVAL", Half, "0" }.Select(Wire.Bytes)];
        var reply = client.Ask(Wire.Encode(Wire.Bytes("MULTI")).Raw, Wire.Encode(script).Raw, Wire.Encode(script).Raw, Wire.Encode(Wire.Bytes("EXEC")).Raw);
        Assert.Contains("*2\r\n:1\r\n-ERR script used more than its budget of steps", reply, StringComparison.Ordinal);
        Assert.Equal(":1\r\n", client.Ask("EVAL", Half, "0"));
        var libraries = new[] { "a", "b" }.Select(static name => Wire.Encode([.. new[]
        {
            "FUNCTION", "LOAD", $"#!lua name={name}\nfor i = 1, 3e7 do end redis.register_function('{name}', function() end)",
        }.Select(Wire.Bytes)]).Raw).ToArray();
        reply = client.Ask(Wire.Encode(Wire.Bytes("MULTI")).Raw, libraries[0], libraries[1], Wire.Encode(Wire.Bytes("EXEC")).Raw);
        Assert.Contains("*2\r\n$1\r\na\r\n-ERR Error registering functions: ERR script used more", reply, StringComparison.Ordinal);
    }

    /// <summary>A node may have to compile each source, and others not. All refuse the same.</summary>
    [Fact]
    public void TheSourcesOfATransactionAreBounded()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        var sources = Enumerable.Range(0, 3).Select(static i => $"return {i} --{new string('-', 900_000)}").ToArray();
        var shas = sources.Select(source => client.Ask("SCRIPT", "LOAD", source)[5..45]).ToArray();
        var calls = shas.Concat(shas).Select(static sha => Wire.Encode([.. new[] { "EVALSHA", sha, "0" }.Select(Wire.Bytes)]).Raw);
        var reply = client.Ask([Wire.Encode(Wire.Bytes("MULTI")).Raw, .. calls, Wire.Encode(Wire.Bytes("EXEC")).Raw]);
        const string Refusal = "-ERR the scripts of a transaction have at most 2097152 bytes together\r\n";
        Assert.EndsWith($"*6\r\n:0\r\n:1\r\n{Refusal}:0\r\n:1\r\n{Refusal}", reply, StringComparison.Ordinal);
        Assert.Equal(":2\r\n", client.Ask("EVALSHA", shas[2], "0"));
    }

    /// <summary>To load a library again takes as long as its first time, and a node that has just started must do that.</summary>
    [Fact]
    public void ATransactionWithoutStepsLoadsNoLibrary()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal("$1\r\na\r\n", client.Ask("FUNCTION", "LOAD", "#!lua name=a\nredis.register_function('a', function() return 1 end)"));
        string[][] commands = [["MULTI"], ["EVAL", "while true do end", "0"], ["FCALL", "a", "0"], ["EXEC"]];
        Assert.EndsWith(
            "-ERR script used more than its budget of steps (the setting script-steps)\r\n",
            client.Ask([.. commands.Select(static words => Wire.Encode([.. words.Select(Wire.Bytes)]).Raw)]),
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("return redis.call('xread', 'block', 0, 'streams', 's', '$')", "xread")]
    [InlineData("return redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 's', '>')", "XREADGROUP")]
    public void AtLevel1AScriptMayNotAskToWait(string source, string name)
    {
        using var node = new LoneNode { Level = 1 };
        using var client = node.Connect();
        Assert.StartsWith(
            $"-ERR {name} command is not allowed with BLOCK option from scripts", client.Ask("EVAL", source, "0"), StringComparison.Ordinal);
    }

    /// <summary>A script may store what it has drawn.</summary>
    [Theory]
    [InlineData("redis.call('SRANDMEMBER', 's', -9)")]
    [InlineData("redis.call('HRANDFIELD', 'h', -9)")]
    [InlineData("redis.call('ZRANDMEMBER', 'z', -9)")]
    [InlineData("{math.random(1e9), math.random(1e9)}")]
    public void ScriptsDrawTheSameAtEveryNode(string draw)
    {
        const string Fill = "for i = 1, 50 do redis.call('SADD', 's', i) redis.call('HSET', 'h', i, i) redis.call('ZADD', 'z', i, i) end";
        using CommandRunner one = new(), other = new();
        Assert.Equal(Run(one, Fill), Run(other, Fill));
        var script = $"local first = {draw} return {{first, {draw}}}";
        var drawn = Run(one, script);
        Assert.Equal(drawn, Run(other, script));
        Assert.NotEqual(drawn, Run(one, script));
        Assert.False(JsonNode.DeepEquals(Wire.ToJson(drawn)[0], Wire.ToJson(drawn)[1]));

        static string Run(CommandRunner node, string source) => node.Run([.. new[] { "EVAL", source, "0" }.Select(Wire.Bytes)]);
    }

    [Fact]
    public void AScriptThatIsKnownToReadNeedsNoLogEntry()
    {
        const string Reader = "#!lua flags=no-writes\nreturn redis.call('GET', KEYS[1])";
        using var node = new LoneNode();
        using var client = node.Connect();
        var name = Script.NameOf(Wire.Bytes(Reader));
        Assert.StartsWith("-NOSCRIPT", client.Ask("EVALSHA", name, "1", "k"), StringComparison.Ordinal);
        Assert.Equal("$-1\r\n", client.Ask("EVAL", Reader, "1", "k"));
        Assert.Equal("+OK\r\n", client.Ask("SET", "k", "v"));
        node.HoldBatches();
        Assert.Equal("$1\r\nv\r\n", client.Ask("EVAL", Reader, "1", "k"));
        Assert.Equal("$1\r\nv\r\n", client.Ask("EVALSHA", name.ToUpperInvariant(), "1", "k"));
        Assert.StartsWith("-ERR Number of keys", client.Ask("EVALSHA", name, "1"), StringComparison.Ordinal);
        node.ReleaseBatches();

        // Without the source at all nodes, EVAL must bring it again.
        Assert.Equal("+OK\r\n", client.Ask("SCRIPT", "FLUSH"));
        Assert.StartsWith("-NOSCRIPT", client.Ask("EVALSHA", name, "1", "k"), StringComparison.Ordinal);
        Assert.Equal("$1\r\nv\r\n", client.Ask("EVAL", Reader, "1", "k"));
        Assert.Equal("$1\r\nv\r\n", client.Ask("EVALSHA", name, "1", "k"));
    }

    [Fact]
    public void ScriptsThatEvalBroughtGoInTheirOrderAndLoadedOnesStay()
    {
        using var keyspace = new TestKeyspace();
        var loaded = NameOf(0);
        var padding = new byte[CommandLimits.ScriptBytesMax - 1];
        var scripts = (int)(CommandLimits.EvaluatedScriptsBytesMax / CommandLimits.ScriptBytesMax) + 3;
        for (var i = 0; i <= scripts; i++)
        {
            keyspace.Write(view =>
            {
                ScriptStore.Add(view, NameOf(i), padding, isLoaded: i == 0);
                ScriptStore.Add(view, loaded, padding, isLoaded: false);
            });
        }

        using (var view = keyspace.Store.OpenView())
        {
            var found = Enumerable.Range(0, scripts + 1).Select(i => IsStored(view, NameOf(i))).ToArray();
            Assert.True(found[0]);
            var kept = Array.IndexOf(found, true, 1);
            Assert.InRange(kept, 3, 6);
            Assert.All(found[kept..], Assert.True);
            Assert.Equal(0, view.Count);

            // The next search for the oldest one passes none of those that are gone.
            view.Database = KeyspaceView.SystemDatabase;
            using var order = view.Scan(new KeyRange { Start = "q"u8 });
            Assert.True(order.MoveNext());
            Assert.True(view.TryGetRecord("b"u8, out var totals));
            Assert.Equal(BinaryPrimitives.ReadInt64BigEndian(order.Key[1..]) - 1, BinaryPrimitives.ReadInt64BigEndian(totals[8..]));
        }

        keyspace.Write(ScriptStore.Clear);
        using var empty = keyspace.Store.OpenView();
        Assert.False(IsStored(empty, loaded));
        Assert.False(IsStored(empty, NameOf(scripts)));
    }

    /// <summary>All nodes make the reply in RESP3: its bytes count, and must not depend on the client.</summary>
    [Theory]
    [InlineData("_\r\n", "$-1\r\n")]
    [InlineData("#t\r\n", ":1\r\n")]
    [InlineData(",1.5\r\n", "$3\r\n1.5\r\n")]
    [InlineData("*2\r\n$3\r\na\r\n\r\n:1\r\n", "*2\r\n$3\r\na\r\n\r\n:1\r\n")]
    [InlineData("%1\r\n+a\r\n~2\r\n#f\r\n(12\r\n", "*2\r\n+a\r\n*2\r\n:0\r\n$2\r\n12\r\n")]
    [InlineData("=6\r\ntxt:ab\r\n", "$2\r\nab\r\n")]
    [InlineData("-ERR x\r\n", "-ERR x\r\n")]
    public void AReplyInResp3IsSaidInResp2(string three, string two)
    {
        using var writer = new RespWriter();
        ReplyConversion.WriteAsResp2(writer, Wire.Bytes(three));
        Assert.Equal(two, Wire.Text(writer.Written));
    }

    private static bool IsStored(KeyspaceView view, byte[] name) => ScriptStore.TryFind(view, ScriptName.Parse(Wire.Bytes(Convert.ToHexString(name)))!, out _);

    private static byte[] NameOf(int number) => Convert.FromHexString(Script.NameOf([(byte)number]));
}
