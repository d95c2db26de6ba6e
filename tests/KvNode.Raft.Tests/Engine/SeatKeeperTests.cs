using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>A pod has returned on another machine. The witness <c>b</c> looks for it at its old IP address at first, and <c>c</c> is down.</summary>
public sealed class SeatKeeperTests
{
    private const ulong Cluster = 7;
    private const int StaleCalls = 3;

    private static readonly Membership Members = Membership.OfVoters((1UL, "a"), (2UL, "b"), (3UL, "c"));

    private readonly Mailbox _mailbox = new();
    private int _calls;
    private int _timeouts;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task AStartAtItsOwnAddressTakesPartOnceItIsReachedAndWaitsForNoTimeout(bool doStaleCallsHang)
    {
        using var end = new CancellationTokenSource();
        var disk = new SimDisk();
        var identity = NodeIdentity.OpenOrCreate(disk, newId: 1, nowMs: 1);
        identity.SetCluster(Cluster);
        var first = new EntryId(1, 1);
        var core = new RaftCore(
            new CoreOptions { NodeId = 1, ElectionTicks = 50, HeartbeatTicks = 5 },
            new InitialState { HardState = new HardState(1, 0), Commit = 1, Applied = first, BeforeFirst = first, Membership = Members });
        var host = new SeatHost
        {
            Identity = identity,
            Links = new NoPeers { OnAsk = (address, cancellation) => AnswerAsync(address, doStaleCallsHang, cancellation) },
            Core = new CoreMailbox(_mailbox, core),
            Held = new HeldEntries(),
            Members = static () => Members,
            Note = static (_, _) => { },
            Fail = static failure => throw failure,
            End = end.Token,
        };
        var files = new SeatFiles(disk, identity);
        var start = new Claimant { Node = 1, Process = 1, Address = "a", Directory = default, State = new SeatState(), Members = Members };
        var book = new SeatBook(start, files.WriteSeats, static () => []);
        var keeping = new SeatKeeper(new RaftOptions { LogDirectory = "", DataDirectory = "", Address = "a" }, book, files, host).RunAsync();
        while (!book.IsSeated && !keeping.IsCompleted)
        {
            List<Event> events = [];
            _mailbox.TakeEvents(ref events);
            events.ForEach(static item => ((Action)item.State!)());
            await Task.Delay(1, end.Token);
        }

        Assert.True(Volatile.Read(ref _calls) > StaleCalls, "silence has admitted the start");
        Assert.Equal(0, Volatile.Read(ref _timeouts));
        await end.CancelAsync();
        await keeping;
    }

    private async Task<ControlReply> AnswerAsync(string address, bool doStaleCallsHang, CancellationToken cancellation)
    {
        var isReached = address == "b" && Interlocked.Increment(ref _calls) > StaleCalls;
        if (address != "b" || (doStaleCallsHang && !isReached))
        {
            await Task.Delay(Timeout.Infinite, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _ = Interlocked.Increment(ref _timeouts);
            throw new TransportException("it does not answer in time");
        }

        var report = new SeatReport
        {
            Address = "b",
            Node = 2,
            Flags = WitnessFlags.Seated | WitnessFlags.AtHome,
            Own = new Seat(0, "b"),
            Seat = new Seat(0, "a"),
            Holder = isReached ? SeatHolder.Claimant : SeatHolder.Silent,
            Members = Members,
        };
        return new ControlReply((byte)AskReply.Done, report.Encode(), Cluster, From: 2);
    }
}
