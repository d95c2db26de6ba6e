using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>The documents that have a posting in a range of names. Each word, tag, range of numbers and area of a query is one.</summary>
/// <param name="termAt">The term of a name begins here.</param>
/// <param name="test">Null: all terms of the range match.</param>
internal sealed class PostingRange(byte[] start, byte[] end, int termAt = 0, TermTest? test = null) : Clause
{
    // A walk passes so many postings of unwanted terms before it seeks.
    private const int PassedMax = 16;

    // A look at one document's postings takes as long as so many steps.
    private const int ProbeSteps = 3 * SearchLimits.LookupSteps;

    /// <summary>The fields in which a word counts; null for other postings.</summary>
    public Field[]? TextFields { get; private init; }

    /// <summary>The word itself, if the test takes its other forms too. Only this one counts in a field with NOSTEM.</summary>
    private byte[]? Unstemmed { get; init; }

    public static PostingRange OfTag(Field field, TermPattern tag)
    {
        byte[] first = [.. Items.Of(Items.Tag, field), .. tag.Prefix];
        return new PostingRange(first, Items.EndOf(first), first.Length - tag.Prefix.Length, tag.Test);
    }

    public static PostingRange OfWord(Field[] fields, TermPattern word)
    {
        byte[] first = [Items.Word, .. word.Prefix];
        return new PostingRange(first, Items.EndOf(first), 1, word.Test) { TextFields = fields, Unstemmed = word.Unstemmed };
    }

    public static PostingRange OfMissing(Field field) => new(Items.Of(Items.Missing, field), Items.EndOf(Items.Of(Items.Missing, field)));

    public static PostingRange OfNumbers(Field field, ScoreRange range, byte kind = Items.Numeric, TermTest? test = null)
    {
        var prefix = Items.Of(kind, field);
        return new PostingRange(Bound(range.Min, isAbove: range.MinExclusive), Bound(range.Max, isAbove: !range.MaxExclusive), prefix.Length, test);

        byte[] Bound(double number, bool isAbove)
        {
            byte[] name = [.. prefix, .. new byte[ScoreBytes.Length]];
            ScoreBytes.Write(name.AsSpan(prefix.Length), number, isAbove ? 1u : 0);
            return name;
        }
    }

    public static Union OfArea(Field field, GeoArea area) => new([.. area.FindCells().Select(cell =>
        OfNumbers(field, cell.Scores, Items.Geo, term => area.Contains(GeoCell.PointOf(ScoreBytes.Read(term)), out _) ? 0 : term.Length))]);

    public override List<long>? Select(IndexView index, long until)
    {
        var (found, isSorted) = (new List<long>(), true);
        foreach (var posting in Walk(index, until))
        {
            var name = posting.Name;
            if (TextFields is null || FrequencyOf(name[..^Items.NumberBytes], posting.Value) is not null)
            {
                var number = Items.NumberOf(name);
                isSorted &= found.Count == 0 || found[^1] < number;
                index.Budget.Add(found, number);
            }
        }

        return index.Budget.Steps > until ? null : isSorted ? found : SortDistinct(found);
    }

    public override List<long> Narrow(IndexView index, List<long> candidates) =>
        Select(index, index.Budget.Steps + ((long)ProbeSteps * candidates.Count)) is { } found
            ? Filter(index, candidates, found, areWanted: true)
            : [.. index.Ahead.Postings(candidates).Where(number => IsAmong(index, index.PostingsOf(number)))];

    /// <summary>Stands on each posting whose term matches.</summary>
    /// <inheritdoc cref="Clause.Select"/>
    public IEnumerable<IndexCursor> Walk(IndexView index, long until)
    {
        // The beginning that the last test has decided for.
        var (decided, isWanted) = (new List<byte>(), test is null);
        for (var from = start; from is not null && from.SequenceCompareTo(end) < 0;)
        {
            using var postings = index.Scan(from, end);
            from = null;
            for (var passed = 0; from is null && index.Budget.Steps <= until && postings.MoveNext(); passed++)
            {
                index.Budget.Spend(1);
                if (test is not null && (decided.Count == 0 || !postings.Name.StartsWith(decided.AsSpan())))
                {
                    var name = postings.Name[..^Items.NumberBytes];
                    var unwanted = Test(index, name);
                    decided.Clear();
                    decided.AddRange(unwanted == 0 ? name : name[..(termAt + unwanted)]);
                    (isWanted, passed) = (unwanted == 0, 0);
                }

                if (isWanted)
                {
                    yield return postings;
                }
                else if (passed == PassedMax)
                {
                    from = Items.EndOf(decided.AsSpan());
                }
            }
        }
    }

    /// <summary>The count of a word in a document, each time with the weight of its field. Null: it is only in other fields.</summary>
    /// <param name="name">Without the document's number.</param>
    public double? FrequencyOf(ReadOnlySpan<byte> name, ReadOnlySpan<byte> posting)
    {
        var (frequency, isOtherForm) = ((double?)null, Unstemmed is not null && !name[termAt..^1].SequenceEqual(Unstemmed));
        var counts = new Packed(posting);
        for (_ = counts.Number(); counts.HasMore;)
        {
            var (number, count) = (counts.Number(), counts.Number());
            foreach (var field in TextFields!)
            {
                frequency = field.Number == number && (!isOtherForm || field.IsStemmed) ? (frequency ?? 0) + (count * field.Weight) : frequency;
            }
        }

        return frequency;
    }

    /// <summary>Whether this word of the query stands for a word of a document's field.</summary>
    public bool Matches(IndexView index, Field field, scoped in TextWords word)
    {
        index.Budget.Spend(1);
        return word.Name.StartsWith(start) && TextFields!.Contains(field) && !index.Schema.IsStopWord(word.Term)
            && (Unstemmed is null || field.IsStemmed ? Test(index, word.Name) == 0 : word.Term.SequenceEqual(Unstemmed));
    }

    private int Test(IndexView index, ReadOnlySpan<byte> name)
    {
        index.Budget.Spend(name.Length);
        return test?.Invoke(name[termAt..^1]) ?? 0;
    }

    private bool IsAmong(IndexView index, Packed postings)
    {
        for (var name = postings.String(); !name.IsEmpty && name.SequenceCompareTo(end) < 0; name = postings.String())
        {
            var value = postings.String();
            if (name.SequenceCompareTo(start) >= 0 && Test(index, name) == 0 && (TextFields is null || FrequencyOf(name, value) is not null))
            {
                return true;
            }
        }

        return false;
    }
}
