using System.Globalization;
using System.Text;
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
    [InlineData(long.MinValue, long.MinValue + 1, -100L, -99L, -12L, -10L, -9L, -1L, 0L, 2L, 9L, 10L, 19L, 100L, long.MaxValue)]
    [InlineData(-20L, -3L)]
    [InlineData(3L, 20L)]
    public void IntegersAscend(params long[] numbers)
    {
        var texts = Array.ConvertAll(numbers, static number => number.ToString(CultureInfo.InvariantCulture));
        using var members = ListedMembers.Rent();
        foreach (var text in texts.Order(StringComparer.Ordinal))
        {
            members.Append(Encoding.ASCII.GetBytes(text), value: default);
        }

        members.Arrange(StoredOrder.ByNumber);
        Assert.Equal(texts, Enumerable.Range(0, members.Count).Select(place => Encoding.ASCII.GetString(members.NameAt(place))));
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
