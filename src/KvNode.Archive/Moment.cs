using System.Globalization;

namespace KvNode.Archive;

internal static class Moment
{
    /// <summary>Milliseconds since 1970, as <c>2026-12-25T10:00:00.500Z</c>.</summary>
    public static string Text(long timeMs) => DateTimeOffset
        .FromUnixTimeMilliseconds(Math.Clamp(timeMs, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()))
        .ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);
}
