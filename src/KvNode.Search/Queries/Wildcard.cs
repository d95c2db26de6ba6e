using System.Buffers;
using System.Text;
using KvNode.Search.Expressions;

namespace KvNode.Search.Queries;

/// <summary>The pattern of <c>w'…'</c>: <c>?</c> is one character, <c>*</c> any number of them, and a backslash escapes the next one.</summary>
internal sealed class Wildcard
{
    private const int AnyOne = -1;
    private const int AnyMany = -2;
    private const int ComparisonsPerStep = 64;

    // Bytes, and the two values above.
    private readonly List<int> _elements = [];
    private readonly QueryBudget _budget;

    private Wildcard(byte[] pattern, QueryBudget budget)
    {
        _budget = budget;
        for (var at = 0; at < pattern.Length; at++)
        {
            if (pattern[at] == '\\' && at + 1 < pattern.Length)
            {
                at++;
                _elements.Add(pattern[at]);
                continue;
            }

            _elements.Add(pattern[at] switch
            {
                (byte)'?' => AnyOne,
                (byte)'*' => AnyMany,
                _ => pattern[at],
            });
        }
    }

    /// <param name="fold">Spells it as the terms are spelled.</param>
    /// <param name="keepsCase">The field is <c>CASESENSITIVE</c>.</param>
    /// <returns>Null: something else comes next.</returns>
    public static TermPattern? TryRead(Query query, Scanner text, Func<ReadOnlySpan<byte>, byte[]> fold, bool keepsCase = false)
    {
        if (query.Dialect == 1 || text.Rest is not [(byte)'w', (byte)'\'' or (byte)'"', ..])
        {
            return null;
        }

        text.At++;
        var written = text.Quoted();
        if (written.StartsWith("$"u8))
        {
            written = query.Parameter(written[1..].ToText());
        }

        var pattern = fold(written);
        TermPattern.RequireShort(pattern);
        return keepsCase ? PatternOf(pattern, query) : TermPattern.InAnyCase(pattern, lower => PatternOf(lower, query));
    }

    private static TermPattern PatternOf(byte[] pattern, Query query)
    {
        var wildcard = new Wildcard(pattern, query.Index.Budget);
        byte[] prefix = [.. wildcard._elements.TakeWhile(static element => element >= 0).Select(static element => (byte)element)];
        return new TermPattern(prefix, term => TermPattern.Verdict(term, wildcard.Matches(term)));
    }

    /// <summary>A byte that is no UTF-8 counts as a character. A term has two bytes for each 00 and 01.</summary>
    private static int LengthOfCharacter(ReadOnlySpan<byte> term)
    {
        if (term is [1, _, ..])
        {
            return 2;
        }

        return Rune.DecodeFromUtf8(term, out _, out var length) == OperationStatus.Done ? length : 1;
    }

    private bool Matches(ReadOnlySpan<byte> term)
    {
        // After a mismatch the last star takes one more character. Earlier stars need no second try.
        var behindStar = -1;
        var starEnd = 0;
        var next = 0;
        for (var at = 0; at < term.Length;)
        {
            int? element = next < _elements.Count ? _elements[next] : null;
            next++;
            if (element == AnyMany)
            {
                behindStar = next;
                starEnd = at;
            }
            else if (element == AnyOne)
            {
                at += LengthOfCharacter(term[at..]);
            }
            else if (element == term[at])
            {
                at++;
            }
            else if (behindStar >= 0)
            {
                _budget.Spend((next - behindStar) / ComparisonsPerStep);
                starEnd += LengthOfCharacter(term[starEnd..]);
                at = starEnd;
                next = behindStar;
            }
            else
            {
                return false;
            }
        }

        return _elements.FindIndex(next, static element => element != AnyMany) < 0;
    }
}
