using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Types;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Strings in chunks, beside the whole strings of cluster level 1.</summary>
public sealed class LongStringTests
{
    private const int Chunk = ChunkedString.BlockBytes;

    private static readonly int[] Edges =
        [0, 512, Chunk, 2 * Chunk, 5 * Chunk, StoreLimits.CopiedStringBytesMax, 10 * Chunk, CommandLimits.StringPieceBytes];

    // K is a key, N an offset near an edge, B the same in bits, R an end of a range, S a short value, V a value of N bytes.
    private static readonly string[] Forms =
    [
        "SET K V", "SET K V PX 50", "SET K S KEEPTTL GET", "SET K S IFEQ V", "APPEND K S", "APPEND K S", "APPEND K V", "SETRANGE K N S", "SETRANGE K N V",
        "SETBIT K B 1", "SETBIT K B 1", "SETBIT K B 0", "BITFIELD K INCRBY i64 B -77 GET u13 B SET u9 B 0", "BITFIELD K OVERFLOW FAIL SET u2 B 9", "BITFIELD_RO K GET i64 B",
        "GET K", "MGET K K", "GETRANGE K R R", "GETBIT K B", "STRLEN K", "BITCOUNT K", "BITCOUNT K B B BIT", "BITPOS K 0 R", "BITPOS K 1 R R", "BITPOS K 0 B B BIT",
        "BITOP AND K K K", "BITOP OR K K K K", "BITOP XOR K K K", "BITOP NOT K K", "COPY K K REPLACE", "RENAME K K", "PEXPIRE K 80", "PERSIST K", "GETEX K PX 900",
        "GETDEL K", "DEL K", "DELIF S K", "INCR K", "INCRBYFLOAT K 1", "PFADD K a", "PFCOUNT K", "DUMP K", "MEMORY USAGE K", "OBJECT ENCODING K", "GETREV K",
    ];

