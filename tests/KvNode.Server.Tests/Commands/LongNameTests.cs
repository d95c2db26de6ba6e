using System.Globalization;
using KvNode.Commands;
using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Members, fields and names beyond 64 KiB: level 1 refuses them on every way into the store, and level 2 takes them.</summary>
public sealed class LongNameTests
{
    private const string Script = "return redis.pcall(unpack(ARGV))";

    private static readonly string Longest = new('n', ShortNames.BytesMax);
    private static readonly string TooLong = Longest + "n";

    public static TheoryData<string, string> Writes => new()
    {
        { "HSET k a 1 * 2", "field" },
        { "HMSET k * 1 a 2", "field" },
        { "HSETNX k * 1", "field" },
        { "HINCRBY k * 1", "field" },
        { "HINCRBYFLOAT k * 1", "field" },
        { "SADD k * a", "member" },
        { "SMOVE k l *", "member" },
        { "ZADD k NX 1 * 2 a", "member" },
        { "ZINCRBY k 1 *", "member" },
        { "GEOADD k 1 1 * 2 2 a", "member" },
        { "XGROUP CREATE s * 0", "name" },
        { "XGROUP CREATECONSUMER s g *", "name" },
        { "XREADGROUP GROUP g * STREAMS s >", "name" },
        { "XCLAIM s g * 0 1-1", "name" },
        { "XAUTOCLAIM s g * 0 0", "name" },
    };

