using System.Globalization;
using System.Text.RegularExpressions;

namespace KvNode.Server.Options;

/// <summary>Reads a moment as people and programs write it. It never guesses: a text that can mean two moments is an error.</summary>
/// <remarks>It takes the time of day, the zone and the weekday out of the text, wherever they stand. The rest must be a date.</remarks>
internal static partial class TimeParser
{
    private const string Examples = "such as 2026-12-25T10:00:00.5Z, '2026-12-25 11:00 +01:00' or Unix seconds";
    private const RegexOptions Options = RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture;
    private const int MatchMillisecondsMax = 10_000;

    private static readonly string[] DateForms =
    [
        "yyyy-M-d", "yyyy/M/d", "yyyy.M.d", "yyyyMMdd", "d.M.yyyy",
        "d MMM yyyy", "d MMMM yyyy", "MMM d yyyy", "MMMM d yyyy", "yyyy MMM d", "d/MMM/yyyy", "d-MMM-yyyy",
    ];

    /// <summary>Hours east of Greenwich. CST, IST and AST are not here, because each of them names several zones.</summary>
    private static readonly (double Hours, string Names)[] Abbreviations =
    [
        (0, "Z UT UTC GMT WET"), (1, "CET WEST BST WAT"), (2, "CEST EET SAST CAT"), (3, "EEST MSK EAT IDT"), (5, "PKT"), (7, "WIB"), (8, "HKT SGT AWST"),
        (9, "JST KST"), (9.5, "ACST"), (10, "AEST"), (10.5, "ACDT"), (11, "AEDT"), (12, "NZST"), (13, "NZDT"),
        (-3, "ADT"), (-4, "EDT"), (-5, "EST CDT"), (-6, "MDT"), (-7, "MST PDT"), (-8, "PST AKDT"), (-9, "AKST"), (-10, "HST"),
    ];

    /// <param name="value">Milliseconds since 1970. Finer digits are cut off.</param>
    /// <returns>Null, or what is wrong with the text.</returns>
    public static string? Parse(string text, out long value) => Parse(text, TimeZoneInfo.Local, out value);

    /// <param name="local">The machine's zone. It decides only what its own abbreviations mean, as <c>date</c> prints them.</param>
    public static string? Parse(string text, TimeZoneInfo local, out long value)
    {
        try
        {
            var plain = text.Trim().Trim('"', '\'').Replace('\u2212', '-');
            value = UnixTime().Match(plain) is { Success: true } number ? OfNumber(number) : OfCalendar(plain, local).ToUnixTimeMilliseconds();
            return null;
        }
        catch (Exception e) when (e is FormatException or ArgumentException)
        {
            value = 0;
            return $"'{text}' is no time with a zone, {Examples}: {(e is FormatException ? e.Message : "a number is out of range")}";
        }
    }

    /// <summary>Also takes an age such as <c>15m</c>, which counts back from <paramref name="nowMs"/>.</summary>
    /// <inheritdoc cref="Parse(string, out long)"/>
    public static string? ParseTimeOrAge(string text, long nowMs, out long value)
    {
        if (Age().Match(text) is not { Success: true } age)
        {
            return Parse(text, out value);
        }

        var unitMs = age.Groups["unit"].Value switch
        {
            "s" => TimeSpan.MillisecondsPerSecond,
            "m" => TimeSpan.MillisecondsPerMinute,
            "h" => TimeSpan.MillisecondsPerHour,
            _ => TimeSpan.MillisecondsPerDay,
        };
        value = nowMs - (long.Parse(age.Groups["count"].Value, CultureInfo.InvariantCulture) * unitMs);
        return null;
    }

    /// <summary>The length tells the unit, from 2001 to 2286. A date without dashes has another length.</summary>
    private static long OfNumber(Match number)
    {
        var whole = number.Groups["whole"].Value;
        return whole.Length is 10 or 13 or 16 or 19
            ? long.Parse((whole + number.Groups["fraction"].Value).PadRight(13, '0')[..13], CultureInfo.InvariantCulture)
            : throw new FormatException("a Unix time has 10 digits for seconds, or 13, 16 or 19 for their fractions");
    }

    private static DateTimeOffset OfCalendar(string text, TimeZoneInfo local)
    {
        text = Remark().Replace(text, " ");
        var clock = Take(TimeOfDay(), ref text) ?? throw new FormatException("it has no time of day");
        var weekday = Take(Weekday(), ref text)?.Value;
        var offset = clock.Groups["offset"].Success ? clock.Groups["offset"].Value : Take(Offset(), ref text)?.Groups["offset"].Value;
        var zone = Take(ZoneName(), ref text)?.Groups["name"].Value;

        // Go prints the offset twice if its zone has no name.
        var words = string.Join(' ', text.Replace(',', ' ').Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries).Where(word => word != offset && $"{word}00" != offset));
        if (!DateTime.TryParseExact(words, DateForms, CultureInfo.InvariantCulture, DateTimeStyles.None, out var date))
        {
            throw new FormatException(words.Length == 0 ? "it has no date" : $"'{words}' is no date, or leaves the order of day and month open");
        }

        if (weekday is not null && !$"{date.DayOfWeek}".StartsWith(weekday, StringComparison.OrdinalIgnoreCase))
        {
            throw new FormatException($"that day is a {date.DayOfWeek}");
        }

