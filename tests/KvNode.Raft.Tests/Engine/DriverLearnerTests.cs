using System.Buffers;
using System.Runtime.InteropServices;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>A learner's reads, large writes and log, also when its leader is one no more. The test turns one driver by hand, and its network
/// answers at once.</summary>
public sealed class DriverLearnerTests : IDisposable
{
    private const ulong Leader = 2;
    private const ulong Successor = 3;
    private static readonly EntryId Position = new(1, 5);
    private static readonly DriverOptions Options = new() { LogBytesMax = 20 * WalRig.SmallSegments.SegmentBytes };

    private readonly Mailbox _mailbox = new();
    private readonly List<ulong> _asked = [];
    private readonly List<ulong> _sentAhead = [];
    private readonly PendingProposals _pending = new();
    private readonly FakeMachine _machine = new(Position);
    private readonly SimDisk _disk = new();
    private readonly WriteAheadLog _log;
    private readonly PersistStage _persist;
    private readonly ApplyStage _apply;
    private readonly RaftDriver _driver;
    private readonly RaftCore _core;
    private ulong _answers;
    private long _now;

    public DriverLearnerTests()
    {
        var start = new NodeStart(1, 1);
        _log = WriteAheadLog.Open(_disk, WalRig.SmallSegments, newLogId: 1);
        _log.Append([WalRecord.Of(new HardState(1, 0)), WalRecord.SnapshotMarker(Position)]);
        _apply = new ApplyStage(_machine, _pending, EngineState.Decode(default), Position.Index, start, index => _mailbox.Post(Event.Applied(index)));
        _persist = new PersistStage(_log, new PersistOptions(), sequence => _mailbox.Post(Event.Persisted(sequence)));
        _core = new RaftCore(
            new CoreOptions { NodeId = 1, ElectionTicks = 50, HeartbeatTicks = 5 },
            EngineStart.State(_log, Position.Index, Members()));
        _driver = new RaftDriver(
            Options,
            new DriverParts
            {
                Start = start,
                Core = _core,
                Log = _log,
                Machine = _machine,
                Mailbox = _mailbox,
                Pending = _pending,
                Persist = _persist,
                Apply = _apply,
                Links = new NoPeers { OnSend = Hears, OnAhead = _sentAhead.Add },
                Fetcher = new NothingBehind(),
                Snapshots = new NothingBehind(),
                ClockMs = static () => 1_700_000_000_000,
                LeaderChanged = static (_, _) => { },
            },
            _now);
    }

    public void Dispose() => _log.Dispose();