    /// <summary>The model stores every string whole. Two nodes differ in batches, flushes and forms. A replica gets their changes.</summary>
    [Fact]
    public void NothingDependsOnTheFormOfAString() => Seeds.Run(nameof(NothingDependsOnTheFormOfAString), static random =>
    {
        using StringNode model = new(), first = new(), second = new(), replica = new();
        var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero);
        for (var step = 1; step <= 2000 || DateTime.UtcNow < end; step++)
        {
            var form = Forms[random.Next(Forms.Length)];
            byte[][] words = [.. form.Split(' ').Select(word => Fill(word, random))];
            var (level, isUndone) = (random.Next(10) == 0 ? ClusterLevel.First : ClusterLevel.Second, random.Next(10) == 0);
            var (expected, found) = (model.Run(words, ClusterLevel.First, isUndone), first.Run(words, level, isUndone));
            Assert.True(expected.Reply == found.Reply, $"the reply to {form} at step {step}");
            AssertSame(found, second.Run(words, level, isUndone), $"{form} at step {step} on two nodes");
            if (level == ClusterLevel.First)
            {
                AssertSame(expected, found, $"{form} at step {step} at level 1");
            }

            Replay(replica, found.Changes);
            Disturb(first, random);
            Disturb(second, random);
            Array.ForEach([model, first, second], static node => node.Wait(1));
            if (step % 200 == 0)
            {
                Assert.All(Enumerable.Range(0, 4), key => Assert.True(model.Run($"GET k{key}") is var value
                    && first.Run($"GET k{key}") == value && second.Run($"GET k{key}") == value && (value == "$-1\r\n" || replica.Run($"GET k{key}") == value)));
                Assert.True(RecordsOf(model.Snapshot()) is var records && records == RecordsOf(first.Snapshot()) && records == RecordsOf(second.Snapshot()));
                replica.Flush();
            }
        }

        first.Restart();
        second.Restart();
    });

    [Theory]
    [InlineData("SETRANGE k {0} x", Chunk - 1)]
    [InlineData("SET k {1}", StoreLimits.WholeStringBytesMax - 1)]
    [InlineData("SET s {1}|BITOP NOT k s", StoreLimits.CopiedStringBytesMax - 1)]
    [InlineData("SET k {1}|EXPIRE k 100", StoreLimits.CopiedStringBytesMax - 1)]
    public void AStringIsWholeUpToItsThreshold(string commands, int lastOffset)
    {
        using var node = new StringNode();
        foreach (var (offset, level) in ((int, int)[])[(lastOffset, ClusterLevel.Second), (lastOffset + 1, ClusterLevel.First), (lastOffset + 1, ClusterLevel.Second)])
        {
            _ = node.Run("DEL k");
            Array.ForEach(commands.Replace("{0}", $"{offset}").Replace("{1}", new string('v', offset + 1)).Split('|'), line => node.Run(line, level));
            Assert.Equal(offset > lastOffset && level == ClusterLevel.Second, node.IsInChunks("k"));
        }
    }

    [Fact]
    public void TheLongestBitmapTakesRoomByItsBits()
    {
        using var node = new StringNode();
        string[] lines =
        [
            "SETBIT k 4294967295 1", "SETBIT k 7 1", "COPY k copy", "BITOP OR or k copy", "BITOP XOR xor k copy", "EXPIRE k 1000", "RENAME k renamed", "MOVE xor 1",
            "BITFIELD or SET u8 #300000000 255", "APPEND or x", "BITCOUNT or", "BITPOS or 1 1", "STRLEN renamed", "GETRANGE copy -1 -1", "DELIF needle copy",
        ];
        var allocated = Allocations.OfThread;
        var replies = string.Concat(lines.Select(line => node.Run(line))).Replace("\r\n", " ");
        Assert.InRange(Allocations.OfThread - allocated, 0, 32 << 20);
        Assert.Equal(
            ":0 :0 :1 :536870912 :536870912 :1 +OK :1 *1 :0 -ERR string exceeds maximum allowed size (proto-max-bulk-len) :10 :2400000000 :536870912 $1 \u0001 :0 ", replies);
        _ = node.Run("FLUSHALL");
        _ = node.Run("SETBIT k 4294967295 1");
        _ = node.Run("COPY k copy");
        _ = node.Run("BITOP AND k k copy");
        _ = node.Run("DEL copy");
        _ = node.Run("SETBIT shorter 8000000 1");
        node.Restart();
        Assert.InRange(node.Store.LiveBytes, 1, 100_000);
        Assert.True(node.Store.HoldsLongValues);

        node.Reinstall(ClusterLevel.Second);
        node.Restart();
        Assert.InRange(node.Store.LiveBytes, 1, 100_000);
        Assert.True(node.Store.HoldsLongValues);
        Assert.Equal(":4294967295\r\n", node.Run("BITPOS k 1"));
    }

    [Fact]
    public void ATransactionIsPacedByThePartsThatItTouches()
    {
        using var node = new StringNode();
        _ = node.Run("SETBIT k 10000000 1");
        node.EndBatch();
        byte[] commands = [.. Enumerable.Range(0, 100).SelectMany(static i => CommandArgs.Encode([.. $"SETBIT k {i * 100_000} 1".Split(' ').Select(Wire.Bytes)]))];
        using var view = node.Store.OpenView();
        Assert.InRange(TransactionCost.Estimate(CommandTable.Default, commands, view), 1, CommandLimits.PromptCostMax);
    }

    /// <summary>The runner also compares each reply with the one in pieces.</summary>
    [Fact]
    public void ALongStringLeavesInPieces()
    {
        using var runner = new CommandRunner();
        _ = runner.Run("SETRANGE k 3000000 x");
        var bulk = $"$3000001\r\n{new string('\0', 3_000_000)}x\r\n";
        Assert.True(runner.Run("GET k") == bulk && runner.Run("GETRANGE k 0 -1") == bulk && runner.Run("MGET k none") == $"*2\r\n{bulk}$-1\r\n");
        _ = runner.Run("RPUSH l k");
        Assert.True(runner.Run("SORT_RO l BY nosort GET *") == $"*1\r\n{bulk}" && runner.Run("GETREV k") == $"*2\r\n{bulk}:1\r\n");
        Assert.StartsWith("$3000017\r\n", runner.Run("DUMP k"), StringComparison.Ordinal);
        Assert.All((string[])["k", "k*"], pattern => Assert.True(runner.Run($"KEYS {pattern} WITHVALUES") == $"*2\r\n$1\r\nk\r\n{bulk}"));
        Assert.InRange(runner.GatheredMax, 1, 2 * CommandLimits.StringPieceBytes);
    }

    [Theory]
    [InlineData(1, 20 << 20)]
    [InlineData(100, 3 << 20)]
    public void AppendsTakeMemoryByTheirOwnLength(int batchSize, long bytesMax)
    {
        using var node = new StringNode();
        for (var i = 1; i <= 6000; i++)
        {
            _ = node.Run($"APPEND log {new string('x', 100)}");
            if (i % batchSize == 0)
            {
                node.EndBatch();
            }
        }

        Assert.InRange(node.Store.Status.BufferBytes, 600_000, bytesMax);
        node.Flush();
        Assert.InRange(node.Store.LiveBytes, 600_000, 640_000);
    }

    private static void AssertSame(StringOutcome expected, StringOutcome found, string what)
    {
        if (expected != found)
        {
            Assert.Fail($"{what}:\n{Shorten(expected)}\n{Shorten(found)}");
        }

        static StringOutcome Shorten(StringOutcome outcome) => outcome with { Reply = Start(outcome.Reply), Changes = Start(outcome.Changes) };

        static string Start(string text) => text[..Math.Min(text.Length, 60)].ReplaceLineEndings(" ");
    }

    private static byte[] Fill(string word, Random random) => word switch
    {
        "K" => Wire.Bytes($"k{random.Next(4)}"),
        "N" => Wire.Bytes($"{NearEdge(random)}"),
        "B" => Wire.Bytes($"{(NearEdge(random) * 8) + random.Next(8)}"),
        "R" => Wire.Bytes($"{NearEdge(random) * (random.Next(3) == 0 ? -1 : 1)}"),
        "S" => Value(random.Next(6), random),
        "V" => Value(NearEdge(random), random),
        _ => Wire.Bytes(word),
    };

    private static int NearEdge(Random random) =>
        Math.Max(0, (random.Next(60) == 0 ? StoreLimits.WholeStringBytesMax : Edges[random.Next(Edges.Length)]) + random.Next(-4, 5));

    /// <summary>Zeros, ones, or a mix with a stretch of zeros.</summary>
    private static byte[] Value(int length, Random random)
    {
        var value = new byte[length];
        var kind = random.Next(4);
        if (kind > 1)
        {
            random.NextBytes(value);
            value.AsSpan(length / 3, length / 3).Clear();
        }
        else
        {
            Array.Fill(value, (byte)(kind == 0 ? 0 : 0xFF));
        }

        return value;
    }

    private static void Replay(StringNode replica, string changes)
    {
        var ranges = new ArgRange[8];
        for (ReadOnlySpan<byte> rest = Wire.Bytes(changes); CommandReader.TryParse(rest, ref ranges, out var args, out var consumed); rest = rest[consumed..])
        {
            Assert.DoesNotMatch("^-", replica.Run(args.CopyFrom(0), ClusterLevel.Second).Reply);
        }
    }

    private static void Disturb(StringNode node, Random random)
    {
        switch (random.Next(200))
        {
            case 0:
                node.Restart();
                break;
            case < 4:
                node.Reinstall(random.Next(3) == 0 ? ClusterLevel.Second : ClusterLevel.First);
                break;
            case < 8:
                node.Flush();
                break;
            case < 60:
                node.EndBatch();
                break;
        }
    }

    /// <summary>The header has the node's own index, and the checksum at the end covers it.</summary>
    private static string RecordsOf(byte[] snapshot)
    {
        using var reader = new SnapshotReader(new MemoryStream(snapshot), DataTypes.Layouts);
        var records = "";
        while (reader.MoveNext())
        {
            var value = new byte[reader.ValueLength];
            for (var read = 0; read < value.Length;)
            {
                read += reader.ReadValue(value.AsSpan(read));
            }

            records += $"{Wire.Text(reader.Key)} {reader.Info} {value.Length} {Wire.Text(value)}";
        }

        return records;
    }
}
