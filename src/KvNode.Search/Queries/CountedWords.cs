using KvNode.Search.Records;

namespace KvNode.Search.Queries;

/// <summary>The words of an index that one word of a query stands for, as the statistics list them.</summary>
internal sealed class CountedWords
{
    // A lookup costs as much as a walk over so many postings in blocks.
    private const int PostingsPerLookup = 2 * SearchLimits.LookupSteps;

    private readonly IndexView _index;
    private readonly PostingRange _range;
    private readonly List<CountedTerm> _words = [];
    private readonly long _stemDocuments;

    // The first so many words are the forms of the stem.
    private readonly int _formCount;

    public CountedWords(IndexView index, PostingRange range, byte[] word)
    {
        _index = index;
        _range = range;
        if (range.Forms is { } forms)
        {
            _stemDocuments = index.Statistics.AddForms(forms.Stem, _words);
            _formCount = _words.Count;
            Add(forms.Stem);
        }

        Add(word);
        _ = _words.RemoveAll(static known => known.Documents == 0);
        Postings = _words.Sum(static known => known.Documents);
    }

    public long Postings { get; }

    /// <summary>Walks the postings of each word, or looks up those of the candidates, whichever costs less.</summary>
    /// <param name="candidates">Null: all documents.</param>
    public TermHits Read(List<long>? candidates) => Read(_words, candidates, _range.IsScored).End(_stemDocuments);

    /// <summary>Counts the matches without a walk over the most common words.</summary>
    /// <remarks>The statistics count the documents of each word, and those of all forms of a stem together. They do not tell how many documents
    /// have both "shoe" and its form "shoes". So the largest of these counts is the base. Only the other words are walked, and lookups tell which of
    /// their documents the base has already. The same lookups take the dead documents out of the base.</remarks>
    /// <param name="dead">See <see cref="IndexView.FindDead"/>.</param>
    /// <returns>False: no stored count fits the query's fields, or a walk over all words costs less.</returns>
    public bool TryCount(HashSet<long> dead, out long count)
    {
        count = 0;
        var (largest, documents) = FindLargestCount();
        var counted = _words[largest];
        List<CountedTerm> others = [.. _words[..largest.Start], .. _words[largest.End..]];
        var lookups = (others.Sum(static word => word.Documents) + dead.Count) * counted.Count;
        if (lookups * PostingsPerLookup >= documents)
        {
            return false;
        }

        count = documents;
        if (lookups > 0)
        {
            var listed = Read(others, candidates: null, areScored: false).End().Numbers;
            var probed = Clause.SortDistinct([.. listed, .. dead]);
            var hits = new TermHits(_index, _range, areScored: false);
            counted.ForEach(word => LookUp(word, probed, hits));
            count += listed.Count(number => !dead.Contains(number)) - hits.End().Numbers.Count;
        }

        return true;
    }

    /// <summary>Finds the words with the largest stored count of documents that all match. That count is 0 if there are none.</summary>
    private (Range Words, long Documents) FindLargestCount()
    {
        (Range Words, long Documents) largest = (0..0, 0);
        var scope = _range.TextFields!;

        // A count includes all text fields, also one that a backfill has not completed.
        if (scope.Count(static field => field.IsIndexed) < _index.Schema.TextFieldCount)
        {
            return largest;
        }

        // In a field with NOSTEM only the query's own word matches.
        var allWordsMatch = _range.Forms is null || Array.TrueForAll(scope, static field => field.IsStemmed || !field.IsIndexed);
        if (allWordsMatch)
        {
            largest = (0.._formCount, _stemDocuments);
        }

        for (var i = 0; i < _words.Count; i++)
        {
            var word = _words[i];
            if (word.Documents > largest.Documents && (allWordsMatch || word.Name.AsSpan(1..^1).SequenceEqual(_range.Forms!.Word)))
            {
                largest = (i..(i + 1), word.Documents);
            }
        }

        return largest;
    }

    private TermHits Read(List<CountedTerm> words, List<long>? candidates, bool areScored)
    {
        var hits = new TermHits(_index, _range, areScored);
        foreach (var word in words)
        {
            if (candidates is null || word.Documents <= (long)candidates.Count * SearchLimits.LookupSteps)
            {
                Walk(word, hits);
            }
            else
            {
                LookUp(word, candidates, hits);
            }
        }

        return hits;
    }

    private void Add(byte[] word)
    {
        byte[] name = [Items.Word, .. word, 0];
        if (!_words.Exists(known => known.Name.AsSpan().SequenceEqual(name)))
        {
            _words.Add(new CountedTerm(name, _index.Statistics.CountOf(name)));
        }
    }

    private void Walk(CountedTerm word, TermHits hits)
    {
        _index.Budget.Expect(word.Documents);
        new WordWalk(_index, word.Name, hits).Run(word.Documents);
    }

    private void LookUp(CountedTerm word, List<long> candidates, TermHits hits)
    {
        hits.Among = candidates;
        hits.BeginTerm(word.Name);
        foreach (var number in _index.Ahead.Records(word.Name, candidates))
        {
            _ = hits.Add(number, _index.Get(word.Name, number));
        }

        hits.EndTerm(word.Documents);
    }
}
