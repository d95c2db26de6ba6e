using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Front;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class KeySplitTests
{
    [Theory]
    [InlineData("MGET {a}1 {b}1 {a}2 {a}1", "MGET {a}1 {a}2 {a}1|MGET {b}1")]
    [InlineData("MSET {a}1 {b}x {b}1 y {a}2 z", "MSET {a}1 {b}x {a}2 z|MSET {b}1 y")]
    [InlineData("DEL {b}1 {a}1 {c}1 {a}2", "DEL {b}1|DEL {a}1 {a}2|DEL {c}1")]
    [InlineData("JSON.MGET {a}1 {b}1 {a}2 $.path", "JSON.MGET {a}1 {a}2 $.path|JSON.MGET {b}1 $.path")]
    [InlineData("EXISTS {a}1 {a}2", "EXISTS {a}1 {a}2")]
    [InlineData("SINTER {a}1 {a}2", "SINTER {a}1 {a}2")]
    public void EachPartHasTheKeysOfOneSlotInTheirOrder(string command, string expected)
    {
        var (_, parts) = Cut(command);
        Assert.Equal(expected.Split('|').Select(Encode), parts.Select(static part => part.Raw));
        Assert.All(parts, static part => Assert.Equal(ClusterSlots.Of(CommandReader.Parse(part.Raw)[1]), part.Slot));
    }

    [Fact]
    public void SlotsOfOneShardShareThePartOfItsFirstKey()
    {
        int[] shared = [ClusterSlots.Of("a"u8), ClusterSlots.Of("c"u8)];
        var (_, parts) = Cut("MGET b c d a b c", slot => shared.Contains(slot) ? 7UL : (ulong)slot);
        Assert.Equal([Encode("MGET b b"), Encode("MGET c a c"), Encode("MGET d")], parts.Select(static part => part.Raw));
        Assert.Equal(shared[1], parts[1].Slot);
        Assert.Equal([1, 3, 5], parts[1].Keys);
    }

    [Theory]
    [InlineData("MGET {a}1 {b}1 {a}2 {b}2", "*2\r\n$2\r\n\r\n\r\n$-1\r\n|*2\r\n$1\r\nb\r\n$0\r\n\r\n", "*4\r\n$2\r\n\r\n\r\n$1\r\nb\r\n$-1\r\n$0\r\n\r\n")]
    [InlineData("MGET {a}1 {b}1", "*1\r\n_\r\n|*1\r\n$1\r\nb\r\n", "*2\r\n_\r\n$1\r\nb\r\n")]
    [InlineData("MGET {a}1 {b}1", "*1\r\n_\r\n|-NOPERM no\r\n", "-NOPERM no\r\n")]
    [InlineData("EXISTS {a}1 {b}1 {a}1", ":2\r\n|:1\r\n", ":3\r\n")]
    [InlineData("MSET {a}1 x {b}1 y", "+OK\r\n|+OK\r\n", "+OK\r\n")]
    [InlineData("MSET {a}1 x {b}1 y", "+OK\r\n|-OOM full\r\n", "-OOM full\r\n")]
    public void TheJoinedReplyIsThatOfTheWholeCommand(string command, string replies, string expected)
    {
        var (spec, parts) = Cut(command);
        using var reply = new RespWriter();
        KeySplit.Join(spec, parts, [.. replies.Split('|').Select(static part => (ReadOnlyMemory<byte>)Encoding.ASCII.GetBytes(part))], reply);
        Assert.Equal(expected, Encoding.ASCII.GetString(reply.Written));
    }

    private static byte[] Encode(string command) => CommandArgs.Encode([.. command.Split(' ').Select(static word => Encoding.ASCII.GetBytes(word))]);

    private static (CommandSpec Spec, SlotPart[] Parts) Cut(string command, Func<int, ulong>? shardOf = null)
    {
        var args = CommandReader.Parse(Encode(command));
        Assert.True(CommandTable.Default.TryFindForClients(args, out var spec));
        return (spec, KeySplit.Cut(spec, args, new KeyScope(SpreadRule.Everything, database: 0), shardOf));
    }
}
