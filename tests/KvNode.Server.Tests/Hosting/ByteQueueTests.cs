using KvNode.Server.Network;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ByteQueueTests
{
    [Fact]
    public void ShortRepliesToThousandsOfClientsAllocateNothing()
    {
        var queues = Enumerable.Range(0, 10_000).Select(static _ => new ByteQueue()).ToArray();
        Assert.Equal(0, Allocations.WhenWarm(() => AnswerAll(queues)));
    }

    [Theory]
    [InlineData(Limits.ShortReplyBytesMax)]
    [InlineData(Limits.SocketSendBytesMax)]
    public void BytesBehindAShortReplyLeaveInOnePieceWithIt(int bytesMin)
    {
        var queue = new ByteQueue();
        Write(queue, "+OK\r\n"u8);
        var more = new byte[bytesMin];
        more.CopyTo(queue.Room(bytesMin));
        queue.Advance(more.Length);
        queue.Flush();
        Assert.Equal([.. "+OK\r\n"u8, .. more], queue.First.ToArray());
    }

    [Fact]
    public void TheRoomStaysTheSameUntilTheWriterAdvances()
    {
        var queue = new ByteQueue();
        Assert.True(queue.Room(10).Equals(queue.Room(0)));
    }

    [Fact]
    public void BytesLeaveInOrderAtAnySizeOfWritesAndSends()
    {
        var random = new Random(Seeds.Next(nameof(BytesLeaveInOrderAtAnySizeOfWritesAndSends)));
        var bytes = new byte[20_000_000];
        random.NextBytes(bytes);
        var queue = new ByteQueue();
        for (var (written, sent) = (0, 0); sent < bytes.Length;)
        {
            var count = Math.Min(bytes.Length - written, random.Next(1, random.Next(50) == 0 ? 100_000 : 2 * Limits.ShortReplyBytesMax));
            Write(queue, bytes.AsSpan(written, count));
            written += count;
            while (queue.Due > 0 && random.Next(4) != 0)
            {
                var piece = random.Next(2) == 0 ? queue.First : queue.First[..random.Next(queue.First.Length)];
                Assert.True(piece.SequenceEqual(bytes.AsSpan(sent, piece.Length)), $"at byte {sent}");
                sent += piece.Length;
                queue.Remove(piece.Length);
            }
        }
    }

    private static void AnswerAll(ByteQueue[] queues)
    {
        foreach (var queue in queues)
        {
            Write(queue, "+OK\r\n"u8);
        }

        foreach (var queue in queues)
        {
            queue.DropDue();
        }
    }

    private static void Write(ByteQueue queue, ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(queue.Room(bytes.Length).Span);
        queue.Advance(bytes.Length);
        queue.Flush();
    }
}
