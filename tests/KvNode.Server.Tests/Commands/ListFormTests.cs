using KvNode.Commands;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Storage.Tests;
using KvNode.Testing;
using Xunit;
using Side = KvNode.Server.Tests.InlineFormTests.Side;

namespace KvNode.Server.Tests;

/// <summary>Lists in pieces, beside a store whose lists have one record for each element and move these for each change in the middle.</summary>
public sealed class ListFormTests
{
    private const int Names = 400;

    [Fact]
    public void NothingDependsOnTheForm() => CompareForms(fill: 0, batches: 44);

    /// <param name="fill">With 20,000 elements the tree has three levels of nodes.</param>
    [Theory]
    [InlineData(1500, 90)]
    [InlineData(20_000, 12)]
    public void NothingDependsOnTheFormOfALongList(int fill, int batches) => CompareForms(fill, batches);

    /// <summary>The evictor takes keys until their estimates cover the excess. With a low one it would take many other keys too.</summary>
    [Fact]
    public void TheEstimateOfAListInPiecesIsNearItsSize()
    {
        using var side = new Side(ClusterLevel.Seventh, isInline: true);
        _ = side.Run([($"RPUSH a {string.Join(' ', Enumerable.Repeat("element", 50_000))}", false), .. Enumerable.Repeat(("RPUSH a element", false), 40)]);
        side.Store.Checkpoint();
        using var view = side.Store.OpenView();
        Assert.True(HasPieces(side, "a"));
        Assert.InRange(view.EstimateBytes("a"u8), 0.9 * side.Store.Size.Bytes, 1.1 * side.Store.Size.Bytes);
        Assert.InRange(view.EstimateStoredBytes("a"u8), 0.9 * side.Store.Size.StoredBytes, 1.1 * side.Store.Size.StoredBytes);
    }

    [Fact]
    public void BelowTheSeventhLevelNoListHasPieces()
    {
        using var source = new Side(ClusterLevel.Sixth, isInline: true);
        using var installed = new Side(ClusterLevel.Sixth, isInline: true);
        Run(source, [$"RPUSH a {Ids(0, 500)}", .. Singles("LPUSH", 200), $"LINSERT a AFTER {Id(200)} x", $"LREM a 1 {Id(300)}", "SORT a ALPHA STORE b"]);
        installed.Install(source);
        Assert.False(HasPieces(source, "a") || HasPieces(source, "b") || HasPieces(installed, "a"));
    }

    /// <summary>Redis takes about 61,000 bytes for these ids, which it stores as integers.</summary>
    [Theory]
    [InlineData("RPUSH", 1)]
    [InlineData("LPUSH", 1)]
    [InlineData("RPUSH", 3)]
    [InlineData("LPUSH", 100)]
    [InlineData("RPUSH", 10_000)]
    public void TenThousandIdsTakeTwelveBytesEach(string push, int each)
    {
        using var side = new Side(ClusterLevel.Seventh, isInline: true);
        using var installed = new Side(ClusterLevel.Seventh, isInline: true);
        Run(side, Enumerable.Range(0, 10_000).Chunk(each).Select(some => $"{push} a {Ids(some[0], some.Length)}"));
        side.Store.Checkpoint();
        installed.Install(side);
        Assert.InRange(side.Store.Size.StoredBytes, 110_000, 122_000);
        Assert.InRange(installed.Store.Size.StoredBytes, 110_000, 122_000);

        // The count of maxmemory differs only by the shape in the head.
        using var plain = new Side(ClusterLevel.Sixth, isInline: true);
        plain.Install(side);
        Assert.InRange(side.Store.Size.Bytes - plain.Store.Size.Bytes, 1, ListShape.Bytes);
    }

