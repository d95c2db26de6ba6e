using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Words that follow each other in one value. The postings give the documents that have all of them.</summary>
internal sealed class Phrase(Field[] fields, List<byte[]> words) : Clause
{
    private readonly Intersection _all = new([.. words.Select(word => PostingRange.OfWord(fields, TermPattern.InAnyCase(word, TermPattern.Exact)))]);
    private readonly byte[] _joined = [0, .. words.SelectMany(static word => LateCase.Lower(word).Append((byte)0))];
    private readonly bool _hasLateCase = words.Exists(static word => LateCase.IsIn(word));
    private readonly Field[] _indexed = Array.FindAll(fields, static field => field.IsIndexed);
    private readonly PhraseCheck _check = new(fields, words);
    private readonly List<byte> _text = [];

    public override IReadOnlyList<Clause> Ranked => [_all];

    public override List<long>? Select(IndexView index, long until) => _all.Select(index, until) is { } found ? Check(index, found) : null;

    public override List<long> Narrow(IndexView index, List<long> candidates) => Check(index, _all.Narrow(index, candidates));

    /// <summary>The stored hashes are those of the words as written, so only the text can show a phrase with <see cref="LateCase"/>.</summary>
    private List<long> Check(IndexView index, List<long> numbers) => _hasLateCase
        ? SortDistinct([.. index.Ahead.Documents(numbers).Where(number => IsIn(index, number))])
        : _check.Narrow(index, numbers, number => IsIn(index, number));

    private bool IsIn(IndexView index, long number)
    {
        _text.Clear();
        index.ReadTexts(number, _indexed, (_, value) => Add(index, value));
        index.Budget.Spend((long)_text.Count * (1 + (_joined.Length / 256)) / 8);
        ReadOnlySpan<byte> text = _hasLateCase ? LateCase.Lower(_text.AsSpan()) : _text.AsSpan();
        return text.IndexOf(_joined) >= 0;
    }

    /// <summary>A 00 stands between two words, and two between two values.</summary>
    private void Add(IndexView index, ReadOnlySpan<byte> value)
    {
        _text.Add(0);
        var reader = new WordReader(value, index.Schema.Language);
        for (var at = _text.Count; reader.TryRead(_text); at = _text.Count)
        {
            if (index.Schema.IsStopWord(_text.AsSpan()[at..]))
            {
                _text.RemoveRange(at, _text.Count - at);
            }
            else
            {
                _text.Add(0);
            }
        }
    }
}
