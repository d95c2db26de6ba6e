using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class RangeHasherTests : IDisposable
{
    private const int Many = 20_000;

    private readonly TempDirectory _directory = new("ranges");

    public void Dispose() => _directory.Dispose();

    /// <summary>Of one pass.</summary>
    internal static List<ulong> DigestsOf(Store store) => RangesOf(store).ConvertAll(static range => range.Value);

    [Fact]
    public void RangesCoverEachRecordAndEndWithinLargeCollections()
    {
        using var node = Filled("node");
        var ranges = RangesOf(node.Store);

        // A sorted set has two items for each member. A collection's key counts again in each further range that has a part of it.
        const int Records = Many + (1 + Many) + (1 + (2 * Many)) + 3;
        Assert.InRange(ranges.Sum(static range => range.Records), Records, Records + ranges.Count);
        Assert.All(ranges, static range => Assert.InRange(range.Records, 0, 8193));
    }

    [Fact]
    public void TheStoredFormDoesNotCount()
    {
        using var buffered = Filled("buffered");
        using var installed = new MachineNode(_directory.Sub("installed"));
        installed.Install(buffered);
        var digests = DigestsOf(buffered.Store);
        Assert.Equal(digests, DigestsOf(installed.Store));
        buffered.Machine.Checkpoint();
        Assert.Equal(digests, DigestsOf(buffered.Store));
    }

    /// <summary>Members of different versions compare their digests, so this changes only with a cluster level.</summary>
    [Fact]
    public void TheDigestsAreAsTheyAlwaysWere()
    {
        using var node = Filled("node");
        Assert.Equal(10007454822388461676UL, DigestsOf(node.Store).Aggregate(static (all, digest) => all ^ digest));
    }

    [Theory]
    [InlineData("SET key:19999 x", "SET key:19999 y", "key \"key:19999\" of database 0 has another value or revision")]
    [InlineData("HSET hash 19999 x", "HSET hash 19999 y", "key \"hash\" of database 0 has another value or revision")]
    [InlineData("ZADD zset 1.5 9999", "ZADD zset 2.5 9999", "key \"zset\" of database 0 has another value or revision")]
    [InlineData("PEXPIREAT small 5000000", "PEXPIREAT small 6000000", "key \"small\" of database 0 has another value or revision")]
    [InlineData("SETRANGE text 2000000 x", "SETRANGE text 2000000 y", "key \"text\" of database 0 has another value or revision")]
    [InlineData("COPY text zz DB 3", "COPY text zz DB 4", "key \"zz\" of database 4 is missing from the range here")]
    public void OneDifferenceShowsAndIsNamed(string here, string there, string named)
    {
        using var one = Filled("one", here);
        using var other = Filled("other", there);
        var (own, others) = (new RangeHasher(), new RangeHasher());
        using var view = one.Store.OpenView();
        using var otherView = other.Store.OpenView();
        byte[] start = [];
        while (own.Hash(view, start) is var range && range.Value == others.Hash(otherView, start).Value)
        {
            Assert.NotEmpty(start = range.End);
        }

        Assert.Equal(named, KeyHashes.Compare(own.Keys.Bytes, others.Keys.Bytes)[0]);
    }

    private static List<RangeDigest> RangesOf(Store store)
    {
        var hasher = new RangeHasher();
        var ranges = new List<RangeDigest>();
        do
        {
            using var view = store.OpenView();
            ranges.Add(hasher.Hash(view, ranges is [.., var last] ? last.End : []));
            Assert.True(RangeHasher.IsPosition(ranges[^1].End));
        }
        while (ranges[^1].End.Length > 0);

        return ranges;
    }

    private MachineNode Filled(string name, params string[] more)
    {
        var node = new MachineNode(_directory.Sub(name));
        var numbers = Enumerable.Range(0, Many).ToList();
        string[] lines =
        [
            "MSET " + string.Join(' ', numbers.Select(static i => $"key:{i} {i}")),
            "HSET hash " + string.Join(' ', numbers.Select(static i => $"{i} v")),
            "ZADD zset " + string.Join(' ', numbers.Select(static i => $"{i} {i}")),
            "SADD small a",
            "SETRANGE text 3000000 end",
            .. more,
        ];
        foreach (var (number, line) in lines.Index())
        {
            byte[] payload = [.. new byte[EntryHeader.Bytes], .. Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]).Raw];
            new EntryHeader(Count: 1, IsLong: false).Write(payload);
            node.Machine.Apply([new CommittedEntry(new EntryId(1, (ulong)number + 1), EntryKind.Normal, payload, null, new EntryStamp(ClusterLevel.Fifth, 1_000))], "state"u8);
        }

        return node;
    }
}
