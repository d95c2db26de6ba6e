using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Walks the words of a text, stop words too, and finds those of a query among them.</summary>
internal ref struct TextWords(ReadOnlySpan<byte> text, IndexView index)
{
    private readonly List<byte> _name = [];
    private WordReader _reader = new(text, index.Schema.Language);

    // Of the occurrence that reaches farthest so far.
    private int _foundEnd;
    private int _foundIndex;

    public readonly int Start => _reader.Start;

    public readonly int End => _reader.End;

    /// <summary>The name of its posting, without a document's number.</summary>
    public readonly ReadOnlySpan<byte> Name => _name.AsSpan();

    public readonly ReadOnlySpan<byte> Term => Name[1..^1];

    /// <summary>The parts of a clause that a text may have, at any depth: words and paired phrases.</summary>
    public static Clause[] SoughtBy(Clause clause) => clause is PairedPhrase or PostingRange { TextFields: not null } ? [clause] : [.. clause.Ranked.SelectMany(SoughtBy)];

    public bool MoveNext()
    {
        var before = End;
        _name.Clear();
        _name.Add(Items.Word);
        var isThere = _reader.TryRead(_name);
        _name.Add(0);
        index.Budget.Spend(1 + ((End - before) / 8));
        return isThere;
    }

    /// <summary>Another walk, which begins behind this word.</summary>
    public readonly TextWords Following() => new(default, index) { _reader = _reader };

    /// <summary>The caller asks it for each word in turn.</summary>
    /// <returns>The position of the sought part to whose occurrence this word belongs; -1: there is none.</returns>
    public int IndexIn(Clause[] sought, Field field)
    {
        var end = EndOfAny(sought, field, out var found);
        if (end > _foundEnd)
        {
            _foundEnd = end;
            _foundIndex = found;
        }

        return Start < _foundEnd ? _foundIndex : -1;
    }

    /// <param name="found">Its position among the sought parts.</param>
    /// <returns>The offset behind the longest occurrence that begins with this word; 0: there is none.</returns>
    public readonly int EndOfAny(Clause[] sought, Field field, out int found)
    {
        var longest = 0;
        found = -1;
        for (var i = 0; i < sought.Length; i++)
        {
            var end = sought[i] switch
            {
                PairedPhrase phrase => phrase.EndAt(index, field, this),
                PostingRange word when longest == 0 && word.Matches(index, field, this) => End,
                _ => 0,
            };
            if (end > longest)
            {
                longest = end;
                found = i;
            }
        }

        return longest;
    }
}
