using System.Collections.Concurrent;
using System.Threading.Channels;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Tests.Core.Units;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>A leader sends a snapshot while it reads its state, makes one copy for all peers, and says how far each is.</summary>
public sealed class SharedSnapshotTests : IAsyncDisposable
{
    private const int MiB = 1 << 20;

    private readonly TempDirectory _directory = new();
    private readonly byte[] _content = SnapshotSupport.RandomBytes(seed: 6, 4 * MiB);
    private readonly Channel<Call> _calls = Channel.CreateUnbounded<Call>();
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly SteppedClock _clock = new();
    private readonly SnapshotTransfers _transfers;

    // The state's second half can be read when this is set.
    private readonly ManualResetEventSlim _rest = new();
    private int _opened;
    private long _freeBytes = 1L << 40;
    private ulong _firstLogIndex = 8;

    public SharedSnapshotTests()
    {
        var machine = new FakeMachine { OnOpenSnapshot = Open };
        var links = new NoPeers { OnOffer = OfferAsync };
        _transfers = new SnapshotTransfers(
            _directory.Path, machine, new CoreMailbox(new Mailbox(), new Lone().Core), null!, links, new DiskRoom(() => (Volatile.Read(ref _freeBytes), 1L << 40)),
            (_, text) => _lines.Enqueue(text), static e => Assert.Fail(e.ToString()), _clock, () => _firstLogIndex);
        _transfers.Attach(new DriverView(), drain: static () => { });
    }

