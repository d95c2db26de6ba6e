using System.Text;
using Lucene.Net.Analysis.Ar;
using Lucene.Net.Analysis.Hi;
using Lucene.Net.Analysis.Id;
using Lucene.Net.Tartarus.Snowball;

namespace KvNode.Search.Schemas;

/// <param name="letters">Begins with the word, and may be changed.</param>
internal delegate ReadOnlySpan<char> Stemmer(char[] letters, int length);

/// <summary>Calls the stemmers of Lucene.Net. Each word gets a new stemmer and a new buffer, so no stem depends on the words that a thread has seen.</summary>
internal static class Stemmers
{
    // Some rules make a word longer.
    private const int SpareLetters = 8;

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

    public static ReadOnlySpan<char> Arabic(char[] letters, int length) => letters.AsSpan(0, new ArabicStemmer().Stem(letters, new ArabicNormalizer().Normalize(letters, length)));

    public static ReadOnlySpan<char> Hindi(char[] letters, int length) => letters.AsSpan(0, new HindiStemmer().Stem(letters, new HindiNormalizer().Normalize(letters, length)));

    public static ReadOnlySpan<char> Indonesian(char[] letters, int length) => letters.AsSpan(0, new IndonesianStemmer().Stem(letters, length, stemDerivational: true));
}
