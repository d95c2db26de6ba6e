using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Raft;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Messages reach those that listen, in order, and none after they have stopped.</summary>
public sealed class PubSubTests : IAsyncLifetime
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly WholeNode _node = new();

    public ValueTask InitializeAsync() => _node.StartAsync();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    /// <summary>A client that subscribes and unsubscribes while others publish sees each time one unbroken stretch of messages,
    /// between the two confirmations.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task EachSubscriptionGetsAnUnbrokenStretch(int protocol)
    {
        using var publisher = Connect();
        using var subscriber = Connect();
        if (protocol == 3)
        {
            _ = subscriber.Call("HELLO", "3");
        }

        var stop = false;
        var publishing = Task.Run(() =>
        {
            for (var i = 0; !Volatile.Read(ref stop); i++)
            {
                _ = publisher.Call("PUBLISH", "c", $"{i}");
            }
        });
        var last = -1L;
        for (var round = 0; round < 50; round++)
        {
            subscriber.Send("SUBSCRIBE", "c");
            subscriber.Flush();
            Assert.Equal("subscribe", subscriber.Read()[0].Text);
            var first = ReadMessage(subscriber);
            Assert.True(first > last, $"message {first} came again, or was published before the subscription");
            last = first;
            for (var i = 0; i < 5; i++)
            {
                Assert.Equal(last + 1, ReadMessage(subscriber));
                last++;
            }

            subscriber.Send("UNSUBSCRIBE");
            subscriber.Send("PING");
            subscriber.Flush();
            RespValue next;
            while ((next = subscriber.Read())[0].Text == "message")
            {
                Assert.Equal(++last, next[2].Integer);
            }

            Assert.Equal("unsubscribe", next[0].Text);
            Assert.Equal("+PONG", subscriber.Read().ToString());
        }

        Volatile.Write(ref stop, true);
        await publishing.WaitAsync(Patience);
    }

    [Fact]
    public void SubscriberThatTakesNothingIsDroppedAndOthersGetEverything()
    {
        using var publisher = Connect();
        using var silent = Connect();
        using var taker = Connect();
        Assert.Equal("subscribe", silent.Call("SUBSCRIBE", "c")[0].Text);
        Assert.Equal("subscribe", taker.Call("SUBSCRIBE", "c")[0].Text);
        var message = new byte[1 << 20];
        var receivers = 2L;
        for (var i = 0; receivers == 2; i++)
        {
            Assert.True(i < 100, "a client that has not taken 100 MiB of messages is still connected");
            receivers = publisher.Call("PUBLISH", "c", message).Integer;
            Assert.Equal(message.Length, taker.Read()[2].Bytes!.Length);
        }

        Assert.Equal(1, receivers);
        Assert.Equal(":1", publisher.Text("PUBLISH", "c", "end"));
        Assert.Equal("end", taker.Read()[2].Text);
    }

    [Theory]
    [InlineData(true, "PUBLISH c m|SPUBLISH c m", ":1 :0", 0)]
    [InlineData(false, "PUBLISH c m", ":1", 1)]
    [InlineData(true, "MULTI|PUBLISH c m|EXEC", "+OK +QUEUED *1 :1", 1)]
    public void OnlyASingleNodePublishesWithoutAnEntry(bool isAlone, string commands, string replies, int entries)
    {
        using var node = new LoneNode { IsAlone = isAlone };
        using var subscriber = new StuckSubscriber();
        subscriber.Release();
        Assert.True(new Subscriptions(node.Services.Executor.Channels, subscriber).TryAdd(TopicKind.Channel, "c"u8));
        using var client = node.Connect();
        Assert.Equal(replies, client.Run(commands));
        Assert.Equal(entries, node.Entries);
        Assert.True(SpinWait.SpinUntil(() => subscriber.Deliveries == 1, Patience));
    }

    [Theory]
    [InlineData(ProposalStatus.NoLeader)]
    [InlineData(ProposalStatus.Unknown)]
    [InlineData(ProposalStatus.Behind)]
    [InlineData(ProposalStatus.Dropped)]
    [InlineData(ProposalStatus.NotLeader)]
    public void ANodeThatCannotPublishAnswersAndThenCloses(ProposalStatus failure)
    {
        using var node = new LoneNode { WriteFailure = failure };
        using var client = node.Connect(node.Services.Options with { HangsUp = true });
        Assert.Equal(":0 :0 +PONG", Shorthand.Words(client.AskUntil("never", Shorthand.Pipeline("PUBLISH c m|SPUBLISH c m|PING"))));
    }

    [Fact]
    public void APublisherStaysThroughAChangeOfTheLeader()
    {
        using var node = new LoneNode { WriteFailure = ProposalStatus.Superseded };
        using var client = node.Connect();
        Assert.Equal(":0", client.Run("PUBLISH c m"));
        node.WriteFailure = null;
        Assert.Equal(":0", client.Run("PUBLISH c m"));
        Assert.Equal(1, node.Entries);
    }

    /// <summary>Many programs end when a message on its way is lost with its connection.</summary>
    [Fact]
    public async Task MessagesThatComeWhileAnEarlierOneWaitsAreAnsweredBeforeTheClose()
    {
        using var node = new LoneNode { WriteFailure = ProposalStatus.NoLeader };
        using var client = node.Connect();
        var connection = client.Session.Connection;
        node.AfterNextSeal = () =>
        {
            node.HoldBatches();
            _ = client.SendAsync(Shorthand.Pipeline("PUBLISH c second"));
            _ = SpinWait.SpinUntil(() => connection.Replies.Outstanding == 2, Patience);
        };
        Assert.Equal("", client.AskUntil(":0\r\n", Shorthand.Pipeline("PUBLISH c first")));

        await client.SendAsync(Shorthand.Pipeline("PUBLISH c third"));
        var isRead = SpinWait.SpinUntil(() => connection.Replies.KeptBytes > 0 || connection.IsEnding, Patience);
        node.ResumeBatches();
        Assert.True(isRead);
        Assert.Equal(":0 :0", Shorthand.Words(client.AskUntil("never")));
    }

    [Fact]
    public void AMessageFollowsTheWritesOfItsPipeline()
    {
        using var publisher = Connect();
        using var subscriber = Connect();
        Assert.Equal("subscribe", subscriber.Call("SUBSCRIBE", "c")[0].Text);
        publisher.Send("PUBLISH", "c", "1");
        publisher.Send("EVAL", "redis.call('PUBLISH', 'c', '2')", "0");
        publisher.Send("PUBLISH", "c", "3");
        publisher.Flush();
        Assert.Equal([1L, 2, 3], Enumerable.Range(0, 3).Select(_ => ReadMessage(subscriber)).ToArray());
    }

    [Fact]
    public void NoMessagePassesThoseOfAnAppliedEntry()
    {
        var channels = new Channels();
        using var subscriber = new StuckSubscriber();
        subscriber.Release();
        Assert.True(new Subscriptions(channels, subscriber).TryAdd(TopicKind.Channel, "c"u8));
        _ = channels.Publish(TopicKind.Channel, "c"u8, "first"u8);
        Assert.False(channels.TryPublishNow(TopicKind.Channel, "c"u8, "second"u8, out _));
        channels.Release();
        Assert.True(channels.TryPublishNow(TopicKind.Channel, "c"u8, "second"u8, out _));
        Assert.True(SpinWait.SpinUntil(() => subscriber.Deliveries == 2, Patience));
    }

    /// <summary>Subscribers that are slow, all of them, keep the apply thread from nothing.</summary>
    [Fact]
    public void PublishingWaitsForNoSubscriber()
    {
        const int Clients = 10_000;
        var channels = new Channels();
        using var stuck = new StuckSubscriber();
        for (var i = 0; i < Clients; i++)
        {
            Assert.True(new Subscriptions(channels, stuck).TryAdd(TopicKind.Channel, "c"u8));
        }

        for (var i = 0; i < 3; i++)
        {
            Assert.Equal(Clients, channels.Publish(TopicKind.Channel, "c"u8, "hello"u8));
            channels.Release();
        }

        Assert.Equal(0, stuck.Deliveries);
        stuck.Release();
        Assert.True(SpinWait.SpinUntil(() => stuck.Deliveries == 3 * Clients, Patience));
    }

    [Fact]
    public void SubscribersOfANodeThatIsFarBehindAreCutOff()
    {
        var channels = new Channels();
        using var stuck = new StuckSubscriber();
        Assert.True(new Subscriptions(channels, stuck).TryAdd(TopicKind.Channel, "c"u8));
        var message = new byte[CommandLimits.MessagesWaitingBytesMax / 8];
        for (var i = 0; i < 10; i++)
        {
            _ = channels.Publish(TopicKind.Channel, "c"u8, message);
            channels.Release();
        }

        Assert.True(channels.IsBehind);
        stuck.Release();
        Assert.True(SpinWait.SpinUntil(() => stuck.IsCutOff && !channels.IsBehind, Patience));
    }

    [Fact]
    public void SubscriptionsOfOneClientAndPatternsOfAllAreBounded()
    {
        var channels = new Channels();
        using var nobody = new StuckSubscriber();
        var one = new Subscriptions(channels, nobody);
        var name = new byte[Limits.ChannelBytesMax];
        var count = 0;
        while (one.TryAdd(TopicKind.Channel, name))
        {
            System.Buffers.Binary.BinaryPrimitives.WriteInt32LittleEndian(name, ++count);
        }

        Assert.Equal(CommandLimits.SubscribedBytesMax / (Limits.ChannelBytesMax + CommandLimits.SubscriptionBytes), count);
        one.Clear();
        Assert.Equal((0, 0), (one.Total, channels.Count(TopicKind.Channel)));

        count = 0;
        for (var other = one; other.TryAdd(TopicKind.Pattern, BitConverter.GetBytes(count)); count++)
        {
            other = count % 1000 == 0 ? new Subscriptions(channels, nobody) : other;
        }

        Assert.Equal(CommandLimits.ChannelPatternCostMax, count);
        Assert.True(new Subscriptions(channels, nobody).TryAdd(TopicKind.Pattern, BitConverter.GetBytes(7)));
        Assert.Equal(count, channels.Count(TopicKind.Pattern));
    }

    private static long ReadMessage(RespClient subscriber)
    {
        var message = subscriber.Read();
        Assert.Equal("message", message[0].Text);
        return message[2].Integer;
    }

    private RespClient Connect() => new(_node.EndPoint, Patience);

    /// <summary>Takes nothing until it is released.</summary>
    private sealed class StuckSubscriber : ISubscriber, IDisposable
    {
        private readonly ManualResetEventSlim _released = new();
        private int _deliveries;

        public int Deliveries => Volatile.Read(ref _deliveries);

        public bool IsCutOff { get; private set; }

        public void Release() => _released.Set();

        public void Push(ReadOnlySpan<Delivery> deliveries)
        {
            _released.Wait();
            _deliveries += deliveries.Length;
        }

        public void Dismiss(string reason) => IsCutOff = true;

        public void Dispose() => _released.Dispose();
    }
}
