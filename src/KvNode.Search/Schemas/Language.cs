using System.Text;
using System.Text.Unicode;
using Lucene.Net.Tartarus.Snowball.Ext;

namespace KvNode.Search.Schemas;

/// <summary>The LANGUAGE of an index or a query. Its stems are PERSISTED. Immutable; any thread.</summary>
internal sealed class Language
{
    // It bounds the time of a stemmer. Letters of other alphabets have two or three bytes.
    private const int EnglishBytesMax = 64;
    private const int StemmedBytesMax = 96;

    private readonly Stemmer _stemmer;

    private Language(string name, Stemmer stemmer)
    {
        Name = name;
        _stemmer = stemmer;
    }

    /// <summary>Also the language of an index that names none.</summary>
    public static Language English { get; } = new("english", Stemmers.Snowball<EnglishStemmer>);

    public static Language[] All { get; } =
    [
        English,
        new("arabic", Stemmers.Arabic),
        new("armenian", Stemmers.Snowball<ArmenianStemmer>),
        new("basque", Stemmers.Snowball<BasqueStemmer>),
        new("catalan", Stemmers.Snowball<CatalanStemmer>) { HasMiddleDot = true, Elided = "d l m n s t".Split(' ') },
        new("danish", Stemmers.Snowball<DanishStemmer>),
        new("dutch", Stemmers.Snowball<DutchStemmer>),
        new("finnish", Stemmers.Snowball<Stemmers.Finnish>),
        new("french", Stemmers.Snowball<FrenchStemmer>) { Elided = "c d j l m n s t qu jusqu lorsqu puisqu quoiqu".Split(' ') },
        new("german", Stemmers.German),
        new("greek", Stemmers.Greek),
        new("hindi", Stemmers.Hindi),
        new("hungarian", Stemmers.Hungarian),
        new("indonesian", Stemmers.Indonesian),
        new("irish", Stemmers.Snowball<IrishStemmer>) { Elided = "b d m".Split(' ') },
        new("italian", Stemmers.Snowball<ItalianStemmer>) { Elided = "c d l m s t v all coll dall dell gl nell quell quest sull un".Split(' ') },
        new("malay", Stemmers.Indonesian),
        new("norwegian", Stemmers.Snowball<NorwegianStemmer>),
        new("portuguese", Stemmers.Portuguese),
        new("romanian", Stemmers.Snowball<RomanianStemmer>),
        new("russian", Stemmers.Snowball<RussianStemmer>),
        new("spanish", Stemmers.Snowball<SpanishStemmer>),
        new("swedish", Stemmers.Snowball<SwedishStemmer>),
        new("turkish", Stemmers.Snowball<TurkishStemmer>) { HasDotlessI = true },

        // Words in Latin letters among theirs are mostly English.
        new("chinese", Stemmers.Snowball<EnglishStemmer>),
        new("japanese", Stemmers.Snowball<EnglishStemmer>),
        new("korean", Stemmers.Snowball<EnglishStemmer>),
        new("thai", Stemmers.Snowball<EnglishStemmer>),
    ];

    /// <summary>In lower case.</summary>
    public string Name { get; }

    /// <summary>See <see cref="WordReader"/>. English keeps the words of Redis and of release 1.2.0.</summary>
    public bool SplitsBeyondAscii => this != English;

    /// <summary>The lower case of I is ı.</summary>
    public bool HasDotlessI { get; private init; }

    /// <summary>The dot in l·l is a letter.</summary>
    public bool HasMiddleDot { get; private init; }

    /// <summary>A query leaves out these articles and pronouns before an apostrophe.</summary>
    public string[] Elided { get; private init; } = [];

    /// <summary>Takes the word behind LANGUAGE.</summary>
    public static Language Read(SearchArgs args)
    {
        var name = args.Next();
        var language = Array.Find(All, known => Ascii.EqualsIgnoreCase(known.Name, name)) ?? throw SearchException.Lacks($"the language {name}");
        if (language != English)
        {
            args.RequireSearchOptions($"the language {name}");
        }

        return language;
    }

    /// <summary>The term has one or two characters of a script without blanks.</summary>
    public bool IsPaired(ReadOnlySpan<byte> term) => SplitsBeyondAscii && Characters.BeginsPaired(term);

    /// <summary>Takes any bytes. A word that is very long, is no UTF-8, or would lose all its letters is its own stem.</summary>
    /// <param name="word">As the index has it.</param>
    public byte[] StemOf(ReadOnlySpan<byte> word)
    {
        var bytesMax = this == English ? EnglishBytesMax : StemmedBytesMax;
        if (word.IsEmpty || word.Length > bytesMax || !Utf8.IsValid(word) || IsPaired(word))
        {
            return word.ToArray();
        }

        return Stemmers.Run(_stemmer, word);
    }
}
