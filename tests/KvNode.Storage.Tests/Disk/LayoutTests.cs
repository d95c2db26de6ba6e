using System.Text;
using KvNode.Storage.Lmdb;
using LightningDB;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>What is on disk is frozen: whoever changes one of these lines changes every user's data.</summary>
public sealed class LayoutTests
{
    private static readonly DiskOptions Options = new() { MapBytes = 16L << 20, MapBytesFloor = 1L << 20 };

    [Fact]
    public void KeysOfEveryLengthAreOnDiskAsTheReadmeSays()
    {
        using var directory = new DiskTestDirectory();
        using (var disk = DiskKeyspace.Open(directory.Path, Options))
        {
            using var writer = disk.BeginWrite();
            writer.Put(""u8, "empty"u8);
            writer.Put(3, ""u8, "empty"u8);
            writer.Put("a"u8, "one"u8);
            writer.Put(Filled((byte)'b', 510), "longest short"u8);
            writer.Put(Filled((byte)'c', 511), "link only"u8);
            writer.Put(Filled((byte)'d', 512), "rest 1"u8);
            writer.Put(Filled((byte)'d', 1013), "rest 502"u8);
            writer.Put(Filled((byte)'d', 1014), "rest 503: second link"u8);
            writer.Commit();
        }

        Assert.Equal(
            """
            d
              61 -> 6f6e65
              62*510 -> 6c6f6e676573742073686f7274
              63*511 -> 0000000000000001
              64*511 -> 0000000000000002
            sys
              6461746162617365 73 -> 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f00*1024014ec8f4
              656d707479 -> 656d707479
              656d70747933 -> 656d707479
              666f726d6174 -> 4b564e4400000005
              6c6576656c -> 00000001
              7374617465 -> 00*39040000000000000001 00*166addad83
            x
              0000000000000001 -> 6c696e6b206f6e6c79
              000000000000000264 -> 726573742031
              000000000000000264*502 -> 7265737420353032
              000000000000000264*503 -> 0000000000000003
              0000000000000003 -> 72657374203530333a207365636f6e64206c696e6b

            """.Replace("65 73", "6573").Replace("01 00", "0100"), Dump(directory.Path), ignoreLineEndingDifferences: true);
    }

    [Fact]
    public void EveryKindOfValueIsOnDiskAsTheReadmeSays()
    {
        using var directory = new DiskTestDirectory();
        using (var store = NamedState.Open(directory.Path))
        {
            var view = store.BeginBatch();
            view.AdvanceClock(0x31);
            view.BeginCommand();
            view.SetString("s"u8, "string"u8);
            view.BeginCommand();
            view.SetString("t"u8, "with a time"u8, expireAtMs: 0x112233445566);
            view.Database = 5;
            view.BeginCommand();
            using (var hash = view.Map("h"u8))
            {
                _ = hash.Set("f"u8, "1"u8);
                _ = hash.Set("g"u8, ""u8);
            }

            _ = view.SetExpiry("h"u8, 0x32);
            store.Publish(0x0102030405060708, 0x1112131415161718, 0x31, [0xE0, 0xE1]);
        }

        Assert.Equal(
            """
            c
              00000000000000016d66 -> 3179a0d1aa
              00000000000000016d67 -> b3308a89
            d
              73 -> 000000000000000001737472696e67375df557
              74 -> 10000000000000000200001122334455667769746820612074696d657d41d475
            d5
              68 -> 1100000000000000030000000000000032000000000000000100000000000000021f6524ae
            e
              0000000000320568 -> -
              1122334455660074 -> -
            sys
              646174616261736573 -> 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f0000000000000002000000000000000100*7101000000000000000100*928e3d895f5
              656e67696e65 -> e0e16a208f06
              666f726d6174 -> 4b564e4400000005
              6c6576656c -> 00000001
              73697a6573 -> 030203040506070802000000000000000063000000000000003c00000000000000be0000000000000002050000000000000086000000000000008600000000000000c000000000000000014186bda631
              7374617465 -> 01020304050607081112131415161718000000000000003100000000000000030000000000000001000000000000000200*16e7c66651

            """, Dump(Path.Combine(directory.Path, "lmdb")), ignoreLineEndingDifferences: true);
    }

