using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Json;
using KvNode.Commands.Types.SortedSets.Geo;
using KvNode.Protocol.Resp;
using KvNode.Search.Records.Texts;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>The records that one key must have in an index. All that it decides is PERSISTED. One thread at a time.</summary>
internal sealed class DocumentRecords
{
    private const int SortBytesMax = 255;
    private const int KeptBytes = 64 * 1024;
    private const int StepsPerByte = 4;

    private readonly WorkMeter _paths = new();
    private readonly ConditionalWeakTable<Schema, DocumentFilter> _filters = [];
    private readonly List<byte> _names = [];
    private readonly List<Occurrence> _occurrences = [];
    private readonly List<byte> _value = [];
    private readonly Comparison<Occurrence> _order;
    private Schema _schema = null!;
    private long _bytes;
    private long _keptBytes;
    private int _postings;

    public DocumentRecords() => _order = Compare;

    /// <summary>The key holds a value of the schema's type, which the index's FILTER does not reject.</summary>
    public bool Exists { get; private set; }

    /// <summary>It holds one that the FILTER rejects.</summary>
    public bool IsRejected { get; private set; }

    /// <summary>The reason why it has no records; null for most.</summary>
    public string? Failure { get; private set; }

    public bool IsIndexed => Exists && Failure is null;

    /// <summary>Its entry has cluster level 4 or more.</summary>
    public bool IsStamped { get; private set; }

    public long Words { get; private set; }

    /// <summary>As the record of the key has them.</summary>
    public List<byte> Postings { get; } = [];

    /// <summary>So many bytes at their end are the words, which have not changed.</summary>
    public int KeptWordBytes { get; private set; }

    /// <summary>The fields that were read.</summary>
    public FieldSet Changed { get; private set; }

    public bool ChangesText => Changed.Overlaps(_schema.TextFields);

    /// <summary>Some text fields were read, and others have words too.</summary>
    public bool KeepsSomeWords { get; private set; }

    /// <summary>Of the fields that were read.</summary>
    public WordSequence Sequence { get; } = new();

    public List<byte> Row { get; } = [];

    public Dictionary<Field, float[]> Vectors { get; } = [];

    /// <summary>Null: the index has none.</summary>
    public DocumentFilter? FilterOf(Schema schema) => schema.Filter is null ? null : _filters.GetValue(schema, static filtered => new DocumentFilter(filtered));

    /// <summary>The view's meter must be paused. It counts the work all the same.</summary>
    /// <param name="changed">Only these fields are split into words and tags. The others have them in the record.</param>
    /// <param name="record">See <see cref="IndexWriter.CanKeep"/>.</param>
    /// <param name="isStamped">See <see cref="Items.StampOf"/>.</param>
    public void Read(KeyspaceView view, Schema schema, ReadOnlySpan<byte> key, FieldSet changed, ReadOnlySpan<byte> record = default, bool isStamped = false)
    {
        Clear();
        IsStamped = isStamped;
        IsRejected = false;
        _paths.Start(SearchLimits.PathWorkMax);
        var document = new Document(view, key, schema.IsJson, _paths);
        _schema = schema;
        _bytes = 0;
        _keptBytes = 0;
        Exists = document.Exists;
        Failure = null;
        if (!Exists)
        {
            return;
        }

        // A field expires without a write.
        Changed = document.Hash.HasDueFields ? FieldSet.All : changed;
        Row.AddString(key);
        if (isStamped)
        {
            Row.AddNumber(Items.StampOf(schema));
            Row.AddString(default);
        }

        try
        {
            ApplyFilter(view, key, document);
            if (IsIndexed)
            {
                Failure = AddFields(document) ?? PackPostings(new Packed(Changed == FieldSet.All ? default : record));
            }
        }
        catch (OverBudgetException)
        {
            Failure = "the paths of the schema take too long, or have too many matches";
        }

        view.Meter.Compute((_paths.Work / WorkMeter.StepPrice) + ((long)_names.Count * StepsPerByte) + _bytes - _keptBytes);
        if (!IsIndexed)
        {
            Clear();
        }
    }

