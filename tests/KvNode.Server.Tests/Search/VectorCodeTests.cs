using System.Security.Cryptography;
using KvNode.Commands;
using KvNode.Search;
using KvNode.Search.Indexes;
using KvNode.Search.Queries;
using KvNode.Search.Queries.Vectors;
using KvNode.Search.Records.Vectors;
using KvNode.Storage;
using KvNode.Storage.Tests;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>The blocks of vector codes through writes and steps. The model is the exact scan on the same view.</summary>
public sealed class VectorCodeTests : IDisposable
{
    private static readonly string[] Metrics = ["L2", "IP", "COSINE"];

    private readonly SearchNode _node = new() { Log = { Level = ClusterLevel.Fourth } };

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData(1, 1500)]
    [InlineData(70, 1500)]
    [InlineData(6000, 250)]
    public void ResultsEqualTheExactScanThroughAnUpgradeAndChurn(int dimensions, int keys) => Seeds.Run(nameof(ResultsEqualTheExactScanThroughAnUpgradeAndChurn), random =>
    {
        using var other = new SearchNode();
        SearchNode[] nodes = [other, _node];
        var samples = new VectorSamples(random, dimensions);
        _node.Log.Level = ClusterLevel.Third;
        Write(Words($"FT.CREATE i SCHEMA {FieldOf("L2", "HNSW", dimensions)} {FieldOf("IP", "FLAT", dimensions)}"));
        Write([.. Enumerable.Range(0, keys).Select(Put)]);
        _node.Log.Level = ClusterLevel.Fourth;
        other.Log.Level = ClusterLevel.Fourth;
        Write(Words($"FT.ALTER i SCHEMA ADD {FieldOf("COSINE", "FLAT", dimensions)}"));
        for (var round = 0; round < 24; round++)
        {
            Write([.. Enumerable.Range(0, 1 + random.Next(keys / 3)).Select(_ => Change(random.Next(keys)))]);
            Array.ForEach(nodes, static node => node.Wait(400));
            Write(["FOLLOW.STEP", "di"]);
            Array.ForEach(nodes, static node => node.Wait(400));
            if (round % 10 == 0)
            {
                _node.Log.Restart();
            }

            RequireExact(samples.Odd(), random);
        }

        Assert.Equal(other.Records(), _node.Records());
        Assert.InRange(StateOf(0).Generation, 2, 20);
        Assert.DoesNotContain(_node.Records(), static record => record.Name[0] == 'b');
        _node.Run("PDEL *");
        _node.RequireNoRecords();

        void Write(params string[][] commands) => Array.ForEach(nodes, node => node.Log.Apply([.. commands.Select(node.Logged)]));

        string[] Put(int key) => ["HSET", $"{key}", "other", "1", "v", Blob(samples.Odd())];

        string[] Change(int key) => random.Next(30) switch
        {
            0 => ["HDEL", $"{key}", "v"],
            1 => ["HSET", $"{key}", "v", "wrong"],
            2 => ["PEXPIRE", $"{key}", "600"],
            3 => ["HPEXPIRE", $"{key}", "600", "FIELDS", "1", "v"],
            < 7 => ["DEL", $"{key}"],
            _ => Put(key),
        };
    });

    /// <summary>The seed is fixed, because recall is a matter of chance.</summary>
    [Theory]
    [InlineData("L2", 0)]
    [InlineData("L2", 1000)]
    [InlineData("IP", 3)]
    [InlineData("COSINE", 20)]
    public void SignsKeepTheRecallAndSpareTheWork(string metric, float offset)
    {
        const int Dimensions = 160;
        const int Count = SearchLimits.ExactVectorsMax + 1300;
        var samples = new VectorSamples(new Random(1), Dimensions);
        _node.Run($"FT.CREATE i SCHEMA {FieldOf(metric, "HNSW", Dimensions)} v VECTOR FLAT 6 TYPE FLOAT32 DIM {Dimensions} DISTANCE_METRIC {metric}");

        // The first vectors lie elsewhere, and each block has some huge ones.
        Load(0, 1024, _ => samples.Clustered(-50));
        Load(1024, Count, i => samples.Clustered(i % 200 == 0 ? -1e6f : offset));
        List<long> filter = [.. Enumerable.Range(1, Count).Where(static i => i % 10 != 0).Select(static i => (long)i)];
        var hits = 0;
        var steps = 0L;
        for (var i = 0; i < 40; i++)
        {
            var target = samples.Clustered(offset);
            var found = Search(0, target, i % 2 == 0 ? filter : null);
            hits += found.Numbers.Intersect(Search(1, target, i % 2 == 0 ? filter : null).Numbers).Count();
            steps += found.Steps;
        }

        Assert.InRange(hits, 392, 400);
        Assert.InRange(steps / 40, 1, Count);

        // On a cold disk, vectors take the place of most blocks of bytes.
        var last = samples.Clustered(offset);
        var warm = Search(0, last).Numbers;
        _node.Log.Store.Checkpoint();
        var disk = new ColdDisk(_node.Log.Store);
        Assert.Equal(warm, Search(0, last).Numbers);
        Assert.NotEqual(0, disk.Reads);
    }

    [Fact]
    public void BlocksFollowDataThatTricklesInIsReplacedAndThinsOut()
    {
        const int Count = 4000;
        var samples = new VectorSamples(new Random(1), 64);
        _node.Run($"FT.CREATE i SCHEMA {FieldOf("L2", "FLAT", 64)}");
        for (var first = 0; first < Count; first += 160)
        {
            Load(first, first + 160, _ => samples.Clustered(0));
        }

        Assert.InRange(StateOf(0).Blocks, 4, 16);
        Assert.InRange(Search(0, samples.Clustered(0)).Steps, 1, Count);
        Load(0, Count, _ => samples.Clustered(1000));
        Assert.InRange(Search(0, samples.Clustered(1000)).Steps, 1, Count);
        _node.Run("PDEL *[1-9]");
        _ = _node.Settle();
        Assert.InRange(StateOf(0).Codes, Count / 10, Count / 6);
        Assert.Single(_node.Records(), static record => record.Name[0] == 'o');
    }

    [Theory]
    [InlineData("FLAT")]
    [InlineData("HNSW")]
    public void AWriteIsChargedNoMoreThanAtLevel3(string algorithm)
    {
        using var before = new SearchNode();
        foreach (var node in (SearchNode[])[before, _node])
        {
            node.Run($"FT.CREATE i SCHEMA {FieldOf("L2", algorithm, 1)}");
            node.Repeat(200, "'HSET', i, 'v', 'aaaa'");
            _ = node.Settle();
        }

        Assert.True(StateOf(0).IsReady);
        foreach (var line in (string[])["HSET new v bbbb", "HSET 1 v bbbb", "DEL 2"])
        {
            Assert.Equal(before.Log.Apply(FeedNode.Transaction(line)), _node.Log.Apply(FeedNode.Transaction(line)));
            Assert.InRange(_node.Log.Node.Writer.Meter.Work, 1, before.Log.Node.Writer.Meter.Work);
            Assert.InRange(_node.Log.Node.Writer.Meter.WrittenBytes, 1, before.Log.Node.Writer.Meter.WrittenBytes);
        }
    }

    [Fact]
    public void AnUndoTakesBackMarksAndCounts()
    {
        _node.Run($"FT.CREATE i SCHEMA {FieldOf("L2", "FLAT", 1)} t TAG");
        Load(0, 200, static i => [i]);
        _node.Run("CONFIG SET work-budget 1");
        var before = _node.Records();
        var reply = _node.Log.Apply(FeedNode.Transaction("DEL 1", "HSET 2 v aaaa", $"HSET new v aaaa t {Many(5000, static i => $"{i}", ",")}"));
        Assert.StartsWith("-EXECABORT", reply, StringComparison.Ordinal);
        Assert.Equal(before, _node.Records());
    }

    [Fact]
    public void AVectorIsFoundOnceTheFieldThatKeptItOutHasExpired()
    {
        _node.Run($"FT.CREATE i SCHEMA {FieldOf("L2", "FLAT", 1)} n NUMERIC");
        Load(0, 200, static i => [i]);
        _node.Run("HSET late v AAAA n wrong", "HPEXPIRE late 1 FIELDS 1 n");
        _node.Wait(2);
        Assert.Equal("[1 late]", _node.Ask("FT.SEARCH i `*=>[KNN 1 @L2 $q]` NOCONTENT PARAMS 2 q AAAA"));
    }

    /// <summary>The index has more vectors than a search keeps bounds for, and needs many steps.</summary>
    [Fact]
    public void ALargeIndexAnswersAfterEachStepOfItsUpgrade()
    {
        const int Count = 135_000;
        var samples = new VectorSamples(new Random(1), 12);
        _node.Log.Level = ClusterLevel.Third;
        _node.Run($"FT.CREATE i SCHEMA {FieldOf("L2", "HNSW", 12)}");
        Load(0, Count, _ => samples.Clustered(0));
        _node.Log.Level = ClusterLevel.Fourth;
        _node.Wait(1);
        var steps = 0;
        for (; _node.NeedsStep(); steps++)
        {
            _node.Run("FOLLOW.STEP di");
            var target = samples.Clustered(0);
            var key = steps * 50_001 % Count;
            _ = _node.Call("HSET", $"{key}", "v", Blob(target));
            Assert.Contains(key + 1, Search(0, target).Numbers);
        }

        Assert.InRange(steps, 10, 30);
        Assert.Equal(Count, StateOf(0).Vectors);
        Assert.InRange(Search(0, samples.Clustered(0)).Steps, 1, Count / 2);
        RequireExact(samples.Clustered(0), new Random(1));
    }

    /// <summary>The digest is the same on each CPU, and a change needs a new cluster level.</summary>
    [Theory]
    [InlineData(5, "65B55AD7616B65DA21360F9BB6265168")]
    [InlineData(128, "2C630A76C1BF8336B27C8E72C13FC626")]
    [InlineData(300, "2175477DAD5EC92322CE1B080691D55D")]
    public void AFixedLogGivesFrozenBlocks(int dimensions, string digest)
    {
        var samples = new VectorSamples(new Random(1), dimensions);
        _node.Run($"FT.CREATE i SCHEMA {Many(3, i => FieldOf(Metrics[i], "HNSW", dimensions))}");
        Load(0, 300, _ => samples.Odd());
        Load(100, 440, _ => samples.Odd());
        Load(0, 3, _ => samples.Odd());
        var records = _node.Records().Where(static record => record.Name[0] is 'h' or 'o' or 'q' or 'r').SelectMany(static record => (string[])[record.Name, record.Value]);
        Assert.Equal(digest, Convert.ToHexString(SHA256.HashData(CopyNode.Encode(records)), 0, 16));
    }

    [Fact]
    public void VamanaIsTakenFromLevel4On()
    {
        const string Create = "FT.CREATE i SCHEMA v VECTOR SVS-VAMANA 20 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 GRAPH_MAX_DEGREE 40 CONSTRUCTION_WINDOW_SIZE 250 "
            + "SEARCH_WINDOW_SIZE 20 EPSILON 0.01 TRAINING_THRESHOLD 2048 REDUCE 1";
        _node.Log.Level = ClusterLevel.Third;
        Assert.Contains("lacks SVS-VAMANA", _node.Ask($"{Create} COMPRESSION LVQ8"), StringComparison.Ordinal);
        _node.Log.Level = ClusterLevel.Fourth;
        Assert.Contains("Expected one of LVQ4", _node.Ask($"{Create} COMPRESSION zip"), StringComparison.Ordinal);
        Assert.Contains("Unknown argument `M`", _node.Ask($"{Create} M 4"), StringComparison.Ordinal);
        _node.Run($"{Create} COMPRESSION leanvec4x8", "HSET a v 1111", "HSET b v 2222");
        Assert.Matches("algorithm SVS-VAMANA .* graph_max_degree 40 construction_window_size 250 compression LeanVec4x8", _node.Info("attributes"));
        Assert.Equal("[1 b]", _node.Ask("FT.SEARCH i `*=>[KNN 1 @v $q SEARCH_WINDOW_SIZE 9 USE_SEARCH_HISTORY ON SEARCH_BUFFER_CAPACITY 9]` NOCONTENT PARAMS 2 q 2222"));
    }

    private static string FieldOf(string metric, string algorithm, int dimensions) => $"v AS {metric} VECTOR {algorithm} 6 TYPE FLOAT32 DIM {dimensions} DISTANCE_METRIC {metric}";

    /// <summary>A KNN, and a range whose radius is exactly the distance of its last result.</summary>
    private void RequireExact(float[] target, Random random)
    {
        using var view = _node.Log.Store.OpenView();
        var index = IndexOf(view);
        var all = new Matches(index, new Everything());
        var density = random.NextDouble();
        var some = new Matches(index, all.Numbers.Where(_ => random.NextDouble() < density * density).ToList());
        foreach (var field in index.Fields)
        {
            foreach (var candidates in (Matches[])[all, some])
            {
                var nearest = Compare(random.Next(1, 15), double.PositiveInfinity);
                _ = Compare(long.MaxValue, nearest.LastOrDefault().Distance);

                List<Neighbor> Compare(long most, double radius)
                {
                    var model = new Neighbors(index, field, target, candidates, most, radius);
                    model.Measure(candidates.Numbers);
                    var search = new VectorSearch(field, target) { Most = most, Radius = radius };
                    var found = search.Find(index, candidates).ConvertAll(number => new Neighbor(search.Distances[number], number));
                    found.Sort(Neighbor.Compare);
                    Assert.Equal(model.Sorted(), found);
                    return found;
                }
            }
        }
    }

    private IndexView IndexOf(KeyspaceView view)
    {
        var state = _node.Log.Node.State;
        return new IndexView(view, state.Feature<SearchFeature>()["i"].Schema, new QueryBudget(view, state.OwnMemory));
    }

    private void Load(int first, int end, Func<int, float[]> vectorOf)
    {
        foreach (var keys in Enumerable.Range(first, end - first).Chunk(1000))
        {
            _ = _node.Log.Apply([.. keys.Select(key => CopyNode.Encode(["HSET", $"{key}", "v", Blob(vectorOf(key))]))]);
        }

        _node.Wait(VectorCoder.ShortBlockDelayMs);
        _ = _node.Settle();
        _node.Wait(VectorCoder.ShortBlockDelayMs);
        _ = _node.Settle();
    }

    private CodeState StateOf(int field) => CodeState.Read(Wire.Bytes(_node.Records().Single(record => record.Name == $"r\0{(char)field}").Value));

    private (List<long> Numbers, long Steps) Search(int field, float[] target, List<long>? filter = null)
    {
        using var view = _node.Log.Store.OpenView();
        var index = IndexOf(view);
        var candidates = filter is null ? new Matches(index, new Everything()) : new Matches(index, filter);
        var numbers = new VectorSearch(index.Fields[field], target) { Most = 10 }.Find(index, candidates);
        return (numbers, index.Budget.Steps);
    }
}
