using System.Reflection;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Who works: any thread that has brought something, or the worker's own, which sleeps otherwise.</summary>
public sealed class WorkerTests
{
    private static readonly Type[] PartsWithCore =
    [
        typeof(ClusterTime), typeof(EntryBuilder), typeof(LargeWrites), typeof(LeaderHandover), typeof(LogRetention), typeof(MemberChanges),
        typeof(OwnCluster), typeof(ProposalExpiry), typeof(ProposalIntake), typeof(ReadRequests), typeof(WriteRequests),
    ];

    /// <summary>The core belongs to the thread that has the turn: whoever else kept a reference could read it from another.</summary>
    [Fact]
    public void OnlyTheDriverAndTheWayThroughTheMailboxKeepTheCore() =>
        Assert.Equivalent((string[])[nameof(CoreMailbox), nameof(DriverParts), nameof(HistoryCheck), nameof(RaftDriver)], OtherHoldersOf([typeof(RaftCore)]), strict: true);

    [Fact]
    public void TheDriverKeepsItsPartsToItself()
    {
        Assert.Equal([nameof(RaftDriver)], OtherHoldersOf(PartsWithCore));
        Assert.DoesNotContain(typeof(RaftDriver).GetMethods(), static method => PartsWithCore.Contains(method.ReturnType));
    }

    /// <summary>The types beside the driver's parts that have a field of one of these types. Closures and state machines are the compiler's.</summary>
    private static string[] OtherHoldersOf(Type[] held)
    {
        const BindingFlags All = BindingFlags.Instance | BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        return
        [
            .. from type in typeof(RaftCore).Assembly.GetTypes().Except(PartsWithCore)
               where !type.Name.Contains('<', StringComparison.Ordinal) && type.GetFields(All).Any(field => held.Contains(field.FieldType))
               select type.Name,
        ];
    }

    private const int Producers = 3;
    private const int Rounds = 5_000;

    /// <summary>The owner sleeps without a limit, so an event that everybody leaves to another one stays there for ever.</summary>
    [Fact]
    public void NoEventIsLeftToAnother()
    {
        var mailbox = new Mailbox();
        var worker = new Worker(() => mailbox.HasWork(wantsProposals: false));
        var taken = new List<Event>();
        var inside = 0;
        var most = 0;
        var seen = 0L;
        void Turn()
        {
            most = Math.Max(most, Interlocked.Increment(ref inside));
            mailbox.TakeEvents(ref taken);
            Thread.SpinWait(taken.Count * 10);
            _ = Interlocked.Add(ref seen, taken.Count);
            taken.Clear();
            _ = Interlocked.Decrement(ref inside);
        }

        var stopping = false;
        var owner = new Thread(() =>
        {
            while (!Volatile.Read(ref stopping))
            {
                worker.Run(Turn, static () => false);
                worker.Sleep(static () => -1);
            }
        })
        { IsBackground = true };
        owner.Start();
        using var start = new Barrier(Producers + 1);
        var producers = Enumerable.Range(0, Producers).Select(number => new Thread(() =>
        {
            for (var round = 0; round < Rounds; round++)
            {
                start.SignalAndWait();
                Thread.SpinWait(round * (number + 1) % 50);
                mailbox.Post(Event.Applied(1));
                if (number == 0)
                {
                    worker.Wake();
                }
                else
                {
                    worker.Run(Turn, () => number == 1);
                }
            }
        })
        { IsBackground = true }).ToArray();
        foreach (var producer in producers)
        {
            producer.Start();
        }

        for (var round = 1; round <= Rounds; round++)
        {
            start.SignalAndWait();
            var expected = round * Producers;
            Assert.True(
                SpinWait.SpinUntil(() => Interlocked.Read(ref seen) == expected, TimeSpan.FromSeconds(60)),
                $"round {round}: {Interlocked.Read(ref seen)} of {expected} events were dealt with");
        }

        Assert.Equal(1, most);
        Volatile.Write(ref stopping, true);
        WakeUntilOver(mailbox, worker, owner);
    }

    /// <summary>A producer may still take an event in the owner's place.</summary>
    private static void WakeUntilOver(Mailbox mailbox, Worker worker, Thread owner) => Assert.True(SpinWait.SpinUntil(
        () =>
        {
            mailbox.Post(Event.Applied(1));
            worker.Wake();
            return owner.Join(TimeSpan.FromMilliseconds(10));
        },
        TimeSpan.FromSeconds(60)));

    [Fact]
    public void NobodyBeginsAfterAnException()
    {
        var worker = new Worker(static () => true);
        Assert.Throws<InvalidOperationException>(() => worker.Run(static () => throw new InvalidOperationException(), static () => false));
        Assert.False(worker.TryBegin());
    }
}
