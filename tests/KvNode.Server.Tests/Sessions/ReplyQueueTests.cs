using System.IO.Pipelines;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Server.Sessions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Replies leave in the order of the commands, whoever makes them.</summary>
public sealed class ReplyQueueTests
{
    private readonly Pipe _pipe = new(new PipeOptions(useSynchronizationContext: false));
    private readonly SessionOutput _output;
    private readonly ReplyQueue _replies;

    public ReplyQueueTests()
    {
        _output = new SessionOutput(_pipe.Writer, new ServerStats(), bytesMax: 1000, static _ => { });
        _replies = new ReplyQueue(_output);
    }

    [Fact]
    public void ReplyWaitsForThoseBeforeIt()
    {
        _replies.Answer("a"u8);
        Assert.Equal("a", Sent());
        _replies.Expect(2);
        _replies.Answer("d"u8);
        _replies.Expect(1);
        _replies.Answer("f"u8);
        Assert.Equal((3, 2), (_replies.Outstanding, _replies.KeptBytes));
        _replies.Deliver("b"u8, 1);
        Assert.Equal("b", Sent());
        _replies.Deliver("c"u8, 1);
        Assert.Equal("cd", Sent());
        _replies.Deliver("e"u8, 1);
        Assert.Equal("ef", Sent());
        Assert.Equal((0, 0), (_replies.Outstanding, _replies.KeptBytes));
    }

    [Fact]
    public async Task WhoWaitsForTheEndHearsOfItOnlyThen()
    {
        Assert.True(_replies.WhenDrainedAsync().IsCompleted);
        _replies.Expect(2);
        var drained = _replies.WhenDrainedAsync();
        _replies.Deliver("a"u8, 1);
        Assert.False(drained.IsCompleted);
        _replies.Deliver("b"u8, 1);
        await drained.WaitAsync(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
    }

    [Fact]
    public void MessagePassesMissingRepliesAndNeverCutsAStreamedOne()
    {
        _replies.Expect(1);
        _replies.Push("!"u8);
        Assert.Equal("!", Sent());
        _replies.Stream("begin "u8);
        _replies.Push("!"u8);
        _replies.Stream("middle "u8);
        Assert.Equal("begin middle ", Sent());
        _replies.Deliver("end"u8, 1);
        Assert.Equal("end!", Sent());
    }

    [Fact]
    public void MessageBehindAReplyThatNobodyWantsIsSent()
    {
        _output.IsMuted = true;
        _replies.Expect(1);
        _replies.Stream("begin "u8);
        _replies.Push("!"u8);
        _replies.Deliver("end"u8, 1);
        Assert.Equal("!", Sent());
    }

    [Fact]
    public void MessagesStayInOrderWhateverIsKeptMeanwhile()
    {
        _replies.Expect(2);
        _replies.Answer("later"u8);
        _replies.Stream("begin "u8);
        _replies.Push("1"u8);
        _replies.Deliver("end"u8, 1);
        _replies.Push("2"u8);
        Assert.Equal("begin end12", Sent());
        _replies.Deliver("next "u8, 1);
        Assert.Equal("next later", Sent());
    }

    [Fact]
    public void OnlyASubscriberIsCutOffByMessagesBehindALongReply()
    {
        var output = new SessionOutput(_pipe.Writer, new ServerStats(), bytesMax: long.MaxValue, static _ => { });
        var replies = new ReplyQueue(output);
        replies.Answer(new byte[output.SubscriberBytesMax + 1]);
        replies.Push("!"u8);
        Assert.False(output.Closed);
        replies.Push([], protocol: 2);
        Assert.True(output.Closed);
    }

    [Fact]
    public void ClientThatHasTooMuchKeptIsCutOff()
    {
        _replies.Expect(1);
        _replies.Answer(new byte[900]);
        Assert.False(_output.Closed);
        _replies.Answer(new byte[200]);
        Assert.True(_output.Closed);
    }

    private string Sent()
    {
        if (!_pipe.Reader.TryRead(out var read))
        {
            return "";
        }

        var text = Encoding.ASCII.GetString(read.Buffer);
        _pipe.Reader.AdvanceTo(read.Buffer.End);
        return text;
    }
}