    /// <param name="level">At which the list is made. Level 6 leaves one record for each element.</param>
    [Theory]
    [InlineData(ClusterLevel.Sixth)]
    [InlineData(ClusterLevel.Seventh)]
    public void AChangeOfALongListWritesAFewRecords(int level)
    {
        using var side = new Side(level, isInline: true);
        Run(side, [$"RPUSH a {Ids(0, 20_000)}"]);
        side.Level = ClusterLevel.Seventh;
        string[] commands = [$"LREM a 1 {Id(9000)}", $"LINSERT a AFTER {Id(10_000)} x", $"LINSERT a BEFORE x {new string('y', 500)}", "LSET a 7000 z", "LPOP a", "RPOP a"];
        Assert.All(commands, command => Assert.InRange(CountWrites(side, command), 1, 7));

        // The first one packs some single records at that end.
        Assert.InRange(CountWrites(side, $"RPUSH a {Ids(0, 100)}"), 1, 270);
        Assert.InRange(CountWrites(side, $"RPUSH a {Ids(0, 100)}"), 1, 7);
        Assert.Empty(side.Check());
    }

    [Fact]
    public void ARemovalPacksNothing()
    {
        using var side = new Side(ClusterLevel.Sixth, isInline: true);
        Run(side, [$"RPUSH a {Ids(0, 200)}"]);
        side.Level = ClusterLevel.Seventh;
        Run(side, ["LPOP a", "RPOP a 9", "LTRIM a 5 -1", $"LREM a 0 {Id(6)}"]);
        Assert.False(HasPieces(side, "a"));

        // One node stands for the two runs.
        Run(side, [$"LREM a 0 {Id(100)}"]);
        using var view = side.Store.OpenView();
        var list = new ListItems(view, "a"u8);
        Assert.Equal(list.Count + 1, list.Records);
    }

    /// <summary>A script pays for an element, so it must not fill the write buffer with a block for each change.</summary>
    [Fact]
    public void ABlockThatOneBudgetChangesOftenIsWrittenOver()
    {
        using var side = new Side(ClusterLevel.Seventh, isInline: true);
        Run(side, [$"RPUSH a {Ids(0, 10_000)}"]);
        using var batch = new TestBatch(side.Store, side.Store.AppliedIndex + 1);
        var view = batch.View;
        view.BeginCommand();
        _ = view.Mark();
        var before = view.BufferedBytes;
        for (var i = 0; i < 1000; i++)
        {
            var list = new ListItems(view, "a"u8);
            list.Set(5000, new byte[i % 100]);
            list.Insert(6000, "x"u8, isFront: false);
            list.Remove([new ListRange(6000, 6001)], 1, isFront: false);
            list.Save();
        }

        Assert.InRange(view.BufferedBytes - before, 1, 20_000);
    }

    /// <summary>PERSISTED: these bytes never change.</summary>
    [Fact]
    public void TheStoredFormIsFrozen()
    {
        using var side = new Side(ClusterLevel.Seventh, isInline: true);
        var tall = new string('t', 300);
        Run(side, [$"RPUSH a {tall}", "RPUSH a a bb c d e f g h", $"LINSERT a AFTER bb {tall}", "RPOP a", "LPUSH a front"]);
        using var view = side.Store.OpenView();
        Assert.True(view.TryGetStored("a"u8, out var head));
        Assert.Equal(
            "82" + Numbers(5, 1, 10, (1L << 62) - 2) + Numbers(6, 4, 1, (1L << 62) - 1, (1L << 62) + 1, 1, 0, 0, 1),
            Convert.ToHexString(head));
        Assert.Equal($"6C{Numbers(1L << 62, 1)}70{Numbers(2, 2)}6F{Numbers(3, 1)}70{Numbers(4, 6)}", RecordOf(view, 'i', 1));
        Assert.Equal("0102" + "616262", RecordOf(view, 'p', 2));

        static string Numbers(params long[] numbers) => string.Concat(numbers.Select(static number => $"{number:X16}"));
        static string RecordOf(KeyspaceView view, char kind, long number) => Convert.ToHexString(ListReader.Read(view.Layers, 1, (byte)kind, number));
    }

