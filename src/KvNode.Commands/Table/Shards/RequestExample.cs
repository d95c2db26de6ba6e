using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Shards;

/// <summary>Names the kind of a request for the <see cref="Stats.RefusalForecast"/>.</summary>
internal static class RequestExample
{
    /// <summary>Shows a command by its name and the prefixes of its keys. It leaves out values and the rest of each key, which may be a session's secret.</summary>
    public static string Of(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        var words = new List<string> { spec.DisplayName.ToUpperInvariant() };
        foreach (var at in new KeyPositions(spec, args))
        {
            AddOnce(words, args[at], scope);
        }

        if (spec.Reach.PatternAt?.Invoke(args) is > 0 and var patternAt)
        {
            AddOnce(words, args[patternAt], scope);
        }

        return string.Join(' ', words);
    }

    private static void AddOnce(List<string> words, ReadOnlySpan<byte> key, in KeyScope scope)
    {
        if (words.Count <= CommandLimits.ForecastWordsMax && PrefixOf(key, scope) is var word && !words.Contains(word))
        {
            words.Add(word);
        }
    }

    /// <summary>A key outside the spread prefixes is shown as far as its first colon. Without one, its first digit ends it, as in <c>job42</c>.</summary>
    /// <remarks>A hash tag with a spread prefix is shown too. So <c>lock:{cache:a}</c> is of another kind than the locks of anchored keys.</remarks>
    public static string PrefixOf(ReadOnlySpan<byte> key, in KeyScope scope)
    {
        var shown = scope.Rule.HasAnchor && scope.Rule.PrefixThatSpreads(scope.Database, key) is { } spread ? spread.Length : key.IndexOf((byte)':') + 1;
        if (shown == 0)
        {
            shown = key.IndexOfAnyInRange((byte)'0', (byte)'9') is >= 0 and var digit ? digit : key.Length;
        }

        var tagAt = key.IndexOf((byte)'{') + 1;
        if (tagAt > 0 && tagAt <= shown + 1 && scope.Rule.HasAnchor && scope.Rule.PrefixThatSpreads(scope.Database, key[tagAt..]) is { } tagged)
        {
            shown = Math.Max(shown, tagAt + tagged.Length);
        }

        var prefix = key[..Math.Min(shown, CommandLimits.ForecastPrefixBytesMax)];
        var text = string.Concat(Encoding.UTF8.GetString(prefix).Select(static letter => letter is ' ' or '\ufffd' ? '?' : letter));
        return PrintableText.Of(text) + (prefix.Length < key.Length ? "*" : "");
    }
}
