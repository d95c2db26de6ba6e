using System.Text;

namespace KvNode.Search.Schemas;

internal enum CharacterKind
{
    Separator,
    Letter,

    /// <summary>Of a script whose words need no blank between them.</summary>
    Paired,

    /// <summary>It counts as not written: a soft hyphen, a joiner, an optional vowel sign.</summary>
    Ignored,
}

/// <summary>The code points as an index sees them whose language is not English. PERSISTED, so no table of the runtime has a say.</summary>
internal static class Characters
{
    private const int FullWidthDistance = 0xFEE0;
    private const int HalfWidthFirst = 0xFF66;
    private const string Katakana = "ヲァィゥェォャュョッーアイウエオカキクケコサシスセソタチツテトナニヌネノハヒフヘホマミムメモヤユヨラリルレロワン\u3099\u309A";

    // The syllables of Hangul are ordered by their first consonant, their vowel and their last consonant.
    private const int HangulFirst = 0xAC00;
    private const int HangulVowels = 21;
    private const int HangulEnds = 28;

    // Greek capitals have no accents, Russian mostly leaves out the dots, and Romanian has two encodings of its comma.
    private const string Variants = "ςάέήίϊΐόύϋΰώёșț";
    private const string Standards = "σαεηιιιουυυωеşţ";

    /// <param name="point">After <see cref="Fold"/>.</param>
    public static CharacterKind KindOf(int point) => point switch
    {
        < 0x80 => Tokenizer.IsLetter(point) ? CharacterKind.Letter : CharacterKind.Separator,
        0xAD or (>= 0x200C and <= 0x200F) or 0x2060 or 0xFEFF => CharacterKind.Ignored,

        // Variation selectors; Armenian marks of tone; Arabic lengthening and vowels.
        (>= 0xFE00 and <= 0xFE0F) or (>= 0xE0100 and <= 0xE01EF) or 0x55B or 0x55C or 0x55E or 0x640 or (>= 0x64B and <= 0x652) => CharacterKind.Ignored,
        'ª' or 'µ' or 'º' or '¹' or '²' or '³' or '¼' or '½' or '¾' => CharacterKind.Letter,

        // Han; kana and Bopomofo; Hangul; Thai; emoji.
        (>= 0x3005 and <= 0x3007) or (>= 0x3400 and <= 0x9FFF) or (>= 0xF900 and <= 0xFAFF) or (>= 0x20000 and <= 0x3FFFF) => CharacterKind.Paired,
        >= 0x3041 and <= 0x31FF and not (0x30A0 or 0x30FB) => CharacterKind.Paired,
        (>= 0x1100 and <= 0x11FF) or (>= HangulFirst and <= 0xD7FF) => CharacterKind.Paired,
        >= 0xE01 and <= 0xE4E and not 0xE3F => CharacterKind.Paired,
        (>= 0x2600 and <= 0x27BF) or (>= 0x1F000 and <= 0x1FAFF) => CharacterKind.Paired,

        // The punctuation of Latin, Greek, Armenian, Arabic, Devanagari and Thai; general punctuation and symbols; that of East Asia.
        < 0xC0 or '×' or '÷' or 0x2BC or 0x37E or 0x387 or 0x55D or 0x589 or 0x58A or 0x60C or 0x61B or 0x61F or 0x6D4 or 0x964 or 0x965 or 0xE3F => CharacterKind.Separator,
        (>= 0x2000 and <= 0x206F) or (>= 0x20A0 and <= 0x20CF) or '™' or (>= 0x2190 and <= 0x2BFF) or (>= 0x2E00 and <= 0x2E7F) => CharacterKind.Separator,
        (>= 0x3000 and <= 0x30FB) or (>= 0xFE10 and <= 0xFE6F) or (>= 0xFF5F and <= 0xFF65) or (>= 0xFFE0 and <= 0xFFEF) => CharacterKind.Separator,
        _ => CharacterKind.Letter,
    };

    public static bool BeginsPaired(ReadOnlySpan<byte> term)
    {
        _ = Rune.DecodeFromUtf8(term, out var first, out _);
        return KindOf(first.Value) == CharacterKind.Paired;
    }

