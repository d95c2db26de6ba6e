namespace KvNode.Storage;

/// <summary>
/// Redis's glob over bytes, prepared once and then matched against many keys, each in one pass.
/// <code>
/// *        any bytes, none included          ?       any one byte
/// [abc]    one of these                      [a-c]   one from a to c, in either order of writing
/// [^...]   one that is not                   \x      x itself, inside classes too
/// </code>
/// </summary>
/// <remarks>
/// <para>The edges are those of Redis 7.0.15's <c>stringmatchlen</c>: <c>]</c> closes a class wherever it stands, so
/// <c>[]</c> matches nothing and <c>[^]</c> any byte; a class that is not closed ends with the pattern; in <c>[a-]</c> the
/// range runs to <c>]</c> and the class is then not closed; a backslash at the very end stands for itself.</para>
/// <para>Two differences. Bytes are compared without sign, as Redis does on ARM; on x86 its ranges across 7F/80 come out
/// inverted. And a pattern of several stars matches the empty key, as one star does.</para>
/// <para>Trying stars one after another, as Redis does, takes as many steps as the product of both lengths. Here a set of
/// bits says which beginnings of the pattern match the key so far: bit i stands for the first i elements. A byte of the
/// key moves all bits at once, 64 of them in a few instructions, so the time does not depend on what the key holds.</para>
/// <para>Immutable: any thread. Matching allocates nothing for patterns of up to <see cref="StackWords"/> x 64 elements.</para>
/// </remarks>
public sealed class KeyMatcher
{
    private const int StackWords = 32;

    private readonly byte[] _prefix;
    private readonly int _words;

    // For each byte, _words words: bit i is set where element i accepts the byte.
    private readonly ulong[] _accepts;

    // Bit i is set where a star stands before element i: that beginning goes on matching whatever follows.
    private readonly ulong[] _stays;
    private readonly int _last;
    private readonly bool _endsWithStar;
    private readonly bool _matchesNothing;

    public KeyMatcher(ReadOnlySpan<byte> pattern)
    {
        var literal = new byte[pattern.Length];
        _prefix = literal[..KeyPattern.TakePrefix(pattern, literal, out var start)];
        var rest = pattern[start..];
        _last = CountElements(rest);

        // Each element takes one byte of the key.
        _matchesNothing = _last > StoreLimits.KeyBytesMax;
        _words = _matchesNothing ? 0 : (_last / 64) + 1;
        _accepts = new ulong[256 * _words];
        _stays = new ulong[_words];
        _endsWithStar = !_matchesNothing && Prepare(rest);
    }

    /// <summary>The pattern is a literal with only stars behind it.</summary>
    public bool IsPrefix => _last == 0 && _endsWithStar;

    public bool EndsWithStar => _endsWithStar;

    /// <summary>The work of matching so many bytes, for <see cref="WorkMeter.Compute"/>.</summary>
    public long StepsFor(long bytes) => IsPrefix ? 0 : bytes * _words / 4;

    /// <summary>Whether the key matches the pattern.</summary>
    public bool Matches(ReadOnlySpan<byte> key)
    {
        if (_matchesNothing || !key.StartsWith(_prefix))
        {
            return false;
        }

        var rest = key[_prefix.Length..];
        return _words == 1 ? MatchesShort(rest) : MatchesLong(rest);
    }

    private bool MatchesShort(ReadOnlySpan<byte> key)
    {
        var accepts = _accepts;
        var stays = _stays[0];
        var last = 1UL << _last;
        var done = _endsWithStar ? last : 0;
        var states = 1UL;
        if ((states & done) != 0)
        {
            return true;
        }

        foreach (var value in key)
        {
            states = ((states & accepts[value]) << 1) | (states & stays);
            if (states == 0)
            {
                return false;
            }

            if ((states & done) != 0)
            {
                return true;
            }
        }

        return (states & last) != 0;
    }

    private bool MatchesLong(ReadOnlySpan<byte> key)
    {
        var states = _words <= StackWords ? stackalloc ulong[StackWords] : new ulong[_words];
        states = states[.._words];
        states.Clear();
        states[0] = 1;
        ref var lastWord = ref states[_last / 64];
        var last = 1UL << (_last % 64);
        foreach (var value in key)
        {
            if (!Step(states, _accepts.AsSpan(value * _words, _words)))
            {
                return false;
            }

            if (_endsWithStar && (lastWord & last) != 0)
            {
                return true;
            }
        }

        return (lastWord & last) != 0;
    }

    /// <summary>Takes one byte of the key; false when no beginning of the pattern matches any more.</summary>
    private bool Step(Span<ulong> states, ReadOnlySpan<ulong> accepts)
    {
        var stays = _stays.AsSpan(0, states.Length);
        var carry = 0UL;
        var any = 0UL;
        for (var i = 0; i < states.Length; i++)
        {
            var moved = states[i] & accepts[i];
            var next = (moved << 1) | carry | (states[i] & stays[i]);
            carry = moved >> 63;
            states[i] = next;
            any |= next;
        }

        return any != 0;
    }

    private static int CountElements(ReadOnlySpan<byte> pattern)
    {
        Span<bool> members = stackalloc bool[256];
        var elements = 0;
        for (var p = 0; p < pattern.Length; elements++)
        {
            switch (pattern[p])
            {
                case (byte)'*':
                    p++;
                    elements--;
                    break;
                case (byte)'?' or (byte)'[':
                    KeyPattern.TakeWildcard(pattern, ref p, members);
                    break;
                default:
                    _ = KeyPattern.TakeLiteral(pattern, ref p);
                    break;
            }
        }

        return elements;
    }

    /// <summary>Fills the tables; true when the pattern ends with a star.</summary>
    private bool Prepare(ReadOnlySpan<byte> pattern)
    {
        Span<bool> members = stackalloc bool[256];
        var element = 0;
        var p = 0;
        while (p < pattern.Length)
        {
            var bit = 1UL << (element % 64);
            switch (pattern[p])
            {
                case (byte)'*':
                    p++;
                    _stays[element / 64] |= bit;
                    continue;
                case (byte)'?' or (byte)'[':
                    KeyPattern.TakeWildcard(pattern, ref p, members);
                    for (var value = 0; value < members.Length; value++)
                    {
                        _accepts[(value * _words) + (element / 64)] |= members[value] ? bit : 0;
                    }

                    break;
                default:
                    _accepts[(KeyPattern.TakeLiteral(pattern, ref p) * _words) + (element / 64)] |= bit;
                    break;
            }

            element++;
        }

        return (_stays[element / 64] >> (element % 64) & 1) != 0;
    }
}
