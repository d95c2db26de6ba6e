using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Some ranges have no estimate on a socket loop. They must leave it by themselves when they are long.</summary>
public sealed class RangeOnLoopTests
{
    private const int Most = Limits.PromptItemsMax;

    /// <param name="add">Adds the element <c>v</c> with the number <c>i</c>.</param>
    /// <param name="read">Takes or passes <c>{0}</c> elements.</param>
    /// <param name="last">The number of the last element of the reply for <see cref="Most"/>.</param>
    /// <param name="lastOfLonger">The same for one more.</param>
    [Theory]
    [InlineData("'XADD', 'k', i, 'f', v", "XRANGE k - + COUNT {0}", 18192, 18193)]
    [InlineData("'XADD', 'k', i, 'f', v", "XREVRANGE k + - COUNT {0}", 10004, 10003)]
    [InlineData("'XADD', 'k', i, 'f', v", "XREAD COUNT {0} STREAMS k 0", 18192, 18193)]
    [InlineData("'RPUSH', 'k', v", "LRANGE k 1 {0}", 18193, 18194)]
    [InlineData("'ZADD', 'k', i, v", "ZRANGEBYSCORE k -inf +inf LIMIT {0} 1", 18193, 18194)]
    [InlineData("'ZADD', 'k', i, 'v' .. (i - 1)", "ZRANGEBYLEX k (v1{0} + LIMIT 0 1", 18193, 18194)]
    public void ARangeLeavesItsLoopBeyondTheItemsThatALoopAllows(string add, string read, int last, int lastOfLonger)
    {
        using var node = new LoneNode();
        using var client = node.ConnectOnLoop();
        _ = Ask($"EVAL `for i = 10001, {10_003 + Most} do local v = 'v' .. i redis.call({add}) end` 0");
        Check(Most, last, isDeferred: false);
        Check(Most + 1, lastOfLonger, isDeferred: true);

        void Check(int items, int number, bool isDeferred)
        {
            var before = client.Session.Deferred;
            Assert.EndsWith($"v{number}\r\n", Ask(read.Replace("{0}", $"{items}", StringComparison.Ordinal)), StringComparison.Ordinal);
            Assert.Equal(isDeferred, client.Session.Deferred > before);
        }

        string Ask(string line) => client.Ask(CopyNode.Encode(Words(line)));
    }
}
