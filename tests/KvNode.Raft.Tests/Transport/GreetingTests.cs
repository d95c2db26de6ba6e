using KvNode.Raft.Core;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>A peer has this node's greeting before it acts on a message.</summary>
public sealed class GreetingTests
{
    [Fact]
    public async Task AGreetingPrecedesTheFirstMessageOfAConnectionAndEachVote()
    {
        using var one = new TestNode(1);
        using var two = new TestNode(2);
        one.Sink.Greeting = [1];
        TestNode.Join(one, two);
        await one.WhenCalledByAsync(two);
        await two.WhenCalledByAsync(one);
        PeerTransportTests.Heartbeat(one, two, term: 1);
        PeerTransportTests.Heartbeat(one, two, term: 2);
        one.Transport.Send(new Message { Type = MessageType.Vote, From = 1, To = 2, Term = 3 });
        one.Transport.Flush();

        _ = await two.Sink.WaitAsync<Told.Got>(static got => got.Message.Term == 3);
        Assert.Equal(["Greeting", "Heartbeat", "Heartbeat", "Greeting", "Vote"], KindsAt(two.Sink));
    }

    [Fact]
    public void AVoteDoesNotOvertakeAGreetingWhileAppendsWaitForTheWindow()
    {
        var pair = ConnectionPair.Greeted();
        var connection = pair.One.Connection;
        _ = connection.Send(PeerTransportTests.Append(1, 2, 1, new byte[1 << 20]));
        _ = connection.SendGreeting([1]);
        _ = connection.Send(new Message { Type = MessageType.Vote, From = 1, To = 2, Term = 2 });
        _ = pair.Carry();
        Assert.Equal(["Greeting", "Vote", "Append"], KindsAt(pair.Two.Sink));
    }

    /// <summary>The sender ends a connection on which the peer confirms more bytes than its window has counted.</summary>
    [Fact]
    public void ThePeerConfirmsGreetingsAsOtherNotes()
    {
        var pair = ConnectionPair.Greeted();
        _ = pair.One.Connection.SendGreeting(new byte[SendWindow.ConfirmBytes]);
        _ = pair.Carry();
        Assert.Equal(["Greeting"], KindsAt(pair.Two.Sink));
    }

    private static IEnumerable<string> KindsAt(RecordingSink sink) => sink.All
        .Select(static told => told switch
        {
            Told.Note note => note.Tag.Kind.ToString(),
            Told.Got got => got.Message.Type.ToString(),
            _ => null,
        })
        .OfType<string>();
}
