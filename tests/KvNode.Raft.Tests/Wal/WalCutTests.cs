using KvNode.Raft.Engine;
using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Any damage can be cut off a log, also through a power loss. The rest continues the store, and no damaged file is lost.</summary>
public sealed class WalCutTests
{
    private const ulong Node = 7;
    private const ulong Entries = 40;

    [Fact]
    public void EachDamageIsCutThroughAPowerLossAndLeavesACopy()
    {
        var sound = NewLog();
        var cuts = 0;
        for (var seed = 0; seed < 1500; seed++)
        {
            var random = new Random(seed);
            var (disk, aside) = (sound.Clone(), new SimDisk());
            var stored = IdOf((ulong)random.Next(1, (int)Entries + 3));
            var name = Damage(disk, random);
            var damaged = disk.Names().Contains(name) ? disk.Raw(name).ToArray() : [];
            if (WalCut.Plan(disk, Node, stored, installed: default) is null)
            {
                // A torn tail, or damage in a segment that no start reads.
                Assert.True(!WalFormat.IsZero(disk.Raw(disk.Names()[0])) && Open(disk, stored) >= stored.Index, $"seed {seed}");
                continue;
            }

            cuts++;
            disk = CutThroughPowerLoss(disk, aside, stored, random);
            Assert.True(Open(disk, stored) >= stored.Index, $"seed {seed}");
            if (!WalFormat.IsZero(damaged) && aside.Names().Contains(name))
            {
                Assert.Equal(damaged, aside.Raw(name));
            }
        }

        Assert.InRange(cuts, 500, 1500);
    }

    [Fact]
    public void AFlippedBitCostsOnlyTheEntriesFromItsFrameOn()
    {
        var sound = NewLog();
        for (var index = 6UL; index <= Entries; index++)
        {
            var (disk, aside) = (sound.Clone(), new SimDisk());
            var payload = PayloadOf(index);
            var name = disk.Names().Single(one => disk.Raw(one).AsSpan().IndexOf(payload.AsSpan(0, 100)) >= 0);
            disk.Raw(name)[disk.Raw(name).AsSpan().IndexOf(payload.AsSpan(0, 100))] ^= 1;
            var before = disk.Clone();
            Cut(disk, aside, IdOf(5));
            Assert.Equal(index - 1, Open(disk, IdOf(5)));
            foreach (var later in before.Names().Where(one => string.CompareOrdinal(one, name) >= 0 && !WalFormat.IsZero(before.Raw(one))))
            {
                Assert.Equal(before.Raw(later), aside.Raw(later));
            }

            List<ulong> readable = [];
            WalScavenger.Read(before, (_, record) => readable.AddRange(record.Kind == RecordKind.Entry ? [record.Id.Index] : []));
            Assert.Equal(Enumerable.Range(1, (int)Entries).Select(static one => (ulong)one).Where(one => one != index), readable);
        }
    }

    [Fact]
    public void AListLacksOnlyTheEntryOfTheDamagedFrame()
    {
        var sound = NewLog();
        for (var index = 1UL; index <= Entries; index++)
        {
            var disk = sound.Clone();
            FlipBitIn(disk, PayloadOf(index));
            Assert.Equal(Enumerable.Range(1, (int)Entries).Select(static one => IdOf((ulong)one)).Where(one => one.Index != index), List(disk));
        }
    }

    /// <summary>A new leader replaces the entries from 3 on. The frame of that cut is damaged, or one before it.</summary>
    [Theory]
    [InlineData(13, "1@1 2@1 4@2")]
    [InlineData(2, "1@1 3@2 4@2")]
    [InlineData(4, "1@1 2@1 3@2 4@2")]
    public void AListHasNoEntryThatWasCutOff(ulong damaged, string listed)
    {
        var disk = new SimDisk();
        using (var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, Node))
        {
            WalRecord[][] frames =
            [
                [WalRecord.Of(new HardState(2, Node)), Entry(1, 1)], [Entry(1, 2), WalRecord.Commit(2)], [Entry(1, 3)], [Entry(1, 4)],
                [WalRecord.Truncate(3), Entry(2, 3)], [Entry(2, 4)],
            ];
            foreach (var frame in frames)
            {
                log.Append(frame);
                log.Sync();
            }
        }

        FlipBitIn(disk, PayloadOf(damaged));
        Assert.Equal(listed, string.Join(' ', List(disk).Select(static id => $"{id.Index}@{id.Term}")));

