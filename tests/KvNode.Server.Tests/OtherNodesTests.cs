using KvNode.Commands.PubSub;
using KvNode.Raft;
using KvNode.Server.Admin;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Each node knows how many subscribers the others have, whatever becomes of the connections.</summary>
public sealed class OtherNodesTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    [Fact]
    public void SubscribersOfAllNodesAreCounted()
    {
        var (one, two) = Pair();
        one.Subscribe(TopicKind.Channel, "news");
        two.Subscribe(TopicKind.Channel, "news");
        two.Subscribe(TopicKind.Pattern, "n*");
        Assert.Equal((2, 1), (one.Count("news"), one.Channels.Count(TopicKind.Pattern)));
        Assert.Equal(3, one.Channels.Publish(TopicKind.Channel, "news"u8, "hello"u8));
        Assert.Equal(3, two.Channels.Publish(TopicKind.Channel, "news"u8, "hello"u8));
        two.Client.Clear();
        Assert.Equal((1, 0), (one.Count("news"), one.Channels.Count(TopicKind.Pattern)));
    }

    [Fact]
    public void ANewConnectionBeginsWithAllTopicsAndAnEndedOneWithNone()
    {
        var (one, two) = Pair();
        for (var i = 0; i < 5_000; i++)
        {
            // They fill several notes.
            Assert.True(two.Client.TryAdd(TopicKind.Channel, System.Text.Encoding.ASCII.GetBytes($"channel number {i}")));
        }

        two.Client.Notify();
        Assert.Equal(5_000, one.Channels.Count(TopicKind.Channel));
        Disconnect(one, two);
        Until(() => one.Channels.Count(TopicKind.Channel) == 0);
        two.Client.Remove(TopicKind.Channel, "channel number 7"u8);
        two.Client.Notify();
        Connect(one, two);
        Until(() => one.Channels.Count(TopicKind.Channel) == 4_999);
        Assert.Equal((0, 1), (one.Count("channel number 7"), one.Count("channel number 8")));
    }

    [Fact]
    public void NotesOfAnOldConnectionChangeNothing()
    {
        var (one, two) = Pair();
        two.Subscribe(TopicKind.Channel, "a");
        var old = two.Sent.ToArray();
        two.Client.Remove(TopicKind.Channel, "a"u8);
        two.Client.Notify();
        foreach (var note in old)
        {
            one.Others.OnNote(2, note);
        }

        Assert.Equal(0, one.Count("a"));
    }

    [Fact]
    public void ANodeThatCanTakeNothingNowIsToldLater()
    {
        var (one, two) = Pair();
        two.IsFull = true;
        two.Subscribe(TopicKind.Channel, "a");
        Assert.Equal(0, one.Count("a"));
        two.IsFull = false;
        two.Others.Notify();
        Assert.Equal(1, one.Count("a"));
    }

    private static (End One, End Two) Pair()
    {
        var one = new End(1);
        var two = new End(2);
        Connect(one, two);
        return (one, two);
    }

    private static void Connect(End one, End two)
    {
        (one.Peer, two.Peer) = (two, one);
        foreach (var (end, node) in new[] { (one, 2ul), (two, 1ul) })
        {
            // One after the other: here a note arrives while it is sent.
            var sent = end.Sent.Count;
            end.Others.OnConnected(node);
            Until(() => end.Sent.Count > sent);
        }
    }

    private static void Disconnect(End one, End two)
    {
        (one.Peer, two.Peer) = (null, null);
        one.Others.OnUnreachable(2);
        two.Others.OnUnreachable(1);
    }

    private static void Until(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, Patience));

    /// <summary>One node's end of a connection.</summary>
    private sealed class End : IPeerNotes, ISubscriber
    {
        private readonly ulong _node;

        public End(ulong node)
        {
            _node = node;
            Channels = new Channels();
            Channels.Others = Others = new OtherNodes(Channels, this);
            Client = new Subscriptions(Channels, this);
        }

        public Channels Channels { get; }

        public OtherNodes Others { get; }

        public Subscriptions Client { get; }

        public End? Peer { get; set; }

        public bool IsFull { get; set; }

        public System.Collections.Concurrent.ConcurrentQueue<byte[]> Sent { get; } = [];

        public int Count(string channel) => Channels.SubscribersOf(TopicKind.Channel, System.Text.Encoding.ASCII.GetBytes(channel));

        public void Subscribe(TopicKind kind, string name)
        {
            Assert.True(Client.TryAdd(kind, System.Text.Encoding.ASCII.GetBytes(name)));
            Client.Notify();
        }

        public bool Send(ulong node, ReadOnlySpan<byte> note)
        {
            if (IsFull || Peer is not { } peer)
            {
                return false;
            }

            peer.Others.OnNote(_node, note);
            Sent.Enqueue(note.ToArray());
            return true;
        }

        public bool IsConnected(ulong node) => Peer is not null;

        public void Push(ReadOnlySpan<Delivery> deliveries)
        {
        }

        public void Dismiss(string reason)
        {
        }
    }
}
