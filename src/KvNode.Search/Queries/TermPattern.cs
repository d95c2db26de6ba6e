using System.Text;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <returns>0: the term matches. Otherwise no term matches that begins with so many of its bytes; the 00 behind it counts as one.</returns>
internal delegate int TermTest(ReadOnlySpan<byte> term);

internal sealed record StemmedWord(byte[] Word, byte[] Stem);

/// <summary>The words or tags that a part of a query stands for. A walk over the ordered terms finds them, so their number has no limit.</summary>
/// <param name="Prefix">All of them begin with it.</param>
/// <param name="Stemmed">The query's own word, if the others are its forms. Only that one counts in a field with NOSTEM.</param>
internal readonly record struct TermPattern(byte[] Prefix, TermTest? Test = null, StemmedWord? Stemmed = null)
{
    // Of a fuzzy word or a wildcard, whose test takes a product of two lengths.
    private const int PatternBytesMax = 1024;

    public static TermPattern Exact(byte[] term) => new([.. term, 0]);

    /// <summary>A term with a star before it, behind it, or both.</summary>
    public static TermPattern Affix(byte[] part, bool hasHead, bool hasTail)
    {
        if (!hasHead)
        {
            return new(part);
        }

        if (!hasTail)
        {
            return new([], term => Verdict(term, term.EndsWith(part)));
        }

        RequireShort(part);
        return new([], term => Verdict(term, term.IndexOf(part) >= 0));
    }

    /// <summary>The word, its stem, and all words that the index has under that stem.</summary>
    public static TermPattern Forms(byte[] word, Language ofQuery, Language ofIndex)
    {
        if (!Stems.MayHaveStem(word))
        {
            return Exact(word);
        }

        var stem = ofQuery.StemOf(word);
        var shared = ofIndex == Language.English ? Math.Min(SharedBytesOf(stem), word.CommonPrefixLength(stem)) : 0;
        return new(stem[..shared], Test, new StemmedWord(word, stem));

        int Test(ReadOnlySpan<byte> term) => Verdict(term, term.SequenceEqual(word) || term.SequenceEqual(stem) || Stems.Of(ofIndex, term).AsSpan().SequenceEqual(stem));
    }

    /// <summary>All words within a Levenshtein distance, in characters.</summary>
    public static TermPattern Fuzzy(byte[] word, int distance)
    {
        RequireShort(word);
        Rune[] letters = [.. Encoding.UTF8.GetString(word).EnumerateRunes()];
        var first = Enumerable.Range(0, letters.Length + 1).ToArray();
        var row = new int[letters.Length + 1];
        return new([], term =>
        {
            first.CopyTo(row, 0);
            for (var at = 0; at < term.Length;)
            {
                var isWhole = Rune.DecodeFromUtf8(term[at..], out var letter, out var length) == System.Buffers.OperationStatus.Done;
                var diagonal = row[0];
                row[0]++;
                var least = row[0];
                for (var i = 1; i < row.Length; i++)
                {
                    var substitution = diagonal + (letters[i - 1] == letter ? 0 : 1);
                    diagonal = row[i];
                    row[i] = Math.Min(substitution, 1 + Math.Min(row[i], row[i - 1]));
                    least = Math.Min(least, row[i]);
                }

                at += length;
                if (least > distance)
                {
                    return isWhole ? at : at + 1;
                }
            }

            return Verdict(term, !term.IsEmpty && row[^1] <= distance);
        });
    }

    /// <summary>Makes the pattern of a word so that it matches the letters of <see cref="LateCase"/> in either case.</summary>
    public static TermPattern InAnyCase(byte[] word, Func<byte[], TermPattern> patternOf)
    {
        if (!LateCase.IsIn(word))
        {
            return patternOf(word);
        }

        var lower = patternOf(LateCase.Lower(word));
        var prefix = lower.Prefix;
        var shared = prefix.CommonPrefixLength(LateCase.Upper(prefix));

        // The prefix of a stem may end within a letter, whose case is not known then.
        return new(prefix[..(shared > 0 ? StartOfLetter(prefix, Math.Min(shared, prefix.Length - 1)) : 0)], term =>
        {
            byte[] folded = [.. LateCase.Lower(term), 0];
            var same = folded.CommonPrefixLength(prefix);
            var verdict = same < prefix.Length ? Math.Min(same + 1, folded.Length) : lower.Test?.Invoke(folded.AsSpan(..^1)) ?? 0;

            // Letters that begin with the same bytes may fold differently, so only whole letters rule out other terms.
            while (verdict > 0 && verdict < term.Length && IsContinuation(term[verdict]))
            {
                verdict++;
            }

            return verdict;
        });
    }

    public static int Verdict(ReadOnlySpan<byte> term, bool matches) => matches ? 0 : term.Length + 1;

    public static void RequireShort(byte[] pattern)
    {
        if (pattern.Length > PatternBytesMax)
        {
            throw new SearchException($"ERR a pattern or a fuzzy word has at most {PatternBytesMax} bytes");
        }
    }

    private static bool IsContinuation(byte octet) => (octet & 0xC0) == 0x80;

    private static int StartOfLetter(byte[] text, int at)
    {
        while (at > 0 && IsContinuation(text[at]))
        {
            at--;
        }

        return at;
    }

    /// <summary>The English stemmer cuts a word, and may change its new end: dying to die, happy to happi, hoping to hope, ability to abl.</summary>
    private static int SharedBytesOf(byte[] stem)
    {
        if (stem is [_, (byte)'i', (byte)'e'] || stem.EndsWith("ble"u8))
        {
            return stem.Length - 2;
        }

        return "eiy"u8.Contains(stem[^1]) || stem.EndsWith("bl"u8) ? stem.Length - 1 : stem.Length;
    }
}
