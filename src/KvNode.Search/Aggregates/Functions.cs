using System.Globalization;
using System.Text;
using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Search.Queries;
using KvNode.Search.Records;

namespace KvNode.Search.Aggregates;

/// <summary>The functions of expressions. Most give nothing for an absent value.</summary>
internal static class Functions
{
    private const int BytesPerStep = 32;
    private const double SecondsMax = 253_402_300_799;

    public static bool IsTrue(Value value) => value.Number is { } number ? number != 0 : value.Text is [_, ..] || value.List is [_, ..];

    public static double NumberOf(Value value) => value.AsNumber ?? throw new SearchException($"Could not convert `{SearchException.Show(value.AsText.ToText())}` to a number");

    public static Expression Call(string name, Expression[] arguments, QueryBudget budget)
    {
        if (name == "case" && arguments is [var condition, var ifTrue, var ifFalse])
        {
            return row => IsTrue(condition(row)) ? ifTrue(row) : ifFalse(row);
        }

        var function = Find(name, arguments.Length, budget) ?? throw SearchException.Lacks($"the function {name} with {arguments.Length} arguments");
        return row =>
        {
            var (values, bytes) = (new Value[arguments.Length], 0L);
            for (var i = 0; i < values.Length; i++)
            {
                budget.Fit(4 * (bytes += (values[i] = arguments[i](row)).Bytes));
            }

            budget.Spend(bytes / BytesPerStep);
            return values[0].IsNull && name != "exists" ? default : function(values);
        };
    }

    private static Func<Value[], Value>? Find(string name, int arguments, QueryBudget budget) => (name, arguments) switch
    {
        ("exists", 1) => static all => !all[0].IsNull,
        ("abs", 1) => OfNumber(Math.Abs),
        ("ceil", 1) => OfNumber(Math.Ceiling),
        ("floor", 1) => OfNumber(Math.Floor),
        ("sqrt", 1) => OfNumber(Math.Sqrt),
        ("exp", 1) => OfNumber(Math.Exp),
        ("log", 1) => OfNumber(Math.Log),
        ("log2", 1) => OfNumber(Math.Log2),
        ("to_number", 1) => static all => NumberOf(all[0]),
        ("to_str", 1) => static all => new Value(all[0].AsText),
        ("lower", 1) => static all => new Value(Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(all[0].AsText).ToLowerInvariant())),
        ("upper", 1) => static all => new Value(Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(all[0].AsText).ToUpperInvariant())),
        ("strlen", 1) => static all => all[0].AsText.Length,
        ("startswith", 2) => static all => all[0].AsText.StartsWith(all[1].AsText),
        ("contains", 2) => all => Count(all[0].AsText, all[1].AsText, budget),
        ("substr", 3) => static all => Part(all[0].AsText, (int)NumberOf(all[1]), (int)NumberOf(all[2])),
        ("split", >= 1 and <= 3) => all => Split(all[0].AsText, all.Length > 1 ? all[1].AsText : [(byte)','], all.Length > 2 ? all[2].AsText : [(byte)' '], budget),
        ("format", >= 1) => Format,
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
        ("timefmt", 1 or 2) => static all => OfTime(time => Fill(all.Length > 1 ? all[1].AsText : "%FT%TZ"u8, letter => PartOf(time, letter)))(all),
        _ => null,
    };

    private static Func<Value[], Value> OfNumber(Func<double, double> function) => all => function(all[0].AsNumber ?? double.NaN);

    private static Func<Value[], Value> OfTime(Func<DateTimeOffset, Value> function) =>
        all => all[0].AsNumber is >= 0 and <= SecondsMax and var seconds ? function(DateTimeOffset.FromUnixTimeSeconds((long)seconds)) : default;

    private static Value Count(byte[] text, byte[] part, QueryBudget budget)
    {
        budget.Spend((long)text.Length * part.Length / (BytesPerStep * BytesPerStep));
        return part.Length == 0 ? text.Length + 1 : text.AsSpan().Count(part);
    }

    /// <summary>A negative offset or length counts from the end.</summary>
    private static Value Part(byte[] text, int offset, int length)
    {
        var rest = text.AsSpan(Math.Clamp(offset < 0 ? text.Length + offset : offset, 0, text.Length));
        return new Value(rest[..Math.Clamp(length < 0 ? rest.Length + length + 1 : length, 0, rest.Length)].ToArray());
    }

    private static Value Split(ReadOnlySpan<byte> text, byte[] separators, byte[] stripped, QueryBudget budget)
    {
        var (parts, bytes) = (new List<Value>(), 0L);
        stripped = [.. stripped.Distinct()];
        foreach (var range in text.SplitAny([.. separators.Distinct()]))
        {
            if (text[range].Trim(stripped) is [_, ..] part)
            {
                parts.Add(new Value(part.ToArray()));
                budget.Fit(bytes += 2 * parts[^1].Bytes);
            }
        }

        return new Value(List: [.. parts]);
    }

    private static Value Format(Value[] all)
    {
        var next = 0;
        return Fill(all[0].AsText, letter => letter != 's' ? null
            : ++next == all.Length ? throw new SearchException("Not enough arguments for format") : all[next].IsNull ? [.. "(null)"u8] : all[next].AsText);
    }

    private static byte[]? PartOf(DateTimeOffset time, char letter) => "YymdHMSFTDbBaA".IndexOf(letter, StringComparison.Ordinal) is >= 0 and var at
        ? time.ToString("yyyy yy MM dd HH mm ss yyyy-MM-dd HH:mm:ss MM/dd/yy MMM MMMM ddd dddd".Split(' ')[at], CultureInfo.InvariantCulture).ToBytes() : null;

    /// <summary>Replaces each letter behind a <c>%</c>.</summary>
    private static Value Fill(ReadOnlySpan<byte> format, Func<char, byte[]?> replace)
    {
        var text = new List<byte>();
        for (var at = 0; at < format.Length; at++)
        {
            text.AddRange(format[at] != '%' || at + 1 == format.Length || format[++at] == '%' ? format.Slice(at, 1)
                : replace((char)format[at]) ?? throw SearchException.Lacks($"the format %{(char)format[at]}"));
        }

        return new Value([.. text]);
    }

    /// <summary>In meters. Each place is one text or two numbers.</summary>
    private static Value Distance(Value[] all)
    {
        var first = all[0].Number is null ? 1 : 2;
        return PlaceOf(all[..first]) is { } start && PlaceOf(all[first..]) is { } end ? Math.Round(start.DistanceTo(end), 2) : double.NaN;

        static GeoPoint? PlaceOf(Value[] parts) => DocumentRecords.PointOf([.. parts.SelectMany(static part => part.AsText.Append((byte)','))]);
    }
}
