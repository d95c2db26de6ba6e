using System.Globalization;

namespace KvNode.Commands.Settings;

/// <summary>One rule of a <see cref="CompactionPolicy"/>. All times are milliseconds.</summary>
/// <param name="AggregatorName">One of <see cref="CompactionPolicy.Aggregators"/>.</param>
/// <param name="Retention">Of the destination; 0: its samples stay.</param>
internal sealed record PolicyRule(string AggregatorName, long Duration, long Retention, long Alignment);

/// <summary>The value of <c>ts-compaction-policy</c>: the rules that a series gets if its first sample creates it.</summary>
/// <remarks>PERSISTED, as <see cref="Text"/>.
/// <code>
/// policy = [rule] (";" [rule])...
/// rule   = aggregator ":" duration ":" retention [":" alignment]
/// time   = digits ("m" | "s" | "M" | "h" | "d")      "m" is a millisecond, and a zero needs no unit
/// </code></remarks>
internal sealed class CompactionPolicy
{
    private const string Form = "a rule is like avg:1h:30d, with an aggregator, a duration above 0, a retention and perhaps an alignment. The units are m (ms), s, M, h and d";

    private static readonly (char Letter, long Milliseconds)[] Units = [('d', 86_400_000), ('h', 3_600_000), ('M', 60_000), ('s', 1000), ('m', 1)];

    private CompactionPolicy(IReadOnlyList<PolicyRule> rules)
    {
        Rules = rules;
        Text = string.Join(';', rules.Select(TextOf));
    }

    public static CompactionPolicy None { get; } = new([]);

    /// <summary>PERSISTED. In the order of Redis's numbers, which begin with 1.</summary>
    public static IReadOnlyList<string> Aggregators { get; } =
        ["min", "max", "sum", "avg", "count", "first", "last", "range", "std.p", "std.s", "var.p", "var.s", "twa", "countnan", "countall"];

    public IReadOnlyList<PolicyRule> Rules { get; }

    /// <summary>As Redis shows it: each time has the largest unit that divides it.</summary>
    public string Text { get; }

    /// <returns>Without a policy, the second part says what is wrong.</returns>
    public static (CompactionPolicy? Policy, string Problem) Parse(string text)
    {
        if (text.Length > CommandLimits.SettingTextMax)
        {
            return (null, "it is too long");
        }

        var rules = new List<PolicyRule>();
        foreach (var part in text.Split(';', StringSplitOptions.RemoveEmptyEntries))
        {
            if (ParseRule(part) is not { } rule)
            {
                return (null, $"rule {rules.Count + 1} is wrong: {Form}");
            }

            rules.Add(rule);
        }

        if (rules.Count > CommandLimits.SeriesRulesMax)
        {
            return (null, $"a series has at most {CommandLimits.SeriesRulesMax} rules");
        }

        return (rules.Count == 0 ? None : new CompactionPolicy(rules), "");
    }

    private static PolicyRule? ParseRule(string text)
    {
        var fields = text.Split(':', StringSplitOptions.RemoveEmptyEntries);
        if (fields.Length is not (3 or 4))
        {
            return null;
        }

        var aggregator = Aggregators.FirstOrDefault(name => name.Equals(fields[0], StringComparison.OrdinalIgnoreCase));
        var alignment = fields.Length == 4 ? ParseTime(fields[3]) : 0;
        if (aggregator is null || alignment is null || ParseTime(fields[1]) is not (> 0 and var duration) || ParseTime(fields[2]) is not { } retention)
        {
            return null;
        }

        return new PolicyRule(aggregator, duration, retention, alignment.Value);
    }

    private static long? ParseTime(string text)
    {
        var digits = char.IsAsciiDigit(text[^1]) ? text : text[..^1];
        if (!long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var count))
        {
            return null;
        }

        if (count == 0)
        {
            return 0;
        }

        var unit = Array.Find(Units, each => each.Letter == text[^1]).Milliseconds;
        return unit > 0 && count <= long.MaxValue / unit ? count * unit : null;
    }

    private static string TextOf(PolicyRule rule) =>
        $"{rule.AggregatorName}:{TextOf(rule.Duration)}:{TextOf(rule.Retention)}" + (rule.Alignment == 0 ? "" : ":" + TextOf(rule.Alignment));

    private static string TextOf(long time)
    {
        var (letter, unit) = Array.Find(Units, each => time % each.Milliseconds == 0);
        return string.Create(CultureInfo.InvariantCulture, $"{time / unit}{letter}");
    }
}
