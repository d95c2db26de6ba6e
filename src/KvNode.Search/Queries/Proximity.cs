using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>SLOP and INORDER of an intersection. The stored positions know no stems or patterns, so this reads the documents that match otherwise.</summary>
/// <param name="Slop">The most words that may stand between its parts, all gaps together. Null: any number.</param>
internal readonly record struct Proximity(long? Slop, bool IsInOrder)
{
    // Two values of a document are so many words apart.
    private const int ValueGap = 100;

    /// <param name="slop">-1: any number.</param>
    public Proximity WithSlop(long slop) => this with { Slop = slop < 0 ? null : slop };

    public List<long> Narrow(IndexView index, List<Clause> clauses, List<long> candidates)
    {
        if (this == default)
        {
            return candidates;
        }

        Clause[][] parts = [.. clauses.Where(static part => part is not Everything).Select(TextWords.SoughtBy).Where(static sought => sought.Length > 0)];
        if (parts.Length < 2)
        {
            return candidates;
        }

        var rule = this;
        var fields = Array.FindAll(index.Fields, static field => field is { Kind: FieldKind.Text, IsIndexed: true });
        return [.. index.Ahead.Documents(candidates).Where(number => rule.Holds(Occurrences(index, number, fields, parts)))];
    }

    /// <summary>By position, and within one from the last part to the first. An occurrence of several characters takes one position.</summary>
    public static List<(long Position, int Part)> Occurrences(IndexView index, long number, Field[] fields, Clause[][] parts)
    {
        var found = new List<(long, int)>();
        var position = 0L;
        index.ReadTexts(number, fields, (field, text) =>
        {
            position += ValueGap;
            var foundEnd = 0;
            var word = new TextWords(text, index);
            while (word.MoveNext())
            {
                var takesPosition = word.Start >= foundEnd && !index.Schema.IsStopWord(word.Term);
                for (var part = parts.Length - 1; part >= 0; part--)
                {
                    var end = word.EndOfAny(parts[part], field, out _);
                    if (end > 0)
                    {
                        index.Budget.Spend(parts.Length / 8);
                        index.Budget.Add(found, (position, part));
                        foundEnd = Math.Max(foundEnd, end);
                        takesPosition = true;
                    }
                }

                if (takesPosition)
                {
                    position++;
                }
            }
        });
        return found;
    }

    private bool Holds(List<(long Position, int Part)> found)
    {
        // A union may have matched by a tag, so only the parts that occur count.
        int[] parts = [.. found.Select(static word => word.Part).Distinct().Order()];

        // The last position of each part; in order, the latest beginning of a sequence up to that part. 0: there is none yet.
        var latest = new long[parts.Length];
        foreach (var (position, part) in found)
        {
            var at = Array.BinarySearch(parts, part);
            latest[at] = IsInOrder && at > 0 ? latest[at - 1] : position;
            var first = latest.Min();
            if (first > 0 && position - first + 1 - parts.Length <= (Slop ?? long.MaxValue))
            {
                return true;
            }
        }

        return found.Count == 0;
    }
}
