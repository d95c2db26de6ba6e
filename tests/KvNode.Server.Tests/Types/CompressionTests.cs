using System.Text;
using KvNode.Commands;
using KvNode.Commands.Types;
using KvNode.Storage;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Strings and documents that the disk holds compressed, beside a node that compresses nothing.</summary>
public sealed class CompressionTests
{
    private const int Level = ClusterLevel.Fourth;
    private const int Block = CompressedText.BlockBytes;

    private static readonly int[] Lengths = [300, 2010, 2300, Block, 2 * Block, StoreLimits.CopiedStringBytesMax, 8 * Block, 20 * Block];

    // K is a string's key, D a document's and H a hash's. V is a document, P a path, N an offset, B one in bits, and Z looks compressed.
    private static readonly string[] Reads =
    [
        "GET K", "MGET K K", "STRLEN K", "GETRANGE K N N", "GETBIT K B", "BITCOUNT K B B BIT", "BITPOS K 1 N", "BITFIELD_RO K GET i64 B", "DIGEST K", "DUMP K",
        "MEMORY USAGE K", "PFCOUNT K", "JSON.GET D", "JSON.GET D P", "JSON.GET D P", "JSON.GET D P P", "JSON.MGET D D P", "JSON.TYPE D P", "JSON.OBJKEYS D P",
        "JSON.DEBUG MEMORY D P", "JSON.GET D INDENT x", "DUMP D", "MEMORY USAGE D", "HGETALL H", "MEMORY USAGE H",
    ];

    private static readonly string[] Writes =
    [
        "SET K V", "SET K V", "SET K V GET", "SET K V EX 900", "SET K Z", "APPEND K x", "SETRANGE K N x", "SETBIT K B 1", "BITFIELD K GET u8 B INCRBY i64 B 7",
        "BITOP XOR K K K", "COPY K K REPLACE", "RENAME K K", "EXPIRE K 900", "GETEX K PERSIST", "DELIF m77 K", "JSON.SET D $ V", "JSON.SET D $ V", "JSON.SET D $ V NX",
        "JSON.MSET D $ V D P 1", "JSON.SET D P 1", "JSON.MERGE D $ {\"m2\":7}", "JSON.NUMINCRBY D P 1", "JSON.DEL D P", "COPY D D REPLACE", "RENAME D D", "EXPIRE D 900",
        "PERSIST D", "HSET H  Z", "COPY H H REPLACE",
    ];

    private static readonly string[] Paths = ["$.m#", ".m#.m1", "$.m#.list[-1]", "$.m#.text", "$.m#.*", "$..m#", "$.m#.list[?(@==$.m30.m1)]", "$.rest", "$[0]"];

