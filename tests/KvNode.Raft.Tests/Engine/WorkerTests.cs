using System.Reflection;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Who works: any thread that has brought something, or the worker's own, which sleeps otherwise.</summary>
public sealed class WorkerTests
{
    /// <summary>The core belongs to the thread that has the turn: whoever else kept a reference could read it from another.</summary>
    [Fact]
    public void OnlyTheDriverAndTheWayThroughTheMailboxKeepTheCore()
    {
        const BindingFlags All = BindingFlags.Instance | BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        // Closures and state machines are the compiler's.
        var holders = typeof(RaftCore).Assembly.GetTypes()
            .Where(static type => !type.Name.Contains('<', StringComparison.Ordinal))
            .Where(static type => type.GetFields(All).Any(static field => field.FieldType == typeof(RaftCore)));
        Assert.Equal(
            [typeof(CoreMailbox), typeof(DriverParts), typeof(RaftDriver)], holders.OrderBy(static type => type.Name, StringComparer.Ordinal));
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
