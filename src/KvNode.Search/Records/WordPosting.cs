using System.Runtime.CompilerServices;
using KvNode.Search.Schemas;

namespace KvNode.Search.Records;

/// <summary>The value of a word's posting, with the weights of the fields applied.</summary>
/// <param name="LengthBound">The document has at least so many words.</param>
/// <param name="Frequency">In all fields, as in Redis, also if a query names only some.</param>
/// <param name="IsInScope">One of the query's fields has the word.</param>
/// <param name="IsStemInScope">One of them that is stemmed has it.</param>
internal readonly record struct WordPosting(uint LengthBound, long Frequency, long StemFrequency, bool IsInScope, bool IsStemInScope)
{
    // PERSISTED. A bound is up to two such parts below the number of words.
    private const int SlackDivisor = 8;

    /// <param name="value">Empty: the document lacks the word.</param>
    /// <param name="scope">The fields of a query's word.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static WordPosting Read(Schema schema, ReadOnlySpan<byte> value, ReadOnlySpan<Field> scope = default)
    {
        var counts = new Packed(value);
        var lengthBound = counts.HasMore ? counts.Number() : 0;
        var frequency = 0L;
        var stemFrequency = 0L;
        var isInScope = false;
        var isStemInScope = false;
        while (counts.HasMore)
        {
            var number = counts.Number();
            var count = counts.Number();
            var weight = schema.Weights[number];
            frequency += count * weight.OfWord;
            stemFrequency += count * weight.OfStem;
            foreach (var field in scope)
            {
                if (field.Number == number)
                {
                    isInScope = true;
                    isStemInScope |= weight.OfStem > 0;
                }
            }
        }

        return new WordPosting((uint)lengthBound, frequency, stemFrequency, isInScope, isStemInScope);
    }

    /// <summary>The bound for a changed text. It stays while it is near, because another one rewrites the posting of each word.</summary>
    /// <param name="before">All postings that the document had.</param>
    public static long NextLengthBound(ReadOnlySpan<byte> before, long words)
    {
        var postings = new Packed(before);
        while (postings.String() is [not Items.Word, ..])
        {
            _ = postings.String();
        }

        var bound = postings.HasMore ? new Packed(postings.String()).Number() : 0;
        var slack = words / SlackDivisor;
        if (bound > words)
        {
            return words - slack;
        }

        return bound >= words - (2 * slack) ? bound : words;
    }
}
