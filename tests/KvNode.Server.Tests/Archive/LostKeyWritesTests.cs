using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Tools;
using Xunit;

namespace KvNode.Server.Tests.Archive;

public sealed class LostKeyWritesTests
{
    private const long OwnEndMs = 150;

    /// <summary>Each write has its time in front. The logs of two shards are read in any order.</summary>
    /// <param name="endMs">0: the value is gone at the time 1,000.</param>
    [Theory]
    [InlineData("100 PEXPIRE k 200; 200 PEXPIRE k 5000", 5200)]
    [InlineData("200 PEXPIRE k 5000; 100 PEXPIRE k 200", 5200)]
    [InlineData("200 PEXPIRE k 5000", 0)]
    [InlineData("200 DEL k; 100 PEXPIRE k 5000", 0)]
    [InlineData("120 PERSIST k; 100 DEL k", 0)]
    [InlineData("100 PEXPIRE k 10 GT; 200 PEXPIRE k 5000 GT", 0)]
    [InlineData("100 PEXPIRE k 200 GT; 200 PEXPIRE k 5000 GT", 5200)]
    [InlineData("100 PERSIST k; 200 MSETEX 1 k nx PX 5", 0)]
    [InlineData("100 PERSIST k; 200 MSETEX 1 k v NX PX 5", Lifetime.Never)]
    [InlineData("100 PERSIST k; 200 SUNIONSTORE k other", 0)]
    [InlineData("100 PERSIST k; 200 SUNIONSTORE other k", Lifetime.Never)]
    public void TheOldValueEndsAsTheWritesSay(string writes, long endMs)
    {
        LaterKey known = default;
        foreach (var words in writes.Split("; ").Select(static write => write.Split(' ')))
        {
            var args = CommandReader.Parse(CommandArgs.Encode([.. words[1..].Select(Encoding.ASCII.GetBytes)]));
            Assert.True(CommandTable.Default.TryFindRow(args, out var row));
            known = LostKeyWrites.Follow(known, row, args, Array.IndexOf(words, "k") - 1, long.Parse(words[0], provider: null), revision: 1, isOfTool: false);
        }

        var lifetime = known.Lifetime!.Value;
        Assert.Equal(endMs, lifetime.AliveAtMs < OwnEndMs && lifetime.EndOf(OwnEndMs) is > 1000 and var end ? end : 0);
    }
}
