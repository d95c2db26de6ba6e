using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Scripting.Subscribers;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A node's reports about its subscribers, and the state that they make.</summary>
public sealed class SubscriberCountTests : IDisposable
{
    private readonly TempDirectory _directory = new("subscribers");
    private readonly MachineNode _node;
    private ulong _index;

    public SubscriberCountTests() => _node = new MachineNode(_directory.Sub("node"));

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void FewPatternsAreLoggedBeforeTheirSubscribers()
    {
        var ledger = new SubscriberLedger(new Channels(), Limits.LoggedChannelsBytesMax);
        for (var i = 0; i <= Limits.ExpectedPatternsMax; i++)
        {
            ledger.Expect(new AnnouncedTopics(null!, null!, [[(byte)TopicKind.Pattern, (byte)i]]));
        }

        ledger.BeginRound();
        Assert.Equal(Limits.ExpectedPatternsMax, ledger.TakeReport()!.Topics.Count);
    }

    /// <summary>Clients come and go while reports are in flight, and the log has room for half of the channels.</summary>
    [Fact]
    public void TheCountIsNeverBelowTheConfirmedSubscribersAndTheStateStaysBounded()
    {
        const int Listed = 4;
        var random = new Random(1);
        var channels = new Channels();
        var ledger = new SubscriberLedger(channels, Listed * (2 + Limits.LoggedTopicBytes));
        var registration = new Registration(7, 1);
        var clients = new List<(Subscription Subscription, bool IsConfirmed)>();
        var announced = new AnnouncedTopics(channels, null!, []);
        for (var round = 0; round < 300; round++)
        {
            Change();
            Report(Change);
        }

        while (clients.Count > 0)
        {
            Leave(0);
        }

        Withdraw(ledger, announced);
        Report(static () => { });
        Assert.Equal(1, CountRecords());
        Assert.Equal(0, Receivers(_node, "a"));

        void Report(Action meanwhile)
        {
            var waiting = clients.ConvertAll(static client => client.Subscription);
            ledger.BeginRound();
            while (ledger.TakeReport() is { } report)
            {
                meanwhile();
                registration = registration with { Reports = registration.Reports + 1, Unlisted = report.Unlisted };
                Apply(SubscriberCounts.EncodeSet(registration, report.Topics));
                meanwhile();
                ledger.Confirm(report);
            }

            clients = clients.ConvertAll(client => (client.Subscription, client.IsConfirmed || waiting.Contains(client.Subscription)));
            Assert.InRange(CountRecords(), 0, 1 + Listed);
        }

        void Change()
        {
            byte[] name = [(byte)('a' + random.Next(2 * Listed))];
            if (random.Next(14) < clients.Count)
            {
                Leave(random.Next(clients.Count));
            }
            else if (random.Next(5) == 0)
            {
                Withdraw(ledger, announced);
                announced = new AnnouncedTopics(channels, null!, [[0, .. name]]);
                ledger.Expect(announced);
            }
            else
            {
                var subscription = channels.Add(null!, TopicKind.Channel, name)!;
                clients.Add((subscription, ledger.Note(subscription.Topic.Key)));
            }

            RequireCounted(clients);
        }

        void Leave(int at)
        {
            channels.Remove(clients[at].Subscription);
            _ = ledger.Note(clients[at].Subscription.Topic.Key);
            clients.RemoveAt(at);
        }
    }

    [Fact]
    public void LateReportsChangeNothingAndASnapshotHasTheCounts()
    {
        Apply(Set(7, report: 1, ("\0news", 1), ("\u0001n*", 10)));
        Apply(Set(7, report: 2, ("\0news", 2)));
        Apply(Set(8, report: 1, ("\u0001n*", 100)));
        Apply(Set(7, report: 1, ("\0news", 1), ("\u0001n*", 10)));
        Apply(Set(9, report: 2, ("\0news", 1000)));
        using var other = new MachineNode(_directory.Sub("other"));
        other.Install(_node);
        Assert.Equal((112, 112), (Receivers(_node, "news"), Receivers(other, "news")));
        Assert.Equal(0, Receivers(_node, new string('x', 100_000)));

        Apply(SubscriberCounts.EncodeDrop(7));
        Assert.Equal(100, Receivers(_node, "news"));
        Assert.False(_node.Machine.HasData);
    }

    [Fact]
    public void ARestoreDropsAllAtOnceAndTheRecordsGoInSteps()
    {
        Apply(Set(7, report: 1, [("\u0001*", 1), .. Enumerable.Range(0, CommandLimits.DroppedTopicsMax).Select(static i => ($"\0{i}", 1))]));
        Assert.Equal(2, Receivers(_node, "5"));
        Apply(NewCluster.Encode(isRestored: true, nowMs: 0));
        Apply(Set(7, report: 2, ("\u00005", 3)));
        Assert.Equal(0, Receivers(_node, "5"));
        Apply(SubscriberCounts.EncodeDrop(7));
        Assert.Equal(2, CountRecords());
        Apply(SubscriberCounts.EncodeDrop(7));
        Assert.Equal(0, CountRecords());
    }

    private static byte[] Set(long id, long report, params (string Key, int Subscribers)[] topics) =>
        SubscriberCounts.EncodeSet(new Registration(id, Member: 1, report), [.. topics.Select(static topic => (Wire.Bytes(topic.Key), topic.Subscribers))]);

    private static long Receivers(MachineNode node, string channel)
    {
        using var view = node.Store.OpenView();
        return node.State.Feature<SubscriberCounts>().ReceiversOf(view, TopicKind.Channel, Wire.Bytes(channel));
    }

    private int CountRecords()
    {
        using var view = _node.Store.OpenView();
        return SystemDatabase.ReadAll(view, "P"u8).Count;
    }

    private void Apply(byte[] write)
    {
        var batch = new CommandBatch(new Proposer(null!, new FailureReplies(CommandTable.Default, moved: false)));
        batch.AddWrite(new OwnReply(), write);
        _node.Machine.Apply([new CommittedEntry(new EntryId(1, ++_index), EntryKind.Normal, batch.Close(), null, new EntryStamp(ClusterLevel.Fourth, 1, default))], "state"u8);
    }

    private static void Withdraw(SubscriberLedger ledger, AnnouncedTopics announced)
    {
        ledger.Settle(announced, listens: false);
        ledger.Sweep();
    }

    private void RequireCounted(List<(Subscription Subscription, bool IsConfirmed)> clients)
    {
        var confirmed = clients.Where(static client => client.IsConfirmed).CountBy(static client => Wire.Text(client.Subscription.Topic.Name), StringComparer.Ordinal);
        Assert.All(confirmed, channel => Assert.InRange(Receivers(_node, channel.Key), channel.Value, long.MaxValue));
    }
}
