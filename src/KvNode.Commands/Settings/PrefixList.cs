using System.Buffers;
using System.Text;

namespace KvNode.Commands.Settings;

/// <summary>A setting that names keys by their beginnings, such as <c>cache:* session:*</c>. It never changes.</summary>
internal sealed class PrefixList
{
    public const string Problem = "each word must be a key's beginning with one * at its end, such as cache:*";

    private static readonly SearchValues<char> NotLiteral = SearchValues.Create("*?[\\\r\n");

    private readonly byte[][] _prefixes;

    private PrefixList(string[] words)
    {
        Text = string.Join(' ', words);
        _prefixes = Array.ConvertAll(words, static word => Encoding.Latin1.GetBytes(word[..^1]));
    }

    public static PrefixList None { get; } = new([]);

    public static PrefixList All { get; } = new(["*"]);

    public string Text { get; }

    public IReadOnlyList<byte[]> Prefixes => _prefixes;

    /// <param name="text">One character for each byte.</param>
    /// <returns>Null: it has the <see cref="Problem"/>.</returns>
    public static PrefixList? Parse(string text)
    {
        var words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (!Array.TrueForAll(words, static word => word[^1] == '*' && !word.AsSpan(..^1).ContainsAny(NotLiteral)))
        {
            return null;
        }

        return words.Length == 0 ? None : new PrefixList(words);
    }

    /// <summary>The same keys, by ascending prefixes of which none begins with another.</summary>
    public PrefixList Canonical()
    {
        var kept = new List<string>();
        foreach (var prefix in _prefixes.Select(Encoding.Latin1.GetString).Order(StringComparer.Ordinal))
        {
            if (kept.Count == 0 || !prefix.StartsWith(kept[^1], StringComparison.Ordinal))
            {
                kept.Add(prefix);
            }
        }

        return new PrefixList([.. kept.Select(static prefix => prefix + "*")]);
    }

    /// <summary>The key has one of the prefixes. So do all keys that begin with it.</summary>
    public bool Cover(ReadOnlySpan<byte> key) => Find(key) is not null;

    /// <returns>The first prefix that the key has; null: it has none.</returns>
    public byte[]? Find(ReadOnlySpan<byte> key)
    {
        foreach (var prefix in _prefixes)
        {
            if (key.StartsWith(prefix))
            {
                return prefix;
            }
        }

        return null;
    }

    /// <summary>Some keys have both this prefix and one of the list.</summary>
    public bool Overlap(ReadOnlySpan<byte> other)
    {
        foreach (var prefix in _prefixes)
        {
            if (other.StartsWith(prefix) || prefix.AsSpan().StartsWith(other))
            {
                return true;
            }
        }

        return false;
    }
}
