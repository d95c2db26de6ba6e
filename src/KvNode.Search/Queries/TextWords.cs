using KvNode.Search.Records;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Walks the words of a text, stop words too.</summary>
internal ref struct TextWords(ReadOnlySpan<byte> text, QueryBudget budget)
{
    private readonly ReadOnlySpan<byte> _text = text;
    private readonly List<byte> _name = [];

    public int Start { get; private set; }

    public int End { get; private set; }

    /// <summary>The name of its posting, without a document's number.</summary>
    public readonly ReadOnlySpan<byte> Name => _name.AsSpan();

    public readonly ReadOnlySpan<byte> Term => Name[1..^1];

    public bool MoveNext()
    {
        var rest = _text[End..];
        var isThere = Tokenizer.TryTakeWord(ref rest, out var word);
        budget.Spend(1 + ((_text.Length - rest.Length - End) / 8));
        (Start, End) = (_text.Length - rest.Length - word.Length, _text.Length - rest.Length);
        _name.Clear();
        _name.Add(Items.Word);
        Tokenizer.Normalize(word, _name, unescapes: true);
        _name.Add(0);
        return isThere;
    }

    /// <returns>The position of the first of a query's words that stands for this one; -1: none does.</returns>
    public readonly int IndexIn(PostingRange[] words, IndexView index, Field field)
    {
        for (var i = 0; i < words.Length; i++)
        {
            if (words[i].Matches(index, field, this))
            {
                return i;
            }
        }

        return -1;
    }
}
