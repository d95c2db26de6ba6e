using KvNode.Search.Records;
using KvNode.Search.Records.Statistics;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Reads the counts and the norms of an index for one query. While they are not complete, the norms come from the documents' postings.</summary>
internal sealed class IndexStatistics(IndexView index)
{
    /// <summary>An index without statistics knows only its number of words. So many documents tell the mean weight of a word.</summary>
    public const int SampledDocuments = 512;

    private readonly StatisticsState _state = StatisticsState.Read(index.Get(Items.Statistics));
    private readonly List<byte> _name = [];
    private double? _meanLength;

    /// <summary>Otherwise only a walk over its postings tells the count of a term.</summary>
    public bool AreComplete => _state.IsComplete;

    public double MeanLength => _meanLength ??= (AreComplete ? _state.Length : WeighWords()) / index.State.Documents;

    /// <summary>The documents that have a word or a tag.</summary>
    /// <param name="posting">The name of its postings, without a number.</param>
    public long CountOf(ReadOnlySpan<byte> posting)
    {
        var stem = posting[0] == Items.Word ? Stems.Of(index.Schema.Language, posting[1..^1]) : null;
        _name.Clear();
        CountChanges.AddName(_name, posting, stem);
        return Packed.NumberOrZero(index.Get(_name.AsSpan()));
    }

    /// <summary>Adds the words that have a stem, and differ from it.</summary>
    /// <returns>The documents that have any of them in a stemmed field.</returns>
    public long AddForms(byte[] stem, List<CountedTerm> forms)
    {
        _name.Clear();
        CountChanges.AddName(_name, posting: default, stem);
        var documents = 0L;
        using var counts = index.Scan(_name.AsSpan(), Items.EndOf(_name.AsSpan()));
        while (counts.MoveNext())
        {
            index.Budget.Spend(1);
            var count = Packed.NumberOrZero(counts.Value);
            if (counts.Name.Length == _name.Count)
            {
                documents -= count;
            }
            else
            {
                documents += count;
                index.Budget.Hold(CountedTerm.OverheadBytes + counts.Name.Length);
                forms.Add(new CountedTerm(counts.Name[_name.Count..].ToArray(), count));
            }
        }

        return documents;
    }

    /// <summary>One of the <see cref="Norms"/> for each of these documents.</summary>
    public uint[] NormsOf(List<long> numbers, bool isLength)
    {
        var norms = new uint[numbers.Count];
        if (index.State.Words == 0)
        {
            return norms;
        }

        var at = 0;
        if (!AreComplete)
        {
            var counts = new CountChanges();
            foreach (var number in index.Ahead.Postings(numbers))
            {
                var postings = index.PostingsOf(number).Rest;
                norms[at++] = isLength ? LengthOf(postings) : counts.Find(index.Schema, new PostingPairs(postings, postings)).FrequencyMax;
            }

            return norms;
        }

        if (numbers.Count > 1 && numbers[^1] - numbers[0] < (long)numbers.Count * Norms.BlockDocuments)
        {
            // Most blocks are wanted, so a walk costs less than their lookups.
            using var blocks = index.Scan([Items.Norms], numbers[0] / Norms.BlockDocuments, (numbers[^1] / Norms.BlockDocuments) + 1);
            while (blocks.MoveNext())
            {
                index.Budget.Spend(2);
                at = CopyNorms(Items.NumberOf(blocks.Name), blocks.Value, numbers, at, norms, isLength);
            }

            return norms;
        }

        foreach (var blockNumber in index.Ahead.Records([Items.Norms], BlocksOf(numbers)))
        {
            at = CopyNorms(blockNumber, index.Get([Items.Norms], blockNumber), numbers, at, norms, isLength);
        }

        return norms;
    }

    /// <summary>Goes on from a position up to the end of a block. The documents before that block keep their 0.</summary>
    /// <returns>The position behind it.</returns>
    private static int CopyNorms(long blockNumber, ReadOnlySpan<byte> block, List<long> numbers, int at, uint[] norms, bool isLength)
    {
        var first = blockNumber * Norms.BlockDocuments;
        for (; at < norms.Length && numbers[at] < first + Norms.BlockDocuments; at++)
        {
            var both = numbers[at] < first ? default : Norms.Read(block, numbers[at]);
            norms[at] = isLength ? both.Length : both.FrequencyMax;
        }

        return at;
    }

    private static IEnumerable<long> BlocksOf(List<long> numbers)
    {
        var last = -1L;
        foreach (var number in numbers)
        {
            if (number / Norms.BlockDocuments != last)
            {
                last = number / Norms.BlockDocuments;
                yield return last;
            }
        }
    }

    private uint LengthOf(ReadOnlySpan<byte> stored)
    {
        var length = 0L;
        for (var postings = new Packed(stored); !postings.String().IsEmpty;)
        {
            length += WordPosting.Read(index.Schema, postings.String()).Frequency;
        }

        return uint.CreateSaturating(length);
    }

    private double WeighWords()
    {
        var fields = index.Schema.Fields.Where(static field => field is { Kind: FieldKind.Text, IsIndexed: true });
        int[] weights = [.. fields.Select(static field => TextWeight.Of(field).OfWord).Distinct()];
        if (weights.Length <= 1)
        {
            return (double)index.State.Words * weights.Sum();
        }

        var words = 0L;
        var length = 0L;
        foreach (var number in index.Ahead.Postings(index.State.Documents <= SampledDocuments ? index.Numbers() : Sample()))
        {
            var record = KeyRecord.Read(index.Get(_name.OfKey(index.KeyOf(number))));
            words += record.Words;
            length += LengthOf(record.Postings);
        }

        return words == 0 ? index.State.Words : length * ((double)index.State.Words / words);
    }

    /// <summary>Spreads over all numbers. The strides vary, because a fixed one could meet only one kind of document.</summary>
    private IEnumerable<long> Sample()
    {
        var random = new SeededRandom(1);
        var next = 0L;
        for (var left = SampledDocuments; left > 0; left--)
        {
            using var rows = index.Scan(_name.Numbered([Items.Row], next), [Items.Row + 1]);
            if (!rows.MoveNext())
            {
                yield break;
            }

            var number = Items.NumberOf(rows.Name);
            var strideMax = Math.Max(1, 2 * (index.State.LastNumber - number) / left);
            next = number + 1 + ((uint)random.Next() % strideMax);
            yield return number;
        }
    }
}

/// <param name="Name">Of its postings, without a number.</param>
internal readonly record struct CountedTerm(byte[] Name, long Documents)
{
    public const int OverheadBytes = 64;
}