    /// <summary>The field's words, tags or vector are those that the index has.</summary>
    public bool Keeps(Field field) => field.Kind switch
    {
        FieldKind.Text => field.IsIndexed && !Changed.Has(field.Number),
        FieldKind.Tag or FieldKind.Vector => !Changed.Has(field.Number),
        _ => false,
    };

    /// <summary>Gives the postings of its words another <see cref="WordPosting.LengthBound"/> than <see cref="Words"/>.</summary>
    public void SetLengthBound(long bound)
    {
        if (bound == Words)
        {
            return;
        }

        var postings = new Packed([.. Postings]);
        Postings.Clear();
        while (postings.HasMore)
        {
            Postings.AddString(postings.String());
            var counts = new Packed(postings.String());
            _value.Clear();
            if (counts.HasMore)
            {
                _ = counts.Number();
                _value.AddNumber(bound);
                _value.AddRange(counts.Rest);
            }

            Postings.AddString(_value.AsSpan());
        }
    }

    private void Clear()
    {
        foreach (var bytes in (ReadOnlySpan<List<byte>>)[_names, Postings, Row])
        {
            bytes.Clear();
            bytes.Capacity = Math.Min(bytes.Capacity, KeptBytes);
        }

        _occurrences.Clear();
        _occurrences.Capacity = Math.Min(_occurrences.Capacity, KeptBytes);
        Vectors.Clear();
        Sequence.Clear();
        KeepsSomeWords = false;
        Words = 0;
        KeptWordBytes = 0;
        _postings = 0;
        Changed = FieldSet.All;
    }

    private void ApplyFilter(KeyspaceView view, ReadOnlySpan<byte> key, in Document document)
    {
        if (FilterOf(_schema) is not { } filter)
        {
            return;
        }

        try
        {
            Exists = filter.Accepts(key, document);
            IsRejected = !Exists;
        }
        catch (SearchException e)
        {
            Failure = $"the filter fails: {e.Message}";
        }

        view.Meter.Compute(filter.Work / WorkMeter.StepPrice);
    }

    private string? AddFields(in Document document)
    {
        foreach (var field in _schema.Fields)
        {
            if (_schema.IsJson ? !TryAddJson(field, document) : !TryAddOfHash(field, document))
            {
                return FailureOf(field);
            }
        }

        return null;
    }

    private string FailureOf(Field field)
    {
        if (_bytes > SearchLimits.DocumentBytesMax)
        {
            return $"the indexed values have more than {SearchLimits.DocumentBytesMax} bytes";
        }

        var wanted = field.Kind switch
        {
            FieldKind.Vector => $"vector of {field.Vector!.Dimensions} finite numbers of the type {field.Vector.Type}",
            FieldKind.Numeric => "number",
            FieldKind.Geo => "longitude,latitude",
            _ => "string",
        };
        return $"the field {SearchException.Show(field.Name)} is no {wanted}";
    }

    private void AddMissing(Field field) => EndPosting(field, BeginPosting(Items.Missing, field), isWanted: field.IndexesMissing);

    private bool TryAddOfHash(Field field, in Document document)
    {
        if (document.Hash.TryGet(field.Source, out var value))
        {
            return TryAdd(field, value, isFirst: true);
        }

        AddMissing(field);
        return true;
    }

    private bool TryAddJson(Field field, in Document document)
    {
        var matches = document.Find(field);
        if (matches.Count == 0)
        {
            AddMissing(field);
            return true;
        }

        if (field.Vector is { } form && document.Json.At(matches[0]).Kind != JsonKind.Null)
        {
            return Keeps(field) ? TryCount(form.Dimensions * sizeof(float)) : TryAddJsonVector(field, document, document.Flatten(matches));
        }

        var values = document.Flatten(matches);
        for (var i = 0; i < values.Count; i++)
        {
            var fits = document.Json.At(values[i]).Kind switch
            {
                JsonKind.Number => field.Kind == FieldKind.Numeric,
                JsonKind.Boolean => field.Kind == FieldKind.Tag,
                JsonKind.String => field.Kind is FieldKind.Tag or FieldKind.Text or FieldKind.Geo,
                _ => false,
            };
            if (!fits || !TryAdd(field, document.TextOf(values[i]), isFirst: i == 0))
            {
                return false;
            }
        }

        return true;
    }

