using System.Threading.Channels;
using KvNode.Raft.Engine;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Tests.Core.Units;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Which offered snapshots are taken, and how one that is refused is offered again.</summary>
public sealed class SnapshotTransfersTests : IAsyncDisposable
{
    /// <summary>What a snapshot leaves free.</summary>
    private const long Reserve = 500;

    private readonly TempDirectory _directory = new();
    private readonly TimersByHand _clock = new();
    private readonly Mailbox _mailbox = new();
    private readonly FakeMachine _machine = new();
    private readonly List<string> _warnings = [];
    private readonly SnapshotTransfers _transfers;
    private SnapshotVerdict _verdict = SnapshotVerdict.Refused;
    private int _offers;

    // Of a disk of 10,000 bytes. A byte of a snapshot takes five there.
    private long _free = 10_000;

    public SnapshotTransfersTests()
    {
        var links = new NoPeers
        {
            OnSnapshot = _ =>
            {
                _offers++;
                return _verdict;
            },
        };
        _transfers = new SnapshotTransfers(
            _directory.Path, _machine, new CoreMailbox(_mailbox, new Lone().Core), null!, links,
            new DiskRoom(() => (_free - _machine.Restores.Sum(static part => 5 * part.Received.Length), 10_000)),
            Note, static e => Assert.Fail(e.ToString()), _clock, firstLogIndex: static () => 1);
        _transfers.Attach(new DriverView(), drain: static () => { });
    }

