using System.Text.Json.Nodes;
using KvNode.Transfer.Codis;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Keys that another server moves here. It may be anybody, so its bytes may be anything.</summary>
public sealed class SlotRestoreTests
{
    private static readonly JsonNode[] Payloads =
        [.. File.ReadLines(Path.Combine(TestData.Directory(), "dump.jsonl")).Select(static line => JsonNode.Parse(line)!)];

    [Fact]
    public void ABadPayloadChangesNothing()
    {
        using var runner = new CommandRunner();
        var good = Convert.FromHexString(Payloads.First(static payload => payload["kvnode"]!.ToString() == "accept")["payload"]!.ToString());
        var refused = 0;
        foreach (var payload in Payloads.Where(static payload => payload["kvnode"]!.ToString() != "accept" && payload["type"]?.ToString() != "hash+ttl"))
        {
            var bytes = Convert.FromHexString(payload["payload"]!.ToString());
            _ = runner.Run("SET a old");
            Assert.Contains(
                runner.Run("SLOTSRESTORE"u8.ToArray(), "a"u8.ToArray(), "0"u8.ToArray(), good, "b"u8.ToArray(), "0"u8.ToArray(), bytes),
                (string[])["-ERR dump payload version or checksum are wrong\r\n", "-ERR bad data format\r\n"]);
            Assert.Equal("old", runner.Store.Find("a"));
            Assert.Contains(
                "$2\r\n-1\r\n", runner.Run("SLOTSRESTORE-ASYNC"u8.ToArray(), "object"u8.ToArray(), "b"u8.ToArray(), "0"u8.ToArray(), bytes), StringComparison.Ordinal);
            Assert.Equal(":0\r\n", runner.Run("EXISTS b"));
            refused++;
        }

        Assert.True(refused > 25, $"{refused} refused");
    }

    [Theory]
    [InlineData("{0} key")]
    [InlineData("{0} key 0 0")]
    [InlineData("string key {0} 0")]
    [InlineData("list key 0 {0} a")]
    public void AnErrorRepeatsNoLongArgument(string step)
    {
        using var runner = new CommandRunner();
        var reply = runner.Run([.. $"SLOTSRESTORE-ASYNC {step}".Replace("{0}", new string('x', 1_000_000), StringComparison.Ordinal).Split(' ').Select(Wire.Bytes)]);
        Assert.Contains("$2\r\n-1\r\n", reply, StringComparison.Ordinal);
        Assert.InRange(reply.Length, 1_000, 2_000);
    }

    /// <summary>Every end of every payload, and a byte changed at each place.</summary>
    [Fact]
    public void NoDamagedPayloadHarmsTheNode()
    {
        using var runner = new CommandRunner();
        foreach (var payload in Payloads.Select(static payload => Convert.FromHexString(payload["payload"]!.ToString())).Where(static payload => payload.Length < 200))
        {
            for (var i = 0; i < payload.Length; i++)
            {
                var damaged = payload.ToArray();
                damaged[i] ^= 0x55;
                Assert.StartsWith("-ERR", runner.Run("SLOTSRESTORE"u8.ToArray(), "a"u8.ToArray(), "0"u8.ToArray(), damaged), StringComparison.Ordinal);
                Assert.StartsWith("-ERR", runner.Run("SLOTSRESTORE"u8.ToArray(), "a"u8.ToArray(), "0"u8.ToArray(), payload[..i]), StringComparison.Ordinal);
            }
        }

        Assert.Equal(":0\r\n", runner.Run("EXISTS a"));
    }

    [Theory]
    [InlineData("{a}", "{a}", true)]
    [InlineData("{a}", "x{a}", true)]
    [InlineData("{}", "x{}", true)]
    [InlineData("a", "{a}", false)]
    [InlineData("a", "b", false)]
    public void KeysOfOneTagAreNeighbours(string one, string other, bool areTogether)
    {
        var (first, second) = (SlotSortKey.Of(Wire.Bytes(one)), SlotSortKey.Of(Wire.Bytes(other)));
        Assert.Equal(areTogether, first == second);
        var place = new byte[SlotSortKey.Bytes];
        first.Write(place);
        Assert.Equal(first, SlotSortKey.Read(place));
    }
}
