using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>A follower that is behind, or whose disk takes nothing any more: one driver, turned by hand, and a leader that goes on without it.</summary>
public sealed class DriverFollowerTests : IDisposable
{
    private const ulong Leader = 2;
    private static readonly EntryId Position = new(1, 5);
    private static readonly DriverOptions Options = new();

    private readonly Mailbox _mailbox = new();
    private readonly PendingProposals _pending = new();
    private readonly List<ulong> _forwarded = [];
    private readonly List<string> _informed = [];
    private readonly List<Message> _sent = [];
    private readonly SimDisk _disk = new();
    private readonly WriteAheadLog _log;
    private readonly PersistStage _persist;
    private readonly ApplyStage _apply;
    private readonly RaftDriver _driver;
    private ulong _readIndex = Position.Index;
    private Message _heartbeat = new() { Type = MessageType.Heartbeat, From = Leader, Term = 1 };
    private bool _isCutOff;
    private long _now;

    public DriverFollowerTests()
    {
        var start = new NodeStart(1, 1);
        var machine = new FakeMachine(Position);
        _log = WriteAheadLog.Open(_disk, WalRig.SmallSegments, newLogId: 1);
        _log.Append([WalRecord.Of(new HardState(1, 0)), WalRecord.SnapshotMarker(Position)]);
        _persist = new PersistStage(
            _log, new PersistOptions(), sequence => _mailbox.Post(Event.Persisted(sequence)));
        _apply = new ApplyStage(
            machine, _pending, EngineState.Decode(default), Position.Index, start,
            index => _mailbox.Post(Event.Applied(index)));
        var members = Membership.OfVoters((1UL, "a"), (Leader, "b"), (3UL, "c"));
        _driver = new RaftDriver(
            Options,
            new DriverParts
            {
                Start = start,
                Core = new RaftCore(
                    new CoreOptions { NodeId = 1, ElectionTicks = 50, HeartbeatTicks = 5, LeaseNanoseconds = 1 },
                    EngineStart.State(_log, Position.Index, members)),
                Log = _log,
                Machine = machine,
                Mailbox = _mailbox,
                Pending = _pending,
                Persist = _persist,
                Apply = _apply,
                Links = new NoPeers { OnSend = _sent.Add, OnForward = _forwarded.Add },
                Inform = _informed.Add,
                Fetcher = new NothingBehind(),
                Snapshots = new NothingBehind(),
                ClockMs = static () => 1_700_000_000_000,
                LeaderChanged = static (_, _) => { },
            },
            _now);
        Says(_heartbeat);
        Turn();
    }

    public void Dispose() => _log.Dispose();

    [Fact]
    public void ANodeLagsUntilEntriesComeInTimeAgain()
    {
        Says(new Message { Type = MessageType.Ping, From = Leader, Commit = Position.Index + 1 });
        Pass((Options.LeaderWait / 2) - (Options.Tick * 3));
        Assert.False(_driver.Lag.IsLagging);
        Says(new Message { Type = MessageType.Ping, From = Leader, Commit = Position.Index + 2 });
        Pass(Options.Tick * 6);
        Assert.True(_driver.Lag.IsLagging);
        Append();
        Pass(Options.Tick * 3);
        Assert.True(_driver.Lag.IsLagging);
        Append();
        Pass(Options.Tick * 3);
        Assert.False(_driver.Lag.IsLagging);
    }

    [Fact]
    public async Task WritesThatNobodyWasGivenAreRefusedAtOnceWithTheReason()
    {
        FillDisk();
        var write = Propose(1);
        Turn();
        var outcome = await Answered(write);
        Assert.Equal(ProposalStatus.Dropped, outcome.Status);
        Assert.Equal(_persist.Refusal, outcome.Reason);
        Assert.Empty(_forwarded);
    }

    [Fact]
    public async Task AWriteThatTheLeaderWasGivenIsAnsweredAsUnknownAfterTheWaitForALeader()
    {
        var given = Propose(1);
        Turn();
        Assert.Equal([1UL], _forwarded);
        Pass(Options.LeaderWait); // A healthy disk: the leader may take its time.
        FillDisk();
        var refused = Propose(2);
        Pass(Options.LeaderWait - TimeSpan.FromMilliseconds(200));
        Assert.False(given.Outcome.IsCompleted);
        Pass(TimeSpan.FromMilliseconds(300));
        Assert.Equal(ProposalStatus.Unknown, (await Answered(given)).Status);
        Assert.Equal(ProposalStatus.Dropped, (await Answered(refused)).Status);
        Assert.Equal([1UL], _forwarded);
    }

