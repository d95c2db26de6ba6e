using KvNode.Raft.Core;
using Xunit;

namespace KvNode.Raft.Tests.Core.Units;

/// <summary>The last release reads each value from a fixed field of the message.</summary>
public sealed class MessageBodyTests
{
    private static readonly Message Address = new() { From = 8, To = 9, Term = 10 };

    [Fact]
    public void AHeartbeatKeepsItsFields()
    {
        var body = new Heartbeat(Commit: 3, ReadRound: 4, DistanceNs: 5, LeaderFlags.AsksReach);
        var message = Address with { Type = MessageType.Heartbeat, Entry = new EntryId(5, 0), Commit = 3, ReadRound = 4, Context = 2 };
        Assert.Equal(message, body.Into(Address));
        Assert.Equal(body, Heartbeat.Of(message));
        Assert.False(CommitOffer.IsIn(message));
    }

    [Fact]
    public void AHeartbeatResponseKeepsItsFields()
    {
        var body = new HeartbeatResponse(ReadRound: 2, Durable: 3, SilenceNs: 4, WantsLease: true, Reach: 5);
        var message = Address with { Type = MessageType.HeartbeatResponse, Entry = new EntryId(1, 5), Commit = 3, ReadRound = 2, Context = 4 };
        Assert.Equal(message, body.Into(Address));
        Assert.Equal(body, HeartbeatResponse.Of(message));
        Assert.False(CommitOffer.IsIn(message));
    }

    [Fact]
    public void AnOfferKeepsItsFields()
    {
        var body = new CommitOffer(Durable: 3, LeaderFlags.WaivesLease);
        var message = Address with { Type = MessageType.Heartbeat, Entry = new EntryId(0, 3), Context = 1 };
        Assert.Equal(message, body.Into(Address));
        Assert.Equal(body, CommitOffer.Of(message));
        Assert.True(CommitOffer.IsIn(message));
    }

    [Fact]
    public void AReadQuestionKeepsItsFields()
    {
        var body = new ReadQuestion(Number: 2, AskerTerm: 3, TrustsLease: true);
        var message = Address with { Type = MessageType.ReadIndex, Entry = new EntryId(3, 1), Context = 2 };
        Assert.Equal(message, body.Into(Address));
        Assert.Equal(body, ReadQuestion.Of(message));
    }

    [Fact]
    public void AReadAnswerKeepsItsFields()
    {
        var body = new ReadAnswer(Number: 2, Index: 3, Ok: false);
        var message = Address with { Type = MessageType.ReadIndexResponse, Entry = new EntryId(0, 3), Context = 2, Reject = true };
        Assert.Equal(message, body.Into(Address));
        Assert.Equal(body, ReadAnswer.Of(message));
    }
}