    private bool TryAddJsonVector(Field field, in Document document, List<JsonRange> values)
    {
        if (values.Count != field.Vector!.Dimensions || !TryCount(values.Count * sizeof(float)))
        {
            return false;
        }

        var vector = new float[values.Count];
        for (var i = 0; i < vector.Length; i++)
        {
            var isNumber = document.Json.At(values[i]).Kind == JsonKind.Number;
            vector[i] = isNumber ? (float)JsonNumbers.ToDouble(document.TextOf(values[i])) : float.NaN;
            if (!float.IsFinite(vector[i]))
            {
                return false;
            }
        }

        Vectors[field] = vector;
        return true;
    }

    private bool TryCount(int bytes)
    {
        _bytes += Math.Max(bytes, 1);
        return _bytes <= SearchLimits.DocumentBytesMax;
    }

    private bool TryAdd(Field field, ReadOnlySpan<byte> value, bool isFirst)
    {
        if (!TryCount(value.Length))
        {
            return false;
        }

        if (isFirst && value.Length <= SortBytesMax && field.IsInRow)
        {
            Row.AddNumber(field.Number);
            Row.AddString(value);
        }

        if (Keeps(field))
        {
            _keptBytes += value.Length;
            return true;
        }

        switch (field.Kind)
        {
            case FieldKind.Vector:
                return field.Vector!.TryRead(value, Vectors[field] = new float[field.Vector.Dimensions]);
            case FieldKind.Numeric when RespDouble.TryParse(value, out var number):
                AddScore(Items.Numeric, field, number);
                return true;
            case FieldKind.Geo when GeoText.PointOf(value) is { } point:
                AddScore(Items.Geo, field, GeoCell.Of(point).Number);
                return true;
            case FieldKind.Tag when field.IsIndexed:
                AddTags(field, value);
                return true;
            case FieldKind.Text when field.IsIndexed:
                AddWords(field, value);
                return true;
            default:
                return field.Kind is FieldKind.Tag or FieldKind.Text;
        }
    }

    private void AddScore(byte kind, Field field, double score)
    {
        var at = BeginPosting(kind, field);
        CollectionsMarshal.SetCount(_names, _names.Count + ScoreBytes.Length);
        ScoreBytes.Write(_names.AsSpan()[^ScoreBytes.Length..], score);
        EndPosting(field, at, field.IsIndexed);
    }

    private void AddTags(Field field, ReadOnlySpan<byte> text)
    {
        for (int start = 0, length; start <= text.Length; start += length + 1)
        {
            var found = field.Separator is { } separator ? text[start..].IndexOf(separator) : -1;
            length = found >= 0 ? found : text.Length - start;
            var at = BeginPosting(Items.Tag, field);
            var tag = Tokenizer.Trim(text.Slice(start, length));
            Tokenizer.Normalize(tag, _names, unescapes: false, field.KeepsCase);
            EndPosting(field, at, isWanted: !tag.IsEmpty || field.IndexesEmpty);
        }
    }

    private void AddWords(Field field, ReadOnlySpan<byte> text)
    {
        var before = _occurrences.Count;
        var reader = new WordReader(text, _schema.Language);
        Sequence.BeginValue(field);
        for (var isThere = true; isThere;)
        {
            var at = _names.Count;
            _names.Add(Items.Word);
            isThere = reader.TryRead(_names);
            var word = _names.AsSpan()[(at + 1)..];
            var isWanted = (isThere || (text.IsEmpty && field.IndexesEmpty)) && !_schema.IsStopWord(word);
            if (isWanted)
            {
                Sequence.Add(word);
            }

            EndPosting(field, at, isWanted);
        }

        Words += _occurrences.Count - before;
    }

    private int BeginPosting(byte kind, Field field)
    {
        var at = _names.Count;
        _names.AddRange(Items.Of(kind, field));
        return at;
    }

    private void EndPosting(Field field, int at, bool isWanted)
    {
        if (isWanted)
        {
            _names.Add(0);
            _occurrences.Add(new Occurrence(HeadOf(_names.AsSpan()[at..]), at, _names.Count - at, field.Number));
        }
        else
        {
            CollectionsMarshal.SetCount(_names, at);
        }
    }

