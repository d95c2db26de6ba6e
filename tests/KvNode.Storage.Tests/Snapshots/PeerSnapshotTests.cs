using System.Buffers.Binary;
using KvNode.Storage.Snapshots;
using Xunit;
using static KvNode.Storage.Tests.SnapshotSupport;

namespace KvNode.Storage.Tests;

/// <summary>A snapshot for another node spends no time on compression that does not pay, and still shows any damage.</summary>
public sealed class PeerSnapshotTests
{
    [Fact]
    public void ValuesThatDoNotCompressAreStoredAndLaterOnesAreCompressedAgain()
    {
        // 2.5 MB of noise, then 10 MB of zeros.
        var records = Records(30_000, isNoise: static i => i < 6_000);
        var file = WriteForPeer(records);

        AssertSame(records, Read(file).Records);
        Assert.Equal(Decompress(Write(records)), Decompress(file));
        var stored = StoredBlocks(file);
        Assert.InRange(stored.Take(9).Count(static isStored => isStored), 6, 9);
        Assert.DoesNotContain(true, stored.Skip(25));
    }

    [Fact]
    public void NoChangedByteGivesOtherRecords()
    {
        var records = Records(3, isNoise: static i => i != 1);
        var file = WriteForPeer(records);
        var refused = 0;
        for (var i = 0; i < file.Length; i++)
        {
            file[i] ^= 0x10;
            try
            {
                AssertSame(records, Read(file).Records);
            }
            catch (SnapshotFormatException)
            {
                refused++;
            }

            file[i] ^= 0x10;
        }

        // A match may point to other bytes that are the same.
        Assert.InRange(refused, file.Length - 20, file.Length);
    }

    private static List<SnapshotRecord> Records(int count, Func<int, bool> isNoise)
    {
        var random = new Random(1);
        var records = new List<SnapshotRecord>();
        for (var i = 0; i < count; i++)
        {
            var (key, value) = (new byte[sizeof(int)], new byte[400]);
            BinaryPrimitives.WriteInt32BigEndian(key, i);
            random.NextBytes(isNoise(i) ? value : []);
            records.Add(new SnapshotRecord(key, value));
        }

        return records;
    }

    private static byte[] WriteForPeer(List<SnapshotRecord> records)
    {
        using var stream = new SnapshotStream(HeaderFor(records.Count), new ListSource(records), isForPeer: true);
        return ReadAll(stream, 100_000);
    }

    private static List<bool> StoredBlocks(byte[] file)
    {
        var stored = new List<bool>();
        for (var at = 7; BinaryPrimitives.ReadInt32LittleEndian(file.AsSpan(at)) is not 0 and var head; at += sizeof(int) + (head & int.MaxValue))
        {
            stored.Add(head < 0);
        }

        return stored;
    }
}
