using System.Globalization;
using KvNode.Commands;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Each budget ends a command exactly where the releases did. See <c>edges.txt</c> in README.md of this folder.</summary>
public sealed class BudgetEdgeTests : IDisposable
{
    private const int PaddingMax = 1 << 22;
    private const string Call = "return(redis.call(unpack(ARGV)))";

    private static readonly string Text = string.Join(',', Enumerable.Range(1000, 250));
    private static readonly string Numbers = string.Join(' ', Enumerable.Range(1, 140));

    // The settings, and a script that uses up as much of the budget as its argument says.
    private static readonly Dictionary<string, (string Settings, string Padding)> Budgets = new(StringComparer.Ordinal)
    {
        ["steps"] = ("script-steps 100000", "for\ti=1,ARGV[1]+0\tdo\tend"),
        ["work"] = ("work-budget 1", "redis.call('BITCOUNT','zeros',0,ARGV[1])"),
        ["bytes"] = ("work-budget 1", "redis.call('SET','padding',('x'):rep(ARGV[1]))"),
        ["memory"] = ("work-budget 100", "redis.call('BITOP','NOT','ones','few')redis.call('SET','padding',('x'):rep(ARGV[1]))"),
    };

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public BudgetEdgeTests() => _client = _node.Connect();

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData(ClusterLevel.First)]
    [InlineData(ClusterLevel.Second)]
    [InlineData(ClusterLevel.Third)]
    [InlineData(ClusterLevel.Fourth)]
    [InlineData(ClusterLevel.Fifth)]
    [InlineData(ClusterLevel.Sixth)]
    [InlineData(ClusterLevel.Seventh)]
    public void AReleasedLevelAcceptsAndRefusesTheSame(int level)
    {
        _node.Level = level;
        string[] moved = [.. Edges(level).Where(edge => !Fits(edge, edge.Padding) || Fits(edge, edge.Padding + 1))
            .Select(edge => $"{level} {edge.Budget} {FindPadding(edge)} {edge.Commands}")];
        Assert.True(moved.Length == 0, $"these edges are not the recorded ones:\n{string.Join('\n', moved)}");
    }

    [Fact]
    public void TheNewestLevelAcceptsWhatTheLastReleaseDid() => Assert.All(Edges(ReferenceFiles.ReleasedLevel), edge => Assert.True(Fits(edge, edge.Padding)));

    private static Edge[] Edges(int level)
    {
        Edge[] edges = [.. File.ReadLines(Path.Combine(ReferenceFiles.Folder, "edges.txt")).Select(static line => line.Split(' ', 4))
            .Where(words => words[0] == $"{level}")
            .Select(words => new Edge(level, words[1], int.Parse(words[2], CultureInfo.InvariantCulture), words[3]))];
        Assert.NotEmpty(edges);
        return edges;
    }

    private int FindPadding(Edge edge)
    {
        var padding = 0;
        for (var step = PaddingMax / 2; step > 0; step /= 2)
        {
            padding += Fits(edge, padding + step) ? step : 0;
        }

        return padding;
    }

    private bool Fits(Edge edge, int padding)
    {
        var budget = Budgets[edge.Budget];
        Fill(edge.Level);
        Require($"SCRIPT LOAD {budget.Padding}", $"SCRIPT LOAD {Call}", $"CONFIG SET {budget.Settings}");
        _node.WriteMiB = edge.Budget == "memory" ? 1u : 0;
        var commands = edge.Commands.Split(" ; ").Select(command => edge.Budget == "steps" ? $"EVAL {Call} 0 {command}" : command);
        var replies = Ask(["MULTI", $"EVAL {budget.Padding} 0 {padding:d7}", .. commands, "EXEC"]);
        _node.WriteMiB = 0;
        return !replies.Contains("\n-", StringComparison.Ordinal);
    }

    private void Fill(int level)
    {
        Require(level < ClusterLevel.Second ? "CONFIG SET script-steps 100000000" : "CONFIG SET script-steps 100000000 work-budget 5000", "FLUSHALL");
        Require($"HSET hash {Numbers} text @", $"SADD set {Numbers}", $"ZADD zset {Numbers} 200 @", $"RPUSH list {Numbers} @", "XADD stream 1 f @");
        Require($"SET string {new string('@', 15)}");
        if (level >= ClusterLevel.Second)
        {
            Require($"SETRANGE zeros {PaddingMax} x", "SETRANGE few 850000 x");
        }

        if (level >= ClusterLevel.Third)
        {
            Require("FT.CREATE h PREFIX 1 i: SCHEMA text TEXT n NUMERIC", "FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.text TEXT $.n NUMERIC", "FEED CREATE feed f: VALUES");
            Require("JSON.SET json $ [1,\"@\"]", "HSET i:1 text a,few,words n 1 views 1", "JSON.SET j:1 $ {\"text\":\"a,few,words\",\"n\":1,\"views\":1}");
        }

        if (level >= ClusterLevel.Fourth)
        {
            Require("CONFIG SET collection-order redis", $"HSET ordered {Numbers}", "CONFIG SET collection-order bytes");
        }

        if (level >= ClusterLevel.Fifth)
        {
            Require($"BF.INSERT filter CAPACITY 140 ITEMS {Numbers}", "TS.CREATE sums", "TS.CREATE series DUPLICATE_POLICY LAST LABELS room a");
            Require("TS.CREATERULE series sums AGGREGATION sum 50", $"TS.MADD {string.Join(' ', Enumerable.Range(1, 140).Select(static time => $"series {time} 0.5"))}");
        }

        if (level >= ClusterLevel.Sixth)
        {
            Require("CONFIG SET ts-compaction-policy avg:1m:1h;max:1h:1d bf-initial-size 5000");
        }

        if (level >= ClusterLevel.Seventh)
        {
            Require($"RPUSH ids {Numbers} {Numbers} {Numbers} {Numbers} {Numbers} {Numbers}");
        }
    }

    private void Require(params string[] commands) => Assert.DoesNotContain("\n-", "\n" + Ask(commands), StringComparison.Ordinal);

    private string Ask(string[] commands) => _client.Ask(
        [.. commands.Select(static command => CommandArgs.Encode([.. command.Replace("@", Text, StringComparison.Ordinal).Split(' ').Select(Wire.Bytes)]))]);

    private sealed record Edge(int Level, string Budget, int Padding, string Commands);
}
