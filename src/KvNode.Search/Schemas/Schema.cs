using KvNode.Commands;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Search.Schemas;

/// <summary>The definition of an index. Immutable; any thread.</summary>
/// <remarks>The store has the words of FT.CREATE, so their meaning is PERSISTED. A further option needs a new cluster level.</remarks>
internal sealed class Schema
{
    private const string EnglishStopWords = "a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with";

    private readonly KeySet _stopWords = new();
    private readonly Dictionary<byte[], FieldSet> _bySource = new(KeyComparer.Instance);

    /// <param name="level">The cluster level whose options are known.</param>
    /// <exception cref="SearchException">The words are wrong.</exception>
    public Schema(byte[][] words, int level = ClusterLevel.OfThisProgram)
    {
        Words = words;
        Definition = CommandArgs.Encode(words);
        var args = new SearchArgs(words, 1, level);
        Name = args.Next();
        if (Name.Length > SearchLimits.NameBytesMax || Definition.Length > SearchLimits.DefinitionBytesMax)
        {
            throw new SearchException($"ERR the name of an index has at most {SearchLimits.NameBytesMax} bytes, and its definition {SearchLimits.DefinitionBytesMax}");
        }

        while (!args.Take("SCHEMA"))
        {
            ReadOption(args);
        }

        if (StopWords is not null)
        {
            StopWords = Array.ConvertAll(StopWords, word => WordReader.Fold(word, Language));
        }

        Array.ForEach(StopWords ?? Array.ConvertAll(EnglishStopWords.Split(' '), ByteStrings.ToBytes), word => _stopWords.Add(word));
        Fields = ReadFields(args);
        Weights = Array.ConvertAll(Fields, TextWeight.Of);
        foreach (var field in Fields)
        {
            _bySource[field.Source] = FieldsOf(field.Source).With(field);
            if (field is { Kind: FieldKind.Text, IsIndexed: true })
            {
                TextFields = TextFields.With(field);
                TextFieldCount++;
            }
        }
    }

    public byte[][] Words { get; }

    /// <summary>The words as a command in RESP.</summary>
    public byte[] Definition { get; }

    public string Name { get; }

    public Field[] Fields { get; }

    /// <summary>The ones whose words are indexed.</summary>
    public FieldSet TextFields { get; }

    /// <summary>The exact number of <see cref="TextFields"/>.</summary>
    public int TextFieldCount { get; }

    /// <summary>By the number of a field.</summary>
    public TextWeight[] Weights { get; }

    public bool IsJson { get; private set; }

    public byte[][] Prefixes { get; private set; } = [[]];

    /// <summary>An expression. Null: each key of the prefixes is a document.</summary>
    public byte[]? Filter { get; private set; }

    public double Score { get; private set; } = 1;

    /// <summary>Null: Redis's English ones.</summary>
    public byte[][]? StopWords { get; private set; }

    /// <summary>Options that save memory in Redis, and change no result.</summary>
    public string[] Noted { get; private set; } = [];

    public Language Language { get; private set; } = Language.English;

    public bool NamesLanguage { get; private set; }

    public bool SkipsBackfill { get; private set; }

    /// <summary>The index leaves the term out. It keeps paired characters, because they may be a part of a longer word.</summary>
    public bool IsStopWord(ReadOnlySpan<byte> term) => _stopWords.Contains(term) && !Language.IsPaired(term);

    /// <summary>A query leaves this whole word out.</summary>
    public bool ListsStopWord(ReadOnlySpan<byte> word) => _stopWords.Contains(word);

    /// <summary>The fields that index this field of a hash.</summary>
    public FieldSet FieldsOf(ReadOnlySpan<byte> source) => _bySource.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(source, out var fields) ? fields : default;

    public bool Covers(ReadOnlySpan<byte> key)
    {
        foreach (var prefix in Prefixes)
        {
            if (key.StartsWith(prefix))
            {
                return true;
            }
        }

        return false;
    }

    private static byte[][] ReadPrefixes(SearchArgs args)
    {
        var prefixes = args.Counted().Rest();
        if (Array.Exists(prefixes, static prefix => prefix.Length > StoreLimits.KeyBytesMax))
        {
            throw args.Bad("No key is so long");
        }

        return prefixes.Length > 0 ? prefixes : [[]];
    }

    private Field[] ReadFields(SearchArgs args)
    {
        if (!args.HasMore)
        {
            throw new SearchException("Fields arguments are missing");
        }

        var fields = new List<Field>();
        while (args.HasMore)
        {
            var field = new Field(args, fields.Count, IsJson);
            if (fields.Exists(other => other.Name == field.Name))
            {
                throw new SearchException($"Duplicate field in schema - {SearchException.Show(field.Name)}");
            }

            if (fields.Count == SearchLimits.FieldsMax)
            {
                throw new SearchException($"Schema is limited to {SearchLimits.FieldsMax} fields");
            }

            fields.Add(field);
        }

        return [.. fields];
    }

    private void ReadOption(SearchArgs args)
    {
        if (!args.HasMore)
        {
            throw new SearchException("No schema found");
        }

        var option = args.Option();
        switch (option)
        {
            case "ON":
                IsJson = args.Take("JSON");
                if (!IsJson && !args.Take("HASH"))
                {
                    throw args.Bad("Expected HASH or JSON");
                }

                break;
            case "PREFIX":
                Prefixes = ReadPrefixes(args);
                break;
            case "SCORE":
                Score = args.Number();
                if (Score > 1)
                {
                    throw args.Bad("Expected a number from 0 to 1");
                }

                break;
            case "STOPWORDS":
                StopWords = args.Counted().Rest();
                break;
            case "LANGUAGE":
                Language = Language.Read(args);
                NamesLanguage = true;
                break;
            case "FILTER":
                args.RequireSearchOptions(option);
                Filter = args.Bytes();
                break;
            case "SKIPINITIALSCAN":
                SkipsBackfill = true;
                break;
            case "MAXTEXTFIELDS" or "NOHL" or "NOOFFSETS":
                Noted = [.. Noted.Union([option], StringComparer.Ordinal)];
                break;
            default:
                throw args.Unknown("LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD", "TEMPORARY", "NOFIELDS", "NOFREQS", "INDEXALL");
        }
    }
}
