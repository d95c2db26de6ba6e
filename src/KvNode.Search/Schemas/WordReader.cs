using System.Buffers;
using System.Text;

namespace KvNode.Search.Schemas;

/// <summary>Reads the terms of a text by the rules of its index's language, stop words too. PERSISTED.</summary>
/// <remarks>English has the words of <see cref="Tokenizer"/>. In the other languages each <see cref="CharacterKind.Paired"/> character is one word. Its term
/// also has the next character, if that is paired too: 学法律 has 学法, 法律 and 律. So the terms that begin with a character are all its occurrences.</remarks>
internal ref struct WordReader(ReadOnlySpan<byte> text, Language language)
{
    private readonly ReadOnlySpan<byte> _text = text;

    /// <summary>Of the last word in the text.</summary>
    public int Start { get; private set; }

    /// <inheritdoc cref="Start"/>
    public int End { get; private set; }

    /// <summary>The paired characters in the last term: 0, 1 or 2.</summary>
    public int PairedCount { get; private set; }

    /// <summary>Spells a pattern or a stop word as terms are spelled, and keeps its punctuation and backslashes.</summary>
    public static byte[] Fold(ReadOnlySpan<byte> text, Language language)
    {
        if (!language.SplitsBeyondAscii)
        {
            return Tokenizer.Of(text, unescapes: false);
        }

        var reader = new WordReader(text, language);
        var folded = new List<byte>(text.Length);
        for (var at = 0; at < text.Length;)
        {
            var character = reader.ComposedAt(at);
            character.WriteTo(folded);
            at = character.End;
        }

        return Tokenizer.Of([.. folded], unescapes: false, keepsCase: true);
    }

    /// <summary>Appends the next term, which has no byte 00.</summary>
    /// <returns>False at the end of the text.</returns>
    public bool TryRead(List<byte> target)
    {
        if (!language.SplitsBeyondAscii)
        {
            return TryReadEnglish(target);
        }

        Character character;
        do
        {
            Start = End;
            if (Start == _text.Length)
            {
                return false;
            }

            character = UnescapedAt(Start);
            End = character.End;
        }
        while (character.Kind is CharacterKind.Separator or CharacterKind.Ignored);

        character.WriteTo(target);
        var next = UnescapedAt(End);
        if (character.Kind == CharacterKind.Paired)
        {
            PairedCount = 1;
            if (next.Kind == CharacterKind.Paired)
            {
                next.WriteTo(target);
                PairedCount = 2;
            }

            return true;
        }

        PairedCount = 0;
        while (next.Kind == CharacterKind.Letter)
        {
            next.WriteTo(target);
            End = next.End;
            next = UnescapedAt(End);
        }

        return true;
    }

    private bool TryReadEnglish(List<byte> target)
    {
        var rest = _text[End..];
        var isThere = Tokenizer.TryTakeWord(ref rest, out var word);
        End = _text.Length - rest.Length;
        Start = End - word.Length;
        Tokenizer.Normalize(word, target, unescapes: true);
        return isThere;
    }

    /// <summary>A backslash makes ASCII punctuation a letter. An apostrophe splits all the same, because clients escape the one in <c>l'homme</c>.</summary>
    private readonly Character UnescapedAt(int at)
    {
        if (at == _text.Length)
        {
            return new Character(' ', CharacterKind.Separator, at);
        }

        if (_text[at] != '\\' || at + 1 == _text.Length)
        {
            return ComposedAt(at);
        }

        var escaped = ComposedAt(at + 1);
        return (char)_text[at + 1] is >= ' ' and <= '~' and not '\'' ? escaped with { Kind = CharacterKind.Letter } : escaped;
    }

    /// <summary>It takes the marks and the ignored characters behind it along.</summary>
    private readonly Character ComposedAt(int at)
    {
        var (point, kind, end) = FoldedAt(at);
        while (end < _text.Length && _text[end] > sbyte.MaxValue)
        {
            var next = FoldedAt(end);
            if (next.Kind != CharacterKind.Ignored && !Characters.TryCompose(ref point, next.Point))
            {
                break;
            }

            end = next.End;
        }

        return new Character(point, kind, end);
    }

    private readonly Character FoldedAt(int at)
    {
        if (Rune.DecodeFromUtf8(_text[at..], out var rune, out var length) != OperationStatus.Done)
        {
            return new Character((sbyte)_text[at], CharacterKind.Letter, at + 1);
        }

        var point = Characters.Fold(rune.Value, language);
        var kind = point == '·' && language.HasMiddleDot ? CharacterKind.Letter : Characters.KindOf(point);
        return new Character(point, kind, at + length);
    }

    /// <param name="Point">Negative: a byte that is no UTF-8, which stays as it is.</param>
    private readonly record struct Character(int Point, CharacterKind Kind, int End)
    {
        public void WriteTo(List<byte> target)
        {
            if (Point <= sbyte.MaxValue)
            {
                target.Add((byte)Point);
            }
            else
            {
                Characters.Write(Point, target);
            }
        }
    }
}
