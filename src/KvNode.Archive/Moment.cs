using System.Globalization;

namespace KvNode.Archive;

internal static class Moment
{
    /// <summary>Milliseconds since 1970, as <c>2026-12-25T10:00:00.500Z</c>. Objects and states have 0 where they know no time.</summary>
    public static string Text(long timeMs) => timeMs == 0 ? "an unknown time" : DateTimeOffset
        .FromUnixTimeMilliseconds(Math.Clamp(timeMs, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()))
        .ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    /// <summary>Dates a state by its clock, which begins with the first write.</summary>
    public static string OfState(long clockMs) => clockMs == 0 ? "before the first write" : $"of {Text(clockMs)}";
}