    [Fact]
    public void NothingDependsOnCompression() => Seeds.Run(nameof(NothingDependsOnCompression), static random =>
    {
        using StringNode plain = new(compresses: false), node = new();
        var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero);
        for (var step = 1; step <= 3000 || DateTime.UtcNow < end; step++)
        {
            var forms = random.Next(3) == 0 ? Writes : Reads;
            var form = forms[random.Next(forms.Length)];
            byte[][] words = [.. form.Split(' ').Select(word => Wire.Bytes(Fill(word, random)))];
            var isUndone = random.Next(10) == 0;
            Assert.True(plain.Run(words, Level, isUndone) == node.Run(words, Level, isUndone), $"{form} at step {step}");
            if (step % 20 == 0)
            {
                plain.EndBatch();
                node.Flush();
            }

            if (step % 500 == 0)
            {
                node.Restart();
                Assert.Equal(plain.Snapshot(), node.Snapshot());
                plain.Reinstall(Level);
                node.Reinstall(Level);
                Assert.Equal(plain.Store.Size.Bytes, node.Store.Size.Bytes);
            }
        }
    });

    [Fact]
    public void TheSizeUnderALimitIsThatWithoutCompression()
    {
        using StringNode plain = new(compresses: false), node = new();
        foreach (var line in (string[])["SET k x", "DEL k d", "JSON.SET d $ 1", "EXPIRE d 100", "COPY d e", "RENAME d k"])
        {
            var sizes = Array.ConvertAll([plain, node], each =>
            {
                each.Store.Size.CountsWrites = true;
                Load(each, 9000, Level);
                _ = each.Run(line, Level);
                each.EndBatch();
                using var view = each.Store.OpenView();
                Assert.True(view.ReadsReplacedKeys);
                return (each.Store.Size.Bytes, view.EstimateBytes("k"u8), view.EstimateBytes("d"u8));
            });
            Assert.Equal(sizes[0], sizes[1]);
        }
    }

    [Theory]
    [InlineData(true, Level, true)]
    [InlineData(true, ClusterLevel.Third, false)]
    [InlineData(false, Level, false)]
    public void FlushesAndInstallsFollowTheLevelAndTheSetting(bool setting, int level, bool compresses)
    {
        using var node = new StringNode(setting);
        Load(node, 30_000, level);
        Assert.Equal((compresses, compresses, compresses), FormsOf(node));
        node.Reinstall(level);
        Assert.Equal((compresses, compresses, compresses), FormsOf(node));
        Assert.Null(node.Store.Compactor.Start());
        Assert.True(SpinWait.SpinUntil(() => !node.Store.Compactor.Status.IsInProgress, TimeSpan.FromMinutes(2)));
        Assert.Equal(CompactionOutcome.Done, node.Store.Compactor.Status.LastOutcome);
        Assert.Equal((compresses, compresses, compresses), FormsOf(node));
        node.Compresses = false;
        node.Restart();
        Assert.Equal($"$30000\r\n{Document(30_000)}\r\n", node.Run("GET k", level));
        Assert.Equal(node.Run("GET k", level), node.Run("JSON.GET d", level));
    }

    [Fact]
    public void OnlyValuesThatSaveAPageAreCompressed()
    {
        var page = StoreLimits.NewPageBytes;
        var inLeafMax = (page / 2) - 32;
        using var node = new StringNode();
        Assert.False(IsCompressed(new byte[inLeafMax]));
        var leafBytes = node.Store.LiveBytes;
        Assert.False(IsCompressed(Noise(inLeafMax + 1)));
        Assert.Equal(leafBytes + page, node.Store.LiveBytes);
        Assert.True(IsCompressed(new byte[inLeafMax + 1]));
        Assert.Equal(leafBytes, node.Store.LiveBytes);
        Assert.False(IsCompressed([.. new byte[page / 4], .. Noise(page / 2)]));
        Assert.False(IsCompressed([.. Noise(Block), .. new byte[10 * page]]));
        Assert.True(IsCompressed([.. new byte[10 * page], .. Noise(2 * Block)]));
        Assert.False(IsCompressed([.. "HYLL"u8, .. new byte[3 * page]]));
        Assert.True(IsCompressed(new byte[CompressedText.TextBytesMax]));
        Assert.False(IsCompressed(new byte[CompressedText.TextBytesMax + 1]));

        bool IsCompressed(byte[] value)
        {
            _ = node.Run([[.. "SET"u8], [.. "k"u8], value], Level);
            node.Flush();
            Assert.Equal($"${value.Length}\r\n{Wire.Text(value)}\r\n", node.Run("GET k", Level));
            return FormsOf(node).String;
        }
    }

    [Fact]
    public void ALongStringStaysCompressedWithItsFirstTimeOfExpiry()
    {
        using var node = new StringNode();
        Load(node, 30_000, Level);
        _ = node.Run("EXPIRE k 100", Level);
        node.Flush();
        Assert.True(FormsOf(node).String);
        _ = node.Run("EXPIRE k 200", Level);
        Assert.True(node.IsInChunks("k"));
    }

    /// <summary>The checksums fit, so only a command that decodes the last block can notice.</summary>
    [Fact]
    public void AMalformedBlockStopsOnlyTheCommandsThatNeedIt()
    {
        using var node = new StringNode();
        Load(node, 30_000, Level);
        node.Reopen(static directory =>
        {
            CutLastBytes(directory);
            var findings = Store.Verify(directory, DataTypes.Layouts).Findings;
            Assert.Equal([$"key \"k\" {CompressedText.Finding}", $"item \"\" of key \"d\" {CompressedText.Finding}"], findings);
        });
        foreach (var line in (string[])["GET k", "GETRANGE k -1 -1", "JSON.GET d", "JSON.GET d $.rest"])
        {
            var fatal = Assert.Throws<InvalidOperationException>(() => node.Run(line, Level));
            Assert.Contains(CompressedText.Finding, fatal.InnerException!.Message, StringComparison.Ordinal);
        }

        string[] lines =
        [
            "EXISTS k d", "TTL k", "TYPE k", "STRLEN k", "MEMORY USAGE k", "MEMORY USAGE d", "GETBIT k 99999", "GETRANGE k 9000 9100", "JSON.GET d $.m1.text",
            "JSON.TYPE d .m70", "EXPIRE d 100", "SET k x", "JSON.SET d $ 1",
        ];
        Assert.All(lines, line => Assert.DoesNotMatch("^-", node.Run(line, Level)));
        node.Restart();
    }

    [Fact]
    public void AReadOfACompressedStringAllocatesNothing()
    {
        using var node = new StringNode();
        Load(node, 30_000, Level);
        using var view = node.Store.OpenView();
        var target = new byte[30_000];
        Assert.Equal(0, Allocations.WhenWarm(() =>
        {
            _ = view.TryGet("k"u8, out var value, out _);
            value.CopyTo(1, target);
            _ = value.At(9000);
        }));
    }

    [Fact]
    public void TheFormIsFrozen()
    {
        var target = new byte[Block + 3];
        Assert.True(CompressedText.TryWrite([.. new byte[Block], .. "end"u8], target, out var length));
        Assert.Equal($"ff00000fef000000270000002b1f000100{new string('f', 30)}e250000000000030656e64", Convert.ToHexStringLower(target, 0, length));
    }

    [Fact]
    public void EachRangeDecodesAndDamageStaysWithinTheTarget() => Seeds.Run(nameof(EachRangeDecodesAndDamageStaysWithinTheTarget), static random =>
    {
        const int GuardBytes = 64;
        byte[] text = [.. Wire.Bytes(Document(6000)), .. Noise(700), .. new byte[900], .. Wire.Bytes(Document(1000))];
        var compressed = new byte[text.Length];
        Assert.True(CompressedText.TryWrite(text, compressed, out var length));
        for (var end = 1; end <= text.Length; end++)
        {
            var offset = random.Next(end);
            var target = new byte[end - offset + GuardBytes];
            var part = target.AsSpan(0, end - offset);
            var bytes = compressed[..length];
            Assert.True(CompressedText.TryCopy(bytes, offset, part) && part.SequenceEqual(text.AsSpan(offset..end)), $"{offset} to {end}");
            random.NextBytes(bytes.AsSpan(random.Next(length - 1), 2));
            _ = CompressedText.IsSound(bytes);
            _ = CompressedText.HasHead(bytes) && end <= CompressedText.LengthOf(bytes) && CompressedText.TryCopy(bytes, offset, part);
            Assert.False(target.AsSpan(part.Length).ContainsAnyExcept((byte)0));
        }
    });

    private static void CutLastBytes(string directory)
    {
        using var disk = DiskKeyspace.Open(Path.Combine(directory, "lmdb"), new DiskOptions());
        using var writer = disk.BeginWrite();
        foreach (var table in (int[])[0, Tables.Items])
        {
            Assert.True(writer.TryGetFirst(table, table == 0 ? "k"u8 : default, out var key));
            Assert.True(writer.TryGet(table, key, out var record));
            writer.PutStored(table, key, record[..^(RecordChecksum.Bytes + 1)].ToArray());
        }

        writer.Commit();
    }

    private static void Load(StringNode node, int length, int level)
    {
        Assert.Equal("+OK\r\n", node.Run($"SET k {Document(length)}", level));
        Assert.Equal("+OK\r\n", node.Run($"JSON.SET d $ {Document(length)}", level));
        node.Flush();
    }

    private static (bool String, bool Document, bool Level) FormsOf(StringNode node)
    {
        node.EndBatch();
        using var view = node.Store.OpenView();
        _ = view.TryGet("k"u8, out var value, out _);
        var document = new Collection(view, "d"u8, ValueLayout.DocumentTag).StringOf(Collection.Member, default);
        return (value.IsCompressed, document.IsCompressed, view.Layers.Disk.IsOfFourthLevel);
    }

    private static byte[] Noise(int length)
    {
        var bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return bytes;
    }

    /// <summary>Its inner names and its strings look like members of the root.</summary>
    private static string Document(int length)
    {
        var random = new Random(length);
        var text = new StringBuilder("{");
        for (var i = 0; text.Length < length - 150; i++)
        {
            var member = $$"""
                "m{{i}}":{"m1":{{random.Next(9)}},"m{{i + 9}}":0,"text":"\"},\"m{{i + 5}}\",[\\","list":[3,{{random.Next()}}]},
                """;
            _ = text.Append(member);
        }

        return $"{text}\"rest\":\"".PadRight(length - 2, 'x') + "\"}";
    }

    private static string Fill(string word, Random random)
    {
        var length = Lengths[random.Next(Lengths.Length)] + random.Next(-9, 10);
        return word switch
        {
            "K" or "D" or "H" => $"{word}{random.Next(5)}",
            "V" => Document(length),
            "P" => Paths[random.Next(Paths.Length)].Replace("#", $"{random.Next(length / 60)}", StringComparison.Ordinal),
            "N" => $"{length}",
            "B" => $"{(8 * length) + random.Next(8)}",
            "Z" => "\u00ff\0\0\u0010".PadRight(length, '\0'),
            _ => word,
        };
    }
}
