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
        new("catalan", Stemmers.Snowball<CatalanStemmer>),
        new("danish", Stemmers.Snowball<DanishStemmer>),
        new("dutch", Stemmers.Snowball<DutchStemmer>),
        new("finnish", Stemmers.Snowball<FinnishStemmer>),
        new("french", Stemmers.Snowball<FrenchStemmer>),
        new("german", Stemmers.Snowball<German2Stemmer>),
        new("hindi", Stemmers.Hindi),
        new("hungarian", Stemmers.Snowball<HungarianStemmer>),
        new("indonesian", Stemmers.Indonesian),
        new("irish", Stemmers.Snowball<IrishStemmer>),
        new("italian", Stemmers.Snowball<ItalianStemmer>),
        new("malay", Stemmers.Indonesian),
        new("norwegian", Stemmers.Snowball<NorwegianStemmer>),
        new("portuguese", Stemmers.Snowball<PortugueseStemmer>),
        new("romanian", Stemmers.Snowball<RomanianStemmer>),
        new("russian", Stemmers.Snowball<RussianStemmer>),
        new("spanish", Stemmers.Snowball<SpanishStemmer>),
        new("swedish", Stemmers.Snowball<SwedishStemmer>),
        new("turkish", Stemmers.Snowball<TurkishStemmer>),
    ];

    /// <summary>In lower case.</summary>
    public string Name { get; }

    /// <summary>Takes the word behind LANGUAGE.</summary>
    public static Language Read(SearchArgs args)
    {
        var name = args.Next();
        var language = Array.Find(All, known => Ascii.EqualsIgnoreCase(known.Name, name)) ?? throw SearchException.Lacks($"the language {name}");
        if (language != English)
        {
            args.RequireFourthLevel($"the language {name}");
        }

        return language;
    }

    /// <summary>Takes any bytes. A word that is very long, is no UTF-8, or would lose all its letters is its own stem.</summary>
    /// <param name="word">As the index has it.</param>
    public byte[] StemOf(ReadOnlySpan<byte> word)
    {
        var bytesMax = this == English ? EnglishBytesMax : StemmedBytesMax;
        if (word.IsEmpty || word.Length > bytesMax || !Utf8.IsValid(word))
        {
            return word.ToArray();
        }

        return Stemmers.Run(_stemmer, word);
    }
}
