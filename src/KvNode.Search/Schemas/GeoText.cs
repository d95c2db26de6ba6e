using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Protocol.Resp;

namespace KvNode.Search.Schemas;

/// <summary>The value of a GEO field: <c>longitude,latitude</c>. PERSISTED.</summary>
internal static class GeoText
{
    public static GeoPoint? PointOf(ReadOnlySpan<byte> text)
    {
        var at = text.IndexOfAny(", "u8);
        if (at <= 0 || !RespDouble.TryParse(text[..at], out var longitude) || !RespDouble.TryParse(text[at..].Trim(", "u8), out var latitude))
        {
            return null;
        }

        var point = new GeoPoint(longitude, latitude);
        return point.IsOnMap ? point : null;
    }
}