    public async ValueTask DisposeAsync()
    {
        await _transfers.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task ALeaderThatHangsInItsTransferMakesWayForItsSuccessorOnly()
    {
        var hanging = Take(1, Offer(id: 1, term: 5))!;
        await hanging.WriteAsync(0, new byte[50], default);
        Assert.Null(Take(2, Offer(id: 2, term: 4)));
        Assert.Null(Take(2, Offer(id: 2, term: 5)));
        Assert.False(hanging.Displaced.IsCancellationRequested);
        var next = Take(2, Offer(id: 2, term: 6))!;
        Assert.True(hanging.Displaced.IsCancellationRequested);

        // What comes of it yet is not taken, and it leaves nothing.
        Assert.Equal(SnapshotVerdict.Refused, await hanging.CompleteAsync(default));
        await hanging.DisposeAsync();
        await next.WriteAsync(0, new byte[60], default);
        Assert.Equal(60, Assert.Single(_machine.Restores).Received.Length);
        _ = await Assert.ThrowsAsync<OperationCanceledException>(() => hanging.WriteAsync(50, new byte[50], default).AsTask());
        Assert.Null(Take(1, Offer(id: 1, term: 5)));
    }

    [Fact]
    public async Task ATransferGoesOnOnlyUnderTheVeryOfferItBeganWith()
    {
        var offer = Offer(id: 1, term: 5);
        await BeginAsync(offer);
        var again = Take(1, offer with { Meta = offer.Meta.ToArray() })!;
        Assert.Equal(50, again.HaveBytes);
        await again.DisposeAsync();
        foreach (var other in new[]
        {
            offer with { SizeBytes = 10 },
            offer with { Position = new EntryId(1, 8) },
            offer with { Term = 6 },
            offer with { Meta = new byte[17] },
            offer with { Id = 2 },
        })
        {
            var anew = Take(1, other)!;
            Assert.Equal(0, anew.HaveBytes);
            await anew.DisposeAsync();
            await BeginAsync(offer);
        }

        // Nor from another node.
        Assert.Equal(0, Take(2, offer)!.HaveBytes);
    }

    [Fact]
    public void AnOfferThatNoLeaderCanMakeIsRefusedWhenItArrives()
    {
        Assert.Null(Take(1, Offer(id: 1, term: 5) with { Position = new EntryId(6, 9) }));
        Assert.NotNull(Take(1, Offer(id: 1, term: 5) with { Position = new EntryId(5, 9) }));
    }

    [Fact]
    public void ANodeWithoutRoomRefusesAndSaysHowManyBytesAreMissing()
    {
        _free = Reserve + 30;
        Assert.Null(_transfers.Offer(1, Offer(id: 1, term: 5), out var refusal));
        Assert.Equal(SnapshotVerdict.NoRoom, refusal);
        Assert.EndsWith("takes 100 bytes of disk or more, and 70 bytes are missing", Assert.Single(_warnings), StringComparison.Ordinal);

        // Once a minute is enough.
        Assert.Null(Take(1, Offer(id: 2, term: 5)));
        _ = Assert.Single(_warnings);
        _free = Reserve + 100;
        Assert.NotNull(Take(1, Offer(id: 3, term: 5)));
    }

    [Fact]
    public void AnEstimateBeyondTheRoomIsNoReasonToStayBehind()
    {
        _free = Reserve + 30;
        Assert.Null(_transfers.Offer(1, Offer(id: 1, term: 5) with { IsStreamed = true }, out var refusal));
        Assert.Equal(SnapshotVerdict.NeedsSize, refusal);
        Assert.Empty(_warnings);
        Assert.False(_transfers.HasNoRoom);
        Assert.NotNull(Take(1, Offer(id: 1, term: 5) with { SizeBytes = 30 }));
    }

    [Fact]
    public async Task ADiskThatFillsUpMeanwhileIsNoDamageAndTheNextOfferIsMeasuredByIt()
    {
        _free = Reserve + 200;
        var incoming = Take(1, Offer(id: 1, term: 5))!;
        await incoming.WriteAsync(0, new byte[40], default);
        _ = await Assert.ThrowsAsync<IOException>(() => incoming.WriteAsync(40, new byte[40], default).AsTask());
        await incoming.DisposeAsync();
        Assert.Empty(_machine.Restores);

        // 40 bytes took 200, and a tenth more is asked for.
        Assert.Null(_transfers.Offer(1, Offer(id: 1, term: 5), out var refusal));
        Assert.Equal(SnapshotVerdict.NoRoom, refusal);
        Assert.EndsWith("takes 550 bytes of disk or more, and 350 bytes are missing", Assert.Single(_warnings), StringComparison.Ordinal);
        _free = Reserve + 600;
        Assert.NotNull(Take(1, Offer(id: 1, term: 5)));
    }

    [Fact]
    public async Task ASnapshotIsNotMeasuredByWhatOthersHaveWrittenToTheDisk()
    {
        var incoming = Take(1, Offer(id: 1, term: 5))!;
        await incoming.WriteAsync(0, new byte[10], default);
        _free = 0;
        _ = await Assert.ThrowsAsync<IOException>(() => incoming.WriteAsync(10, new byte[40], default).AsTask());
        await incoming.DisposeAsync();
        _free = Reserve + 600;
        Assert.NotNull(Take(1, Offer(id: 1, term: 5)));
    }

    [Fact]
    public async Task OtherBytesThanThoseOfferedAreDamage()
    {
        var incoming = Take(1, Offer(id: 1, term: 5))!;
        await incoming.WriteAsync(0, Enumerable.Repeat((byte)1, 100).ToArray(), default);
        Assert.Equal(SnapshotVerdict.Damaged, await incoming.CompleteAsync(default));
        Assert.Empty(_machine.Restores);
    }

    [Fact]
    public async Task ADiskThatFillsUpInTheLastStepIsNoDamage()
    {
        var content = new byte[100];
        var crc = Crc64Xz.Begin();
        crc.Append(content);
        var offer = Offer(id: 1, term: 5) with { Meta = (byte[])[.. new byte[8], .. BitConverter.GetBytes(crc.GetCurrentHashAsUInt64())] };
        var incoming = Take(1, offer)!;
        await incoming.WriteAsync(0, content, default);
        _machine.Restores[0].Failure = new IOException("no space");
        _free = Reserve + 400;
        Assert.Equal(SnapshotVerdict.NoRoom, await incoming.CompleteAsync(default));
        Assert.Empty(_machine.Restores);
    }

    [Fact]
    public async Task APeerWithoutRoomIsAskedAgainWithTheSameCopyAndOneWarning()
    {
        _verdict = SnapshotVerdict.NoRoom;
        _transfers.Send(2, 1);
        for (var second = 0; second < 10; second++)
        {
            var timer = await _clock.NextAsync();
            Assert.Equal((1, 1), (timer.Due.TotalSeconds, _offers));
            timer.Fire();
        }

        Assert.Contains("its disk has no room for the snapshot", Assert.Single(_warnings), StringComparison.Ordinal);
    }

    [Fact]
    public async Task ARefusedSenderWaitsLongerEachTimeBeforeItCopiesTheStateAgain()
    {
        _transfers.Send(2, 1);
        var waits = new List<int>();
        for (var offers = 1; offers <= 4; offers++)
        {
            // Once before it asks whether the same copy is still wanted, once before it asks for a new one.
            foreach (var _ in new[] { 1, 2 })
            {
                var timer = await _clock.NextAsync();
                waits.Add((int)timer.Due.TotalMilliseconds);
                Assert.Equal(offers, _offers);
                timer.Fire();
            }

            await TurnAsync();
            _transfers.Send(2, 1);
        }

        Assert.Equal([100, 200, 400, 800, 1600, 2000, 2000, 2000], waits);
    }

    [Fact]
    public async Task StoppingFreesWhatIsOnItsWayInBothDirections()
    {
        var writing = Take(1, Offer(id: 1, term: 5))!;
        await writing.WriteAsync(0, new byte[50], default);
        _transfers.Send(2, 1);
        _ = await _clock.NextAsync();
        await _transfers.DisposeAsync();
        Assert.True(writing.Displaced.IsCancellationRequested);
        Assert.Empty(_machine.Restores);
        Assert.Empty(Directory.GetFiles(_directory.Path));
        await writing.DisposeAsync();
        Assert.Null(Take(1, Offer(id: 3, term: 9)));
    }

    private static SnapshotOffer Offer(int id, ulong term) =>
        new(new EntryId(1, 7), term, (UInt128)id, 100, new byte[16]);

    private void Note(bool isWarning, string text)
    {
        if (isWarning)
        {
            _warnings.Add(text);
        }
    }

    private ISnapshotReceiver? Take(ulong from, SnapshotOffer offer) => _transfers.Offer(from, offer, out _);

    /// <summary>Does what waits for the driver, once something does.</summary>
    private async Task TurnAsync()
    {
        while (!_mailbox.HasWork(wantsProposals: false))
        {
            await Task.Delay(1);
        }

        var events = new List<Event>();
        _mailbox.TakeEvents(ref events);
        foreach (var item in events)
        {
            ((Action)item.State!)();
        }
    }

    private async Task BeginAsync(SnapshotOffer offer)
    {
        var begun = Take(1, offer)!;
        await begun.WriteAsync(0, new byte[50], default);
        await begun.DisposeAsync();
    }

    /// <summary>Its timers fire when the test says so.</summary>
    private sealed class TimersByHand : TimeProvider
    {
        private readonly Channel<HandTimer> _timers = Channel.CreateUnbounded<HandTimer>();

        public Task<HandTimer> NextAsync() => _timers.Reader.ReadAsync().AsTask().WaitAsync(EngineHarness.Patience);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = new HandTimer(() => callback(state), dueTime);
            Assert.True(_timers.Writer.TryWrite(timer));
            return timer;
        }
    }

    private sealed class HandTimer(Action fire, TimeSpan due) : ITimer
    {
        public TimeSpan Due => due;

        public void Fire() => fire();

        public bool Change(TimeSpan dueTime, TimeSpan period) => true;

        public void Dispose()
        {
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
