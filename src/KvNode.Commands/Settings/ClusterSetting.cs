using System.Globalization;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Settings;

/// <summary>One setting of the cluster: how CONFIG SET changes it and CONFIG GET shows it.</summary>
/// <param name="Name">Lower case; Redis's name if Redis has the setting.</param>
/// <param name="Meaning">For the documentation.</param>
/// <param name="TextOf">The value as CONFIG GET shows it and the store keeps it. CONFIG SET refuses a line feed in it.</param>
/// <param name="Change">Takes a client's text, or the store's. Without a result, the second part says what is wrong, in Redis's words.</param>
internal sealed record ClusterSetting(
    string Name,
    string Meaning,
    Func<ClusterSettings, string> TextOf,
    Func<ClusterSettings, string, (ClusterSettings? Changed, string Problem)> Change)
{
    public const string Immutable = "can't set immutable config";

    /// <summary>The first cluster level at which every node knows the setting.</summary>
    public int Level { get; init; } = ClusterLevel.First;

    /// <summary>Says why CONFIG SET refuses a text at a cluster level, although the store may have it from another level. Null: it does not.</summary>
    public Func<string, int, string?>? Check { get; init; }

    /// <summary>It is a second name of another setting, and the store keeps only that one.</summary>
    public bool IsAlias { get; init; }

    /// <summary>Only the flags and the file of a node can set it.</summary>
    public bool IsImmutable { get; init; }

    /// <summary>The name of its value in the help.</summary>
    public string ValueName { get; private init; } = "TEXT";

    /// <summary>All values, if it has only a few.</summary>
    public IReadOnlyList<string> Words { get; private init; } = [];

    /// <summary>Clients cannot see it.</summary>
    public bool IsHidden { get; init; }

    public static ClusterSetting Number(
        string name, Bounds bounds, string meaning, Func<ClusterSettings, long> get, Func<ClusterSettings, long, ClusterSettings> set) =>
        Number(name, bounds.Min, bounds.Max, meaning, get, set);

    public static ClusterSetting Number(
        string name, long min, long max, string meaning, Func<ClusterSettings, long> get, Func<ClusterSettings, long, ClusterSettings> set) =>
        new(name, meaning, settings => Text(get(settings)), (settings, text) =>
            !CommandNumbers.TryParse(System.Text.Encoding.Latin1.GetBytes(text), out var number) ? (null, "argument couldn't be parsed into an integer")
            : number >= min && number <= max ? (set(settings, number), "")
            : (null, Outside(min, max)))
        {
            ValueName = "N",
        };

    /// <summary>A number that a flag decides until CONFIG SET does. Its text is empty until then.</summary>
    public static ClusterSetting OfFlag(
        string name, Bounds bounds, string meaning, Func<ClusterSettings, long?> get, Func<ClusterSettings, long, ClusterSettings> set) =>
        Number(name, bounds, meaning, settings => get(settings) ?? 0, set) with { TextOf = settings => get(settings) is { } number ? Text(number) : "" };

    /// <summary>Bytes, which a client may give with a unit.</summary>
    public static ClusterSetting Memory(
        string name, Bounds bounds, string meaning, Func<ClusterSettings, long> get, Func<ClusterSettings, long, ClusterSettings> set) =>
        Memory(name, bounds.Min, bounds.Max, meaning, get, set);

    /// <inheritdoc cref="Memory(string, Bounds, string, Func{ClusterSettings, long}, Func{ClusterSettings, long, ClusterSettings})"/>
    public static ClusterSetting Memory(
        string name, long min, long max, string meaning, Func<ClusterSettings, long> get, Func<ClusterSettings, long, ClusterSettings> set) =>
        new(name, meaning, settings => Text(get(settings)), (settings, text) =>
            !MemorySize.TryParse(text, out var bytes) ? (null, "argument must be a memory value")
            : bytes >= min && bytes <= max ? (set(settings, bytes), "")
            : (null, Outside(min, max)))
        {
            ValueName = "SIZE",
        };

    /// <summary>One of some words.</summary>
    public static ClusterSetting Word(
        string name, string[] words, string meaning, Func<ClusterSettings, string> get, Func<ClusterSettings, string, ClusterSettings> set) =>
        new(name, meaning, get, (settings, text) => words.FirstOrDefault(word => word.Equals(text, StringComparison.OrdinalIgnoreCase)) is { } known
            ? (set(settings, known), "")
            : (null, "argument(s) must be one of the following: " + string.Join(", ", words)))
        {
            Words = words,
        };

    /// <summary>Any short text.</summary>
    public static ClusterSetting Line(string name, string meaning, Func<ClusterSettings, string> get, Func<ClusterSettings, string, ClusterSettings> set) =>
        new(name, meaning, get, (settings, text) => text.Length > CommandLimits.SettingTextMax ? (null, "argument is too long") : (set(settings, text), ""));

    /// <summary>On or off.</summary>
    public static ClusterSetting YesOrNo(string name, string meaning, Func<ClusterSettings, string> get, Func<ClusterSettings, string, ClusterSettings> set) =>
        new(name, meaning, get, (settings, text) => text.ToLowerInvariant() is "yes" or "no"
            ? (set(settings, text.ToLowerInvariant()), "")
            : (null, "argument must be 'yes' or 'no'"))
        {
            Words = ["yes", "no"],
        };

    /// <summary>A setting that CONFIG SET cannot change.</summary>
    public static ClusterSetting Fixed(string name) => new(name, "", static _ => "", static (_, _) => (null, Immutable));

    private static string Outside(long min, long max) => $"argument must be between {min} and {max} inclusive";

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);
}
