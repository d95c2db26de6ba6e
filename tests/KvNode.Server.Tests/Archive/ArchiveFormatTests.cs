using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Raft;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests.Archive;

/// <summary>Entry <c>i</c> has the time <c>1000 i</c>.</summary>
public sealed class ArchiveFormatTests : IDisposable
{
    private static readonly HistoryId Own = new(0xA1, 1);

    private readonly TempDirectory _directory = new();
    private readonly DirectoryStore _store;

    public ArchiveFormatTests() => _store = new DirectoryStore(_directory.Path);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void NamesAndBytesAreFrozen()
    {
        var segment = Write(7, 7);
        Assert.Equal("00000000000000a1-1/log/00000000000000000007-7-7000-7500.log", segment.Name);
        Assert.Equal(
            "4B564E4152434856010000002D0000003B000000303030303030303030303030303061312D312F6C6F672F30303030303030303030303030303030303030372D37"
            + "2D373030302D373530302E6C6F67D388C1571B000000220100010012070700140010002701100D0080581B0000000000003544C25D",
            Convert.ToHexString(File.ReadAllBytes(PathOf(segment.Name))));
        Assert.Equal("00000000000000a1-1/full/00000000000000000007-1-7000-7001-e75a82940ac1f39f.bin", Backup(7).Name);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(Envelope.BlockBytes - 46)]
    [InlineData(Envelope.BlockBytes - 45)]
    [InlineData(Envelope.BlockBytes - 44)]
    [InlineData(10 * Envelope.BlockBytes)]
    public void EntriesComeBackAsTheyWere(int bytes)
    {
        var entry = Entry(1, bytes: bytes);
        var payload = entry.Payload.ToArray();
        new Random(1).NextBytes(payload.AsSpan(16, bytes / 2));
        var read = Segment.Write(_store, Own, 1, [entry with { Payload = payload }], 0).Read(_store).At(1);
        Assert.Equal((entry.Id, entry.Kind), (read.Id, read.Kind));
        Assert.True(read.Payload.Span.SequenceEqual(payload));
    }

    [Fact]
    public void NoFlippedBitAndNoCutGivesOtherEntries()
    {
        var segment = Write(1, 3);
        var whole = File.ReadAllBytes(PathOf(segment.Name));
        for (var at = 0; at < whole.Length; at++)
        {
            File.WriteAllBytes(PathOf(segment.Name), whole[..at]);
            Assert.Contains(segment.Name, Assert.Throws<InvalidDataException>(() => segment.Read(_store)).Message);
            File.WriteAllBytes(PathOf(segment.Name), [.. whole[..at], (byte)(whole[at] ^ (1 << (at % 8))), .. whole[(at + 1)..]]);
            var error = Record.Exception(() => Assert.All(
                segment.Read(_store).Entries, static entry => Assert.Equal(Entry(entry.Id.Index).Payload.ToArray(), entry.Payload.ToArray())));
            Assert.True(error is null or InvalidDataException, $"{error}");
        }
    }

    [Fact]
    public void ARenamedOrForeignObjectIsRefused()
    {
        var other = new HistoryId(0xB2, 1);
        var (segment, backup) = (Write(1, 3), Backup(0));
        _ = (Write(1, 1, other), Backup(1, other));
        foreach (var moved in new[] { segment with { History = other }, segment with { UntilMs = 9000 } })
        {
            File.Copy(PathOf(segment.Name), PathOf(moved.Name));
            Assert.Contains($"was written as {segment.Name}", Assert.Throws<InvalidDataException>(() => moved.Read(_store)).Message);
        }

        foreach (var moved in new[] { backup with { History = other }, backup with { Position = new EntryId(1, 2) } })
        {
            File.Copy(PathOf(backup.Name), PathOf(moved.Name));
            _ = Assert.Throws<InvalidDataException>(() => moved.Open(_store));
        }

        using var state = new StreamReader(backup.Open(_store));
        Assert.Equal("state 0", state.ReadToEnd());
    }

    [Fact]
    public void OverlappingSegmentsGiveEachEntryOnceIfTheyAgree()
    {
        var backup = Backup(2);
        _ = (Write(1, 4), Write(3, 9), Write(3, 5), Write(10, 10));
        Assert.Equal([3UL, 4, 5, 6, 7, 8, 9, 10], Load().EntriesAfter(backup, 10).Select(static entry => entry.Id.Index));
        _ = Segment.Write(_store, Own, 1, [Entry(6, bytes: 1)], 0);
        Assert.Equal(3, Load().EntriesAfter(backup, 5).Count());
        Assert.Contains("disagree about entry 6", Assert.Throws<InvalidDataException>(() => Load().EntriesAfter(backup, 6).Count()).Message);
    }

