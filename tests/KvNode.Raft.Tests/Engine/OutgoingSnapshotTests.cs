using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>A snapshot on its way out: from a copy when the disk has room for one, else from the view.</summary>
public sealed class OutgoingSnapshotTests : IDisposable
{
    /// <summary>A twentieth of it stays free.</summary>
    private const long DiskBytes = 100_000_000;

    private const ulong Peer = 2;

    private readonly TempDirectory _directory = new();
    private readonly byte[] _content = SnapshotSupport.RandomBytes(seed: 5, 3_000_000);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task WithRoomItIsCopiedAndTheViewIsLetGoWithoutAnyReader()
    {
        var view = new BytesSnapshot(_content, new EntryId(1, 7));
        var snapshot = Make(view, freeBytes: 20_000_000);
        _ = await snapshot.MeasureAsync(Peer, default);
        Assert.True(view.IsDisposed);
        Assert.False(snapshot.IsWithoutCopy);
        _ = Assert.Single(Directory.GetFiles(_directory.Path));
        await CheckAsync(snapshot);
        await snapshot.LeaveAsync(default);
        Assert.Empty(Directory.GetFiles(_directory.Path));
        Assert.False(snapshot.TryShare());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(7_000_000)]
    public async Task WithoutRoomOnePeerReadsFromTheViewAndLeavesTheDiskAlone(long freeBytes)
    {
        var view = new BytesSnapshot(_content, new EntryId(1, 7));
        var snapshot = Make(view, freeBytes);
        await CheckAsync(snapshot);
        Assert.True(snapshot.IsWithoutCopy);
        Assert.Empty(Directory.GetFiles(_directory.Path));
        Assert.False(view.IsDisposed);
        Assert.False(snapshot.TryShare());
        _ = await Assert.ThrowsAsync<IOException>(() => snapshot.ReadAsync(Peer + 1, 0, new byte[10], default).AsTask());
        await snapshot.LeaveAsync(default);
        Assert.True(view.IsDisposed);
    }

    [Fact]
    public async Task AViewIsNotKeptWhileTheDiskFillsUp()
    {
        var free = 4_000_000L;
        var snapshot = new OutgoingSnapshot(
            Path.Combine(_directory.Path, "copy"), new BytesSnapshot(_content, new EntryId(1, 7)), term: 2, new DiskRoom(() => (free, DiskBytes)));
        var buffer = new byte[1000];
        Assert.Equal(1000, await snapshot.ReadAsync(Peer, 0, buffer, default));
        free = 1_900_000;
        var failure = await Assert.ThrowsAsync<IOException>(() => snapshot.ReadAsync(Peer, 1000, buffer, default).AsTask());
        Assert.Contains("1900000 bytes are free", failure.Message, StringComparison.Ordinal);
        await snapshot.LeaveAsync(default);
    }

    [Fact]
    public async Task AStateThatCannotBeReadToItsEndIsNeverTakenForAShortOne()
    {
        var snapshot = Make(new BytesSnapshot(_content, new EntryId(1, 7)) { Failure = new IOException("bad sector") }, freeBytes: 20_000_000);
        var failure = await Assert.ThrowsAsync<IOException>(() => snapshot.ReadAsync(Peer, 2_500_000, new byte[1 << 20], default).AsTask());
        Assert.Equal("bad sector", failure.Message);
        Assert.False(snapshot.TryShare());
        await snapshot.LeaveAsync(default);
        Assert.Empty(Directory.GetFiles(_directory.Path));
    }

    private OutgoingSnapshot Make(BytesSnapshot view, long freeBytes) =>
        new(Path.Combine(_directory.Path, "copy"), view, term: 2, new DiskRoom(() => (freeBytes - FileBytes(), DiskBytes)));

    private long FileBytes() => new DirectoryInfo(_directory.Path).GetFiles().Sum(static file => file.Length);

    // In order, and again from places that a broken connection may ask for.
    private async Task CheckAsync(OutgoingSnapshot snapshot)
    {
        foreach (var from in new[] { 0, 2_500_000, 1_234_567 })
        {
            using var read = new MemoryStream();
            var buffer = new byte[TransportLimits.ChunkBytes];
            int count;
            while ((count = await snapshot.ReadAsync(Peer, from + read.Length, buffer, default)) > 0)
            {
                read.Write(buffer, 0, count);
            }

            Assert.True(read.ToArray().AsSpan().SequenceEqual(_content.AsSpan(from)));
        }

        var whole = await snapshot.MeasureAsync(Peer, default);
        Assert.Equal((false, _content.Length, _content.Length), (whole.IsStreamed, whole.SizeBytes, snapshot.TotalBytes));
        Assert.Equal(Crc64Xz.Of(_content), BitConverter.ToUInt64(whole.Meta.Span[8..]));
    }
}
