using System.Globalization;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A client restores thousands of subscriptions in one pipeline.</summary>
public sealed class SubscribePipelineTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    private const int Channels = 3000;

    [Theory]
    [InlineData("SUBSCRIBE", "UNSUBSCRIBE")]
    [InlineData("PSUBSCRIBE", "PUNSUBSCRIBE")]
    [InlineData("SSUBSCRIBE", "SUNSUBSCRIBE")]
    public void ConfirmationsShareTheirSends(string begin, string end)
    {
        using var other = fixture.Node.Connect();
        using var subscriber = fixture.Node.Connect();
        var before = SendsOf(other);
        SendAll(subscriber, begin, static i => $"shared:{i}");
        Assert.All(Enumerable.Range(1, Channels), count => Assert.Equal(count, subscriber.Read()[2].Integer));
        SendAll(subscriber, end, static i => $"shared:{i}");
        Assert.All(Enumerable.Range(1, Channels), count => Assert.Equal(Channels - count, subscriber.Read()[2].Integer));
        Assert.InRange(SendsOf(other) - before, 1, Channels / 4);
    }

    [Fact]
    public void EachCommandNeedsItsOwnRight()
    {
        using var subscriber = fixture.Node.Connect();
        Assert.Equal("+OK", subscriber.Text("ACL", "SETUSER", "ann", "on", ">secret", "+@all", "&own:*"));
        Assert.Equal("+OK", subscriber.Text("AUTH", "ann", "secret"));
        SendAll(subscriber, "SUBSCRIBE", static i => i % 100 == 50 ? "foreign" : $"own:{i}");
        for (var i = 0; i < Channels; i++)
        {
            Assert.Contains(i % 100 == 50 ? "-NOPERM" : $"\"own:{i}\"", subscriber.Read().ToString(), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData(100)]
    [InlineData(2000)]
    public void TheFirstCountedMessageFollowsItsConfirmation(int position)
    {
        using var publisher = fixture.Node.Connect();
        using var subscriber = fixture.Node.Connect();
        var channel = $"{position}:{position}";
        SendAll(subscriber, "SUBSCRIBE", i => $"{position}:{i}");
        RedisServers.Until(() => publisher.Call("PUBLISH", channel, "first").Integer == 1, static () => "nobody listens");
        Assert.All(Enumerable.Range(0, position + 1), _ => Assert.Equal("subscribe", subscriber.Read()[0].Text));
        Assert.Equal(1, publisher.Call("EVAL_RO", "return redis.call('PUBSUB', 'NUMSUB', ARGV[1])", "0", channel)[1].Integer);
        Assert.Equal(1, Enumerable.Range(0, Channels - position).Count(_ => subscriber.Read()[0].Text == "message"));
    }

    private static void SendAll(RespClient client, string command, Func<int, string> nameOf)
    {
        for (var i = 0; i < Channels; i++)
        {
            client.Send(command, nameOf(i));
        }

        client.Flush();
    }

    private static long SendsOf(RespClient client) =>
        long.Parse(client.Call("INFO", "stats").Text.Split("total_writes_processed:")[1].Split('\r')[0], CultureInfo.InvariantCulture);
}