    [Fact]
    public async Task ReadsGoOnWhereWhatIsAppliedSufficesAndEndAfterTheWaitWhereItDoesNot()
    {
        FillDisk();
        var served = Propose([]);
        Pass(Options.Tick * 3);
        Assert.Equal(ProposalStatus.Committed, (await Answered(served)).Status);

        _readIndex = Position.Index + 1;
        var late = Propose([]);
        Pass(Options.LeaderWait - TimeSpan.FromMilliseconds(200));
        Assert.False(late.Outcome.IsCompleted);
        Pass(TimeSpan.FromMilliseconds(300));
        Assert.Equal(ProposalStatus.Dropped, (await Answered(late)).Status);
    }

    [Fact]
    public async Task AReadAsksAgainWhenItsIndexIsLostWithTheLeader()
    {
        Turn();
        _readIndex = Position.Index + 2;
        var read = Propose([]);
        Pass(Options.Tick * 3);
        Assert.False(read.Outcome.IsCompleted);
        _readIndex = Position.Index;
        _heartbeat = _heartbeat with { From = 3, Term = 2 };
        Pass(Options.Tick * 3);
        Assert.Equal(ProposalStatus.Committed, (await Answered(read)).Status);
    }

    [Theory]
    [InlineData(false, 1UL)]
    [InlineData(true, 0UL)]
    public void ALinearizableBarrierTrustsNoLease(bool needsQuorum, ulong flag)
    {
        Turn();
        Assert.True(_mailbox.TryPropose(new BarrierProposal { NeedsQuorum = needsQuorum }));
        Turn();
        Assert.Equal(flag, Assert.Single(_sent, static message => message.Type == MessageType.ReadIndex).Entry.Index);
    }

    [Fact]
    public async Task WhoWaitsAtANodeThatLacksWhatTheOthersAgreedOnIsToldAfterTheWait()
    {
        Turn();
        _readIndex = Position.Index + 1;
        var (write, read) = (Propose(1), Propose([]));
        Pass(Options.LeaderWait - TimeSpan.FromMilliseconds(200));
        Assert.False(write.Outcome.IsCompleted || read.Outcome.IsCompleted);
        Pass(TimeSpan.FromMilliseconds(300));
        Assert.Equal(ProposalStatus.Unknown, (await Answered(write)).Status);
        Assert.Equal(ProposalStatus.Behind, (await Answered(read)).Status);
        Assert.True(_driver.Lag.IsLagging);

        // No read came that would show it.
        write = Propose(2);
        Pass(Options.LeaderWait + TimeSpan.FromMilliseconds(200));
        Assert.Equal(ProposalStatus.Unknown, (await Answered(write)).Status);
    }

    [Fact]
    public async Task ANodeThatStartsFarBehindForwardsNothingAndRefusesAfterTheWait()
    {
        _readIndex = Position.Index + 20;
        var (write, read) = (Propose(1), Propose([]));
        for (var part = 0; part < 10; part++)
        {
            Assert.False(write.Outcome.IsCompleted || read.Outcome.IsCompleted);
            Pass((Options.LeaderWait / 10) + Options.Tick);
            Append();
        }

        Assert.Equal(ProposalStatus.Behind, (await Answered(write)).Status);
        Assert.Equal(ProposalStatus.Behind, (await Answered(read)).Status);

        // It has what it lacked at its start, but the leader has gone on meanwhile.
        _readIndex += 10;
        Append(entries: 10);
        write = Propose(2);
        Turn();
        Assert.Equal(ProposalStatus.Behind, (await Answered(write)).Status);
        Assert.Empty(_forwarded);

        // A busy leader is always a little ahead.
        _readIndex++;
        Append(entries: 10);
        _ = Propose(3);
        Turn();
        Assert.Equal([3UL], _forwarded);
    }

