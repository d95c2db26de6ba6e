using KvNode.Commands;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The memory of an entry follows its result: a large value that it has replaced takes no room.</summary>
public sealed class RewrittenValueTests : IDisposable
{
    private const int ValueBytes = 100_000;
    private const int Rewrites = 100;

    private static readonly string Text = new('v', ValueBytes);

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public RewrittenValueTests() => _client = _node.Connect();

    private long BytesPeak => _node.Services.Stats.Entries.BytesPeak;

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    /// <summary>Release 1.2.0 has written such entries, and needed 1.6 GB for this one.</summary>
    [Fact]
    public void AnEntryOfLevel3WithThousandsOfAppendsReplays()
    {
        const int Appends = 4000;
        _node.Level = ClusterLevel.Third;
        _node.Miss(["JSON.SET chat $ []", .. Enumerable.Repeat($"JSON.ARRAPPEND chat $ \"{new string('m', 198)}\"", Appends)]);
        Assert.Equal($"+OK\r\n:{Appends}\r\n", _client.Ask(Encode("SET a b", "JSON.ARRLEN chat")));
        Assert.InRange(BytesPeak, 200 * Appends, 11 * 200 * Appends);
    }

    /// <param name="rewrite"><c>@</c> is a large text, and <c>#</c> the number of the round.</param>
    [Theory]
    [InlineData("JSON.SET k $ [0,\"@\"]", "JSON.SET k $[0] #", "JSON.GET k", "[99,\"@\"]")]
    [InlineData("SET k v", "DEL k;JSON.SET k $ \"@#\"", "JSON.GET k", "\"@99\"")]
    [InlineData("SET k v", "SET k @#", "GET k", "@99")]
    [InlineData("HSET k f v", "HSET k f @#", "HGET k f", "@99")]
    [InlineData("RPUSH k v", "LSET k 0 @#", "LINDEX k 0", "@99")]
    [InlineData("RPUSH k @1 @2", "LMOVE k k LEFT RIGHT", "LINDEX k 1", "@2")]
    [InlineData("SET k @", "BITOP NOT k k", "GET k", "@")]
    [InlineData("HSET a f @", "COPY a b;RENAME b k", "HGET k f", "@")]
    public void RewritesTakeTheRoomOfAFewCopies(string make, string rewrite, string read, string value)
    {
        string[] writes = [.. Enumerable.Range(0, Rewrites).SelectMany(i => Expand(rewrite.Replace("#", $"{i}", StringComparison.Ordinal)).Split(';'))];
        var calls = string.Concat(rewrite.Split(';').Select(CallOf));
        Action[] ways =
        [
            () => _node.Miss(writes),
            () => _client.Ask(Encode(["MULTI", .. writes, "EXEC"])),
            () => Eval($"for i = 0, {Rewrites - 1} do {calls} end"),
            () => _client.Ask(Encode(["MULTI", .. writes.Select(static write => $"EVAL redis.call(unpack(ARGV)) 0 {write}"), "EXEC"])),
        ];
        foreach (var way in ways)
        {
            _ = _client.Ask(Encode("FLUSHALL", Expand(make)));
            way();
            Assert.Equal(":1\r\n", Eval($"return {CallOf(read)} == {LiteralOf(value)}"));
            Assert.InRange(BytesPeak, ValueBytes, 16 * ValueBytes);
            _node.Store.Checkpoint();
            Assert.Equal(":1\r\n", Eval($"return {CallOf(read)} == {LiteralOf(value)}"));
        }
    }

    [Fact]
    public void AnUndoBringsBackTheValuesOfTheSameEntry()
    {
        var writes = CallOf("SET s #@") + CallOf("HSET h f #@") + CallOf("RENAME h g") + CallOf("DEL g");
        var undone = CommandArgs.Encode([.. new[] { "EVAL", $"for i = 1, 20 do {writes} end local s = ('x'):rep(1e9)", "0", Text }.Select(Wire.Bytes)]);
        var others = Enumerable.Repeat(Expand("SET other other@"), 20);
        var replies = _client.Ask([.. Encode("MULTI", Expand("SET s s@"), Expand("HSET h f h@")), undone, .. Encode([.. others, "EXEC"])]);
        Assert.Contains("script-memory", replies, StringComparison.Ordinal);
        Assert.Equal(":1\r\n", Eval($"return {CallOf("GET s")} .. {CallOf("HGET h f")} == {LiteralOf("s@h@")}"));
    }

    [Fact]
    public void AnOpenViewAndTheCountOfKeysLookBackPastReplacedValues()
    {
        _ = _client.Ask("SET", "k", Text);
        using var view = _node.Store.OpenView();
        var rewrites = $"for i = 1, 20 do {CallOf("HSET h f #@")} {CallOf("SET k #@")} end";
        Assert.Equal(":2\r\n", Eval($"{CallOf("SET k x@ PX 5000")} {CallOf("DBSIZE")} {rewrites} return {CallOf("DBSIZE")}"));
        Assert.True(view.TryGet("k"u8, out var value, out _));
        Assert.Equal(Text, Wire.Text(value.Join()));
    }

    [Theory]
    [InlineData(ClusterLevel.Third, "JSON.SET k $[0] #", false)]
    [InlineData(ClusterLevel.Fourth, "JSON.SET k $[0] #", true)]
    [InlineData(ClusterLevel.Fourth, "JSON.SET k $ \"@\";RENAME k k#", false)]
    public void FromLevel4OnTheBudgetPaysForAFewVersionsOfADocument(int level, string writes, bool isAccepted)
    {
        _node.Level = level;
        _node.WriteMiB = 2;
        _ = _client.Ask(Encode(Expand("JSON.SET k $ [0,\"@\"]")));
        var reply = Eval($"for i = 1, {Rewrites} do {string.Concat(writes.Split(';').Select(CallOf))} end return 1");
        Assert.StartsWith(isAccepted ? ":1" : "-ERR 'eval' needs more than the 2097152 bytes", reply, StringComparison.Ordinal);
    }

    private static string Expand(string text) => text.Replace("@", Text, StringComparison.Ordinal);

    private static string LiteralOf(string word) =>
        $"'{word.Replace("@", "'..ARGV[1]..'", StringComparison.Ordinal).Replace("#", "'..i..'", StringComparison.Ordinal)}'";

    private static string CallOf(string command) => $"redis.call({string.Join(',', command.Split(' ').Select(LiteralOf))}) ";

    private static byte[][] Encode(params string[] commands) => [.. commands.Select(static command => CommandArgs.Encode([.. command.Split(' ').Select(Wire.Bytes)]))];

    private string Eval(string source) => _client.Ask("EVAL", source, "0", Text);
}
