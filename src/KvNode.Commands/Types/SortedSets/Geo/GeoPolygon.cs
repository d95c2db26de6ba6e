using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>An area with straight edges on the map of longitudes and latitudes. No edge crosses the 180th meridian.</summary>
/// <remarks>Every node must find the same members: this uses only the four basic operations, square roots and <see cref="PortableMath"/>.</remarks>
internal sealed class GeoPolygon
{
    /// <summary>The work of placing one vertex on the globe, for the meter.</summary>
    public const int VertexSteps = 100;

    private const int VerticesMin = 3;

    private readonly GeoPoint[] _vertices;

    private GeoPolygon(GeoPoint[] vertices)
    {
        _vertices = vertices;
        var (west, south, east, north) = (double.MaxValue, double.MaxValue, double.MinValue, double.MinValue);
        foreach (var (longitude, latitude) in vertices)
        {
            (west, east) = (Math.Min(west, longitude), Math.Max(east, longitude));
            (south, north) = (Math.Min(south, latitude), Math.Max(north, latitude));
        }

        Bounds = (west, south, east, north);
    }

    public int Count => _vertices.Length;

    public (double West, double South, double East, double North) Bounds { get; }

    /// <summary>Reads <c>count longitude latitude ...</c>, and goes to the last latitude.</summary>
    /// <returns>Null after the error.</returns>
    public static GeoPolygon? Read(CommandArgs args, ref int at, RespWriter reply)
    {
        if (!CommandNumbers.TryParse(args[at], out var count) || count is < int.MinValue or > int.MaxValue)
        {
            reply.Error("ERR invalid number of vertices"u8);
            return null;
        }

        if (count < VerticesMin || count > (args.Count - at - 1) / 2)
        {
            reply.Error("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices"u8);
            return null;
        }

        var vertices = new GeoPoint[count];
        for (var i = 0; i < vertices.Length; i++, at += 2)
        {
            if (!GeoUnit.TryReadPoint(args, at + 1, reply, out vertices[i]))
            {
                return null;
            }
        }

        return new GeoPolygon(vertices);
    }

    /// <summary>The polygon within a circle around the mean of its vertices. Distances count from there, as in Valkey.</summary>
    public GeoArea FindArea()
    {
        var center = GeoPoint.MeanOf(_vertices);
        var (west, south, east, north) = Bounds;
        var radius = 0.0;
        foreach (var corner in (ReadOnlySpan<GeoPoint>)[new(west, south), new(west, north), new(east, south), new(east, north)])
        {
            radius = Math.Max(radius, center.DistanceTo(corner));
        }

        return new GeoArea(center, radius, Height: 0, IsCircle: true) { Polygon = this };
    }

    /// <summary>A point is inside if the way from it to the east crosses an odd number of edges.</summary>
    public bool Contains(GeoPoint point)
    {
        var isInside = false;
        var previous = _vertices[^1];
        foreach (var vertex in _vertices)
        {
            if ((vertex.Latitude > point.Latitude) != (previous.Latitude > point.Latitude))
            {
                var east = (previous.Longitude - vertex.Longitude) * (point.Latitude - vertex.Latitude) / (previous.Latitude - vertex.Latitude);
                isInside ^= point.Longitude < vertex.Longitude + east;
            }

            previous = vertex;
        }

        return isInside;
    }
}
