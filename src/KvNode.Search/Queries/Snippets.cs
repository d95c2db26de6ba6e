using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>HIGHLIGHT and SUMMARIZE: puts tags around the query's words in a text field, and cuts it to the fragments that have most of them.</summary>
internal sealed class Snippets(Query query)
{
    private readonly IndexView _index = query.Index;
    private readonly Dictionary<Field, Tags> _tags = [];
    private readonly Dictionary<Field, Summary> _summaries = [];
    private readonly List<Word> _words = [];
    private readonly List<byte> _output = [];
    private Clause[]? _wanted;

    /// <summary><c>[FIELDS count field…] [TAGS open close]</c></summary>
    public void ReadHighlight(SearchArgs args)
    {
        var fields = ReadFields(args);
        var tags = args.Take("TAGS") ? new Tags(args.Bytes(), args.Bytes()) : new Tags([.. "<b>"u8], [.. "</b>"u8]);
        Array.ForEach(fields, field => _tags[field] = tags);
    }

    /// <summary><c>[FIELDS count field…] [FRAGS count] [LEN words] [SEPARATOR text]</c></summary>
    public void ReadSummarize(SearchArgs args)
    {
        var fields = ReadFields(args);
        var summary = new Summary(Fragments: 3, Words: 20, [.. "... "u8]);
        while (Array.Find(["FRAGS", "LEN", "SEPARATOR"], args.Take) is { } option)
        {
            summary = option switch
            {
                "FRAGS" => summary with { Fragments = (int)args.Integer(1, SearchLimits.ResultsMax) },
                "LEN" => summary with { Words = (int)args.Integer(1, SearchLimits.ResultsMax) },
                _ => summary with { Separator = args.Bytes() },
            };
        }

        Array.ForEach(fields, field => _summaries[field] = summary);
    }

    /// <param name="source">The field of the hash, or the path, that has the value.</param>
    public Value Of(byte[] source, Value value)
    {
        _index.Budget.Spend(1 + (_index.Fields.Length / SearchLimits.LookupSteps));
        var field = Array.Find(_index.Fields, known => known.Source.SequenceEqual(source) && (_tags.ContainsKey(known) || _summaries.ContainsKey(known)));
        if (field is null || value.Text is not { } text)
        {
            return value;
        }

        _words.Clear();
        _output.Clear();
        _wanted ??= query.Sought;
        for (var word = new TextWords(text, _index); word.MoveNext();)
        {
            _index.Budget.Add(_words, new Word(word.Start, word.End, field.IsIndexed ? word.IndexIn(_wanted, field) : -1));
        }

        var tags = _tags.GetValueOrDefault(field);
        if (_summaries.TryGetValue(field, out var summary))
        {
            WriteSummary(text, summary, tags);
        }
        else
        {
            Write(text, 0, _words.Count, tags, isOneLine: false);
        }

        return new Value(Text: [.. _output]);
    }

    /// <summary>Fields of other kinds have no words, and stay as they are.</summary>
    private Field[] ReadFields(SearchArgs args)
    {
        Field[] named = [];
        if (args.Take("FIELDS"))
        {
            named = Array.ConvertAll(args.Counted().Rest(), name => FieldOf(name.ToText()));
        }

        _index.Budget.Spend(_index.Fields.Length);
        return Array.FindAll(named.Length > 0 ? named : _index.Fields, static field => field.Kind == FieldKind.Text);
    }

    private Field FieldOf(string name) => _index.Find(name) ?? throw new SearchException($"Property `{SearchException.Show(name)}` is not in schema");

    private void WriteSummary(byte[] text, Summary summary, Tags? tags)
    {
        var fragments = FindFragments(summary);
        if (fragments.Count == 0)
        {
            var count = Math.Min(_words.Count, (long)summary.Fragments * summary.Words);
            Write(text, 0, (int)count, tags, isOneLine: true);
        }

        foreach (var (first, end) in fragments)
        {
            Write(text, first, end, tags, isOneLine: true);
            Add(summary.Separator);
        }
    }

    private int FindHit(int start) => _words.FindIndex(start, static word => word.Wanted >= 0);

    /// <summary>Ranges of <see cref="_words"/> that do not overlap, in the order of the text.</summary>
    private List<(int First, int End)> FindFragments(Summary summary)
    {
        var all = new List<(int First, int End, int Distinct)>();
        var end = 0;
        for (var hit = FindHit(0); hit >= 0; hit = FindHit(end))
        {
            var first = Math.Max(end, Math.Min(hit - (summary.Words / 2), _words.Count - summary.Words));
            end = Math.Min(first + summary.Words, _words.Count);
            var distinct = _words.Take(first..end).Select(static word => word.Wanted).Distinct().Count(static wanted => wanted >= 0);
            _index.Budget.Add(all, (first, end, distinct));
        }

        return [.. all.OrderByDescending(static range => range.Distinct).Take(summary.Fragments).Select(static range => (range.First, range.End)).Order()];
    }

    /// <summary>Writes a range of <see cref="_words"/>. The first and the last word of the text bring the punctuation beyond them.</summary>
    private void Write(ReadOnlySpan<byte> text, int first, int end, Tags? tags, bool isOneLine)
    {
        var at = first == 0 ? 0 : _words[first].Start;
        for (var i = first; i < end; i++)
        {
            if (_words[i].Wanted < 0)
            {
                continue;
            }

            // Characters without a blank between them share their tags.
            var start = _words[i].Start;
            while (i + 1 < end && _words[i + 1].Wanted >= 0 && _words[i + 1].Start == _words[i].End)
            {
                i++;
            }

            Add(text[at..start], isOneLine);
            at = _words[i].End;
            Add(tags?.Open);
            Add(text[start..at], isOneLine);
            Add(tags?.Close);
        }

        var textEnd = end == _words.Count ? text.Length : _words[end - 1].End;
        Add(text[at..textEnd], isOneLine);
    }

    /// <param name="isOneLine">A run of white space becomes one blank.</param>
    private void Add(ReadOnlySpan<byte> bytes, bool isOneLine = false)
    {
        _index.Budget.Spend(bytes.Length / 8);
        _index.Budget.Fit(3L * (_output.Count + bytes.Length));
        var wasBlank = false;
        foreach (var octet in bytes)
        {
            var isBlank = isOneLine && octet is (byte)' ' or (>= (byte)'\t' and <= (byte)'\r');
            if (!(isBlank && wasBlank))
            {
                _output.Add(isBlank ? (byte)' ' : octet);
            }

            wasBlank = isBlank;
        }
    }

    /// <param name="Wanted">The word of the query that stands for it; -1: none does.</param>
    private readonly record struct Word(int Start, int End, int Wanted);

    private sealed record Tags(byte[] Open, byte[] Close);

    private sealed record Summary(int Fragments, int Words, byte[] Separator);
}
