using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>What a leader says, and when: one driver of three voters, turned by hand, whose peers are played by the test.</summary>
public sealed class DriverLeaderTests : IDisposable
{
    private const long Millisecond = 1_000_000;
    private const long ClockMs = 1_700_000_000_000;
    private static readonly EntryId Position = new(1, 5);
    private static readonly NodeStart Start = new(1, 3);

    private readonly Mailbox _mailbox = new();
    private readonly PendingProposals _pending = new();
    private readonly FakeMachine _machine = new(Position);
    private readonly WriteAheadLog _log = WriteAheadLog.Open(new SimDisk(), WalRig.SmallSegments, newLogId: 1);
    private readonly PersistStage _persist;
    private readonly ApplyStage _apply;
    private readonly RaftCore _core;
    private RaftDriver _driver;
    private readonly NoPeers _links;
    private readonly List<Message> _sent = [];
    private readonly List<(ulong Node, ulong Incarnation, ulong Sequence, string? Why)> _refused = [];
    private readonly List<ulong> _sentAhead = [];
    private Action<Message> _onSend = static _ => { };
    private bool _applies = true;
    private bool _writes = true;
    private bool _isWriting;
    private ulong _round;
    private long _now;

    public DriverLeaderTests()
    {
        _log.Append([WalRecord.Of(new HardState(1, 0)), WalRecord.SnapshotMarker(Position)]);
        _persist = new PersistStage(_log, new PersistOptions(), sequence => _mailbox.Post(Event.Persisted(sequence)));
        _apply = new ApplyStage(
            _machine, _pending, EngineState.Decode(default), Position.Index, Start, index => _mailbox.Post(Event.Applied(index)));
        _core = new RaftCore(
            new CoreOptions { NodeId = 1, ElectionTicks = 50, HeartbeatTicks = 5, LeaseNanoseconds = 800 * Millisecond },
            EngineStart.State(_log, Position.Index, Membership.OfVoters((1UL, "a"), (2UL, "b"), (3UL, "c"))));
        _links = new NoPeers
        {
            OnSend = Hears,
            OnAhead = _sentAhead.Add,
            OnRefused = (node, incarnation, sequence, why) => _refused.Add((node, incarnation, sequence, why)),
        };
        _driver = NewDriver(FollowerMode.Forward);
    }

    public void Dispose() => _log.Dispose();

    private RaftDriver NewDriver(FollowerMode follower, int levelMin = 1) => new(
        new DriverOptions { ApplyInline = false, Follower = follower, LevelMin = levelMin },
        new DriverParts
        {
            Start = Start,
            Core = _core,
            Log = _log,
            Machine = _machine,
            Mailbox = _mailbox,
            Pending = _pending,
            Persist = _persist,
            Apply = _apply,
            Links = _links,
            Fetcher = new NothingBehind(),
            Snapshots = new NothingBehind(),
            ClockMs = static () => ClockMs,
            Now = () => _now,
            LeaderChanged = static (_, _) => { },
        },
        _now);

    /// <summary>A read in the first moment of a term must not see what expired before it.</summary>
    [Fact]
    public void ANewLeaderTellsReadersTheTimeAtOnce()
    {
        Win();
        Assert.Equal(ClockMs, _driver.View.ClockOffsetMs + (_now / Millisecond));
    }

    /// <summary>Else a clock that is behind could move the time back while nobody writes, and keys written then would expire as soon as
    /// it is right again.</summary>
    /// <remarks>On a busy machine, the turn with the deciding vote often has a tick too.</remarks>
    [Theory]
    [InlineData(0)]
    [InlineData(20)]
    public void ANewLeaderGoesOnWithTheTimeOfTheOneBefore(int lateMs)
    {
        Says(new Message { Type = MessageType.Heartbeat, From = 2, Term = 2, ClockMs = ClockMs + 3_600_000 });
        Turn(20);
        var offset = _driver.View.ClockOffsetMs;
        Win(lateMs);
        Assert.Equal(offset, _driver.View.ClockOffsetMs);
        Assert.InRange(offset, ClockMs + 3_500_000, ClockMs + 3_600_000);
    }