        var time = date + TimeIn(clock);
        return new DateTimeOffset(time, offset is not null ? OffsetIn(offset) : zone is not null ? OffsetOf(zone, time, local) : throw new FormatException("it has no zone"));
    }

    private static Match? Take(Regex part, ref string text)
    {
        var match = part.Match(text);
        text = match.Success ? $"{text[..match.Index]} {text[(match.Index + match.Length)..]} " : text;
        return match.Success ? match : null;
    }

    private static TimeSpan TimeIn(Match clock)
    {
        int Number(string name) => int.Parse("0" + clock.Groups[name].Value, CultureInfo.InvariantCulture);

        var (hour, half) = (Number("hour"), clock.Groups["half"].Value.ToUpperInvariant());
        hour = half.Length == 0 ? hour : hour is >= 1 and <= 12 ? (hour % 12) + (half == "P" ? 12 : 0) : throw new FormatException($"{half}M has no hour {hour}");
        var milliseconds = int.Parse(clock.Groups["fraction"].Value.PadRight(3, '0')[..3], CultureInfo.InvariantCulture);
        return new TimeOnly(hour, Number("minute"), Number("second"), milliseconds).ToTimeSpan();
    }

    private static TimeSpan OffsetIn(string offset)
    {
        var number = int.Parse(offset[1..].Replace(":", "", StringComparison.Ordinal), CultureInfo.InvariantCulture);
        var (hours, minutes) = offset.Length <= 3 ? (number, 0) : (number / 100, number % 100);
        return new TimeOnly(hours, minutes).ToTimeSpan() * (offset[0] == '-' ? -1 : 1);
    }

    private static TimeSpan OffsetOf(string name, DateTime time, TimeZoneInfo local)
    {
        if (name.Contains('/', StringComparison.Ordinal))
        {
            return !TimeZoneInfo.TryFindSystemTimeZoneById(name, out var zone) ? throw new FormatException($"this machine does not know the zone {name}")
                : zone.IsAmbiguousTime(time) || zone.IsInvalidTime(time) ? throw new FormatException($"the clocks of {name} were changed in that hour, so give the offset")
                : zone.GetUtcOffset(time);
        }

        if (!local.IsAmbiguousTime(time) && name == (local.IsDaylightSavingTime(time) ? local.DaylightName : local.StandardName))
        {
            return local.GetUtcOffset(time);
        }

        return Array.FindIndex(Abbreviations, row => row.Names.Split(' ').Contains(name, StringComparer.OrdinalIgnoreCase)) is >= 0 and var at
            ? TimeSpan.FromHours(Abbreviations[at].Hours)
            : throw new FormatException($"{name} is not the name of one zone, so give the offset");
    }

    [GeneratedRegex(@"^@?(?<whole>[0-9]+)([.,](?<fraction>[0-9]+))?$", Options, MatchMillisecondsMax)]
    private static partial Regex UnixTime();

    /// <summary>JavaScript adds the zone's long name, and Go its monotonic clock.</summary>
    [GeneratedRegex(@"\([a-z ]{6,}\)| m=[+-][0-9.]+$", Options, MatchMillisecondsMax)]
    private static partial Regex Remark();

    /// <summary>With colons, or as in <c>20261225T100000Z</c>. The access log of a web server has a colon after the year.</summary>
    [GeneratedRegex(
        @"((^|(?<=[0-9])[T_]|\s|(?<=[0-9]{4}):)(?<hour>[0-9]{1,2}):(?<minute>[0-9]{2})(:(?<second>[0-9]{2})([.,](?<fraction>[0-9]*))?)?"
        + @"|(?<=[0-9]{8})T(?<hour>[0-9]{2})(?<minute>[0-9]{2})((?<second>[0-9]{2})([.,](?<fraction>[0-9]+))?)?)(?![0-9:])"
        + @"(\s*(?<half>[AP])\.?M\b\.?)?(?<offset>[+-][0-9]{2}(:?[0-9]{2})?(?![0-9:]))?",
        Options,
        MatchMillisecondsMax)]
    private static partial Regex TimeOfDay();

    [GeneratedRegex(@"\b(mon|tue|wed|thu|fri|sat|sun)\b|\b(mon|tues|wednes|thurs|fri|satur|sun)day\b", Options, MatchMillisecondsMax)]
    private static partial Regex Weekday();

    /// <summary>Only in lower case, because M is a month in other tools.</summary>
    [GeneratedRegex("^(?<count>[0-9]{1,6})(?<unit>[smhd])$", RegexOptions.None, MatchMillisecondsMax)]
    private static partial Regex Age();

    [GeneratedRegex(@"\s\(?(GMT|UTC)?(?<offset>[+-][0-9]{1,2}(:?[0-9]{2})?)(?![0-9:])\)?", Options, MatchMillisecondsMax)]
    private static partial Regex Offset();

    /// <summary>A zone of the tz database, also in brackets as Java writes it, or a word that is no month.</summary>
    [GeneratedRegex(
        @"(?<=^|\s)[\[(]?(?<name>[a-z]+(/[a-z0-9_+-]+)+|(?!jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{1,5})[\])]?(?=\s|$)", Options, MatchMillisecondsMax)]
    private static partial Regex ZoneName();
}