    [Theory]
    [InlineData(8000, 4000, 2000, 300)]
    [InlineData(8000, 3000, 3200)]
    public void ANodeThatRefusesGoesOnRefusingWhileItGainsOnALagOfSeconds(params int[] roundsMs)
    {
        _readIndex = Position.Index + 1;
        foreach (var roundMs in roundsMs)
        {
            Pass(TimeSpan.FromMilliseconds(roundMs));
            Assert.False(_driver.CatchUp.IsDone);
            _readIndex++;
            Append();
        }

        Assert.True(_driver.CatchUp.IsDone);
        Assert.Collection(
            _informed,
            static line => Assert.Contains("clients get -LOADING", line, StringComparison.Ordinal),
            static line => Assert.Contains("has caught up", line, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(1000, true)]
    [InlineData(100, false)]
    public async Task ANodeRefusesAtOnceIfItsPaceCannotEndTheCatchingUpInTime(ulong entriesBehind, bool refuses)
    {
        _readIndex = Position.Index + entriesBehind;
        var (write, read) = (Propose(1), Propose([]));

        // The time before the first entry says nothing about the pace.
        Pass(Options.LeaderWait / 2);
        for (var part = 0; part < 3; part++)
        {
            Assert.False(write.Outcome.IsCompleted || read.Outcome.IsCompleted);
            Append(entries: 5);
            Pass(Options.LeaderWait / 25);
        }

        Assert.Equal(refuses, _informed.Count > 0);
        if (refuses)
        {
            Assert.Equal(ProposalStatus.Behind, (await Answered(write)).Status);
            Assert.Equal(ProposalStatus.Behind, (await Answered(read)).Status);
        }
    }

    [Fact]
    public void AWriteWaitsWhileItsNodeCatchesUpQuickly()
    {
        _readIndex = Position.Index + 1;
        _ = Propose(1);
        Pass(Options.LeaderWait / 2);
        Assert.Empty(_forwarded);
        Append();
        Assert.Equal([1UL], _forwarded);
    }

    [Fact]
    public void ANewLeaderWithAShorterLogEndsTheCatchingUp()
    {
        _readIndex = Position.Index + 1;
        Pass(Options.LeaderWait * 2);
        (_readIndex, _heartbeat) = (Position.Index, _heartbeat with { From = 3, Term = 2 });
        Pass(Options.Tick * 2);
        _ = Propose(1);
        Turn();
        Assert.Equal([1UL], _forwarded);
    }

    [Fact]
    public async Task WithRoomAgainAllGoesOnByItself()
    {
        FillDisk();
        var refused = Propose(1);
        _readIndex = Position.Index + 1;
        var read = Propose([]);
        Pass(TimeSpan.FromSeconds(1));
        Assert.Equal(ProposalStatus.Dropped, (await Answered(refused)).Status);
        Assert.False(read.Outcome.IsCompleted);

        _disk.Fault = null;
        Assert.True(_persist.TryFinish());
        _ = Propose(2);
        Pass(TimeSpan.FromSeconds(1));
        Assert.Equal(ProposalStatus.Committed, (await Answered(read)).Status);
        Assert.Equal([2UL], _forwarded);
    }

    /// <summary>Two leaders were given it, and the second is an older program that does not know the command.</summary>
    [Fact]
    public async Task ABatchThatALeaderRefusesForGoodIsNotOfferedForEver()
    {
        var write = GiveToTwoLeaders();
        Refuse(reason: 1);
        Pass(Options.Tick);
        Assert.Equal([1UL, 1UL, 1UL], _forwarded);
        Assert.False(write.Outcome.IsCompleted);
        Refuse(reason: 2);
        Assert.Equal([1UL, 1UL, 1UL], _forwarded);
        Assert.Equal(ProposalStatus.Unknown, (await Answered(write)).Status);
    }

    /// <summary>The node hears of its removal seconds later. Its clients must not look for a full disk meanwhile.</summary>
    [Fact]
    public async Task ANodeThatTheLeaderHasRemovedHasNoLeader()
    {
        var write = Propose(1);
        Turn();
        Refuse(reason: 3);
        Assert.Equal(ProposalStatus.NoLeader, (await Answered(write)).Status);
    }

    /// <summary>The leader has named an index, and its entries never come: it has removed this node, or is cut off.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task AConfirmedReadEndsWhenNoLeaderBringsItsEntries(bool isRemoved)
    {
        Turn();
        _readIndex = Position.Index + 1;
        var read = Propose([]);
        Pass(Options.Tick * 3);
        Assert.False(read.Outcome.IsCompleted);
        if (isRemoved)
        {
            _driver.Exclude("removed");
            Turn();
        }
        else
        {
            _isCutOff = true;
            Pass(Options.LeaderWait + (Options.ElectionTimeout * 3));
        }

        Assert.Equal(ProposalStatus.NoLeader, (await Answered(read)).Status);
    }

    /// <summary>The leader that died may have taken the write, and the store of the next one is full.</summary>
    [Fact]
    public async Task ABatchThatALeaderRefusesNowIsOfferedOnceATickAndNoLongerThanTheWait()
    {
        var write = GiveToTwoLeaders();
        for (var i = 0; i < 10; i++)
        {
            Refuse(reason: 1);
        }

        Assert.Equal([1UL, 1UL], _forwarded);
        Pass(Options.LeaderWait - (2 * Options.Tick));
        Assert.Equal([1UL, 1UL, 1UL], _forwarded);
        Refuse(reason: 1);
        Assert.False(write.Outcome.IsCompleted);
        Pass(Options.Tick);
        Refuse(reason: 1);
        Assert.Equal(ProposalStatus.Unknown, (await Answered(write)).Status);
    }

    /// <summary>The leader's refusal was lost with a connection that this node sends nothing on.</summary>
    [Fact]
    public void AWriteIsGivenAgainWhenALeaderSaysThatARefusalMayBeLost()
    {
        _ = Propose(1);
        Turn();
        foreach (var from in (ulong[])[3, Leader])
        {
            _mailbox.Post(new Event { Kind = EventKind.ForwardRefused, Peer = from });
            Turn();
        }

        Assert.Equal([1UL, 1UL], _forwarded);
    }

    private void Refuse(byte reason)
    {
        _mailbox.Post(new Event { Kind = EventKind.ForwardRefused, Peer = 3, Incarnation = 1, Sequence = 1, Reason = reason, State = "no" });
        Turn();
    }

    /// <summary>The leader's next entry, committed by the others, finds no room here.</summary>
    private void FillDisk()
    {
        _disk.Fault = static (operation, _) =>
        {
            if (operation == DiskOperation.Write)
            {
                throw SimDisk.Error(SimDisk.Enospc);
            }
        };
        Append(fits: false);
    }

    /// <summary>The leader sends its next entries, which the others have committed.</summary>
    private void Append(int entries = 1, bool fits = true)
    {
        var last = _driver.View.LastLog;
        Says(new Message
        {
            Type = MessageType.Append,
            From = Leader,
            Term = 1,
            Entry = last,
            Commit = last.Index + (ulong)entries,
            Entries = Enumerable.Range(1, entries).Select(i => new LogEntry(new EntryId(1, last.Index + (ulong)i), EntryKind.Empty, default)).ToArray(),
        });
        Turn();
        Assert.True(_persist.TryBegin());
        Assert.Equal(fits, _persist.TryFinish());
        Turn();
        Turn();
    }

    /// <summary>The first leader may have taken the write before the second one is asked.</summary>
    private TestBatch GiveToTwoLeaders()
    {
        var write = Propose(1);
        Turn();
        _heartbeat = _heartbeat with { From = 3, Term = 2 };
        Pass(Options.Tick);
        return write;
    }

    private TestBatch Propose(ulong value) => Propose(BitConverter.GetBytes(value));

    private TestBatch Propose(byte[] payload)
    {
        var proposal = new TestBatch(payload);
        Assert.True(_mailbox.TryPropose(proposal));
        return proposal;
    }

    /// <summary>Turn by turn, a tick each, while the leader stays in touch.</summary>
    private void Pass(TimeSpan time)
    {
        for (var end = _now + (long)time.TotalNanoseconds; _now < end;)
        {
            _now += (long)Options.Tick.TotalNanoseconds;
            Says(_heartbeat);
            Turn();
        }
    }

    private void Turn()
    {
        _sent.ForEach(Hears);
        _sent.Clear();
        _driver.Turn(_now);
        while (_apply.RunOnce())
        {
        }
    }

    private static Task<ProposalOutcome> Answered(TestBatch proposal) => proposal.Outcome.WaitAsync(EngineHarness.Patience);

    private void Says(Message message)
    {
        if (!_isCutOff)
        {
            _mailbox.Post(new Event { Kind = EventKind.Message, Message = message with { To = 1 } });
        }
    }

    private void Hears(Message message)
    {
        if (message.Type == MessageType.ReadIndex)
        {
            Says(new Message
            {
                Type = MessageType.ReadIndexResponse,
                From = message.To,
                Term = _heartbeat.Term,
                Context = message.Context,
                Entry = new EntryId(0, _readIndex),
            });
        }
    }
}