    /// <summary>The follower may be the next leader. It would take the distance from a wrong time to the clocks for a step of those.</summary>
    [Fact]
    public void TheFirstAppendOfATermTellsTheTime()
    {
        Win();
        Assert.Equal(ClockMs, _sent.First(static message => message.Type == MessageType.Append).ClockMs);
    }

    /// <summary>A peer that hears of a commit applies it and answers its clients: from then on this node's own lease must
    /// not let it answer from before.</summary>
    [Fact]
    public void WhatAMessageTellsIsPublishedBeforeItLeaves()
    {
        Lead();
        Assert.True(_now < _driver.View.LeaseEnd);
        var commits = 0;
        _onSend = message =>
        {
            commits += message.Type == MessageType.Append && message.Commit > Position.Index + 1 ? 1 : 0;
            Assert.True(message.Commit <= _driver.View.Commit, $"commit {message.Commit} leaves, {_driver.View.Commit} is published");
            Assert.False(message.Type == MessageType.TimeoutNow && _now < _driver.View.LeaseEnd, "another may lead, and the lease stands");
        };
        Assert.True(_mailbox.TryPropose(new TestBatch(7)));
        Turn(1);
        AckAll();
        Assert.NotEqual(0, commits);
        Assert.True(_driver.TransferTo(2));
        Turn(1);
        Assert.Contains(_sent, static message => message.Type == MessageType.TimeoutNow);
    }

    /// <summary>Those who left have acknowledged what this node has yet to apply.</summary>
    [Fact]
    public void WhoBecomesTheWholeClusterAnswersAloneOnlyWhenAllBeforeIsApplied()
    {
        Lead();
        _applies = false;
        Change(MembershipChangeKind.Remove, 3);
        Assert.True(_mailbox.TryPropose(new TestBatch(7)));
        Turn(1);
        AckAll();
        ApplyThrough(_core.Commit);
        AckAll();
        ApplyThrough(_core.Commit);
        AckAll();
        Assert.True(_core.MayChange);

        // One more leaves, and an entry after that change is agreed on while both still count.
        Change(MembershipChangeKind.Remove, 2);
        var change = _core.Log.Last.Index;
        Assert.True(_mailbox.TryPropose(new TestBatch(8)));
        Turn(1);
        AckAll();
        Assert.True(_core.Commit > change, $"{_core.Commit} is committed");
        ApplyThrough(change);
        Assert.True(_driver.IsAlone);
        Assert.False(_driver.View.ServesAlone, $"applied {_apply.AppliedIndex}, committed {_core.Commit}");
        _applies = true;
        Turn(1);
        Assert.True(_driver.View.ServesAlone);
    }

    [Fact]
    public void AVoterThatWasToBePromotedIsNotPromotedAgainAfterItsDemotion()
    {
        Lead();
        _driver.PromoteWhenReady(3);
        Turn(20);
        AckAll();
        Change(MembershipChangeKind.Demote, 3);
        Turn(1);
        for (var i = 0; i < 100; i++)
        {
            AckAll();
            Turn(20);
        }

        Assert.Equal([3UL], _core.Membership.Learners);
        _driver.PromoteWhenReady(3);
        for (var i = 0; i < 10; i++)
        {
            Turn(20);
            AckAll();
        }

        Assert.True(_core.Membership.IsVoter(3));
    }

    [Fact]
    public async Task SmallBatchesPassALargeOneUntilTheOthersHaveItsBytes()
    {
        Lead();
        _links.Holders = [];
        var large = new TestBatch(7) { IsLarge = true };
        var small = new TestBatch(8);
        Assert.True(_mailbox.TryPropose(large));
        Assert.True(_mailbox.TryPropose(small));
        Turn(1);
        AckAll();
        Assert.Equal(ProposalStatus.Committed, (await small.Outcome.WaitAsync(TimeSpan.FromSeconds(60))).Status);
        var last = _core.Log.Last.Index;

        // One of the two has the bytes: a majority, and the other one gets as much time again.
        _ = _links.Holders.Add(2);
        Turn(1);
        Assert.Equal((last, 1), (_core.Log.Last.Index, _driver.AheadCount));
        _ = _links.Holders.Add(3);
        Turn(1);
        Assert.Equal((last + 1, 0), (_core.Log.Last.Index, _driver.AheadCount));
        AckAll();
        Assert.Equal(ProposalStatus.Committed, (await large.Outcome.WaitAsync(TimeSpan.FromSeconds(60))).Status);
    }