    public async ValueTask DisposeAsync()
    {
        _rest.Set();
        await _transfers.DisposeAsync();
        Assert.Empty(Directory.GetFiles(_directory.Path));
        _rest.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task TheFirstBytesLeaveBeforeTheStateIsReadToItsEnd()
    {
        var call = await SendAsync(peer: 2);
        Assert.True(call.Offer.IsStreamed);
        await ExpectAsync(call, 0, 2 * MiB);
        _rest.Set();
        await ExpectAsync(call, 2 * MiB, 2 * MiB);
        Assert.Equal(0, await call.Source.ReadAsync(4 * MiB, new byte[MiB], default));
    }

    [Fact]
    public async Task APeerThatComesLaterSharesTheCopyAlsoAfterTheFirstHasLeft()
    {
        var first = await SendAsync(peer: 2);
        await ExpectAsync(first, 0, MiB);
        var second = await SendAsync(peer: 3);
        Assert.Equal(7ul, _transfers.KeepAfter);
        first.Verdict.SetResult(SnapshotVerdict.Installed);
        Assert.True(SpinWait.SpinUntil(() => _transfers.Progress.Count == 0, EngineHarness.Patience));
        _rest.Set();
        await ExpectAsync(second, 0, 4 * MiB);
        Assert.Equal(1, _opened);
        _ = Assert.Single(Directory.GetFiles(_directory.Path));
        second.Verdict.SetResult(SnapshotVerdict.Installed);
        Assert.True(SpinWait.SpinUntil(() => Directory.GetFiles(_directory.Path).Length == 0, EngineHarness.Patience));
    }

    [Fact]
    public async Task WhileOnePeerIsServedWithoutACopyNoOtherOneFillsTheDisk()
    {
        _rest.Set();
        _freeBytes = MiB;
        var first = await SendAsync(peer: 2);
        await ExpectAsync(first, 0, MiB);
        Volatile.Write(ref _freeBytes, 1L << 40);
        var second = await SendAsync(peer: 3);
        await ExpectAsync(second, 0, 4 * MiB);
        Assert.Empty(Directory.GetFiles(_directory.Path));
        await ExpectAsync(first, MiB, 3 * MiB);
    }

    [Theory]
    [InlineData(9ul, 1ul)]
    [InlineData(8ul, 2ul)]
    public async Task ACopyIsNotSharedBeyondItsLogOrItsTerm(ulong firstLogIndex, ulong term)
    {
        var first = await SendAsync(peer: 2);
        _firstLogIndex = firstLogIndex;
        Assert.NotEqual(first.Offer.Id, (await SendAsync(peer: 3, term)).Offer.Id);
        Assert.Equal(2, _opened);
    }

    [Fact]
    public async Task APeerThatNeedsTheSizeGetsItWithTheChecksumWhenTheCopyIsWhole()
    {
        (await SendAsync(peer: 2)).Verdict.SetResult(SnapshotVerdict.NeedsSize);
        _rest.Set();
        var call = await NextCallAsync();
        Assert.Equal((false, _content.Length), (call.Offer.IsStreamed, call.Offer.SizeBytes));
        Assert.Equal(Crc64Xz.Of(_content), BitConverter.ToUInt64(call.Offer.Meta.Span[8..]));
        await ExpectAsync(call, 0, 4 * MiB);
    }

    [Fact]
    public async Task TheSenderShowsItsProgressAndLogsItEveryTenSeconds()
    {
        _rest.Set();
        var call = await SendAsync(peer: 2);
        Assert.True(SpinWait.SpinUntil(() => call.Source.TotalBytes == _content.Length, EngineHarness.Patience));
        foreach (var (index, seconds) in new[] { 0, 4, 9, 5 }.Index())
        {
            _clock.Seconds += seconds;
            await ExpectAsync(call, index * MiB, MiB);
            Assert.Equal(25 * (index + 1), Assert.Single(_transfers.Progress).Done.Percent);
        }

        Assert.Equal(
            [
                "sending the snapshot of entry 7 to node 0000000000000002: 2097152 of about 4194304 bytes, 50%, about 4 s left",
                "sending the snapshot of entry 7 to node 0000000000000002: 4194304 of about 4194304 bytes, 100%, about 0 s left",
            ],
            _lines.Skip(1));
    }

    [Fact]
    public async Task TheReceiverShowsItsProgressByTheNewestEstimate()
    {
        var receiver = _transfers.Offer(1, new SnapshotOffer(new EntryId(1, 7), 1, 1, 9999, new byte[16]) { IsStreamed = true }, out _)!;
        _clock.Seconds += 5;
        receiver.Expect(400);
        await receiver.WriteAsync(0, new byte[100], default);
        Assert.Equal(new TransferProgress(TransferStage.Receive, 1, 7, new ByteProgress(100, 400, TimeSpan.FromSeconds(15))), Assert.Single(_transfers.Progress));
        Assert.Equal("receiving the snapshot of entry 7 from node 0000000000000001: 100 of about 400 bytes, 25%, about 15 s left", Assert.Single(_lines));
        await receiver.DisposeAsync();
        Assert.Empty(_transfers.Progress);
    }

    private BytesSnapshot Open()
    {
        _ = Interlocked.Increment(ref _opened);
        return new BytesSnapshot(_content, new EntryId(1, 7)) { OnRead = offset => Assert.True(offset < 2 * MiB || _rest.Wait(EngineHarness.Patience)) };
    }

    private Task<SnapshotVerdict> OfferAsync(ulong peer, SnapshotOffer offer, ISnapshotSource source, CancellationToken cancellation)
    {
        var call = new Call(offer, source, new TaskCompletionSource<SnapshotVerdict>(TaskCreationOptions.RunContinuationsAsynchronously));
        Assert.True(_calls.Writer.TryWrite(call));
        return call.Verdict.Task.WaitAsync(cancellation);
    }

    private Task<Call> SendAsync(ulong peer, ulong term = 1)
    {
        _transfers.Send(peer, term);
        return NextCallAsync();
    }

    private Task<Call> NextCallAsync() => _calls.Reader.ReadAsync().AsTask().WaitAsync(EngineHarness.Patience);

    private async Task ExpectAsync(Call call, int offset, int bytes)
    {
        var read = new byte[bytes];
        Assert.Equal(bytes, await call.Source.ReadAsync(offset, read, default).AsTask().WaitAsync(EngineHarness.Patience));
        Assert.True(read.AsSpan().SequenceEqual(_content.AsSpan(offset, bytes)));
    }

    private sealed record Call(SnapshotOffer Offer, ISnapshotSource Source, TaskCompletionSource<SnapshotVerdict> Verdict);

    private sealed class SteppedClock : TimeProvider
    {
        public long Seconds { get; set; }

        public override long TimestampFrequency => 1;

        public override long GetTimestamp() => Seconds;
    }
}
