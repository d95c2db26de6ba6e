using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Tools;
using KvNode.Testing;
using KvNode.Transfer.Codis;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>From cluster level 4 on, a feed destroys no value, and none of its readers waits in vain.</summary>
public sealed class FeedGuardTests : IDisposable
{
    private const string Refused = "-ERR the server writes this stream; FEED DROP ends that";
    private const long TodayMs = 1_800_000_000_000;

    private readonly FeedNode _node = NewNode();

    public void Dispose() => _node.Dispose();

    /// <summary>The feed takes the place of each key in each write. A twin with an ordinary stream there shows what the write does.</summary>
    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void EachWriteIsRefusedWholeOrLeavesNoValueAtTheKey(bool isInScript, bool isStreamDeleted)
    {
        using var twin = NewNode();
        _ = _node.Run("REPLICAS", "FEED CREATE f none:");
        var refusals = 0;
        foreach (var (setup, words) in CasesWithTheFeed())
        {
            _ = _node.Run([.. setup, "XGROUP CREATE f own 0"]) + twin.Run([.. setup, "XGROUP CREATE f own 0 MKSTREAM"]);
            var filled = words.Select(word => word is ['<', var key, '>'] ? _node.Read($"DUMP {key}").Split("\r\n", 2)[1][..^2] : word);
            var write = CopyNode.Encode(isInScript ? ["EVAL", "return redis.pcall(unpack(ARGV))", "0", .. filled] : filled);
            var step = isStreamDeleted ? FeedNode.Transaction(CopyNode.Encode(["DEL", "f"]), write) : write;
            var (before, sent) = (StateOf(_node, isStreamDeleted), _node.Log.ReplicaBytes.Length);
            var (reply, line) = (_node.Log.Apply(step), string.Join(' ', words));
            _ = twin.Log.Apply(step);
            if (reply.Contains(Refused, StringComparison.Ordinal) || reply.Contains("stream of a feed", StringComparison.Ordinal))
            {
                refusals++;
                Assert.Equal((line, before), (line, StateOf(_node, isStreamDeleted)));
                Assert.True(isStreamDeleted || sent == _node.Log.ReplicaBytes.Length, $"replicas hear of {line}");
            }
            else
            {
                var isOwn = twin.Read("XINFO GROUPS f").Contains("own", StringComparison.Ordinal) && twin.Read("TTL f") == ":-1\r\n";
                Assert.True(isOwn || twin.Read("EXISTS f") == ":0\r\n", $"{line} answers {reply}");
            }
        }

        Assert.InRange(refusals, 40, int.MaxValue);
    }

    [Theory]
    [InlineData("RENAME k f", Refused)]
    [InlineData("COPY k f REPLACE", Refused)]
    [InlineData("COPY same f REPLACE", Refused)]
    [InlineData("MSET k 2 p:a 1 f 1", Refused)]
    [InlineData("SINTERSTORE f none", Refused)]
    [InlineData("EXPIRE f 9", Refused)]
    [InlineData("SET f 1 NX", "$-1")]
    [InlineData("RENAMENX k f", ":0")]
    [InlineData("PERSIST f", ":0")]
    [InlineData("COPY k f DB 1", ":1")]
    [InlineData("XGROUP CREATE f g 0 MKSTREAM", "+OK")]
    [InlineData("EVAL return(redis.call('XGROUP','CREATE',KEYS[1],'g',0)) 1 f", "+OK")]
    public void TheValueAndTheFeedStay(string write, string reply)
    {
        _node.Create();
        _ = _node.Run("SET k 1", "COPY f same");
        Assert.Equal((reply, "$1\r\n1\r\n", ""), (_node.Run(write), _node.Read("GET k"), _node.News()));
    }

    [Fact]
    public void NoValueOfAnotherDatabaseReplacesAFeed()
    {
        _node.Create();
        Assert.Equal($"*2\r\n+OK\r\n{Refused}\r\n", _node.Multi("SELECT 1", "SET f kept", "COPY f f DB 0 REPLACE"));
        Assert.Equal($"*2\r\n:1\r\n{Refused}\r\n", _node.Multi("DEL f", "SELECT 1", "MOVE f 0"));
        Assert.All(["SWAPDB 0 1", "SWAPDB 1 0"], swap => Assert.StartsWith("-ERR a key of one database would replace a feed", _node.Run(swap), StringComparison.Ordinal));
        Assert.Equal("*4\r\n+OK\r\n+OK\r\n+OK\r\n$4\r\nkept\r\n", _node.Multi("SWAPDB 0 0", "SWAPDB 1 2", "SWAPDB 0 1", "SELECT 2", "GET f"));
    }

    [Fact]
    public void AFeedYieldsToTheSourceOfReplicaOf()
    {
        _node.Create("");
        _ = _node.Run("FEED CREATE g p:", "RAFT FOLLOW source 1") + _node.Multi(At(SourcePhase.Copy)) + _node.Multi(At(SourcePhase.Follow)) + _node.News();
        _ = _node.Multi(At(SourcePhase.Follow), "SET g 1");
        Assert.Equal(("$1\r\n1\r\n", "-ERR no such feed\r\n", "reset"), (_node.Read("GET g"), _node.Read("FEED LIST g"), _node.News()));

        static string At(SourcePhase phase) => $"SOURCE {Wire.Text(new Source("source", 1) { Phase = phase }.Text)}";
    }