    [Fact]
    public void TheLogHoldsALargePayloadUntilTheSlowFollowerHasItsEntry()
    {
        Lead();
        _links.Holders = [2, 3];
        var pool = new PoisoningPool();
        var large = new TestBatch([]) { IsLarge = true, Held = pool.NewPayload(number: 1, bodyBytes: 1000) };
        Assert.True(_mailbox.TryPropose(large));
        Turn(1);
        Says(new Message { Type = MessageType.AppendResponse, From = 2, Entry = new EntryId(0, _core.Log.Last.Index) });
        Turn(20);
        Turn(20);
        Assert.Equal((true, 0), (large.Outcome.IsCompleted, pool.Returned));

        AckAll();
        Turn(20);
        Assert.Equal(1, pool.Returned);
    }

    [Fact]
    public void AMemberThatDoesNotGetTheBytesHoldsALargeBatchUpForALimitedTime()
    {
        Lead();
        _links.Holders = [2];
        Assert.True(_mailbox.TryPropose(new TestBatch(7) { IsLarge = true }));
        Turn(1);
        Assert.Equal(1, _driver.AheadCount);
        for (var i = 0; i < 100 && _driver.AheadCount > 0; i++)
        {
            AckAll();
            Turn(20);
        }

        Assert.Equal(0, _driver.AheadCount);
    }

    /// <summary>Its client waited for ever once.</summary>
    [Fact]
    public void ALargeBatchIsSentAlsoWhenTheStoreGetsSpaceInTheMomentThatItComes()
    {
        Lead();
        _links.Holders = [];
        _machine.WriteRefusal = "the store is full";
        Assert.True(_mailbox.TryPropose(new TestBatch(7) { IsLarge = true }));
        _mailbox.Post(() => _machine.WriteRefusal = null);
        Turn(1);
        Assert.Equal([2UL, 3UL], _sentAhead.Order());
    }

    [Fact]
    public void ABatchThatCannotBeAppliedIsRefusedToTheStartItIsFrom()
    {
        Lead();
        _machine.Flaw = "not a proposal";
        var last = _core.Log.Last.Index;
        _mailbox.Post(new Event { Kind = EventKind.Forward, Peer = 2, Incarnation = 9, Sequence = 4, Term = _core.Term, Payload = "garbage"u8.ToArray() });
        Turn(1);
        Assert.Equal([(2UL, 9UL, 4UL, "not a proposal")], _refused);
        Assert.Equal(last, _core.Log.Last.Index);
    }

    /// <summary>Earlier refusals may be lost with the connection before.</summary>
    [Fact]
    public void APeerGivesItsProposalsAgainWhenTheWayToItIsNew()
    {
        Lead();
        _mailbox.Post(new Event { Kind = EventKind.Connected, Peer = 2, Level = 1 });
        Turn(1);
        Assert.Equal([(2UL, 0UL, 0UL, null)], _refused);
    }

    [Fact]
    public async Task ARefusalToAnEarlierStartOfThisNodeRefusesNothing()
    {
        var proposal = new TestBatch(7);
        Lead();
        Assert.True(_mailbox.TryPropose(proposal));
        Turn(1);
        _mailbox.Post(new Event { Kind = EventKind.ForwardRefused, Peer = 2, Incarnation = 2, Sequence = 1, State = "an earlier start's" });
        Turn(1);
        Assert.False(proposal.Outcome.IsCompleted);
        AckAll();
        Assert.Equal(ProposalStatus.Committed, (await proposal.Outcome.WaitAsync(TimeSpan.FromSeconds(60))).Status);
    }

