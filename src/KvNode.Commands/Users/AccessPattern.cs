using System.Text;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>A pattern of keys or channels in a user's rules, prepared when it is needed first. Any thread.</summary>
internal sealed class AccessPattern(string text, bool reads = true, bool writes = true)
{
    private readonly byte[] _bytes = Encoding.Latin1.GetBytes(text);
    private KeyMatcher? _matcher;

    public string Text { get; } = text;

    public bool Reads { get; } = reads;

    public bool Writes { get; } = writes;

    /// <summary>All names that it matches begin so.</summary>
    public byte[] Prefix => field ??= KeyPattern.PrefixOf(_bytes);

    /// <summary>The rule that brings it, for a pattern of keys.</summary>
    public string KeyRule => (Reads && Writes ? "~" : Reads ? "%R~" : "%W~") + Text;

    public bool Matches(ReadOnlySpan<byte> name) => (_matcher ??= new KeyMatcher(_bytes)).Matches(name);

    /// <summary>It matches the prefix with any ending.</summary>
    public bool Covers(ReadOnlySpan<byte> prefix) => KeyPattern.MatchesAll(_bytes) || (Matches(prefix) && _matcher!.EndsWithStar);

    public bool IsSame(ReadOnlySpan<byte> pattern) => pattern.SequenceEqual(_bytes);
}
