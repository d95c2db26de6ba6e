using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Search.Records;
using KvNode.Search.Records.Texts;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Gathers the postings of a <see cref="PostingRange"/>, term by term. After <see cref="End"/> each list is ascending, and has a document once.</summary>
/// <param name="areScored">Otherwise it keeps only the numbers.</param>
internal sealed class TermHits(IndexView index, PostingRange range, bool areScored)
{
    private const int OverheadBytes = 320;
    private const int StemTerm = 0;

    // Of the present term. The list is null for a form that counts only as the stem.
    private List<TermHit>? _target;
    private bool _isForm;
    private bool _needsStemmedField;

    // The postings of one term come in order, and have each document once.
    private int _terms;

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
        + (TermHit.Bytes * ((long)OfWord.Capacity + OfForms.Capacity + OfBareStem.Capacity));

    /// <param name="name">Of its postings, without a number.</param>
    /// <param name="expected">So many of them may follow; 0: that is unknown.</param>
    public void BeginTerm(ReadOnlySpan<byte> name, int expected = 0)
    {
        _terms++;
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
            Reserve(_target, expected, TermHit.Bytes);
        }

        if (_isForm)
        {
            Reserve(OfForms, expected, TermHit.Bytes);
        }
    }

    /// <summary>Gives the count of the present term, where not all of its postings were added.</summary>
    public void EndTerm(long documents) => Documents[^1] = documents;

    /// <returns>The posting makes its document match.</returns>
    public bool Add(long number, ReadOnlySpan<byte> value)
    {
        var posting = range.TextFields is { } scope ? WordPosting.Read(index.Schema, value, scope) : new WordPosting { Frequency = 1, IsInScope = true };
        var isMatch = IsMatch(posting);
        if (isMatch)
        {
            AddMatch(number);
        }

        if (!areScored)
        {
            return isMatch;
        }

        var term = Documents.Count - 1;
        Documents[term]++;
        if (isMatch && _target is not null)
        {
            RoomIn(_target, 1, TermHit.Bytes)[0].Set(number, posting.Frequency, posting.LengthBound, term, isInScope: true);
        }

        if (_isForm && posting.StemFrequency > 0)
        {
            RoomIn(OfForms, 1, TermHit.Bytes)[0].Set(number, posting.StemFrequency, posting.LengthBound, StemTerm, posting.IsStemInScope);
        }

        return isMatch;
    }

    /// <summary>As <see cref="Add"/> for each posting of a word's block. It makes room only once, and keeps its counts in registers.</summary>
    /// <param name="first">The first number of the block's segment.</param>
    public void AddBlock(long first, ReadOnlySpan<byte> block)
    {
        var numbers = RoomIn(Numbers, SegmentMarks.Documents, sizeof(long));
        var ofTerm = areScored ? RoomIn(_target, SegmentMarks.Documents, TermHit.Bytes) : default;
        var ofForms = areScored && _isForm ? RoomIn(OfForms, SegmentMarks.Documents, TermHit.Bytes) : default;
        var schema = index.Schema;
        ReadOnlySpan<Field> scope = range.TextFields;
        var term = Documents.Count - 1;
        var (all, matches, forms) = (0, 0, 0);
        for (var postings = new Packed(block); postings.HasMore; all++)
        {
            var number = first + postings.Byte();
            var posting = WordPosting.Read(schema, postings.String(), scope);
            if (IsMatch(posting))
            {
                if (!ofTerm.IsEmpty)
                {
                    ofTerm[matches].Set(number, posting.Frequency, posting.LengthBound, term, isInScope: true);
                }

                numbers[matches++] = number;
            }

            if (!ofForms.IsEmpty && posting.StemFrequency > 0)
            {
                ofForms[forms++].Set(number, posting.StemFrequency, posting.LengthBound, StemTerm, posting.IsStemInScope);
            }
        }

        GiveBack(Numbers, numbers, matches);
        GiveBack(_target, ofTerm, matches);
        GiveBack(OfForms, ofForms, forms);
        Documents[term] += areScored ? all : 0;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void AddMatch(long number)
    {
        Reserve(Numbers, 1, sizeof(long));
        Numbers.Add(number);
    }

    /// <param name="stemDocuments">Null: all postings of the forms were added.</param>
    public TermHits End(long? stemDocuments = null)
    {
        if (_terms != 1)
        {
            _ = Clause.SortDistinct(Numbers);
            JoinByDocument(OfWord, addsUp: false);
            JoinByDocument(OfForms, addsUp: true);
        }

        Documents[StemTerm] = stemDocuments ?? OfForms.Count;
        _ = OfForms.RemoveAll(static hit => !hit.IsInScope);
        return this;
    }

    /// <summary>Shortens a list by the part of its <see cref="RoomIn"/> that was not used.</summary>
    private static void GiveBack<T>(List<T>? list, Span<T> room, int used)
    {
        if (!room.IsEmpty)
        {
            CollectionsMarshal.SetCount(list!, list!.Count - room.Length + used);
        }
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

    private bool IsMatch(in WordPosting posting) => _needsStemmedField ? posting.IsStemInScope : posting.IsInScope;

    /// <summary>Each term has added an ascending run. The hits of one document keep the order of their terms.</summary>
    private void Sort(Span<TermHit> hits)
    {
        while (EndOfRun(hits, 0) < hits.Length)
        {
            index.Budget.Fit(Bytes + ((long)TermHit.Bytes * hits.Length));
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
                hits[count - 1].Add(hit);
            }
        }

        CollectionsMarshal.SetCount(list, count);
    }

    /// <summary>Lengthens a list by so many elements.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<T> RoomIn<T>(List<T>? list, int count, int elementBytes)
    {
        if (list is null)
        {
            return default;
        }

        Reserve(list, count, elementBytes);
        CollectionsMarshal.SetCount(list, list.Count + count);
        return CollectionsMarshal.AsSpan(list)[^count..];
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Reserve<T>(List<T> list, int further, int elementBytes)
    {
        if (list.Capacity - list.Count < further)
        {
            Grow(list, further, elementBytes);
        }
    }

    private void Grow<T>(List<T> list, int further, int elementBytes)
    {
        index.Budget.Fit(Bytes + (elementBytes * Math.Max(2L * list.Capacity, (long)list.Count + further)));
        _ = list.EnsureCapacity(list.Count + further);
    }
}