    /// <summary>The way to the others and back takes longer than a read waits before it is asked for again.</summary>
    [Fact]
    public void AReadIsAnsweredByTheFirstRoundAlsoWhenALaterOneHasBegun()
    {
        Lead();
        var read = new TestBatch([]);
        Assert.True(_mailbox.TryPropose(read));
        Turn(1);
        var first = _round;
        for (var passed = 0; passed < 600; passed += 20)
        {
            Turn(20);
        }

        Assert.True(_round > first);
        Assert.False(read.Outcome.IsCompleted);
        Echo(2, first);
        Turn(1);
        Assert.True(read.Outcome.IsCompleted);
    }

    /// <summary>Nobody brings the write to the new leader, and all that comes later would wait behind it.</summary>
    [Fact]
    public async Task AWriteOfAFormerLeaderThatBringsNothingToOthersIsGivenUp()
    {
        _driver = NewDriver(FollowerMode.Refuse);
        Lead();
        var proposal = new TestBatch(7);
        Assert.True(_mailbox.TryPropose(proposal));
        Turn(1);
        for (var i = 0; i < 300; i++)
        {
            Says(new Message { Type = MessageType.Heartbeat, From = 2, Term = 99, ClockMs = ClockMs });
            Turn(20);
        }

        Assert.Equal(ProposalStatus.Unknown, (await proposal.Outcome.WaitAsync(TimeSpan.FromSeconds(60))).Status);
    }

    /// <summary>The node stood still for a while, answers its leader, and the leader counts on its silence from then on: the time
    /// before is no part of it.</summary>
    [Fact]
    public void WhoHasJustHeardItsLeaderDoesNotCountTheTimeBefore()
    {
        for (var pause = 100; pause <= 500; pause += 20)
        {
            using var node = new DriverLeaderTests();
            node.Says(new Message { Type = MessageType.Heartbeat, From = 2, Term = 2 });
            node.Turn(20);
            node.Says(new Message { Type = MessageType.Heartbeat, From = 2, Term = 2 });
            node.Turn(pause);
            var heard = node._now;
            while (!node._sent.Exists(static message => message is { Type: MessageType.PreVoteResponse, Reject: false }))
            {
                node.Says(new Message { Type = MessageType.PreVote, From = 3, Term = 3, Entry = new EntryId(2, 99) });
                node.Turn(20);
            }

            // 50 ticks of 20 ms; one may count at once.
            var silence = (node._now - heard) / Millisecond;
            Assert.True(silence >= 980, $"after a pause of {pause} ms it lets another one lead in {silence} ms");
        }
    }

    /// <summary>A slow disk may hold a write for longer than a proposal waits for a leader. The wait for the next leader begins when
    /// the leader is lost.</summary>
    [Fact]
    public async Task AWriteThatWaitedLongStillWaitsForTheNextLeader()
    {
        var wait = (int)new DriverOptions().LeaderWait.TotalMilliseconds;
        var proposal = new TestBatch(7);
        Lead();
        _writes = false;
        Assert.True(_mailbox.TryPropose(proposal));
        Hold(2 * wait);

        while (_core.Leader != 0)
        {
            Turn(20);
        }

        Turn(wait - 20);
        Assert.False(proposal.Outcome.IsCompleted, "the write was given up before the wait for a leader was over");
        Turn(40);
        Assert.Equal(ProposalStatus.Unknown, (await proposal.Outcome.WaitAsync(EngineHarness.Patience)).Status);
    }

    /// <summary>The disk's speed says nothing by itself: only a voter that writes faster is a better leader.</summary>
    [Fact]
    public void ALeaderStaysWhereTheOtherDisksAreAsSlow()
    {
        Lead();
        _writes = false;
        Assert.True(_mailbox.TryPropose(new TestBatch(7)));
        Hold(5000);
        AckAll();
        Assert.Equal(_core.Log.Last.Index, _core.Commit);
        // The own write may have waited for another one.
        Hold(5000);
        Assert.Equal(CoreRole.Leader, _core.Role);
        Assert.DoesNotContain(_sent, static message => message.Type == MessageType.TimeoutNow);
        _writes = true;
        Turn(20);
        Assert.Equal(_core.Commit, _core.Durable);
    }