    private string? PackPostings(Packed before)
    {
        var wordsBefore = before.HasMore ? before.Number() : 0;
        if (ChangesText)
        {
            AddUnchangedWords(before);
        }

        var rest = CollectionsMarshal.AsSpan(_occurrences);
        rest.Sort(_order);
        for (; !rest.IsEmpty && _postings <= SearchLimits.PostingsMax; _postings++)
        {
            var name = NameOf(rest[0]);
            KeepTags(ref before, until: name);
            _value.Clear();
            _value.AddNumber(Words);
            var count = 0;
            for (var isSame = true; isSame; rest = rest[1..])
            {
                count += rest[0].Count;
                isSame = rest.Length > 1 && rest[1].Head == rest[0].Head && NameOf(rest[1]).SequenceEqual(name);
                if (!isSame || rest[1].Field != rest[0].Field)
                {
                    _value.AddNumber(rest[0].Field);
                    _value.AddNumber(count);
                    count = 0;
                }
            }

            Postings.AddString(name);
            Postings.AddString(name[0] == Items.Word ? _value.AsSpan() : default);
        }

        KeepTags(ref before, until: [Items.Word]);
        if (!ChangesText)
        {
            KeepWords(before, wordsBefore);
        }

        return _postings <= SearchLimits.PostingsMax ? null : $"it has more than {SearchLimits.PostingsMax} distinct words, tags and numbers";
    }

    /// <summary>A word has one posting for all text fields. The former ones have the counts of the fields that were not read.</summary>
    private void AddUnchangedWords(Packed before)
    {
        while (before.String() is { IsEmpty: false } name)
        {
            var counts = new Packed(before.String());
            if (name[0] != Items.Word)
            {
                continue;
            }

            _ = counts.Number();
            while (counts.HasMore)
            {
                var field = (int)counts.Number();
                var count = (int)counts.Number();
                if (!Changed.Has(field))
                {
                    _occurrences.Add(new Occurrence(HeadOf(name), _names.Count, name.Length, field, count));
                    _names.AddRange(name);
                    Words += count;
                    KeepsSomeWords = true;
                }
            }
        }
    }

    /// <summary>Passes the former postings up to a name or to the first word, and copies the tags of unchanged fields.</summary>
    private void KeepTags(ref Packed before, scoped ReadOnlySpan<byte> until)
    {
        for (var next = before; next.String() is [not Items.Word, ..] name && name.SequenceCompareTo(until) < 0; before = next)
        {
            var value = next.String();
            if (name[0] == Items.Tag && !Changed.Has(Items.FieldOf(name)))
            {
                Postings.AddString(name);
                Postings.AddString(value);
                _postings++;
            }
        }
    }

    private void KeepWords(Packed postings, long words)
    {
        Words = words;
        KeptWordBytes = postings.Rest.Length;
        Postings.AddRange(postings.Rest);

        // Distinct words need counting only where all words would be beyond the limit.
        for (var counts = _postings + words > SearchLimits.PostingsMax; counts && !postings.String().IsEmpty; _postings++)
        {
            _ = postings.String();
        }
    }

    private int Compare(Occurrence left, Occurrence right)
    {
        if (left.Head != right.Head)
        {
            return left.Head < right.Head ? -1 : 1;
        }

        var order = NameOf(left).SequenceCompareTo(NameOf(right));
        return order != 0 ? order : left.Field - right.Field;
    }

    private Span<byte> NameOf(Occurrence occurrence) => _names.AsSpan().Slice(occurrence.At, occurrence.Length);

    /// <summary>The first eight bytes as a number, which decides most comparisons.</summary>
    private static ulong HeadOf(ReadOnlySpan<byte> name)
    {
        var head = 0UL;
        for (var i = 0; i < sizeof(ulong); i++)
        {
            head = (head << 8) | (i < name.Length ? name[i] : 0UL);
        }

        return head;
    }

    private readonly record struct Occurrence(ulong Head, int At, int Length, int Field, int Count = 1);
}
