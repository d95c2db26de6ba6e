using System.Globalization;
using System.Text;
using System.Text.Unicode;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.SortedSets.Geo;

/// <summary>Places and lengths as clients write them.</summary>
internal static class GeoUnit
{
    /// <summary>0: the word is no unit.</summary>
    public static double MetersOf(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "M"u8) ? 1
        : Ascii.EqualsIgnoreCase(word, "KM"u8) ? 1000
        : Ascii.EqualsIgnoreCase(word, "FT"u8) ? 0.3048
        : Ascii.EqualsIgnoreCase(word, "MI"u8) ? 1609.34
        : 0;

    /// <summary>Finds how many meters a unit has. False after the error.</summary>
    public static bool TryRead(ReadOnlySpan<byte> word, RespWriter reply, out double meters)
    {
        meters = MetersOf(word);
        return meters != 0 || reply.Refuse("ERR unsupported unit provided. please use M, KM, FT, MI"u8);
    }

    /// <summary>Reads a number. False after the error.</summary>
    /// <param name="name">For the error: what is measured.</param>
    public static bool TryReadNumber(ReadOnlySpan<byte> text, ReadOnlySpan<byte> name, RespWriter reply, out double number) =>
        RespDouble.TryParse(text, out number) || reply.Refuse([.. "ERR need numeric "u8, .. name]);

    /// <summary>False after the error: a length is not negative.</summary>
    public static bool IsLength(double number, ReadOnlySpan<byte> name, RespWriter reply) =>
        number >= 0 || reply.Refuse([.. "ERR "u8, .. name, .. " cannot be negative"u8]);

    /// <summary>Reads a longitude and the latitude behind it. False after the error.</summary>
    public static bool TryReadPoint(CommandArgs args, int at, RespWriter reply, out GeoPoint point)
    {
        point = default;
        if (!RespDouble.TryParse(args[at], out var longitude) || !RespDouble.TryParse(args[at + 1], out var latitude))
        {
            return reply.Refuse(RespError.NotFloat);
        }

        point = new GeoPoint(longitude, latitude);
        return point.IsOnMap || reply.Refuse(Encoding.ASCII.GetBytes(
            FormattableString.Invariant($"ERR invalid longitude,latitude pair {longitude:F6},{latitude:F6}")));
    }

    /// <summary>Writes a distance with four decimals.</summary>
    public static void WriteDistance(RespWriter reply, double distance)
    {
        Span<byte> text = stackalloc byte[RespDouble.TextBytesMax];
        Invariant.Check(Utf8.TryWrite(text, CultureInfo.InvariantCulture, $"{new FixedPoint(distance, 4)}", out var length), "no distance on earth has so many digits");
        reply.Bulk(text[..length]);
    }

    public static void WritePoint(RespWriter reply, GeoPoint point)
    {
        reply.ArrayHeader(2);
        WriteCoordinate(reply, point.Longitude);
        WriteCoordinate(reply, point.Latitude);
    }

    private static void WriteCoordinate(RespWriter reply, double degrees)
    {
        Span<byte> text = stackalloc byte[RespDouble.TextBytesMax];
        reply.Double(text[..(reply.FollowsRedis70 ? RespDouble.FormatDecimals(degrees, text) : ShortDouble.Write(degrees, text))]);
    }
}