    [Fact]
    public void ASegmentMustContinueTheTermBeforeIt()
    {
        var backup = Backup(2);
        _ = Segment.Write(_store, Own, termBefore: 2, [Entry(3)], 0);
        Assert.Contains("disagree about entry 2", Assert.Throws<InvalidDataException>(() => Load().EntriesAfter(backup, 3).Count()).Message);
    }

    [Fact]
    public void AMissingSegmentIsAGapUntilAFullBackupClosesIt()
    {
        var first = Backup(2);
        _ = (Write(3, 4), Write(8, 9));
        Assert.Equal([new Gap(5, 4500, BeforeMs: null)], Load().Gaps);
        _ = Assert.Throws<InvalidDataException>(() => Load().RangeAtEnd());
        _ = Assert.Throws<InvalidDataException>(() => Load().EntriesAfter(first, 9).Count());
        Assert.Equal([3UL, 4, 8, 9], Load().Entries().Select(static entry => entry.Id.Index));

        _ = Backup(7);
        var history = Load();
        Assert.Equal([new Gap(5, 4500, 7000)], history.Gaps);
        Assert.Equal((7UL, 9UL), (history.RangeAtEnd().First, history.RangeAtEnd().Last));
        Assert.All(new long[] { 2000, 4500, 7000, 9500 }, time => history.RangeAtTime(time));
        Assert.All(new long[] { 1999, 4501, 6999, 9501 }, time => Assert.Throws<InvalidDataException>(() => history.RangeAtTime(time)));
        Assert.All(new ulong[] { 1, 5, 6, 10 }, index => Assert.Throws<InvalidDataException>(() => history.RangeAtIndex(index)));
    }

    [Fact]
    public void TheEndMovesTheTimeAndShowsAMissingLastSegment()
    {
        _ = (Backup(2), Write(3, 4));
        var last = Write(5, 6);
        new LogEnd(new EntryId(1, 6), 0, 60_000).Write(_store, Own);
        Assert.Equal(60_000, Load().RangeAtEnd().UntilMs);
        _store.Delete(last.Name);
        Assert.Equal([new Gap(5, 4500, BeforeMs: null)], Load().Gaps);
    }

    [Fact]
    public void AHistoryIsChosenOnlyWhenNoOtherCanBeMeant()
    {
        _ = Assert.Throws<FileNotFoundException>(() => Histories.Choose(_store));
        Begin(Own, parent: 0, 1, 5);
        var (restored, again, shard) = (new HistoryId(0xB2, 1), new HistoryId(0xC3, 1), new HistoryId(0xD4, 1));
        Begin(restored, Own.Cluster, 10, 15);
        Begin(again, Own.Cluster, 20, 25);
        Assert.Equal([Own, Own, restored, again], new long?[] { 0, 3000, 12_000, null }.Select(time => Histories.Choose(_store, timeMs: time).Id));

        // The first cluster has gone on beside the last one.
        _ = Write(6, 22);
        _ = Assert.Throws<HistoryChoiceException>(() => Histories.Choose(_store));
        Assert.Equal(Own, Histories.Choose(_store, timeMs: 3000).Id);

        Begin(shard, parent: 0, 30, 35);
        Assert.Contains($"\n  {shard}  begun", Assert.Throws<HistoryChoiceException>(() => Histories.Choose(_store, timeMs: 3000)).Message);
        Assert.Equal(shard, Histories.Choose(_store, $"{shard.Cluster:x16}").Id);
        _ = Assert.Throws<HistoryChoiceException>(() => Histories.Choose(_store, "f"));
    }

    private static LoggedEntry Entry(ulong index, int bytes = 0) =>
        new(new EntryId(1, index), EntryKind.Normal, (byte[])[.. BitConverter.GetBytes(1L), .. BitConverter.GetBytes(1000 * index), .. new byte[bytes]]);

    private void Begin(HistoryId history, ulong parent, int first, int last)
    {
        new HistoryLabel(1000 * first, parent, "here:1").Write(_store, history);
        _ = (Backup(first, history), Write(first + 1, last, history));
    }

    private Segment Write(int first, int last, HistoryId? history = null) =>
        Segment.Write(_store, history ?? Own, 1, [.. Enumerable.Range(first, last - first + 1).Select(static i => Entry((ulong)i))], (1000 * last) + 500);

    private FullBackup Backup(int index, HistoryId? history = null) =>
        new FullBackup(history ?? Own, new EntryId(1, (ulong)index), 1000 * index, (1000 * index) + 1)
            .Write(_store, new MemoryStream(System.Text.Encoding.ASCII.GetBytes($"state {index}")));

    private History Load() => History.Load(_store, Own);

    private string PathOf(string name) => Path.Join(_directory.Path, name);
}
