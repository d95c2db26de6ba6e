using KvNode.Commands;
using KvNode.Commands.Projections;
using KvNode.Commands.Table;
using KvNode.Search;
using KvNode.Search.Indexes;
using KvNode.Storage;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>A write pays for the fields that it changes, and for the indexes and feeds of its own key.</summary>
public sealed class ChangeCostTests : IDisposable
{
    private readonly SearchNode _node = new() { Log = { Level = ClusterLevel.Fourth } };

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData(100_000)]
    [InlineData(1_000_000)]
    public void AWriteBesideIndexedTextCostsAtMostFiveTimesThePlainOne(int bytes)
    {
        var text = Many(bytes / 20, static i => $"w{i:d18}");
        _node.Run("FT.CREATE i PREFIX 1 a: SCHEMA body TEXT", "FT.CREATE j ON JSON PREFIX 1 a: SCHEMA $.body TEXT");
        foreach (var prefix in "ab")
        {
            _node.Run($"HSET {prefix}:1 body `{text}` views 0", $$"""JSON.SET {{prefix}}:2 $ `{"views":0,"body":"{{text}}"}`""");
        }

        foreach (var line in (string[])["HINCRBY ?:1 views 1", "HDEL ?:1 views", "JSON.NUMINCRBY ?:2 $.views 1"])
        {
            Assert.InRange(WorkOf(line.Replace('?', 'a')), 1, 5 * WorkOf(line.Replace('?', 'b')));
        }

        Assert.InRange(WorkOf("EXPIRE a:1 100"), 1, 5000);
        Assert.Equal(1, _node.Count($"w{7:d18}"));
    }

    [Fact]
    public void AChangedNumberOrTagSplitsNoText()
    {
        _node.Run("FT.CREATE i SCHEMA body TEXT views NUMERIC t TAG", $"HSET a body `{Many(10_000, static i => $"word{i}")}` views 0");
        var kept = WorkOf("HSET a views 1 t x");
        Assert.Equal(1, _node.Count("word7 @views:[1 1] @t:{x}"));
        _node.Log.Level = ClusterLevel.Third;
        Assert.InRange(kept, 1, WorkOf("HSET a views 2 t y") / 10);
    }

    [Fact]
    public void AChangedTextFieldSplitsNoOther()
    {
        _node.Run("FT.CREATE i SCHEMA title TEXT body TEXT", $"HSET a body `{Many(50_000, static i => $"word{i % 100}")}` title old");
        var kept = WorkOf("HSET a title new,word7");
        Assert.Equal((1, 0), (_node.Count("(@title:new word7) (@body:word7 word8)"), _node.Count("old")));
        _node.Log.Level = ClusterLevel.Third;
        Assert.InRange(kept, 1, WorkOf("HSET a title old") / 10);
    }

    [Fact]
    public void AnyWriteIndexesWhatASkippedScanHasLeftOut()
    {
        _node.Run("HSET a t x u y", "FT.CREATE i SKIPINITIALSCAN SCHEMA t TAG", "HSET a other 1");
        Assert.Equal(1, _node.Count("@t:{x}"));
        _node.Run("FT.ALTER i SKIPINITIALSCAN SCHEMA ADD u TAG", "HSET a other 2");
        Assert.Equal(1, _node.Count("@u:{y}"));
    }

    [Fact]
    public void KeptWordsCountForTheLimitOfPostings()
    {
        _node.Run("FT.CREATE i SCHEMA body TEXT t TAG", $"HSET a body `w0 {Many(SearchLimits.PostingsMax - 1, static i => $"w{i}")}`", "HSET a t x");
        Assert.Equal(1, _node.Count());
        _node.Run("HSET a t x,y");
        Assert.Equal((0, "1"), (_node.Count("w1"), _node.Info("hash_indexing_failures")));
    }

    [Fact]
    public void KeptRecordsEqualThoseThatAreMadeAnew() => Seeds.Run(nameof(KeptRecordsEqualThoseThatAreMadeAnew), random =>
    {
        const string Fields = "?a TEXT ?b TEXT SORTABLE ?c TAG INDEXMISSING ?d TAG ?n NUMERIC ?v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2";
        using var anew = new SearchNode();
        Both($"FT.CREATE i SCHEMA {Fields.Replace("?", "", StringComparison.Ordinal)}");
        Both($"FT.CREATE j ON JSON SCHEMA {Fields.Replace("?", "$.", StringComparison.Ordinal)}");
        for (var i = 0; i < 500; i++)
        {
            var (field, number) = ("abcdnvx"[random.Next(7)], random.Next(1000, 1004));
            var text = field is 'n' or 'v' && random.Next(8) > 0 ? $"{number}" : $"\"w{number},w{random.Next(3)}\"";
            Both("JSON.SET doc $ {} NX");
            Both(random.Next(4) == 0 ? $"HDEL hash {field}" : $"HSET hash {field} {text}");
            Both(random.Next(4) == 0 ? $"JSON.DEL doc $.{field}" : $"JSON.SET doc $.{field} [{text}]");
            Assert.All(["i", "j"], index => Assert.Equal(Compared(anew, index), Compared(_node, index)));
        }

        void Both(string line) => Assert.Equal(anew.Ask(line), _node.Ask(line));

        static List<(string, string)> Compared(SearchNode node, string index) =>
            node.Records(index).FindAll(static record => !StatisticsTests.IsOfStatistics(record))
                .ConvertAll(static record => (record.Name, record.Value.Replace("\u0086\b\0", "", StringComparison.Ordinal)));
    });

    [Theory]
    [InlineData(1000)]
    [InlineData(10_000)]
    public void AWriteCallsNoProjectionOfAnotherPrefix(int count)
    {
        _node.Run("FT.CREATE i PREFIX 1 p7: SCHEMA t TAG");
        Counting[] all = [.. Enumerable.Range(0, count).Select(static i => new Counting($"p{i}:"))];
        using (var view = _node.Log.Store.OpenView())
        {
            _node.Log.Node.State.Feature<ProjectionSet>().Set(view, all);
        }

        Array.ForEach(all, static projection => projection.Calls = 0);
        _node.Run("SET p 1", "SET p77 1", "SET other 1", "HSET p7:1 t x");
        Assert.Same(all[7], Assert.Single(all, static projection => projection.Calls > 0));
    }

    [Fact]
    public void TheLeaderReadsNothingOfAnIndexThatHasNotChanged()
    {
        _node.Run("FT.CREATE i PREFIX 1 p: SCHEMA t TAG", "HSET p:1 t x", "PEXPIRE p:1 10");
        Assert.False(_node.NeedsStep());
        _node.Run("SET other 1");
        using var view = _node.Log.Store.OpenView();
        var (indexer, work) = (_node.Log.Node.State.Feature<SearchFeature>()["i"], view.Meter.Work);
        Assert.Equal((false, true), (indexer.NeedsStep(view, view.ClockMs + 9), indexer.NeedsStep(view, view.ClockMs + 10)));
        Assert.Equal(work, view.Meter.Work);
    }

    [Fact]
    public void TheTreeFindsExactlyThePrefixesOfAKey() => Seeds.Run(nameof(TheTreeFindsExactlyThePrefixesOfAKey), static random =>
    {
        var (tree, model) = (new PrefixTree<string>(), new SortedSet<string>(StringComparer.Ordinal));
        for (var i = 0; i < 5000; i++)
        {
            var (prefix, key, found) = (string.Intern(random.GetString("abc", random.Next(5))), random.GetString("abc", random.Next(6)), new List<string>());
            if (random.Next(4) == 0)
            {
                _ = model.Add(prefix);
                tree.Add(Wire.Bytes(prefix), prefix);
            }
            else
            {
                _ = model.Remove(prefix);
                tree.Remove(Wire.Bytes(prefix), prefix);
            }

            tree.Find(Wire.Bytes(key), found);
            Assert.Equal(model.Where(known => key.StartsWith(known, StringComparison.Ordinal)), found, StringComparer.Ordinal);
        }
    });

    /// <summary>The charge of a write in a transaction.</summary>
    private long WorkOf(string line)
    {
        Assert.Matches("^\\*1\r\n[^-]", _node.Log.Apply(FeedNode.Transaction(line)));
        return _node.Log.Node.Writer.Meter.Work;
    }

    private sealed class Counting(string prefix) : IProjection
    {
        public int Calls { get; set; }

        public byte[] Name { get; } = Wire.Bytes(prefix);

        public int Database => 0;

        public byte[][] Prefixes => [Name];

        public bool IsPending => ++Calls < 0;

        public void Changing(WriteView view, ReadOnlySpan<byte> key) => Calls++;

        public void Clearing(WriteView view, bool isFlush) => Calls++;

        public void Swapping(WriteView view) => Calls++;

        public void EndStep(WriteView view, bool isEviction) => Calls++;

        public bool NeedsStep(KeyspaceView view, long nowMs) => false;

        public void Step(scoped in WriteContext cx) => Calls++;
    }
}
