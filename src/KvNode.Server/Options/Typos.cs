namespace KvNode.Server.Options;

/// <summary>Finds the names that a mistyped word may stand for.</summary>
internal static class Typos
{
    private const int LengthMin = 2;
    private const int ShortLengthMax = 5;
    private const int PrefixLengthMin = 3;
    private const int NamesMax = 3;

    /// <summary>Case and leading dashes do not count.</summary>
    /// <returns>Empty, or a period and a question, to follow a message. It never has the word, which may be a password.</returns>
    public static string Hint(string word, IEnumerable<string> names)
    {
        var typed = word.TrimStart('-').ToLowerInvariant();
        var nearest = names.Distinct(StringComparer.Ordinal).GroupBy(name => Rank(typed, name.TrimStart('-'))).MinBy(static group => group.Key);
        if (typed.Length < LengthMin || nearest is null || nearest.Key == int.MaxValue)
        {
            return "";
        }

        return $". Did you mean '{string.Join("' or '", nearest.Take(NamesMax))}'?";
    }

    /// <returns>The greatest number: they are not alike.</returns>
    private static int Rank(string typed, string name)
    {
        var editsMax = typed.Length <= ShortLengthMax ? 1 : 2;
        if (Math.Abs(typed.Length - name.Length) <= editsMax && CountEdits(typed, name) is var edits && edits <= editsMax)
        {
            return edits;
        }

        return typed.Length >= PrefixLengthMin && name.StartsWith(typed, StringComparison.Ordinal) ? editsMax + 1 : int.MaxValue;
    }

    /// <summary>An edit inserts, deletes or replaces a letter, or swaps two neighbors.</summary>
    private static int CountEdits(string source, string target)
    {
        var rows = new int[source.Length + 1][];
        rows[0] = [.. Enumerable.Range(0, target.Length + 1)];
        for (var i = 1; i <= source.Length; i++)
        {
            var row = new int[target.Length + 1];
            row[0] = i;
            for (var j = 1; j <= target.Length; j++)
            {
                var replaced = rows[i - 1][j - 1] + (source[i - 1] == target[j - 1] ? 0 : 1);
                row[j] = Math.Min(replaced, 1 + Math.Min(rows[i - 1][j], row[j - 1]));
                if (i > 1 && j > 1 && source[i - 1] == target[j - 2] && source[i - 2] == target[j - 1])
                {
                    row[j] = Math.Min(row[j], rows[i - 2][j - 2] + 1);
                }
            }

            rows[i] = row;
        }

        return rows[^1][^1];
    }
}
