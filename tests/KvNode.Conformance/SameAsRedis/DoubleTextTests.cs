using System.Globalization;
using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

public sealed class DoubleTextTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    /// <summary>The edges of each power of two and of ten, any bits, and numbers as people write them.</summary>
    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void ScoresHaveTheTextOfTheNewerServers(Oracle oracle) => Seeds.Run(nameof(ScoresHaveTheTextOfTheNewerServers), random =>
    {
        using var node = fixture.Node.Connect();
        using var redis = fixture.Server(oracle).Connect();
        var powers = Enumerable.Range(-1073, 2097).Select(static i => Math.ScaleB(1, i))
            .Concat(Enumerable.Range(-322, 631).Select(static i => double.Parse($"1e{i}", CultureInfo.InvariantCulture)));
        Compare(node, redis, powers.SelectMany(static power => (double[])[Math.BitDecrement(power), power, -Math.BitIncrement(power)]).Append(double.MaxValue));
        var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero);
        do
        {
            Compare(node, redis, Enumerable.Range(0, 60_000).Select(i => (i % 3) switch
            {
                0 => BitConverter.Int64BitsToDouble(random.NextInt64(1, 0x7FF0_0000_0000_0000)),
                1 => (random.NextDouble() - 0.5) * Math.Pow(10, random.Next(-9, 26)),
                _ => (1 + (random.NextInt64() >> random.Next(1, 64))) / Math.Pow(10, random.Next(-8, 20)),
            }));
        }
        while (DateTime.UtcNow < end);
    });

    private static void Compare(RespClient node, RespClient redis, IEnumerable<double> scores)
    {
        RespArgument[] add = ["ZADD", "z", .. scores.SelectMany(static (score, i) => (RespArgument[])[score.ToString("R", CultureInfo.InvariantCulture), $"{i}"])];
        Assert.Equal(Texts(redis), Texts(node));

        string[] Texts(RespClient client)
        {
            _ = client.Call("DEL", "z");
            Assert.Equal((add.Length / 2) - 1, client.Call(add).Integer);
            return client.Call("ZRANGE", "z", "0", "-1", "WITHSCORES").Texts();
        }
    }
}
