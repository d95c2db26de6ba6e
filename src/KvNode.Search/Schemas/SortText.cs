using System.Buffers;
using System.Text;

namespace KvNode.Search.Schemas;

/// <summary>The form in which a sortable text sorts. Redis folds its case, which goes beyond the lower case: ß sorts as ss.</summary>
internal static class SortText
{
    public static byte[] Of(ReadOnlySpan<byte> text)
    {
        var lower = Tokenizer.Of(text, unescapes: false);
        if (Ascii.IsValid(lower))
        {
            return lower;
        }

        var folded = new List<byte>(lower.Length);
        ReadOnlySpan<byte> rest = LateCase.Lower(lower);
        while (!rest.IsEmpty)
        {
            var isLetter = Rune.DecodeFromUtf8(rest, out var letter, out var length) == OperationStatus.Done;
            var spelled = isLetter ? Spell(letter.Value) : default;
            folded.AddRange(spelled.IsEmpty ? rest[..length] : spelled);
            rest = rest[length..];
        }

        return [.. folded];
    }

    /// <returns>Empty: the letter stays.</returns>
    private static ReadOnlySpan<byte> Spell(int point) => point switch
    {
        'ß' => "ss"u8,
        'ſ' => "s"u8,
        'İ' => "i\u0307"u8,
        'ŉ' => "\u02BCn"u8,
        'ǰ' => "j\u030C"u8,
        'ς' => "σ"u8,
        'ϐ' => "β"u8,
        'ϑ' => "θ"u8,
        'ϕ' => "φ"u8,
        'ϖ' => "π"u8,
        'ϰ' => "κ"u8,
        'ϱ' => "ρ"u8,
        'ϵ' => "ε"u8,
        'ΐ' => "ι\u0308\u0301"u8,
        'ΰ' => "υ\u0308\u0301"u8,
        'և' => "եւ"u8,
        'ﬀ' => "ff"u8,
        'ﬁ' => "fi"u8,
        'ﬂ' => "fl"u8,
        'ﬃ' => "ffi"u8,
        'ﬄ' => "ffl"u8,
        'ﬅ' or 'ﬆ' => "st"u8,

        // The signs for micro, ohm, kelvin and angstrom look like letters.
        0x00B5 => "\u03BC"u8,
        0x2126 => "\u03C9"u8,
        0x212A => "k"u8,
        0x212B => "\u00E5"u8,
        _ => default,
    };
}