    [Fact]
    public void ALeaderHandsOverToAVoterWhoseDiskIsFaster()
    {
        Lead();
        _writes = false;
        Assert.True(_mailbox.TryPropose(new TestBatch(7)));
        Turn(20);
        AckAll();
        Hold(900);
        Assert.DoesNotContain(_sent, static message => message.Type == MessageType.TimeoutNow);
        Hold(200);
        Assert.Contains(_sent, static message => message.Type == MessageType.TimeoutNow);
    }

    [Fact]
    public void APauseEndsTheLeaseAndDoesNotCountAgainstTheDisk()
    {
        Lead();
        _writes = false;
        Assert.True(_mailbox.TryPropose(new TestBatch(7)));
        Turn(20);
        AckAll();
        Hold(100);
        Turn(2000);
        Assert.True(_now >= _driver.View.LeaseEnd);
        Hold(700);
        Assert.DoesNotContain(_sent, static message => message.Type == MessageType.TimeoutNow);
        Hold(300);
        Assert.Contains(_sent, static message => message.Type == MessageType.TimeoutNow);
    }

    [Fact]
    public void APauseDoesNotSetTheTimeBack()
    {
        Lead();
        var offset = _driver.View.ClockOffsetMs;
        Echo(2, _round);
        Echo(3, _round);
        Turn(2000);
        Assert.Equal(offset, _driver.View.ClockOffsetMs);
    }

    [Fact]
    public void AWriteWaitsUntilTheMembersHaveConfirmedAStepOfTheirClocks()
    {
        const long SteppedMs = ClockMs - 3_600_000;
        Lead();
        var (last, oldRound) = (_core.Log.Last.Index, _round);
        Assert.True(_mailbox.TryPropose(new TestBatch(7)));
        Tell(oldRound);
        Tell(oldRound);
        Assert.Equal(last, _core.Log.Last.Index);

        Tell(_round);
        var first = _core.Log.Slice(last + 1, last + 1, long.MaxValue).Span[0].Payload;
        Assert.NotNull(EntryStamp.Read(ref first).OffsetMs);
        Assert.Equal(last + 2, _core.Log.Last.Index);

        void Tell(ulong round)
        {
            Says(new Message { Type = MessageType.HeartbeatResponse, From = 2, ReadRound = round, ClockMs = SteppedMs });
            Says(new Message { Type = MessageType.HeartbeatResponse, From = 3, ReadRound = round, ClockMs = SteppedMs });
            Turn(20);
        }
    }

    /// <summary>No other member has told its level, and the third one is down.</summary>
    [Fact]
    public void ALeaderRaisesTheLevelToTheMinimumBeforeItsFirstWrite()
    {
        _driver = NewDriver(FollowerMode.Forward, levelMin: 6);
        Win();
        Assert.True(_mailbox.TryPropose(new TestBatch(7)));
        for (var i = 0; i < 10; i++)
        {
            Turn(20);
            Says(new Message { Type = MessageType.AppendResponse, From = 2, Entry = new EntryId(0, _core.Log.Last.Index), ReadRound = _round });
        }

        Assert.Equal(6, _driver.Membership.Level);
        var entries = _core.Log.Slice(Position.Index + 1, _core.Log.Last.Index, long.MaxValue).ToArray();
        var write = Assert.Single(entries, static entry => entry.Kind == EntryKind.Normal).Payload;
        Assert.Equal(6, EntryStamp.Read(ref write).Level);
    }

    [Fact]
    public void APauseDoesNotCountAgainstThePort()
    {
        Lead();
        _links.IsCalled = false;
        Hold(100);
        Turn(2000);
        Hold(1700);
        Assert.DoesNotContain(_sent, static message => message.Type == MessageType.TimeoutNow);
        Hold(300);
        Assert.Contains(_sent, static message => message.Type == MessageType.TimeoutNow);
    }

