using KvNode.Commands.Types.Json;
using KvNode.Storage;

namespace KvNode.Search.Schemas;

internal enum FieldKind
{
    /// <summary>A query names it, and the schema does not.</summary>
    Unindexed,
    Tag,
    Numeric,
    Text,
    Geo,
    Vector,
}

/// <summary>A field of a hash or a path of a document, and how it is indexed. Immutable; any thread.</summary>
internal sealed class Field
{
    private static readonly string[] CommonFlags = ["SORTABLE", "UNF", "NOINDEX", "INDEXMISSING"];
    private static readonly string[] TagFlags = [.. CommonFlags, "CASESENSITIVE", "WITHSUFFIXTRIE", "INDEXEMPTY"];
    private static readonly string[] TextFlags = [.. CommonFlags, "NOSTEM", "WITHSUFFIXTRIE", "INDEXEMPTY"];

    public Field(string source, bool isJson)
    {
        Source = source.ToBytes();
        Name = source;
        if (!isJson)
        {
            return;
        }

        if (JsonPathParser.Parse(Source, new WorkMeter(), out var path) is { } error)
        {
            throw new SearchException(error);
        }

        Path = path;
    }

    /// <summary>Reads the next field of a schema.</summary>
    public Field(SearchArgs args, int number, bool isJson)
        : this(args.Next(), isJson)
    {
        Number = number;
        Separator = isJson ? null : (byte)',';
        if (args.Take("AS"))
        {
            Name = args.Next();
        }

        Kind = ReadKind(args);
        if (Kind == FieldKind.Vector)
        {
            Vector = VectorForm.Parse(args);
        }

        while (true)
        {
            if (Kind == FieldKind.Text && args.Take("WEIGHT"))
            {
                Weight = args.Number();
            }
            else if (Kind == FieldKind.Tag && args.Take("SEPARATOR"))
            {
                Separator = ReadSeparator(args);
            }
            else if (Array.Find(FlagsOf(Kind), args.Take) is { } flag)
            {
                Flags = [.. Flags.Union([flag], StringComparer.Ordinal)];
            }
            else
            {
                break;
            }
        }

        if (Kind == FieldKind.Text && args.Take("PHONETIC"))
        {
            throw SearchException.Lacks("PHONETIC");
        }
    }

    /// <summary>Its position in the schema. PERSISTED.</summary>
    public int Number { get; } = -1;

    /// <summary>Queries call it so.</summary>
    public string Name { get; }

    public byte[] Source { get; }

    /// <summary>Null for a hash.</summary>
    public JsonPath? Path { get; }

    public FieldKind Kind { get; }

    public string[] Flags { get; } = [];

    /// <summary>Null: a string is one tag.</summary>
    public byte? Separator { get; }

    public double Weight { get; } = 1;

    public VectorForm? Vector { get; }

    public bool IsIndexed => !Flags.Contains("NOINDEX");

    public bool IsSortable => Flags.Contains("SORTABLE");

    /// <summary>The index has its first value beside the key, unless that is long.</summary>
    public bool IsInRow => Kind == FieldKind.Numeric || IsSortable;

    public bool KeepsCase => Flags.Contains("CASESENSITIVE");

    public bool SortsInLowerCase => Path is null && IsSortable && !KeepsCase && !Flags.Contains("UNF");

    public bool IsStemmed => !Flags.Contains("NOSTEM");

    public bool IndexesMissing => Flags.Contains("INDEXMISSING");

    public bool IndexesEmpty => Flags.Contains("INDEXEMPTY");

    private static string[] FlagsOf(FieldKind kind) => kind switch
    {
        FieldKind.Tag => TagFlags,
        FieldKind.Text => TextFlags,
        FieldKind.Vector => ["INDEXMISSING"],
        _ => CommonFlags,
    };

    private static byte ReadSeparator(SearchArgs args)
    {
        var separator = args.Bytes();
        if (separator.Length != 1)
        {
            throw args.Bad("Tag separator must be a single character");
        }

        return separator[0];
    }

    private FieldKind ReadKind(SearchArgs args)
    {
        var kind = args.HasMore ? args.Option() : "";
        return kind switch
        {
            "TAG" => FieldKind.Tag,
            "NUMERIC" => FieldKind.Numeric,
            "TEXT" => FieldKind.Text,
            "GEO" => FieldKind.Geo,
            "VECTOR" when Path is { IsSingular: false } => throw SearchException.Lacks("several vectors in one field"),
            "VECTOR" => FieldKind.Vector,
            "GEOSHAPE" => throw SearchException.Lacks("GEOSHAPE"),
            _ => throw new SearchException($"Invalid field type for field `{SearchException.Show(Name)}`"),
        };
    }
}
