using KvNode.Storage;

namespace KvNode.Search.Schemas;

/// <summary>The stems under which an index has the words of its documents. PERSISTED. Any thread.</summary>
internal static class Stems
{
    // As in Redis, a shorter word of a document is its own stem.
    private const int WordBytesMin = 4;
    private const int CachedBytesMax = 32;
    private const int CachedWords = 16_384;

    // A write needs the stem of each distinct word, and most words are common. A word replaces the one that has its slot.
    private static readonly Entry?[] Cache = new Entry?[CachedWords];

    /// <returns>Null: the word is its own stem. Nobody may change the result.</returns>
    public static byte[]? Of(Language language, ReadOnlySpan<byte> word)
    {
        if (word.Length < WordBytesMin || !MayHaveStem(word))
        {
            return null;
        }

        ref var slot = ref Cache[(uint)KeyComparer.Instance.GetHashCode(word) % CachedWords];
        if (Volatile.Read(ref slot) is { } known && known.Language == language && word.SequenceEqual(known.Word))
        {
            return known.Stem;
        }

        var stem = language.StemOf(word);
        if (word.SequenceEqual(stem))
        {
            stem = null;
        }

        if (word.Length <= CachedBytesMax)
        {
            Volatile.Write(ref slot, new Entry(language, word.ToArray(), stem));
        }

        return stem;
    }

    /// <summary>The word ends with a letter, and does not begin with an escaped apostrophe, which a stemmer would cut off.</summary>
    public static bool MayHaveStem(ReadOnlySpan<byte> word) => word is [not (byte)'\'', .., >= (byte)'a'];

    private sealed record Entry(Language Language, byte[] Word, byte[]? Stem);
}