    [Fact]
    public void AFeedEndsWhenCodisMovesItsSlot()
    {
        _ = _node.Run("SLOTS.INDEX");
        _node.Create();
        var slot = SlotSortKey.Of("f"u8).Slot;
        var batch = Wire.ToJson(_node.Log.Run($"SLOTS.BEGIN 5000 1 SLOTS {slot} {slot} 9"))[0];
        Assert.Equal(("end", "*2\r\n:1\r\n:0", ":0\r\n"), (_node.News(), _node.Run($"SLOTS.END {batch} 1"), _node.Read("EXISTS f")));
    }

    [Fact]
    public void OnlyAReaderThatHasMissedTheEndGetsAGap()
    {
        _node.Create();
        _ = _node.Run("FEED DROP f", "DEL f");
        _node.Log.Restart();
        Assert.Equal("-FEEDGAP entries up to 2-0 are gone\r\n", _node.Read("XREAD STREAMS f 1-0"));
        Assert.All(["0", "$", "2-0"], id => Assert.Equal("*-1\r\n", _node.Read($"XREAD STREAMS f {id}")));
        _ = _node.Run([.. Enumerable.Range(0, CommandLimits.EndedFeedsMax).SelectMany(static i => (string[])[$"FEED CREATE g{i} p:", $"FEED DROP g{i}"])]);
        Assert.Equal("*-1\r\n", _node.Read("XREAD STREAMS f 1-0"));
    }

    [Theory]
    [InlineData("DEL f")]
    [InlineData("FEED CREATE f p:")]
    public void AParsedSnapshotBringsItsFeedsWithTheirReadersPositions(string earlier)
    {
        _ = _node.Run("NEWCLUSTER RESTORED 0", "FEED CREATE f p: VALUES MAXLEN 9 MAXBYTES 9999", "SET p:a 1", "XGROUP CREATE f g $");
        _ = _node.Multi("SELECT 2", "FEED CREATE other q:", "SELECT 3", "SET last 1");
        using var target = NewNode();
        target.Log.ClockMs++;
        _ = target.Run(earlier, "SET p:old 1", "FLUSHALL");
        Assert.DoesNotContain("\n-", target.Log.Apply([.. Parsed(slots: null)]), StringComparison.Ordinal);
        Assert.Equal((9, 9999, true), (target.Record().LengthMax, target.Record().BytesMax, target.Record().HasValues));
        Assert.Equal("+OK\r\n+OK", target.Run("FEED CREATE f p: VALUES", "SET p:b 2"));
        Assert.Equal("reset, put p:a, end, reset, put p:b", target.News());
        Assert.Contains($"{target.Ask("GETREV p:b")[1]}-0", target.Run("XREADGROUP GROUP g c STREAMS f >"), StringComparison.Ordinal);
        Assert.Equal("*1\r\n:1\r\n", target.Multi("SELECT 2", "FEED DROP other"));
        Assert.Equal(2, Parsed(SlotSet.Parse($"{ClusterSlots.Of("f"u8)}")).Count(static command => Wire.Text(command).Contains("FEED", StringComparison.Ordinal)));
    }

    private static FeedNode NewNode()
    {
        var node = new FeedNode();
        (node.Log.Level, node.Log.ClockMs) = (ClusterLevel.Fourth, TodayMs);
        return node;
    }

    private static IEnumerable<(string[] Setup, string[] Words)> CasesWithTheFeed() =>
        from line in WriteRowCases.All.Concat(WriteRowCases.OfJson)
        let commands = $"{WriteRowCases.Keys}; {line}".Split([';', '\n'], StringSplitOptions.TrimEntries)
        let words = commands[^1].Split(' ')
        where IsPlainWrite(words)
        from at in Enumerable.Range(1, Math.Min(words.Length - 1, 8))
        where words[at] is [>= 'e' and <= 'z' and not ('f' or 'g')]
        select (commands[..^1], (string[])[.. words[..at], "f", .. words[(at + 1)..]]);

    private static bool IsPlainWrite(string[] words) => words[0] != "FEED" && CommandTable.Default.TryFindRow(CommandReader.Parse(CopyNode.Encode(words)), out var row)
        && row is WriteCommand && !row.Acl.HasFlag(AclCategories.Scripting);

    private static string StateOf(FeedNode node, bool skipsFeed) =>
        string.Concat((skipsFeed ? "ehjlpstuxz" : "efhjlpstuxz").Select(key => node.Read($"DUMP {key}") + node.Read($"PEXPIRETIME {key}")));

    /// <summary>The output as one transaction for each command, in its database.</summary>
    private List<byte[]> Parsed(SlotSet? slots)
    {
        using MemoryStream file = new(_node.Log.Node.Backup()), output = new();
        Assert.Equal(0, ParseSnapshot.Run(file, output, TextWriter.Null, slots: slots));
        var (commands, ranges, select) = (new List<byte[]>(), new ArgRange[16], CopyNode.Encode(["SELECT", "0"]));
        for (ReadOnlySpan<byte> rest = ExportedCommands.OfData(output.ToArray()); CommandReader.TryParse(rest, ref ranges, out var args, out var length); rest = rest[length..])
        {
            if (args[0].SequenceEqual("SELECT"u8))
            {
                select = args.Raw.ToArray();
            }
            else
            {
                commands.Add(FeedNode.Transaction(select, args.Raw.ToArray()));
            }
        }

        return commands;
    }
}
