using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class GeoBorderTests
{
    /// <summary>The other point is anywhere, near, on the same meridian or opposite. The border is at its distance, or up to 100 m from there.</summary>
    [Fact]
    public void AnEstimateDecidesAsTheDistanceDoes()
    {
        var random = new Random(1);
        for (var i = 0; i < (Soak.IsOn ? 5_000_000 : 20_000); i++)
        {
            var center = new GeoPoint(Around(GeoPoint.LongitudeMax), Around(GeoPoint.LatitudeMax));
            var near = Math.ScaleB(1, -random.Next(40));
            var point = (i % 4) switch
            {
                0 => new GeoPoint(Around(GeoPoint.LongitudeMax), Around(GeoPoint.LatitudeMax)),
                1 => new GeoPoint(center.Longitude + Around(near), center.Latitude + Around(near)),
                2 => center with { Latitude = Around(GeoPoint.LatitudeMax) },
                _ => new GeoPoint(center.Longitude - Math.CopySign(180, center.Longitude) + Around(near), Around(near) - center.Latitude),
            };
            var distance = center.DistanceTo(point);
            foreach (var meters in (double[])[distance, Math.BitDecrement(distance), distance + Around(100), 2 * GeoPoint.DistanceMax])
            {
                if (distance <= meters != center.IsWithin(meters, point))
                {
                    Assert.Fail($"{point.Longitude:R},{point.Latitude:R} is {distance:R} m from {center.Longitude:R},{center.Latitude:R}; the border is at {meters:R}");
                }
            }
        }

        double Around(double range) => ((2 * random.NextDouble()) - 1) * range;
    }

    [Theory]
    [InlineData("ASC")]
    [InlineData("DESC")]
    public void MembersAtTheSameDistanceKeepTheirOrder(string direction)
    {
        using var runner = new CommandRunner();
        var members = Enumerable.Range(100, 90).ToArray();
        _ = runner.Run($"GEOADD k {string.Join(' ', members.Select(static i => $"{10 + (i % 3)} 50 {i}"))}");
        var found = Wire.ToJson(runner.Run($"GEOSEARCH k FROMLONLAT 9 50 BYRADIUS 500 km {direction}")).AsArray().Select(static name => name!.ToString());
        Assert.Equal(members.OrderBy(i => direction == "ASC" ? i % 3 : -(i % 3)).Select(static i => $"{i}"), found);
    }
}