    [Fact]
    public async Task ALearnerAsksALeaderThatStoppedLeadingOnceATickUntilAnotherOneIsKnown()
    {
        CatchUp();
        _answers = 0;
        var read = new TestBatch([]);
        Assert.True(_mailbox.TryPropose(read));

        // Each answer comes at once and is an event that calls for a turn.
        var ticks = 0;
        for (var turn = 1; turn <= 1000; turn++)
        {
            var ends = turn % 100 == 0;
            _now += ends ? (long)Options.Tick.TotalNanoseconds : 0;
            ticks += ends ? 1 : 0;
            Turn();
        }

        Assert.Equal(Leader, _core.Leader);
        Assert.Equal(10, ticks);
        Assert.InRange(_asked.Count, 5, ticks + 1);
        Assert.All(_asked, static to => Assert.Equal(Leader, to));

        // A new leader is asked without waiting for the tick.
        _asked.Clear();
        _answers = Position.Index;
        Says(new Message { Type = MessageType.Heartbeat, From = Successor, Term = 2 });
        Turn();
        Assert.Equal([Successor], _asked);
        Turn();
        while (_apply.RunOnce())
        {
        }

        Assert.Equal(ProposalStatus.Committed, (await read.Outcome.WaitAsync(TimeSpan.FromSeconds(60))).Status);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ReadsThatTakeLongAreNotRunWithinATurn(bool isLong)
    {
        CatchUp();
        var read = new TestBatch([]) { IsLong = isLong };
        Assert.True(_mailbox.TryPropose(read));
        for (var turn = 0; turn < 5; turn++)
        {
            Turn();
        }

        Assert.Equal(!isLong, read.Outcome.IsCompleted);
        Assert.Equal(isLong, _apply.RunOnce());
        Assert.True(read.Outcome.IsCompleted);
    }

    /// <summary>The new member may be the next leader, and it may have been connected before. Then the write waited for ever.</summary>
    [Fact]
    public void TheBytesOfALargeWriteGoToAMemberThatIsNewToo()
    {
        const ulong NewMember = 4;
        Says(new Message { Type = MessageType.Heartbeat, From = Leader, Term = 1 });
        Turn();
        Assert.True(_mailbox.TryPropose(new TestBatch(new byte[1000]) { IsLarge = true }));
        Turn();
        Assert.Equal([Leader, Successor], _sentAhead.Order());

        var joins = new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.AddVoter, NewMember, "d")]);
        var entry = new LogEntry(new EntryId(1, Position.Index + 1), EntryKind.Configuration, joins.Encode());
        Says(new Message { Type = MessageType.Append, From = Leader, Term = 1, Entry = Position, Entries = new[] { entry }, Commit = entry.Id.Index });
        Turn();
        Assert.True(_persist.TryBegin() && _persist.TryFinish());
        Turn();
        _ = _apply.RunOnce();
        Turn();
        Assert.Equal([Leader, Successor, NewMember], _sentAhead.Order());
    }

    /// <summary>However many turns come before the thread does: what was left to it is not taken back.</summary>
    [Fact]
    public void WhatIsLeftToTheApplyThreadIsTheThreads()
    {
        _apply.HandOver([Entry(6)]);
        _apply.Wake();
        Assert.False(_apply.TryRunHere());
        _apply.HandOver([Entry(7)]);
        Assert.False(_apply.TryRunHere());
        Assert.False(_apply.TryRunHere([Entry(8)]));
        Assert.True(_apply.RunOnce());
        Assert.Equal(7ul, _apply.AppliedIndex);
        _apply.HandOver([Entry(8)]);
        Assert.True(_apply.TryRunHere());
        Assert.Equal(8ul, _apply.AppliedIndex);
    }

    /// <summary>A short entry can copy a large value, so the machine may have to wait for room after each.</summary>
    [Fact]
    public void EachEntryIsAppliedByItselfAndNobodyElseWaitsForTheMachine()
    {
        _machine.OnApply = id =>
        {
            Assert.Equal(id.Index - 1, _apply.AppliedIndex);
            _machine.ApplyMayWait = id.Index == 7;
        };
        _apply.HandOver([Entry(6), Entry(7), Entry(8), Entry(9)]);
        Assert.True(_apply.TryRunHere());
        Assert.Equal(7ul, _apply.AppliedIndex);
        _apply.HandOver([Entry(10)]);
        Assert.False(_apply.TryRunHere());
        _machine.ApplyMayWait = true;
        Assert.True(_apply.RunOnce());
        Assert.Equal(10ul, _apply.AppliedIndex);
    }

    /// <summary>A new leader begins at the end of its own log, which may be far ahead.</summary>
    [Fact]
    public void EntriesThatCannotFollowKeepNoMemory()
    {
        Take(Entry(1_000_000, bytes: 8));
        var pieces = new HashSet<byte[]>();
        for (var index = Position.Index + 1; index < 50; index++)
        {
            Take(Entry(index, bytes: 200_000), () =>
            {
                Assert.True(MemoryMarshal.TryGetArray(_core.Log.At(index).Payload, out var piece));
                _ = pieces.Add(piece.Array!);
            });
        }

        Assert.Equal(49ul, _core.Applied);
        Assert.InRange(pieces.Count, 1, 4);
    }

    /// <summary>It may lead next, and others may be behind.</summary>
    [Fact]
    public void AMemberKeepsItsLogUpToTheLimitAndTheRoomOnTheDisk()
    {
        var next = Position.Index + 1;
        void TakeMany()
        {
            for (var end = next + 300; next < end; next++)
            {
                Take(Entry(next, bytes: 1000));
                _machine.Durable = _machine.Last;
            }
        }

        TakeMany();
        Assert.InRange(_log.Bytes, Options.LogBytesMax - WalRig.SmallSegments.SegmentBytes, Options.LogBytesMax + (4 * WalRig.SmallSegments.SegmentBytes));
        _disk.Capacity = Options.LogBytesMax * 3 / 2;
        TakeMany();
        Assert.InRange(_log.Bytes, Options.LogBytesMax / 2, Options.LogBytesMax);
    }

    private static LogEntry Entry(ulong index, int bytes = 0) => new(new EntryId(1, index), EntryKind.Empty, new byte[bytes]);

    /// <summary>The leader sends a committed entry, which is written and applied if it can follow.</summary>
    private void Take(LogEntry entry, Action? taken = null)
    {
        var entries = ArrayPool<LogEntry>.Shared.Rent(1);
        entries[0] = entry;
        var message = new Message
        {
            Type = MessageType.Append,
            From = Leader,
            To = 1,
            Term = 1,
            Entry = new EntryId(1, entry.Id.Index - 1),
            Entries = entries.AsMemory(0, 1),
            Commit = entry.Id.Index,
        };
        _mailbox.Post(new Event { Kind = EventKind.Message, Message = message, Rented = entries });
        Turn();
        taken?.Invoke();
        _ = _persist.TryBegin() && _persist.TryFinish();
        Turn();
        _ = _apply.RunOnce();
        _now += (long)Options.Tick.TotalNanoseconds;
        Turn();
    }

    private static Membership Members()
    {
        var learns = new ConfigurationChange(
            ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.AddLearner, 1, "a")]);
        var members = Membership.OfVoters((Leader, "b"), (Successor, "c")).TryApply(learns, out _);
        Assert.NotNull(members);
        return members;
    }

    private void CatchUp()
    {
        _answers = Position.Index;
        Says(new Message { Type = MessageType.Heartbeat, From = Leader, Term = 1 });
        Turn();
        Turn();
        _asked.Clear();
    }

    private void Turn() => _driver.Turn(_now);

    private void Says(Message message) =>
        _mailbox.Post(new Event { Kind = EventKind.Message, Message = message with { To = 1 } });

    /// <summary>A question is answered in the next turn: refused, or with an index once there is one.</summary>
    private void Hears(Message message)
    {
        if (message.Type == MessageType.ReadIndex)
        {
            _asked.Add(message.To);
            Says(new Message
            {
                Type = MessageType.ReadIndexResponse,
                From = message.To,
                Term = _core.Term,
                Context = message.Context,
                Reject = _answers == 0,
                Entry = new EntryId(0, _answers),
            });
        }
    }
}
