using System.Text;
using Lucene.Net.Analysis.Ar;
using Lucene.Net.Analysis.Hi;
using Lucene.Net.Analysis.Id;
using Lucene.Net.Tartarus.Snowball;
using Lucene.Net.Tartarus.Snowball.Ext;

namespace KvNode.Search.Schemas;

/// <param name="letters">Begins with the word, and may be changed.</param>
internal delegate ReadOnlySpan<char> Stemmer(char[] letters, int length);

/// <summary>Calls the stemmers of Lucene.Net. Each word gets a new stemmer and a new buffer, so no stem depends on the words that a thread has seen.</summary>
internal static class Stemmers
{
    // Some rules make a word longer.
    private const int SpareLetters = 8;
    private const int StemLettersMin = 2;

    private static readonly string[] ArabicPrefixes = "ال وال بال كال فال لل و".Split(' ');
    private static readonly string[] ArabicEndings = "ها ان ات ون ين يه ه ي".Split(' ');

    // Of nouns, adjectives and verbs, the longest first. A vowel of the stem that only some forms have goes with them.
    private static readonly string[] GreekEndings = ("ομαστε ονται οντασ ιουσ ουμε ουνε ομαι εσαι εται εστε αμε ατε ανε ετε εισ ουν ουσ εωσ εων "
        + "ιοσ ιου ιοι ιων ιασ ιεσ οσ ου οι ων ασ εσ ησ υσ ει αν ια ιο α ε η ι ο υ ω").Split(' ');

    public static byte[] Run(Stemmer stemmer, ReadOnlySpan<byte> word)
    {
        var letters = new char[word.Length + SpareLetters];
        ReadOnlySpan<char> stem;
        try
        {
            stem = stemmer(letters, Encoding.UTF8.GetChars(word, letters));
        }
        catch (Exception e) when (e is ArgumentException or IndexOutOfRangeException)
        {
            // A rule has left the word's bounds. That happens on all nodes alike, and must not stop them.
            stem = default;
        }

        if (stem.IsEmpty)
        {
            return word.ToArray();
        }

        var bytes = new byte[Encoding.UTF8.GetByteCount(stem)];
        _ = Encoding.UTF8.GetBytes(stem, bytes);
        return bytes;
    }

    public static ReadOnlySpan<char> Snowball<T>(char[] letters, int length)
        where T : SnowballProgram, new()
    {
        var stemmer = new T();
        stemmer.SetCurrent(letters, length);
        _ = stemmer.Stem();
        return stemmer.CurrentBuffer.AsSpan(0, stemmer.CurrentBufferLength);
    }

    /// <summary>This variant reads ae as ä. The library's rules leave the double s of Ergebnisse.</summary>
    public static ReadOnlySpan<char> German(char[] letters, int length)
    {
        var stem = Snowball<German2Stemmer>(letters, length);
        return stem.EndsWith("niss", StringComparison.Ordinal) ? stem[..^1] : stem;
    }

    /// <summary>The library's rules spell ő and ű with their substitutes in Latin-1.</summary>
    public static ReadOnlySpan<char> Hungarian(char[] letters, int length)
    {
        letters.AsSpan().Replace('ő', 'õ');
        letters.AsSpan().Replace('ű', 'û');
        var stem = Snowball<HungarianStemmer>(letters, length);
        return stem.ToString().Replace('õ', 'ő').Replace('û', 'ű');
    }

    /// <summary>The library's rules lack the plural of execução.</summary>
    public static ReadOnlySpan<char> Portuguese(char[] letters, int length)
    {
        const string Plural = "uções";
        if (letters.AsSpan(0, length).EndsWith(Plural, StringComparison.Ordinal))
        {
            "ução".CopyTo(letters.AsSpan(length - Plural.Length));
            length--;
        }

        return Snowball<PortugueseStemmer>(letters, length);
    }

    /// <summary>Larkey's light10 rules. The library's class for them links code that a native program cannot have.</summary>
    public static ReadOnlySpan<char> Arabic(char[] letters, int length)
    {
        ReadOnlySpan<char> word = letters.AsSpan(0, new ArabicNormalizer().Normalize(letters, length));
        foreach (var prefix in ArabicPrefixes)
        {
            // Many words of three letters begin with the letter for "and".
            var lettersMin = Math.Max(prefix.Length, 2) + StemLettersMin;
            if (word.Length >= lettersMin && word.StartsWith(prefix, StringComparison.Ordinal))
            {
                word = word[prefix.Length..];
                break;
            }
        }

        foreach (var ending in ArabicEndings)
        {
            _ = TryRemoveEnding(ref word, ending);
        }

        return word;
    }

    public static ReadOnlySpan<char> Hindi(char[] letters, int length) => letters.AsSpan(0, new HindiStemmer().Stem(letters, new HindiNormalizer().Normalize(letters, length)));

    public static ReadOnlySpan<char> Indonesian(char[] letters, int length) => letters.AsSpan(0, new IndonesianStemmer().Stem(letters, length, stemDerivational: true));

    /// <summary>Removes one inflectional ending. The library's Greek stemmer links code with dynamic binding, which a native program cannot have.</summary>
    public static ReadOnlySpan<char> Greek(char[] letters, int length)
    {
        ReadOnlySpan<char> word = letters.AsSpan(0, length);
        foreach (var ending in GreekEndings)
        {
            if (TryRemoveEnding(ref word, ending))
            {
                break;
            }
        }

        // As in κύμα and κύματα.
        return word is [_, .., 'μ', 'α', 'τ'] ? word[..^2] : word;
    }

    private static bool TryRemoveEnding(ref ReadOnlySpan<char> word, string ending)
    {
        if (word.Length - ending.Length < StemLettersMin || !word.EndsWith(ending, StringComparison.Ordinal))
        {
            return false;
        }

        word = word[..^ending.Length];
        return true;
    }

    /// <summary>Four case endings have a condition. The library tests it on a shared stemmer without a word, where it never holds.</summary>
    internal sealed class Finnish : FinnishStemmer
    {
        private const string Vowels = "aeiouäö";

        private ReadOnlySpan<char> BeforeEnding => m_current.AsSpan(m_limit_backward..m_cursor);

        protected override int FindAmongB(Among[] v, int v_size)
        {
            var hasConditions = Array.Exists(v, static ending => ending.Action is not null);
            return base.FindAmongB(hasConditions ? Array.ConvertAll(v, WithOwnCondition) : v, v_size);
        }

        private Among WithOwnCondition(Among ending)
        {
            if (ending.Action is null)
            {
                return ending;
            }

            return new Among(ending.SearchString, ending.MatchIndex, ending.Result, ending.SearchString == "seen" ? FollowsLongVowel : FollowsVowelAndI);
        }

        private bool FollowsLongVowel() => BeforeEnding is [.., var first, var second] && first == second && Vowels.Contains(first, StringComparison.Ordinal);

        private bool FollowsVowelAndI() => BeforeEnding is [.., var first, 'i'] && Vowels.Contains(first, StringComparison.Ordinal);
    }
}
