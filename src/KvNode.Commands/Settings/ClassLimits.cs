using System.Globalization;

namespace KvNode.Commands.Settings;

/// <summary>Redis's limits for the unsent replies of each class of clients: <c>normal 0 0 0 slave 0 0 0 pubsub 0 0 0</c>.</summary>
internal static class ClassLimits
{
    public const string Default = "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60";

    private const int WordsPerClass = 4;

    /// <summary>Changes the classes that a client names. The others stay.</summary>
    /// <returns>Null, and what is wrong with the text, in Redis's words.</returns>
    public static (string? Changed, string Problem) Change(string limits, string text)
    {
        var words = limits.Split(' ');
        var given = text.Length == 0 ? [] : text.Split(' ');
        if (given.Length % WordsPerClass != 0)
        {
            return (null, "Wrong number of arguments in buffer limit configuration.");
        }

        for (var i = 0; i < given.Length; i += WordsPerClass)
        {
            var name = given[i].ToLowerInvariant();
            var at = Array.IndexOf(words, name == "replica" ? "slave" : name);
            if (at < 0 || at % WordsPerClass != 0)
            {
                return (null, "Invalid client class specified in buffer limit configuration.");
            }

            if (!MemorySize.TryParse(given[i + 1], out var hard) || !MemorySize.TryParse(given[i + 2], out var soft)
                || !int.TryParse(given[i + 3], NumberStyles.None, CultureInfo.InvariantCulture, out var seconds))
            {
                return (null, "Error in hard, soft or soft_seconds setting in buffer limit configuration.");
            }

            (words[at + 1], words[at + 2], words[at + 3]) = (Text(hard), Text(soft), Text(seconds));
        }

        return (string.Join(' ', words), "");
    }

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);
}
