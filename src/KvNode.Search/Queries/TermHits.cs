using System.Runtime.InteropServices;
using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>A document has a term.</summary>
/// <param name="LengthBound">The document has at least so many words.</param>
/// <param name="Term">Its position in <see cref="TermHits.Documents"/>.</param>
/// <param name="IsInScope">False: it is only in other fields than the query's.</param>
internal readonly record struct TermHit(long Number, uint Frequency, uint LengthBound, int Term, bool IsInScope);

/// <summary>Gathers the postings of a <see cref="PostingRange"/>, term by term. After <see cref="End"/> each list is ascending, and has a document once.</summary>
/// <param name="areScored">Otherwise it keeps only the numbers.</param>
internal sealed class TermHits(IndexView index, PostingRange range, bool areScored)
{
    private const int HitBytes = 24;
    private const int OverheadBytes = 320;
    private const int StemTerm = 0;

    // Of the present term. The list is null for a form that counts only as the stem.
    private List<TermHit>? _target;
    private bool _isForm;
    private bool _needsStemmedField;

    /// <summary>The documents that match.</summary>
    public List<long> Numbers { get; } = [];

    /// <summary>Of the query's word. Of a pattern's terms only the first that a document has scores, as in Redis.</summary>
    public List<TermHit> OfWord { get; } = [];

    /// <summary>Of all words that have its stem and differ from that. They count as one term.</summary>
    public List<TermHit> OfForms { get; } = [];

    /// <summary>Of the word that is spelled as its stem, if that is another one.</summary>
    public List<TermHit> OfBareStem { get; } = [];

    /// <summary>For each term, the documents of the whole index that have it in any field.</summary>
    public List<long> Documents { get; } = [0];

    /// <summary>It is right only for these documents. Null: for all.</summary>
    public List<long>? Among { get; set; }

    public long Bytes => OverheadBytes + (sizeof(long) * ((long)Numbers.Capacity + Documents.Capacity))
        + (HitBytes * ((long)OfWord.Capacity + OfForms.Capacity + OfBareStem.Capacity));

    /// <param name="name">Of its postings, without a number.</param>
    /// <param name="expected">So many of them will follow; 0: that is unknown.</param>
    public void BeginTerm(ReadOnlySpan<byte> name, int expected = 0)
    {
        _target = OfWord;
        if (range.Forms is { } forms)
        {
            var word = name[1..^1];
            _needsStemmedField = !word.SequenceEqual(forms.Word);
            _isForm = Stems.Of(index.Schema.Language, word).AsSpan().SequenceEqual(forms.Stem);
            if (_needsStemmedField)
            {
                _target = word.SequenceEqual(forms.Stem) ? OfBareStem : null;
            }
        }

        Reserve(Numbers, expected, sizeof(long));
        if (!areScored)
        {
            return;
        }

        Documents.Add(0);
        if (_target is not null)
        {
            Reserve(_target, expected, HitBytes);
        }

        if (_isForm)
        {
            Reserve(OfForms, expected, HitBytes);
        }
    }

    /// <summary>Gives the count of the present term, where not all of its postings were added.</summary>
    public void EndTerm(long documents) => Documents[^1] = documents;

    /// <returns>The posting makes its document match.</returns>
    public bool Add(long number, ReadOnlySpan<byte> value)
    {
        var posting = range.TextFields is { } scope ? WordPosting.Read(index.Schema, value, scope) : new WordPosting { Frequency = 1, IsInScope = true };
        var isMatch = _needsStemmedField ? posting.IsStemInScope : posting.IsInScope;
        if (isMatch)
        {
            AddMatch(number);
        }

        if (!areScored)
        {
            return isMatch;
        }

        Documents[^1]++;
        if (isMatch && _target is not null)
        {
            Reserve(_target, 1, HitBytes);
            _target.Add(new TermHit(number, uint.CreateSaturating(posting.Frequency), posting.LengthBound, Documents.Count - 1, IsInScope: true));
        }

        if (_isForm && posting.StemFrequency > 0)
        {
            Reserve(OfForms, 1, HitBytes);
            OfForms.Add(new TermHit(number, uint.CreateSaturating(posting.StemFrequency), posting.LengthBound, StemTerm, posting.IsStemInScope));
        }

        return isMatch;
    }

    public void AddMatch(long number)
    {
        Reserve(Numbers, 1, sizeof(long));
        Numbers.Add(number);
    }

    /// <param name="stemDocuments">Null: all postings of the forms were added.</param>
    public TermHits End(long? stemDocuments = null)
    {
        _ = Clause.SortDistinct(Numbers);
        JoinByDocument(OfWord, addsUp: false);
        JoinByDocument(OfForms, addsUp: true);
        Documents[StemTerm] = stemDocuments ?? OfForms.Count;
        _ = OfForms.RemoveAll(static hit => !hit.IsInScope);
        return this;
    }

    private static int EndOfRun(ReadOnlySpan<TermHit> hits, int start)
    {
        var end = Math.Min(start + 1, hits.Length);
        while (end < hits.Length && hits[end - 1].Number <= hits[end].Number)
        {
            end++;
        }

        return end;
    }

    /// <summary>Merges in place from the back, so only the second run needs a copy.</summary>
    private static void Merge(Span<TermHit> both, ReadOnlySpan<TermHit> second)
    {
        var left = both.Length - second.Length - 1;
        var right = second.Length - 1;
        while (right >= 0)
        {
            if (left >= 0 && both[left].Number > second[right].Number)
            {
                both[left + right + 1] = both[left];
                left--;
            }
            else
            {
                both[left + right + 1] = second[right];
                right--;
            }
        }
    }

    /// <summary>Each term has added an ascending run. The hits of one document keep the order of their terms.</summary>
    private void Sort(Span<TermHit> hits)
    {
        while (EndOfRun(hits, 0) < hits.Length)
        {
            index.Budget.Fit(Bytes + ((long)HitBytes * hits.Length));
            index.Budget.Spend(hits.Length / 8);
            for (var start = 0; start < hits.Length;)
            {
                var middle = EndOfRun(hits, start);
                var end = EndOfRun(hits, middle);
                Merge(hits[start..end], hits[middle..end].ToArray());
                start = end;
            }
        }
    }

    private void JoinByDocument(List<TermHit> list, bool addsUp)
    {
        var hits = CollectionsMarshal.AsSpan(list);
        Sort(hits);
        var count = 0;
        foreach (var hit in hits)
        {
            if (count == 0 || hits[count - 1].Number != hit.Number)
            {
                hits[count++] = hit;
            }
            else if (addsUp)
            {
                var first = hits[count - 1];
                var frequency = uint.CreateSaturating((long)first.Frequency + hit.Frequency);
                hits[count - 1] = first with { Frequency = frequency, IsInScope = first.IsInScope || hit.IsInScope };
            }
        }

        CollectionsMarshal.SetCount(list, count);
    }

    private void Reserve<T>(List<T> list, int further, int elementBytes)
    {
        if (list.Capacity - list.Count < further)
        {
            index.Budget.Fit(Bytes + (elementBytes * Math.Max(2L * list.Capacity, (long)list.Count + further)));
            _ = list.EnsureCapacity(list.Count + further);
        }
    }
}