    [Fact]
    public void NumbersOfTheLayoutAreFrozen()
    {
        Assert.Equal((5u, 1u, 2u), (Layout.FormatVersion, Layout.FirstLevel, Layout.SecondLevel));
        Assert.Equal(511, Layout.LinkBytes);
        Assert.Equal(510, Layout.ShortKeyBytesMax);
        Assert.Equal(503, Layout.ChunkBytes);
        Assert.Equal(8, Layout.BucketIdBytes);
        Assert.Equal(1ul, Layout.FirstId);
        Assert.Equal(64, Layout.StateBytes);
        Assert.Equal(1056, DatabasesRecord.Bytes);
        Assert.Equal(65_536, StoreLimits.KeyBytesMax);
        Assert.Equal(49_152, StoreLimits.EngineStateBytesMax);
        Assert.Equal(0, (int)ValueKind.String);
        Assert.Equal((64, 65, 66, 67), (Tables.Items, Tables.Expiry, Tables.Replicated, Tables.Buckets));
    }

    [Fact]
    public void StateAndFormatComeBackAsWritten()
    {
        var state = new DiskState
        {
            AppliedIndex = ulong.MaxValue,
            AppliedTerm = 2,
            Revision = long.MaxValue,
            ClockMs = 4,
            NextCollectionId = 5,
            InstalledIndex = 6,
            InstalledTerm = 7,
        };
        Span<byte> record = new byte[Layout.StateBytes];
        record.Fill(0xEE);
        Layout.WriteState(record, state, 99);
        Assert.True(Layout.TryReadState(record, out var read, out var next));
        Assert.Equal((state, 99ul), (read, next));
        Assert.False(Layout.TryReadState(record[1..], out _, out _));

        Layout.WriteFormat(record, 7);
        Assert.True(Layout.TryReadFormat(record[..Layout.FormatBytes], out var version));
        Assert.Equal(7u, version);
        Assert.False(Layout.TryReadFormat("KVNX\0\0\0\u0001"u8, out _));
        Assert.False(Layout.TryReadFormat(record, out _));
    }

    internal static byte[] Filled(byte value, int length)
    {
        var bytes = new byte[length];
        Array.Fill(bytes, value);
        return bytes;
    }

    /// <summary>Every record through LMDB itself, knowing nothing of the layout; empty tables are left out.</summary>
    private static string Dump(string directory)
    {
        var text = new StringBuilder();
        using var environment = LmdbEnvironment.Open(directory, EnvironmentOpenFlags.NoThreadLocalStorage, 16 << 20, 16 << 20, 8);
        var names = new List<byte[]>();
        using (var transaction = environment.BeginRead())
        {
            using var cursor = transaction.OpenCursor(transaction.MainDatabase);
            for (var more = cursor.MoveFirst(); more; more = cursor.MoveNext())
            {
                names.Add(cursor.Key.TrimEnd((byte)0).ToArray());
            }
        }

        foreach (var name in names)
        {
            using var transaction = environment.BeginRead();
            Assert.True(transaction.TryOpenDatabase(name, create: false, out var database));
            if (transaction.Statistics(database).Entries != 0)
            {
                _ = text.Append(Encoding.ASCII.GetString(name)).Append('\n');
            }

            using var cursor = transaction.OpenCursor(database);
            for (var more = cursor.MoveFirst(); more; more = cursor.MoveNext())
            {
                _ = text.Append("  ").Append(Hex(cursor.Key)).Append(" -> ");
                _ = text.Append(cursor.Value.IsEmpty ? "-" : Hex(cursor.Value)).Append('\n');
            }
        }

        return text.ToString();
    }

    /// <summary>Hexadecimal, runs of 16 and more as byte*count.</summary>
    private static string Hex(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder();
        while (!bytes.IsEmpty)
        {
            var run = bytes.IndexOfAnyExcept(bytes[0]);
            run = run < 0 ? bytes.Length : run;
            var taken = run >= 16 ? run : 1;
            _ = text.Append($"{bytes[0]:x2}").Append(run >= 16 ? $"*{run}" : "");
            bytes = bytes[taken..];
        }

        return text.ToString();
    }
}
