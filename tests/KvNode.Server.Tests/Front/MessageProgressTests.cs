using System.Text;
using KvNode.Commands.PubSub;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Front;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A subscriber goes on at another member only if it then gets each message once.</summary>
public sealed class MessageProgressTests
{
    private static readonly ulong First = MessagePosition.FirstIn(5);
    private static readonly ulong End = MessagePosition.EndOf(5);

    private readonly MessageProgress _progress = new();

    [Theory]
    [InlineData(0, "a a b")]
    [InlineData(1, null)]
    [InlineData(2, "b")]
    public void TheLinkMayBreakBetweenTheCopiesOfAMessage(int copies, string? missed)
    {
        Mark(First);
        for (var i = 0; i < copies; i++)
        {
            Assert.True(Receive(First));
        }

        var pushes = _progress.TakeMissed(Missed((First, "a"), (First, "a"), (First + 1, "b")));
        Assert.Equal(missed, pushes is null ? null : string.Join(' ', pushes.Select(Encoding.ASCII.GetString)));
    }

    [Fact]
    public void TheNewMembersOwnCopiesOfMissedMessagesAreDropped()
    {
        Mark(MessagePosition.EndOf(4));
        Assert.Single(_progress.TakeMissed(Missed((First, "a")))!);
        Assert.False(Receive(First));
        Assert.True(_progress.Admits(">1\r\n+news of the member itself\r\n"u8));
        Assert.True(Receive(End + 1));
    }

    [Fact]
    public void ASubscriptionCanMoveOnlyAfterTheMessagesBeforeIt()
    {
        Assert.True(Receive(First));
        Assert.False(_progress.MayResume);
        _progress.SubscribedAt = End;
        Assert.False(_progress.MayResume);
        Mark(End);
        Assert.True(_progress.MayResume);
    }

    [Theory]
    [InlineData(1, 100, true)]
    [InlineData(1, 300_000, false)]
    [InlineData(20, 100_000, false)]
    [InlineData(1 << 20, 0, false)]
    public void AMemberThatLacksAMessageShowsNone(int count, int bytes, bool isComplete)
    {
        var kept = new KeptMessages(bytesMax: bytes == 0 ? 64 << 20 : 1 << 20, TimeProvider.System) { EntryIndex = 5 };
        var body = new byte[bytes];
        for (var i = 0; i < count; i++)
        {
            _ = kept.Add(index: 5, TopicKind.Channel, body);
        }

        var shown = 0;
        Assert.Equal(isComplete, kept.TryVisit(MessagePosition.EndOf(4), End, (_, _, _) => shown++));
        Assert.Equal(isComplete ? count : 0, shown);
        Assert.True(kept.TryVisit(End, End, (_, _, _) => Assert.Fail("no message is at the end of an entry")));
    }

    private static byte[] Missed(params (ulong Position, string Push)[] messages) => CommandArgs.Encode(
        [ChannelWords.Of(End), .. messages.SelectMany(static message => (byte[][])[ChannelWords.Of(message.Position), ChannelWords.Of(message.Push)])]);

    private void Mark(ulong position)
    {
        using var push = new RespWriter(protocol: 3);
        MessagePosition.Push.Write(push, position);
        Assert.False(_progress.Admits(push.Written));
    }

    private bool Receive(ulong position)
    {
        Mark(position);
        return _progress.Admits(">1\r\n+message\r\n"u8);
    }
}