    /// <summary>It refuses all writes, and another node may have space. But where no node has, the lead must not go round quickly.</summary>
    [Fact]
    public void ALeaderWithAFullStoreHandsOverWhenItHasLedForAWhile()
    {
        Lead();
        _machine.WriteRefusal = "the store is full";
        Hold(9000);
        Assert.DoesNotContain(_sent, static message => message.Type == MessageType.TimeoutNow);
        Hold(1000);
        Assert.Contains(_sent, static message => message.Type == MessageType.TimeoutNow);
    }

    [Fact]
    public void ALeaderOnItsReserveHandsOverOnlyToAMemberThatIsBetterOff()
    {
        Lead();
        _machine.WriteRefusal = "the store is on its reserve";
        _machine.AdmitsSomeWrites = true;
        Reports(2, declines: true);
        Reports(3, declines: true);
        Hold(30_000);
        Assert.DoesNotContain(_sent, static message => message.Type == MessageType.TimeoutNow);
        Reports(2, declines: false);

        // The test's wall clock stands still, so the leader has logged steps of it.
        AckAll();
        Hold(100);
        Assert.Equal(2UL, _sent.First(static message => message.Type == MessageType.TimeoutNow).To);

        // A pong has no term.
        void Reports(ulong member, bool declines) =>
            _core.Step((Standing.Unknown with { Declines = declines }).Into(new Message { Type = MessageType.Pong, From = member, To = 1 }));
    }

    /// <summary>A learner that writes as fast as the voters becomes one, however slow that is and however much is written.</summary>
    [Fact]
    public void ALearnerIsPromotedWhereAllDisksAreSlow()
    {
        Lead();
        Change(MembershipChangeKind.Demote, 3);
        Turn(1);
        AckAll();
        AckAll();
        Assert.True(_core.Membership.IsLearner(3));
        Assert.True(_mailbox.TryPropose(new TestBatch(7)));
        Turn(20);
        _driver.PromoteWhenReady(3);
        for (var i = 0; i < 10; i++)
        {
            // There is always an entry that the others still write.
            Assert.True(_mailbox.TryPropose(new TestBatch(7)));
            Hold(1500);
            Ack(_core.Log.Last.Index - 1);
        }

        Assert.True(_core.Membership.IsVoter(3));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(800, false)]
    public void ALeaseAnswersAFollowerOnlyIfItHoldsAfterTheQuestionCame(long pauseMs, bool isAnswered)
    {
        Lead();
        var turnBegan = _now;
        _now += pauseMs * Millisecond;
        Says(new Message { Type = MessageType.ReadIndex, From = 2, Entry = new EntryId(0, 1), Context = 7 });
        _driver.Turn(turnBegan);
        Assert.Equal(isAnswered, _sent.Exists(static message => message.Type == MessageType.ReadIndexResponse));
    }