    [Theory]
    [MemberData(nameof(Writes))]
    public void TheFirstLevelRefusesThemInScripts(string command, string noun)
    {
        using var node = new LoneNode { Level = ClusterLevel.First };
        using var client = node.Connect();
        var refusal = $"-ERR {noun} is longer than 65536 bytes\r\n";
        _ = client.Ask("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM");
        Assert.Equal(refusal, client.Ask(["EVAL", Script, "0", .. Words(command, TooLong)]));
        Assert.Equal(":0\r\n", client.Ask("EXISTS", "k"));
        Assert.DoesNotContain("ERR", client.Ask(Words(command, Longest)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("HSET k * 1")]
    [InlineData("SADD k *")]
    [InlineData("ZADD k 1 *")]
    [InlineData("XGROUP CREATE k * 0 MKSTREAM")]
    [InlineData("XGROUP CREATE k g 0 MKSTREAM", "XGROUP CREATECONSUMER k g *")]
    public void OnlyTheSecondLevelRestoresThem(params string[] commands)
    {
        using var source = new CommandRunner();
        using var first = new CommandRunner { Level = ClusterLevel.First };
        Array.ForEach(commands, command => Run(source, Words(command, TooLong)));
        var payload = Wire.ToJson(source.Run("DUMP k")).ToString();
        Assert.Equal("-ERR Bad data format\r\n", Run(first, "RESTORE", "copy", "0", payload));
        Assert.Equal("+OK\r\n", Run(source, "RESTORE", "copy", "0", payload));
        Assert.Equal(source.Run("DUMP k"), source.Run("DUMP copy"));
    }

    /// <summary>A collection must not lose the members behind one that is refused.</summary>
    [Theory]
    [InlineData(ClusterLevel.First, 0)]
    [InlineData(ClusterLevel.Second, 3)]
    public void AFullSyncBringsACollectionWholeOrNotAtAll(int level, int members)
    {
        const int FooterBytes = 10;
        using var source = new CommandRunner();
        _ = source.Run($"SADD k a {TooLong} z");
        var value = Wire.Bytes(Wire.ToJson(source.Run("DUMP k")).ToString()[..^FooterBytes]);
        using var directory = new TempDirectory("load");
        using var node = new MachineNode(directory.Path);
        var header = new byte[EntryHeader.Bytes];
        new EntryHeader(1, IsLong: false).Write(header);
        byte[] payload = [.. header, .. Wire.Encode(Wire.Bytes("LOAD"), Wire.Bytes("k"), Wire.Bytes("0"), value).Raw];
        node.Machine.Apply([new CommittedEntry(new EntryId(1, 1), EntryKind.Normal, payload, null, new EntryStamp(level, 1000))], "x"u8);
        using var view = node.Store.OpenView();
        view.Database = KeyspaceView.AsideOf(0);
        Assert.Equal(members, view.CountItems("k"u8));
    }

    [Theory]
    [InlineData("SLOTSRESTORE-ASYNC dict k 0 1 *", "member is too long")]
    [InlineData("SLOTSMGRT-EXEC-WRAPPER k SADD k *", "member is longer than 65536 bytes")]
    public void OnlyTheSecondLevelTakesThemFromCodis(string command, string refusal)
    {
        foreach (var level in (int[])[ClusterLevel.First, ClusterLevel.Second])
        {
            using var runner = new CommandRunner { Level = level };
            _ = runner.Run("SADD k a");
            Assert.Equal(level == ClusterLevel.First, Run(runner, Words(command, TooLong)).Contains(refusal, StringComparison.Ordinal));
            Assert.Equal($":{level}\r\n", runner.Run("SCARD k"));
        }
    }

    [Theory]
    [InlineData(ClusterLevel.First, "*1\r\n$-1\r\n")]
    [InlineData(ClusterLevel.Second, "*1\r\n$1\r\nv\r\n")]
    public void SortFindsALongField(int level, string reply)
    {
        using var runner = new CommandRunner { Level = level };
        _ = runner.Run("RPUSH l 1");
        _ = runner.Run($"HSET h1 {Longest} v");
        Assert.Equal(reply, runner.Run($"SORT_RO l GET h*->{Longest}"));
    }

    /// <summary>The estimates take the first items for all, and miss a long one behind them. Each copy stays in memory until the script ends.</summary>
    [Theory]
    [InlineData(ClusterLevel.Second, "ZUNIONSTORE copy 1 z", "-ERR 'eval' needs more than")]
    [InlineData(ClusterLevel.Second, "COPY h copy REPLACE", "-ERR 'eval' needs more than")]
    [InlineData(ClusterLevel.First, "COPY h copy REPLACE", ":40")]
    public void AScriptPaysForTheLongItemsThatItCopies(int level, string command, string reply)
    {
        const string Loop = "for i = 0, 39 do if type(redis.pcall(unpack(ARGV))) == 'table' then return i end end return 40";
        using var runner = new CommandRunner { Level = level, ValueBytesMax = 4 << 20 };
        _ = Run(runner, ["ZADD", "z", .. Enumerable.Range(0, 100).SelectMany(static i => (string[])["0", $"a{i}"])]);
        _ = Run(runner, ["HSET", "h", .. Enumerable.Range(0, 4100).SelectMany(static i => (string[])[$"a{i}", "v"])]);
        Assert.Equal(":1\r\n", Run(runner, "HSET", "h", "z", new string('z', 4 << 20)));
        if (level == ClusterLevel.Second)
        {
            _ = Run(runner, "ZADD", "z", "1", new string('z', 2 << 20));
            _ = Run(runner, "CONFIG", "SET", "work-budget", "500");
        }

        Assert.StartsWith(reply, Run(runner, ["EVAL", Loop, "0", .. command.Split(' ')]), StringComparison.Ordinal);
    }

    /// <summary>A cursor keeps only as much of a long name as tells it from the one before.</summary>
    [Fact]
    public void AScanMeetsEachMemberOnce()
    {
        using var runner = new CommandRunner();
        string[] members = [.. "abc".SelectMany(static first => (string[])[first + Longest, first + TooLong + "a", first + TooLong + "b" + Longest])];
        members = [.. members, .. Enumerable.Range(0, 600).Select(static i => $"d{i:D3}"), "d599" + Longest];
        _ = Run(runner, ["SADD", "k", .. members]);
        var (found, positions, cursor) = (new List<string>(), new List<int>(), 0UL);
        do
        {
            var reply = Wire.ToJson(runner.Run($"SSCAN k {cursor} COUNT 1"));
            cursor = ulong.Parse(reply[0]!.ToString(), CultureInfo.InvariantCulture);
            found.AddRange(reply[1]!.AsArray().Select(static member => member!.ToString()));
            Assert.True(runner.Cursors.TryFind(cursor, out var next));
            positions.Add(next.Length);
        }
        while (cursor != 0);
        Assert.True(members.SequenceEqual(found));
        Assert.Equal([TooLong.Length + 1, TooLong.Length + 2, 1], positions[..3]);
    }

    [Fact]
    public void AThreadThatOthersWaitForMatchesNoLongName()
    {
        using var runner = new CommandRunner();
        using var view = runner.Store.Store.OpenView();
        using var walk = new ScanWalk(runner.Cursors, view);
        using var reply = new RespWriter();
        var (raw, ranges) = Wire.Encode(Wire.Bytes("MATCH"), Wire.Bytes("*?"));
        Assert.True(walk.TryBegin(new CommandArgs(raw, ranges), optionsAt: 0, hasTypes: false, cursor: 0, reply));
        var name = new byte[CommandLimits.PromptBytesMax + 1];
        Assert.True(walk.Matches(name));
        view.DeletedItemsMax = 1000;
        Assert.True(walk.Matches(name.AsSpan(1)));
        _ = Assert.Throws<LongWalkException>(() => walk.Matches(name));
    }

    [Fact]
    public void TheNewestCursorIsKeptWhateverItsLength()
    {
        var cursors = new ScanCursors();
        var cursor = cursors.Remember(0, new byte[CommandLimits.ScanCursorBytesMax + 1]);
        Assert.True(cursors.TryFind(cursor, out _));
    }

    private static string[] Words(string command, string name) => [.. command.Split(' ').Select(word => word == "*" ? name : word)];

    private static string Run(CommandRunner runner, params string[] words) => runner.Run([.. words.Select(Wire.Bytes)]);
}
