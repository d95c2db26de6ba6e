using KvNode.Commands;
using KvNode.Search;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Work that one write leaves to the leader's steps: removals, the backfill, and the deletion of documents.</summary>
public sealed class IndexStepTests : IDisposable
{
    private const int StepKeys = CommandLimits.FollowStepKeysMax;
    private const string Create = "FT.CREATE i PREFIX 1 p: SCHEMA t TAG";
    private const string Building = "-TRYAGAIN the index is being built";

    private readonly SearchNode _node = new() { Log = { Level = ClusterLevel.Fourth } };

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData(100, false, false)]
    [InlineData(1200, true, false)]
    [InlineData(SearchLimits.RemovedKeysMax, true, false)]
    [InlineData(SearchLimits.RemovedKeysMax + 1, true, true)]
    public void NoQueryShowsADeletedKeyWhoseRecordsWait(int keys, bool waits, bool sweeps)
    {
        _node.Run(Create, "HSET p:kept t b");
        Fill(keys);
        _node.Run("PDEL p:[0-9]*");
        Assert.Equal((waits, sweeps), (_node.NeedsStep(), _node.Records().Exists(static record => record.Name == "p")));
        RequireOnlyKept();
    }

    [Theory]
    [InlineData(StepKeys - 1, 0)]
    [InlineData(StepKeys, 0)]
    [InlineData(StepKeys + 1, 0)]
    [InlineData(17, 60_000)]
    [InlineData(19, 60_000)]
    public void NoQueryShowsAnExpiredKey(int keys, int keyBytes)
    {
        _node.Run(Create, "HSET p:kept t b");
        _node.Repeat(keys, $"'HSET', 'p:' .. i .. string.rep('k', {keyBytes}), 't', 'a'");
        _node.Repeat(keys, $"'PEXPIRE', 'p:' .. i .. string.rep('k', {keyBytes}), 10");
        _node.Wait(9);
        Assert.Equal((keys + 1, false), (_node.Count(), _node.NeedsStep()));
        _node.Wait(1);
        RequireOnlyKept();
    }

    [Theory]
    [InlineData(StepKeys - 1, 0)]
    [InlineData(StepKeys, 1)]
    public void AStepOfABackfillPassesAThousandKeys(int strings, int steps)
    {
        _node.Repeat(strings, "'SET', 'p:' .. i, 1");
        _node.Run("HSET p:last t a", "SET q 1", Create);
        Assert.Equal((steps, 1), (_node.Settle(), _node.Count()));
    }

    [Fact]
    public void NoQuerySeesAPartOfABackfill()
    {
        _node.Repeat(100, $"'HSET', 'p:' .. i, 't', '{Many(200, static i => $"{i}", ",")}', 'n', i");
        _node.Run(Create, "DEL p:1 p:99", "HSET p:0 t 7", "HSET p:z t 7");
        Assert.All(["FT.SEARCH i *", "FT.AGGREGATE i *", "FT.TAGVALS i t", "FT.DROPINDEX i DD"], line => Assert.Equal(Building, _node.Ask(line)));
        _node.Log.Restart();
        Assert.Equal(("1", true, "0"), (_node.Info("indexing"), _node.Settle() > 1, _node.Info("indexing")));
        _node.Run("FT.ALTER i SCHEMA ADD n NUMERIC");
        Assert.Equal((100, Building), (_node.Count("@t:{7}"), _node.Ask("FT.SEARCH i @n>0")));
        Assert.Equal((true, 98), (_node.Settle() > 0, _node.Count("@n>0")));
    }

    [Fact]
    public void ADropDeletesItsDocumentsButNoLaterWrite()
    {
        _node.Run($"{Create} n NUMERIC", "FT.CREATE other SCHEMA t TAG", "FT.ALIASADD alias i", "HSET p:failure n x", "SET p:string 1");
        Fill(StepKeys + 100);
        _node.Run("FT.DROPINDEX alias DD", "HSET p:999 t later", "HSET p:new t later");
        Assert.Equal(("[other]", "-i: no such index", "-TRYAGAIN the index is being dropped"), (_node.Ask("FT._LIST"), _node.Ask("FT.SEARCH i *"), _node.Ask(Create)));
        _node.Log.Restart();
        Assert.Equal((1, "4", "4"), (_node.Settle(), _node.Ask("DBSIZE"), _node.Ask("EXISTS p:999 p:new p:failure p:string")));
        Assert.Equal(("3", "-Alias does not exist"), (_node.Info("num_docs", "other"), _node.Ask("FT.ALIASDEL alias")));
        Assert.Empty(_node.Records());
    }

    [Fact]
    public void NeitherAnExpiredFieldNorAnUndoneWriteSavesADocumentFromADrop()
    {
        _node.Run(Create);
        Fill(StepKeys + 100);
        _node.Run("HSETEX p:999 PX 10 FIELDS 1 f 1", "CONFIG SET work-budget 1", "FT.DROPINDEX i DD");
        _node.Wait(10);
        _node.Run("FIELDS.EXPIRE 0 p:999");
        Assert.StartsWith("-EXECABORT", _node.Log.Apply(FeedNode.Transaction($"MSET p:998 1 {Many(10_000, static i => $"{i} 1")}")), StringComparison.Ordinal);
        Assert.Equal((1, "0"), (_node.Settle(), _node.Ask("DBSIZE")));
    }

    [Fact]
    public void TheBudgetCountsNewRecordsAndNoRemovals()
    {
        var tags = Many(5000, static i => $"{i}", ",");
        _node.Run(Create, "CONFIG SET work-budget 1", $"HSET p:plain t {tags}");
        var before = _node.Records();
        Assert.Equal("*1\r\n:1\r\n", _node.Log.Apply(FeedNode.Transaction($"HSET outside t {tags}")));
        Assert.StartsWith("-EXECABORT", _node.Log.Apply(FeedNode.Transaction($"HSET p:1 t {tags}")), StringComparison.Ordinal);
        Assert.Contains("work-budget", _node.Ask($"EVAL redis.pcall('HSET','p:2','t',ARGV[1]) 0 {tags}"), StringComparison.Ordinal);
        Assert.Equal("0", _node.Ask("EXISTS p:1 p:2"));
        Assert.Equal(before, _node.Records());
        Assert.Equal("*1\r\n:1\r\n", _node.Log.Apply(FeedNode.Transaction("DEL p:plain")));
        _node.RequireNoRecords();
    }

    private void Fill(int keys) => _node.Repeat(keys, "'HSET', 'p:' .. i, 't', 'a'");

    private void RequireOnlyKept()
    {
        Assert.Equal(("[1 p:kept [t b]]", 0, 0), (_node.Ask("FT.SEARCH i *"), _node.Count("@t:{a}"), _node.Count("-@t:{b}")));
        Assert.Equal(("1", "[b]"), (_node.Info("num_docs"), _node.Ask("FT.TAGVALS i t")));
        _node.Run("HSET p:999 t again");
        _node.Log.Restart();
        _ = _node.Settle();
        Assert.Equal("[2 p:999 [t again] p:kept [t b]]", _node.Ask("FT.SEARCH i * SORTBY t"));
        _node.Run("DEL p:kept p:999");
        _node.RequireNoRecords();
    }
}