    [Fact]
    public void ALeaderThatCannotCommitGivesUpItsWriteAndRefusesTheNext()
    {
        Lead();
        var (write, next) = (new TestBatch(7), new TestBatch(8));
        Assert.True(_mailbox.TryPropose(write));
        Hold(4900);
        Assert.False(write.Outcome.IsCompleted);
        Hold(200);
        Assert.Equal(ProposalStatus.Unknown, OutcomeOf(write));

        var last = _core.Log.Last;
        Assert.True(_mailbox.TryPropose(next));
        Turn(1);
        Assert.Equal((ProposalStatus.NoLeader, last), (OutcomeOf(next), _core.Log.Last));

        AckAll();
        Turn(20);
        Assert.Null(_driver.Commits.Stall);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AWriteWaitsForAsLongAsNoDiskHasIt(bool hasOneFollower)
    {
        Lead();
        _writes = false;
        var write = new TestBatch(7);
        Assert.True(_mailbox.TryPropose(write));
        Hold(10_000);
        if (hasOneFollower)
        {
            Says(new Message { Type = MessageType.AppendResponse, From = 2, Entry = new EntryId(0, _core.Log.Last.Index), ReadRound = _round });
        }

        Hold(5100);
        Assert.Equal(hasOneFollower ? ProposalStatus.Unknown : null, OutcomeOf(write));
    }

    [Fact]
    public async Task AChangeOfTheMembersThatCannotBeCommittedGetsAnAnswer()
    {
        Lead();
        var change = new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.Remove, 3, "")]);
        var (first, second) = (new TaskCompletionSource<AdminOutcome>(), new TaskCompletionSource<AdminOutcome>());
        _driver.Change(change, first);
        Hold(5100);
        _driver.Change(change, second);
        Assert.True(first.Task.IsCompleted);
        Assert.Equal(new AdminOutcome(false, $"{_driver.Commits.Stall}; the change may still take effect"), await first.Task);
        Assert.Equal(new AdminOutcome(false, _driver.Commits.Stall!), await second.Task);
    }

    private static ProposalStatus? OutcomeOf(TestBatch batch) => batch.Outcome.IsCompleted ? batch.Outcome.Result.Status : null;

    /// <summary>Time passes, and the others are there but acknowledge nothing.</summary>
    private void Hold(int milliseconds)
    {
        for (var passed = 0; passed < milliseconds; passed += 20)
        {
            Echo(2, _round);
            Echo(3, _round);
            Turn(20);
        }
    }

    private void Lead()
    {
        Win();
        for (var i = 0; i < 10; i++)
        {
            Turn(20);
            AckAll();
        }
    }

    /// <param name="lateMs">The turn with the deciding vote comes so late. By default it has no tick.</param>
    private void Win(int lateMs = 0)
    {
        while (_core.Role == CoreRole.Follower)
        {
            Turn(20);
        }

        Says(new Message { Type = MessageType.PreVoteResponse, From = 2, Term = _core.Term + 1 });
        Turn(20);
        Says(new Message { Type = MessageType.VoteResponse, From = 2 });
        Turn(lateMs);
        Assert.Equal(CoreRole.Leader, _core.Role);
    }

    private void Change(MembershipChangeKind kind, ulong node)
    {
        var done = new TaskCompletionSource<AdminOutcome>();
        _driver.Change(new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(kind, node, "")]), done);
        Assert.False(done.Task.IsCompleted);
    }

    private void Turn(long milliseconds)
    {
        _now += milliseconds * Millisecond;
        _driver.Turn(_now);
        while ((_isWriting |= _persist.TryBegin()) && _writes)
        {
            Assert.True(_persist.TryFinish());
            _isWriting = false;
            _driver.Turn(_now);
        }

        while (_applies && _apply.RunOnce())
        {
            _driver.Turn(_now);
        }
    }

    /// <summary>The state machine is slow: this far, and no further.</summary>
    private void ApplyThrough(ulong index)
    {
        _mailbox.Post(Event.Applied(index));
        _driver.Turn(_now);
    }

    private void AckAll() => Ack(_core.Log.Last.Index);

    private void Ack(ulong index)
    {
        foreach (var from in (ulong[])[2, 3])
        {
            Says(new Message { Type = MessageType.AppendResponse, From = from, Entry = new EntryId(0, index), ReadRound = _round });
            Echo(from, _round);
        }

        Turn(1);
    }

    private void Echo(ulong from, ulong round) => Says(
        new Message { Type = MessageType.HeartbeatResponse, From = from, ReadRound = round, Context = ulong.MaxValue });

    private void Says(Message message) => _mailbox.Post(new Event
    {
        Kind = EventKind.Message,
        Message = message with { To = 1, ClockMs = message.ClockMs == 0 ? ClockMs : message.ClockMs, Term = message.Term == 0 ? _core.Term : message.Term },
    });

    private void Hears(Message message)
    {
        _round = Math.Max(_round, message.ReadRound);
        _sent.Add(message);
        _onSend(message);
    }
}
