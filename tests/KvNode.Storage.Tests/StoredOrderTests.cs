using Xunit;

namespace KvNode.Storage.Tests;

public sealed class StoredOrderTests
{
    [Fact]
    public void TheBytesOfAHeadWithAnOrderAreFrozen()
    {
        using var members = ListedMembers.Rent();
        members.Add("c"u8);
        members.Add("a"u8);
        members.Add("b"u8);
        var head = new byte[64];
        var length = ValueHead.Write(head, new KeyInfo((ValueKind)1, Revision: 5, ExpireAtMs: 0), id: 7, count: 3, metadata: default, members.ToOrder());
        Assert.Equal("41" + "0000000000000005" + "0000000000000007" + "0000000000000003" + "0004" + "72020001", Convert.ToHexString(head, 0, length));
        Assert.StartsWith("72FFFE", Descending(256), StringComparison.Ordinal);
        Assert.StartsWith("72010000FF", Descending(257), StringComparison.Ordinal);

        static string Descending(int count) =>
            Convert.ToHexString(StoredOrder.Write(new byte[StoredOrder.BytesMax], [.. Enumerable.Range(0, count).Reverse().Select(static rank => (ushort)rank)]));
    }

    [Theory]
    [InlineData("72020001", 3, true)]
    [InlineData("6E", 512, true)]
    [InlineData("6E", 513, false)]
    [InlineData("72020001", 4, false)]
    [InlineData("72020002", 3, false)]
    [InlineData("72030001", 3, false)]
    [InlineData("73020001", 3, false)]
    [InlineData("", 1, false)]
    public void ASoundOrderGivesEachMemberOnePlace(string order, int members, bool isSound) => Assert.Equal(isSound, StoredOrder.IsSound(Convert.FromHexString(order), members));
}
