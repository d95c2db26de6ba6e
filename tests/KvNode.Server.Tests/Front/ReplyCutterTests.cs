using System.Text;
using KvNode.Server.Front;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ReplyCutterTests
{
    private const string NextReply = "+NEXT\r\n";

    public static TheoryData<string> Replies { get; } =
    [
        "+OK\r\n", "-ERR $5 *3\r\n", ":-12\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "%0\r\n", "$0\r\n\r\n", "_\r\n", ",1.5\r\n", "#t\r\n", "(123456789012345678901\r\n",
        "$12\r\n*2\r\n$1\r\n\n\r\n:\r\n", "=8\r\ntxt:a\r\nb\r\n", "*3\r\n$1\r\na\r\n$-1\r\n*2\r\n*0\r\n*1\r\n:1\r\n",
        "%2\r\n+a\r\n~2\r\n_\r\n#f\r\n$1\r\nb\r\n%1\r\n:1\r\n*-1\r\n", ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n",
    ];

    [Theory]
    [MemberData(nameof(Replies))]
    public void TheEndIsFoundAfterEveryPairOfSplits(string reply)
    {
        var bytes = Encoding.ASCII.GetBytes(reply + NextReply);
        for (var first = 1; first < reply.Length; first++)
        {
            for (var second = first; second <= bytes.Length; second++)
            {
                var cutter = default(ReplyCutter);
                Assert.False(cutter.TryFindEnd(bytes.AsSpan(0, first)));
                Assert.Equal(second >= reply.Length, cutter.TryFindEnd(bytes.AsSpan(0, second)));
                Assert.True(cutter.TryFindEnd(bytes));
                Assert.Equal(reply.Length, cutter.Length);
            }
        }
    }

    [Theory]
    [MemberData(nameof(Replies))]
    public void PiecesOfEveryLengthAddUpToTheReply(string reply)
    {
        var bytes = Encoding.ASCII.GetBytes(reply + NextReply);
        for (var step = 1; step <= reply.Length; step++)
        {
            var cutter = default(ReplyCutter);
            var removed = 0;
            for (var arrived = step; !cutter.TryFindEnd(bytes.AsSpan(removed..arrived)); arrived = Math.Min(arrived + step, bytes.Length))
            {
                Assert.InRange(arrived, 0, reply.Length - 1);
                removed += cutter.Length;
                cutter.NotePieceRemoved();
            }

            Assert.Equal(reply.Length, removed + cutter.Length);
        }
    }
}