    /// <summary>Each record has a true checksum, and their number is right, so only the walk through the tree finds this.</summary>
    [Fact]
    public void TheCheckFindsABlockThatContradictsItsNode()
    {
        using var side = new Side(ClusterLevel.Seventh, isInline: true);
        Run(side, [$"RPUSH a {Ids(0, 1000)}"]);
        using (var batch = new TestBatch(side.Store, side.Store.AppliedIndex + 1))
        {
            batch.View.BeginCommand();
            var shape = default(ListShape);
            batch.View.Lists.Put(id: 1, ref shape, ListPiece.Block, number: 3, [1, 1, 7, 7], isNew: false);
            Assert.True(batch.View.SetExpiry("a"u8, 0));
        }

        Assert.Equal(["key \"a\" has a list whose pieces are missing, malformed, or not as long as it says"], side.Check());
    }

    /// <param name="fill">So many elements come at the start, and again after each 30 batches.</param>
    private static void CompareForms(int fill, int batches) => Seeds.Run($"{nameof(NothingDependsOnTheForm)}({fill})", random =>
    {
        using var plain = new Side(ClusterLevel.Seventh, isInline: false) { SeesEstimates = false };
        using var pieces = new Side(ClusterLevel.Seventh, isInline: true) { SeesEstimates = false };
        var inPieces = 0;
        for (var batch = 0; batch < batches; batch++)
        {
            // An entry of level 6 leaves plain lists, and may also meet lists in pieces.
            plain.Level = pieces.Level = random.Next(5) == 0 ? ClusterLevel.Sixth : ClusterLevel.Seventh;
            var load = new Load(random, Style: fill > 10_000 ? 1 : batch / 10 % 4, Reach: Math.Max(fill, 300));
            var commands = Enumerable.Range(0, 25).SelectMany(_ => load.Next());
            (string, bool)[] lines = [.. batch % 30 == 0 && fill > 0 ? [($"RPUSH a {load.Elements(fill)}", false)] : Array.Empty<(string, bool)>(), .. commands];
            foreach (var (expected, found) in plain.Run(lines).Zip(pieces.Run(lines)))
            {
                Assert.True(expected == found, $"batch {batch}\nplain  {expected}\npieces {found}");
            }

            Assert.Equal(plain.Store.ComputeDigest(), pieces.Store.ComputeDigest());
            inPieces += HasPieces(pieces, "a") ? 1 : 0;
            Assert.False(HasPieces(plain, "a"));
            if (batch % 11 == 10)
            {
                Assert.Equal(RangesOfScrub(plain), RangesOfScrub(pieces));
                pieces.Install(plain);
            }

            if (batch % 11 is 3 or 4 or 10)
            {
                Assert.Empty(pieces.Check());
            }
        }

        Assert.InRange(inPieces, batches / 4, batches);
    });

    private static string Id(int number) => $"{1_000_000_000 + number}";

    private static string Ids(int first, int count) => string.Join(' ', Enumerable.Range(first, count).Select(Id));

    private static IEnumerable<string> Singles(string push, int count) => Enumerable.Range(0, count).Select(i => $"{push} a {i}");

    private static void Run(Side side, IEnumerable<string> lines) => _ = side.Run([.. lines.Select(static line => (line, false))]);

    private static long CountWrites(Side side, string line)
    {
        var before = Sequence();
        Run(side, [line]);
        return Sequence() - before;

        long Sequence()
        {
            using var view = side.Store.OpenView();
            return (long)view.Layers.Sequence;
        }
    }

    private static bool HasPieces(Side side, string key)
    {
        using var view = side.Store.OpenView();
        return view.TryGetStored(Wire.Bytes(key), out var stored) && ValueHead.HasPieces(stored);
    }

