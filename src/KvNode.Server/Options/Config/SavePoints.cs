using System.Globalization;
using KvNode.Commands.Settings;

namespace KvNode.Server.Options;

/// <summary>The value of Redis's <c>save</c>: pairs of seconds and changes. A save is due when both numbers of any pair are reached.</summary>
/// <param name="Text">As CONFIG GET shows it.</param>
internal readonly record struct SavePoints(string Text)
{
    public const string Name = "save";

    public static SavePoints OfRedis => new("3600 1 300 100 60 10000");

    public bool IsEmpty => Text.Length == 0;

    /// <summary>As in Redis, the first line replaces the default, further lines add to it, and an empty one removes all before it.</summary>
    /// <param name="warnings">Gets a sentence for each wrong line.</param>
    public static SavePoints Of(ConfigLines lines, List<string> warnings)
    {
        var setting = IdleSettings.Rows.Single(static row => row.Name == Name);
        string? text = null;
        foreach (var line in lines.All.Where(static line => line.Name == Name))
        {
            var pairs = string.Join(' ', line.Parts());
            if (setting.Change(ClusterSettings.Default, pairs) is (null, var problem))
            {
                warnings.Add($"{line.Source}: save has no effect: {problem}");
                continue;
            }

            text = pairs.Length == 0 ? "" : $"{text} {pairs}".TrimStart();
        }

        return text is null ? OfRedis : new SavePoints(text);
    }

    /// <returns>Null: no CONFIG SET has named the setting.</returns>
    public static SavePoints? In(ClusterSettings settings) => settings.Idle.TryGetValue(Name, out var text) ? new SavePoints(text) : null;

    /// <param name="age">Of the last save.</param>
    public bool IsDue(TimeSpan age, long changes) => Text.Split(' ', StringSplitOptions.RemoveEmptyEntries)
        .Select(static number => int.Parse(number, CultureInfo.InvariantCulture))
        .Chunk(2)
        .Any(pair => age.TotalSeconds >= pair[0] && changes >= pair[1]);
}
