using System.Text;
using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Search.Schemas;

namespace KvNode.Search.Expressions;

/// <summary>The functions of expressions. Most give nothing for an absent value.</summary>
internal static class Functions
{
    // The years 1 to 9999.
    private const double SecondsMin = -62_135_596_800;
    private const double SecondsMax = 253_402_300_799;

    public static bool IsTrue(Value value) => value.Number is { } number ? number != 0 : value.Text is [_, ..] || value.List is [_, ..];

    public static double NumberOf(Value value) => value.AsNumber ?? throw new SearchException($"Could not convert `{SearchException.Show(value.AsText.ToText())}` to a number");

    public static SearchException Unknown(string name, int arguments) => SearchException.Lacks($"the function {name} with {arguments} arguments");

    public static Function OfNumber(Func<double, double> function) => all => function(all[0].AsNumber ?? double.NaN);

    public static Function Named(string name, int arguments, IBudget budget, bool isPortable)
    {
        if (name == "exists" && arguments == 1)
        {
            return static all => !all[0].IsNull;
        }

        var portable = isPortable ? PortableFunctions.Find(name, arguments) : null;
        var function = portable ?? Find(name, arguments, budget) ?? throw Unknown(name, arguments);
        return all => all[0].IsNull ? default : function(all);
    }

    private static Function? Find(string name, int arguments, IBudget budget) => (name, arguments) switch
    {
        ("abs", 1) => OfNumber(Math.Abs),
        ("ceil", 1) => OfNumber(Math.Ceiling),
        ("floor", 1) => OfNumber(Math.Floor),
        ("sqrt", 1) => OfNumber(Math.Sqrt),
        ("exp", 1) => OfNumber(Math.Exp),
        ("log", 1) => OfNumber(Math.Log),
        ("log2", 1) => OfNumber(Math.Log2),
        ("to_number", 1) => static all => NumberOf(all[0]),
        ("to_str", 1) => static all => new Value(all[0].Printed),
        ("lower", 1) => static all => TextFunctions.ChangeCase(all[0].AsText, Rune.ToLowerInvariant),
        ("upper", 1) => static all => TextFunctions.ChangeCase(all[0].AsText, Rune.ToUpperInvariant),
        ("strlen", 1) => static all => all[0].AsText.Length,
        ("startswith", 2) => static all => all[0].AsText.StartsWith(all[1].AsText),
        ("contains", 2) => all => TextFunctions.Count(all[0].AsText, all[1].AsText, budget),
        ("substr", 3) => static all => TextFunctions.Substring(all[0].AsText, (int)NumberOf(all[1]), (int)NumberOf(all[2])),
        ("split", >= 1 and <= 3) => all => TextFunctions.Split(all[0].AsText, TextOr(all, 1, ","u8), TextOr(all, 2, " "u8), budget),
        ("format", >= 1) => static all => TextFunctions.Format(all[0].AsText, all[1..].ToArray()),
        ("geodistance", >= 2 and <= 4) => Distance,
        ("minute", 1) => OfTime(static time => time.ToUnixTimeSeconds() / 60 * 60),
        ("hour", 1) => OfTime(static time => time.ToUnixTimeSeconds() / 3600 * 3600),
        ("day", 1) => OfTime(static time => (time - time.TimeOfDay).ToUnixTimeSeconds()),
        ("month", 1) => OfTime(static time => (time - time.TimeOfDay).AddDays(1 - time.Day).ToUnixTimeSeconds()),
        ("year", 1) => OfTime(static time => time.Year),
        ("monthofyear", 1) => OfTime(static time => time.Month - 1),
        ("dayofyear", 1) => OfTime(static time => time.DayOfYear - 1),
        ("dayofmonth", 1) => OfTime(static time => time.Day),
        ("dayofweek", 1) => OfTime(static time => (int)time.DayOfWeek),
        ("timefmt", 1 or 2) => FormatTime,
        _ => null,
    };

    private static byte[] TextOr(ReadOnlySpan<Value> all, int position, ReadOnlySpan<byte> fallback) => position < all.Length ? all[position].AsText : fallback.ToArray();

    private static Function OfTime(Func<DateTimeOffset, Value> function) => all => TimeOf(all[0], secondsMin: 0) is { } time ? function(time) : default;

    /// <summary>As in Redis, only this function takes a time before 1970.</summary>
    private static Value FormatTime(ReadOnlySpan<Value> all) => TimeOf(all[0], SecondsMin) is { } time ? TextFunctions.FormatTime(TextOr(all, 1, "%FT%TZ"u8), time) : default;

    private static DateTimeOffset? TimeOf(Value value, double secondsMin)
    {
        if (value.AsNumber is { } seconds && seconds >= secondsMin && seconds <= SecondsMax)
        {
            return DateTimeOffset.FromUnixTimeSeconds((long)seconds);
        }

        return null;
    }

    /// <summary>In meters. Each place is one text or two numbers.</summary>
    private static Value Distance(ReadOnlySpan<Value> all)
    {
        var partsOfFirst = all[0].Number is null && all.Length < 4 ? 1 : 2;
        if (PlaceOf(all[..partsOfFirst]) is { } start && PlaceOf(all[partsOfFirst..]) is { } end)
        {
            return Math.Round(start.DistanceTo(end) * 100) / 100;
        }

        return double.NaN;
    }

    private static GeoPoint? PlaceOf(ReadOnlySpan<Value> parts) => parts switch
    {
        [var both] => GeoText.PointOf(both.AsText),
        [var longitude, var latitude] => GeoText.PointOf([.. longitude.AsText, (byte)',', .. latitude.AsText]),
        _ => null,
    };
}
