namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>A place on earth, in degrees.</summary>
/// <remarks>Every node must come to the same distances, so functions of the machine's C library are used for estimates only.</remarks>
internal readonly record struct GeoPoint(double Longitude, double Latitude)
{
    public const double LongitudeMax = 180;

    /// <summary>Redis's map ends there, as that of Mercator does.</summary>
    public const double LatitudeMax = 85.05112878;

    /// <summary>Half of the way around the earth, in meters.</summary>
    public const double DistanceMax = Math.PI * EarthRadius;

    // Redis's value, in meters.
    private const double EarthRadius = 6372797.560856;
    private const double Radian = Math.PI / 180;

    // An estimated distance is right to so many meters. It is worst between opposite points of the globe, at less than one.
    private const double EstimateError = 10;

    // Below this angle, which stands for 25 km, two terms of a series are about as exact as the C library. The estimate needs that between opposite points.
    private const double SmallAngle = 0.002;

    public bool IsOnMap => Math.Abs(Longitude) <= LongitudeMax && Math.Abs(Latitude) <= LatitudeMax;

    /// <summary>The angle of a distance on the earth's surface, in degrees.</summary>
    public static double DegreesOf(double meters) => meters / EarthRadius / Radian;

    public static double Cosine(double degrees) => PortableMath.Cos(degrees * Radian);

    /// <summary>The place above the points' center of gravity.</summary>
    public static GeoPoint MeanOf(ReadOnlySpan<GeoPoint> points)
    {
        var (x, y, z) = (0.0, 0.0, 0.0);
        foreach (var (longitude, latitude) in points)
        {
            var fromAxis = Cosine(latitude);
            x += fromAxis * Cosine(longitude);
            y += fromAxis * PortableMath.Sin(longitude * Radian);
            z += PortableMath.Sin(latitude * Radian);
        }

        (x, y, z) = (x / points.Length, y / points.Length, z / points.Length);
        return new GeoPoint(PortableMath.Atan2(y, x) / Radian, PortableMath.Atan2(z, Math.Sqrt((x * x) + (y * y))) / Radian);
    }

    /// <summary>The distance in meters.</summary>
    public double DistanceTo(GeoPoint other)
    {
        var v = PortableMath.Sin(((other.Longitude * Radian) - (Longitude * Radian)) / 2);
        if (v == 0)
        {
            return LatitudeDistanceTo(other);
        }

        var u = PortableMath.Sin(((other.Latitude * Radian) - (Latitude * Radian)) / 2);
        return DistanceOf(u, v, Cosine(Latitude) * Cosine(other.Latitude));
    }

    /// <summary>The distance between the circles of latitude of both.</summary>
    public double LatitudeDistanceTo(GeoPoint other) =>
        EarthRadius * Math.Abs((other.Latitude * Radian) - (Latitude * Radian));

    /// <summary>Whether <see cref="DistanceTo"/> is at most so many meters. An estimate decides, unless the other point is near that border.</summary>
    public bool IsWithin(double meters, GeoPoint other)
    {
        if (LatitudeDistanceTo(other) > meters + EstimateError)
        {
            return false;
        }

        var u = EstimateSine((other.Latitude - Latitude) * Radian / 2);
        var v = EstimateSine((other.Longitude - Longitude) * Radian / 2);
        var estimate = 2 * EarthRadius * EstimateArcSine(Math.Sqrt((u * u) + (Math.Cos(Latitude * Radian) * Math.Cos(other.Latitude * Radian) * v * v)));

        // The formula gives no number for some points that lie opposite each other.
        var isSure = Math.Abs(estimate - meters) > EstimateError && estimate < DistanceMax - EstimateError;
        return (isSure ? estimate : DistanceTo(other)) <= meters;
    }

    private static double EstimateSine(double x) => Math.Abs(x) < SmallAngle ? x - (x * x * x * (1.0 / 6)) : Math.Sin(x);

    private static double EstimateArcSine(double x) => x < SmallAngle ? x + (x * x * x * (1.0 / 6)) : Math.Asin(x);

    private static double DistanceOf(double u, double v, double cosines) =>
        2 * EarthRadius * PortableMath.Asin(Math.Sqrt((u * u) + (cosines * v * v)));
}