    /// <summary>In lower case and in its usual width.</summary>
    public static int Fold(int point, Language language) => point switch
    {
        'I' when language.HasDotlessI => 'ı',
        'İ' => 'i',
        >= 0xFF01 and <= 0xFF5E => Fold(point - FullWidthDistance, language),
        >= HalfWidthFirst and <= 0xFF9F => Katakana[point - HalfWidthFirst],
        _ => LowerCase.Of(point),
    };

    /// <summary>Joins a folded letter and the mark behind it, if one code point stands for both.</summary>
    public static bool TryCompose(ref int letter, int mark)
    {
        if (letter is >= 0x1100 and <= 0x1112 && mark is >= 0x1161 and <= 0x1175)
        {
            letter = HangulFirst + ((((letter - 0x1100) * HangulVowels) + mark - 0x1161) * HangulEnds);
            return true;
        }

        if (letter is >= HangulFirst and <= 0xD7A3 && mark is >= 0x11A8 and <= 0x11C2 && (letter - HangulFirst) % HangulEnds == 0)
        {
            letter += mark - 0x11A7;
            return true;
        }

        var (bare, marked) = LettersWith(mark);
        return TryReplace(ref letter, bare, marked);
    }

    /// <summary>Writes a folded and composed code point in the one spelling that the index has.</summary>
    public static void Write(int point, List<byte> target)
    {
        var spelled = point switch
        {
            'ß' => "ss"u8,
            'œ' => "oe"u8,
            'ĳ' => "ij"u8,
            'ﬀ' => "ff"u8,
            'ﬁ' => "fi"u8,
            'ﬂ' => "fl"u8,
            'ﬃ' => "ffi"u8,
            'ﬄ' => "ffl"u8,
            _ => default,
        };
        if (!spelled.IsEmpty)
        {
            target.AddRange(spelled);
            return;
        }

        _ = TryReplace(ref point, Variants, Standards);
        Span<byte> bytes = stackalloc byte[4];
        target.AddRange(bytes[..new Rune(point).EncodeToUtf8(bytes)]);
    }

    private static bool TryReplace(ref int point, ReadOnlySpan<char> sources, ReadOnlySpan<char> targets)
    {
        var at = point is >= 0 and <= char.MaxValue ? sources.IndexOf((char)point) : -1;
        if (at >= 0)
        {
            point = targets[at];
        }

        return at >= 0;
    }

    private static (string Bare, string Marked) LettersWith(int mark) => mark switch
    {
        0x0300 => ("aeiouеиâăêôơưy", "àèìòùѐѝầằềồờừỳ"),
        0x0301 => ("aeiouyclnrszϊαεηιϋουωгкâăêôơư", "áéíóúýćĺńŕśźΐάέήίΰόύώѓќấắếốớứ"),
        0x0302 => ("aeioucghjswyạẹọı", "âêîôûĉĝĥĵŝŵŷậệộî"),
        0x0303 => ("anoiuâăeêôơưy", "ãñõĩũẫẵẽễỗỡữỹ"),
        0x0304 => ("aeiou", "āēīōū"),
        0x0306 => ("aegiouиуạ", "ăĕğĭŏŭйўặ"),
        0x0307 => ("cegziı", "ċėġżii"),
        0x0308 => ("aeiouyιυеі", "äëïöüÿϊϋёї"),
        0x0309 => ("aâăeêioôơuưy", "ảẩẳẻểỉỏổởủửỷ"),
        0x030A => ("au", "åů"),
        0x030B => ("ou", "őű"),
        0x030C => ("cdelnrstz", "čďěľňřšťž"),
        0x031B => ("ou", "ơư"),
        0x0323 => ("aeioơuưy", "ạẹịọợụựỵ"),
        0x0326 => ("st", "șț"),
        0x0327 => ("cgklnrst", "çģķļņŗşţ"),
        0x0328 => ("aeiu", "ąęįų"),
        0x3099 => ("かきくけこさしすせそたちつてとはひふへほうゝカキクケコサシスセソタチツテトハヒフヘホウワヰヱヲヽ", "がぎぐげござじずぜぞだぢづでどばびぶべぼゔゞガギグゲゴザジズゼゾダヂヅデドバビブベボヴヷヸヹヺヾ"),
        0x309A => ("はひふへほハヒフヘホ", "ぱぴぷぺぽパピプペポ"),
        _ => ("", ""),
    };
}