        static WalRecord Entry(ulong term, ulong index) => WalRecord.Entry(new EntryId(term, index), EntryKind.Normal, PayloadOf((10 * (term - 1)) + index));
    }

    [Fact]
    public void TheLogOfAnotherNodeOrStoreIsNotCut()
    {
        var disk = NewLog();
        Assert.Null(WalCut.Plan(disk, Node, IdOf(5), installed: default));
        Assert.Null(WalCut.Plan(disk, Node, new EntryId(9, 5), installed: default));
        disk.Raw(disk.Names()[2])[600] ^= 1;
        Assert.NotNull(WalCut.Plan(disk, Node, IdOf(5), installed: default));
        Assert.Null(WalCut.Plan(disk, Node + 1, IdOf(5), installed: default));
    }

    private static void FlipBitIn(SimDisk disk, byte[] payload)
    {
        var bytes = disk.Names().Select(disk.Raw).Single(one => one.AsSpan().IndexOf(payload.AsSpan(0, 100)) >= 0);
        bytes[bytes.AsSpan().IndexOf(payload.AsSpan(0, 100))] ^= 1;
    }

    private static List<EntryId> List(SimDisk disk)
    {
        List<EntryId> listed = [];
        _ = LogBrowser.ReadAroundDamage(disk, entry => listed.Add(entry.Id), static _ => { }, scavenges: true);
        return listed;
    }

    private static EntryId IdOf(ulong index) => new(1 + (index / 15), index);

    private static byte[] PayloadOf(ulong index)
    {
        var payload = new byte[100 + (index * 37 % 900)];
        new Random((int)index).NextBytes(payload);
        return payload;
    }

    private static SimDisk NewLog()
    {
        var disk = new SimDisk();
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, Node);
        for (var index = 1UL; index <= Entries; index++)
        {
            log.Append([WalRecord.Of(new HardState(IdOf(index).Term, Node)), WalRecord.Entry(IdOf(index), EntryKind.Normal, PayloadOf(index)), WalRecord.Commit(index - 1)]);
            log.Sync();
        }

        return disk;
    }

    /// <returns>The name of the damaged file.</returns>
    private static string Damage(SimDisk disk, Random random)
    {
        var name = disk.Names()[random.Next(disk.Names().Count)];
        var bytes = disk.Raw(name);
        switch (random.Next(6))
        {
            case 0:
                disk.RemoveRaw(name);
                break;
            case 1:
                disk.SetRaw(name, bytes[..random.Next(bytes.Length)]);
                break;
            case 2:
                bytes.AsSpan(random.Next(bytes.Length / 512) * 512, 512).Clear();
                disk.SetRaw(name, bytes);
                break;
            case var kind:
                bytes[random.Next(kind == 3 ? 600 : bytes.Length)] ^= (byte)(1 << random.Next(8));
                disk.SetRaw(name, bytes);
                break;
        }

        return name;
    }

    private static SimDisk CutThroughPowerLoss(SimDisk disk, SimDisk aside, EntryId stored, Random random)
    {
        var steps = random.Next(20);
        disk.Fault = (_, _) =>
        {
            if (steps-- <= 0)
            {
                throw new PowerLossException();
            }
        };
        try
        {
            Cut(disk, aside, stored);
        }
        catch (PowerLossException)
        {
            // The next start plans again.
        }

        disk = disk.AfterPowerLoss(random);
        Cut(disk, aside, stored);
        return disk;
    }

    private static void Cut(SimDisk disk, SimDisk aside, EntryId stored)
    {
        var cut = WalCut.Plan(disk, Node, stored, installed: default);
        cut?.DropBlanks();
        cut?.Run(new WalAside(aside, name =>
        {
            if (!aside.Names().Contains(name))
            {
                aside.SetRaw(name, disk.Raw(name));
            }

            disk.Delete(name);
            disk.SyncDirectory();
        }));
    }

    /// <summary>Replays as a start does, and appends.</summary>
    /// <returns>The last index before that.</returns>
    private static ulong Open(SimDisk disk, EntryId stored)
    {
        var entries = new StoredEntries(0, stored.Index);
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, newLogId: 0, WalRecovery.InspectBeforeReplay(disk, entries));
        var last = stored;
        log.Replay(stored, ulong.MaxValue, span =>
        {
            foreach (ref readonly var entry in span)
            {
                Assert.Equal(IdOf(last.Index + 1), entry.Id);
                Assert.Equal(PayloadOf(entry.Id.Index), entry.Payload.ToArray());
                last = entry.Id;
            }
        });
        Assert.Equal((Node, last), (log.LogId, log.Last));
        Assert.True(log.HardState.Term >= last.Term);
        log.Append([WalRecord.Entry(last with { Index = last.Index + 1 }, EntryKind.Normal, PayloadOf(0))]);
        log.Sync();
        Assert.Equal(last.Index + 1, WalRecovery.Inspect(disk, stored: entries).Last.Index);
        return last.Index;
    }
}
