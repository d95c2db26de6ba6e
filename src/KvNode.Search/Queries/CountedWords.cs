using KvNode.Search.Records;

namespace KvNode.Search.Queries;

/// <summary>The words of an index that one word of a query stands for, as the statistics list them.</summary>
internal sealed class CountedWords
{
    private readonly IndexView _index;
    private readonly PostingRange _range;
    private readonly List<CountedTerm> _words = [];
    private readonly long _stemDocuments;

    public CountedWords(IndexView index, PostingRange range, byte[] word)
    {
        _index = index;
        _range = range;
        if (range.Forms is { } forms)
        {
            _stemDocuments = index.Statistics.AddForms(forms.Stem, _words);
            Add(forms.Stem);
        }

        Add(word);
        _ = _words.RemoveAll(static known => known.Documents == 0);
        Postings = _words.Sum(static known => known.Documents);
    }

    public long Postings { get; }

    /// <summary>Walks the postings of each word, or looks up those of the candidates, whichever costs less.</summary>
    /// <param name="candidates">Null: all documents.</param>
    public TermHits Read(List<long>? candidates)
    {
        var hits = new TermHits(_index, _range, _range.IsScored);
        foreach (var word in _words)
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

        return hits.End(_stemDocuments);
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