    private static List<string> RangesOfScrub(Side side)
    {
        using var view = side.Store.OpenView();
        var (hasher, ranges) = (new RangeHasher(), new List<string>());
        byte[] start = [];
        do
        {
            var range = hasher.Hash(view, start);
            start = range.End;
            ranges.Add($"{range.Value} {range.Records} {Convert.ToHexString(start)}");
        }
        while (start.Length > 0);
        return ranges;
    }

    /// <param name="Style">Decides the lengths of the elements.</param>
    /// <param name="Reach">The greatest index that a command names.</param>
    private sealed record Load(Random Random, int Style, int Reach)
    {
        private string Key => Random.Next(4) == 0 ? "b" : "a";

        private string Push => Random.Next(2) == 0 ? "LPUSH" : "RPUSH";

        private string Pop => Random.Next(2) == 0 ? "LPOP" : "RPOP";

        private int Index => Random.Next(2) == 0 ? Random.Next(-70, 70) : Random.Next(-Reach, Reach);

        // Around the counts from which pushes are gathered, a run is packed, and a part of it stays.
        private int Count => ((int[])[2, 8, 8, 32, 64, 128, 256])[Random.Next(7)] + Random.Next(-1, 2);

        public string Elements(int count) => string.Join(' ', Enumerable.Range(0, count).Select(_ => Element()));

        /// <returns>Commands, and whether each is taken back.</returns>
        public IEnumerable<(string, bool)> Next()
        {
            var (key, push, pop) = (Key, Push, Pop);
            IEnumerable<string> lines = Random.Next(14) switch
            {
                0 => Enumerable.Range(0, Count).Select(_ => $"{push} {key} {Element()}"),
                1 => Enumerable.Repeat($"{pop} {key}", Count),
                2 => Enumerable.Repeat(Random.Next(2) == 0 ? $"RPOPLPUSH {key} {Key}" : $"LMOVE {key} {Key} LEFT RIGHT", Count),
                _ => [NextOne(key)],
            };
            return lines.Select(line => (line, Random.Next(8) == 0));
        }

        private string NextOne(string key) => Random.Next(40) switch
        {
            < 7 => $"{Push} {key} {Elements(Count)}",
            < 9 => $"{Pop} {key} {Count}",
            < 15 => $"LINSERT {key} {(Random.Next(2) == 0 ? "BEFORE" : "AFTER")} {Element()} {Element()}",
            < 21 => $"LREM {key} {Random.Next(-3, 4)} {Element()}",
            < 26 => $"LSET {key} {Index} {Element()}",
            < 28 => $"LINDEX {key} {Index}",
            < 30 => $"LRANGE {key} {Index} {Index}",
            < 33 => $"LPOS {key} {Element()} RANK {(Random.Next(2) == 0 ? 1 : -2)} COUNT {Random.Next(3)} MAXLEN {Random.Next(2) * Random.Next(Reach)}",
            < 35 => $"LTRIM {key} {Random.Next(Reach / 20)} {-1 - Random.Next(Reach / 20)}",
            35 => $"LTRIM b {Index} {Index}",
            36 => "COPY a b REPLACE",
            37 => Random.Next(2) == 0 ? "SORT a BY nosort DESC STORE b" : "DUMP b",
            38 => Random.Next(2) == 0 ? $"PEXPIRE {key} 100000" : $"MEMORY USAGE {key}",
            _ => $"MOVE b {Random.Next(1, 3)}",
        };

        /// <summary>Some names are frequent, so that LREM finds neighbors.</summary>
        private string Element()
        {
            var name = Random.Next(Random.Next(3) == 0 ? 3 : Names);
            var length = Style switch
            {
                0 => name % 12,
                1 => 120 + (name % 9),
                2 => name % 30 == 2 ? 129 : 128 - (name % 100),
                _ => name % 2 == 0 ? 5 : 260 + (name % 20),
            };
            return name == 0 && Style == 0 ? "" : $"{name}".PadLeft(length, 'e');
        }
    }
}
