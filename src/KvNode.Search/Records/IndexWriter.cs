using System.Runtime.InteropServices;
using KvNode.Commands.Settings;
using KvNode.Commands.Types.Hashes;
using KvNode.Search.Records.Statistics;
using KvNode.Search.Records.Texts;
using KvNode.Search.Records.Vectors;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>Changes the <see cref="Items"/> of an index. The system database is selected until it is disposed. Apply thread.</summary>
internal ref struct IndexWriter
{
    [ThreadStatic]
    private static List<byte>? t_name;

    [ThreadStatic]
    private static StatisticsWriter? t_statistics;

    [ThreadStatic]
    private static TextRecords? t_texts;

    private readonly SystemDatabase _system;
    private readonly List<byte> _name = t_name ??= [];
    private readonly IndexPatch? _patch;
    private Collection _items;

    public IndexWriter(WriteView view, byte[] key)
    {
        _system = new SystemDatabase(view);
        _items = new Collection(view, key, HashType.Tag);
    }

    /// <summary>For <see cref="Update"/> of a query's patch. It touches no view. Any thread.</summary>
    public IndexWriter(IndexPatch patch) => _patch = patch;

    /// <summary>False after a flush of this step has dropped the index.</summary>
    public readonly bool Exists => _items.Exists;

    public readonly IndexState State => IndexState.Read(Get(Items.State));

    /// <summary>The work for statistics and <see cref="TextRecords"/> so far. The meter leaves it out, so a write that fits its budget at level 3 fits it later.</summary>
    public long FreeWork { get; private set; }

    /// <summary>The state's clock; 0 for a patch.</summary>
    public readonly long ClockMs => _patch is null ? _items.View.ClockMs : 0;

    private readonly long Work => _patch is null ? _items.Meter.Work : 0;

    public void SetState(IndexState state) => _ = Set(Items.State, state.Write(_name));

    public readonly bool Knows(ReadOnlySpan<byte> key) => !Get(_name.OfKey(key)).IsEmpty;

    /// <summary>Finds out whether a change of some fields can keep the records of the others.</summary>
    /// <param name="record">The key's, behind its number.</param>
    public readonly bool CanKeep(Schema schema, scoped ReadOnlySpan<byte> key, FieldSet changed, out ReadOnlySpan<byte> record)
    {
        record = default;
        var stored = new Packed(Get(_name.OfKey(key)));
        if (!stored.HasMore || State.IsDropping)
        {
            return false;
        }

        var number = stored.Number();
        record = stored.Rest;
        if (number == 0)
        {
            // JSON may also fail for the work of its paths.
            return changed.IsEmpty && !schema.IsJson;
        }

        var row = new Packed(Get(_name.Numbered([Items.Row], number)));
        _ = row.String();
        return row.HasMore && row.Number() == Items.StampOf(schema);
    }

    /// <summary>Writes the difference between the records that a key has and those that it must have.</summary>
    /// <param name="hasTextRecords">The index may have those of cluster level 5.</param>
    public void Update(Schema schema, ReadOnlySpan<byte> key, DocumentRecords document, bool hasTextRecords)
    {
        var state = State;
        var isIn = document.IsIndexed;
        var before = KeyRecord.Read(Get(_name.OfKey(key)));
        var numberBefore = before.Number;
        var number = numberBefore == 0 && isIn ? state.LastNumber + 1 : numberBefore;
        if (number != 0)
        {
            UpdatePostings(schema, document, before.Postings, number);
            _ = Set(_name.Numbered([Items.Row], number), document.Row.AsSpan(), isNew: numberBefore == 0);
            UpdateVectors(schema, document, number, isNew: numberBefore == 0);
            if (hasTextRecords && !schema.TextFields.IsEmpty)
            {
                UpdateTexts(document, number, before);
            }
        }

        var record = new List<byte>(document.Postings.Count + (2 * Items.NumberBytes));
        record.AddNumber(isIn ? number : 0);
        record.AddNumber(document.Words);
        record.AddRange(document.Postings);
        _ = Set(_name.OfKey(key), document.Exists ? record.AsSpan() : default, isNew: !before.Exists);
        if (document.Failure is { } reason)
        {
            record.Clear();
            record.AddString(key);
            record.AddString(reason.ToBytes());
            _ = Set(Items.LastFailure, record.AsSpan());
        }

        SetState(state with
        {
            LastNumber = Math.Max(state.LastNumber, number),
            Documents = state.Documents + ChangeOf(was: numberBefore != 0, isNow: isIn),
            Failures = state.Failures + ChangeOf(was: before.Exists && numberBefore == 0, isNow: document.Failure is not null),
            Words = state.Words + document.Words - before.Words,
        });
    }

    /// <summary>For an index that is being dropped. The key's other records stay.</summary>
    public void Forget(ReadOnlySpan<byte> key) => _ = Set(_name.OfKey(key), default);

    /// <param name="next">Null: the sweep has ended.</param>
    public void SetSweep(byte[]? next)
    {
        if (next is null)
        {
            _ = _items.Delete(Collection.Member, Items.Sweep);
        }
        else
        {
            _ = _items.Put(Collection.Member, Items.Sweep, next);
        }
    }

    /// <summary>Removes all records at once.</summary>
    public void Clear() => _items.Clear();

    public void Dispose()
    {
        if (_patch is null)
        {
            _items.Save();
            _system.Dispose();
        }
    }

    /// <summary>Reads the cold pages of these records at the same time, so a write does not wait for one after the other.</summary>
    public readonly void Warm(int count, Func<int, ReadOnlySpan<byte>> nameAt)
    {
        if (_patch is not null || count < 2 || !_items.View.MayWaitForDisk)
        {
            return;
        }

        var view = _items.View;
        var pages = view.Cold = new ColdPages();
        for (var round = 0; pages.BeginRound(round); round++)
        {
            var id = view.Warm(_items.Key, out _);
            for (var i = 0; id != 0 && i < count; i++)
            {
                view.WarmMember(id, nameAt(i));
            }
        }

        view.Cold = null;
    }

    /// <summary>It looks no posting up, so a write waits for none of their pages.</summary>
    private void UpdatePostings(Schema schema, DocumentRecords document, scoped ReadOnlySpan<byte> before, long number)
    {
        if (document.IsStamped && document.KeptWordBytes == 0)
        {
            document.SetLengthBound(WordPosting.NextLengthBound(before, document.Words));
        }

        var postings = new PostingPairs(before[..^document.KeptWordBytes], document.Postings.AsSpan()[..^document.KeptWordBytes]);
        if (!schema.TextFields.IsEmpty)
        {
            UpdateStatistics(schema, document, number, postings);
        }

        while (postings.MoveNext())
        {
            if (postings.Change < 0)
            {
                Delete(_name.Numbered(postings.Name, number));
            }
            else if (postings.Change > 0 || !postings.OldValue.SequenceEqual(postings.NewValue))
            {
                Put(_name.Numbered(postings.Name, number), postings.NewValue, isNew: postings.Change > 0);
            }
        }
    }

    private void UpdateStatistics(Schema schema, DocumentRecords document, long number, scoped PostingPairs postings)
    {
        t_statistics ??= new StatisticsWriter();
        using var exempt = Exempt();
        var work = Work;
        t_statistics.Update(ref this, schema, document, number, postings);

        // Below level 4 not even a lookup may move the end of a step.
        if (document.IsStamped)
        {
            FreeWork += Work - work;
        }
    }

    private void UpdateTexts(DocumentRecords document, long number, scoped KeyRecord before)
    {
        t_texts ??= new TextRecords();
        using var exempt = Exempt();
        var work = Work;
        t_texts.Update(ref this, document, number, before);
        FreeWork += Work - work;
    }

    /// <summary>No budget pays for the records of later cluster levels, so a write that fits at level 3 fits at those. A patch has no meter.</summary>
    private readonly WorkMeter.Paused Exempt() => _patch is null ? _items.Meter.Exempt() : default;

    private void UpdateVectors(Schema schema, DocumentRecords document, long number, bool isNew)
    {
        foreach (var field in schema.Fields)
        {
            if (field.Vector is not null && !document.Keeps(field))
            {
                UpdateVector(field, number, document.Vectors.GetValueOrDefault(field), isNew);
            }
        }
    }

    /// <param name="vector">Null: the document has none.</param>
    private void UpdateVector(Field field, long number, float[]? vector, bool isNew)
    {
        var name = _name.Numbered(Items.Of(Items.Vector, field), number);
        var old = isNew ? default : Get(name);
        var value = MemoryMarshal.AsBytes<float>(vector);
        if (old.SequenceEqual(value))
        {
            return;
        }

        if (value.IsEmpty)
        {
            Delete(name);
        }
        else
        {
            Put(name, value, isNew: old.IsEmpty);
        }

        var codes = NoteVector(field, number, had: !old.IsEmpty, has: !value.IsEmpty);
        if (field.Vector!.IsHnsw && !codes.IsReady)
        {
            var block = _name.Numbered(Items.Of(Items.Signs, field), number / SignCodes.BlockCodes);
            _ = Set(block, SignCodes.Replace(Get(block), number, vector is null ? null : SignCodes.Of(vector), SignCodes.BytesOf(field.Vector.Dimensions)));
        }
    }

    /// <summary>Leaves the code of a changed vector to the <see cref="VectorCoder"/>.</summary>
    private CodeState NoteVector(Field field, long number, bool had, bool has)
    {
        using var exempt = Exempt();
        var name = Items.Of(Items.CodeState, field);
        var codes = CodeState.Read(Get(name));
        if (!codes.Exists)
        {
            return codes;
        }

        var change = has ? 1 : -1;
        if (had != has)
        {
            codes.Count(number, change);
        }

        if (number <= codes.CodedNumber && Set(_name.Numbered(Items.Of(Items.Mark, field), number), has ? "1"u8 : default))
        {
            codes.MarkedVectors += change;
        }

        Put(name, codes.Record, isNew: false);
        return codes;
    }

    public readonly ReadOnlySpan<byte> Get(scoped ReadOnlySpan<byte> name)
    {
        if (_patch is not null)
        {
            return _patch.Get(name);
        }

        return _items.TryGet(Collection.Member, name, out var value) ? value : default;
    }

    public void Put(scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value, bool isNew)
    {
        if (_patch is null)
        {
            _items.Put(Collection.Member, name, value, isNew);
        }
        else
        {
            _patch.Set(name, value.ToArray());
        }
    }

    public void Delete(scoped ReadOnlySpan<byte> name)
    {
        if (_patch is null)
        {
            _items.DeleteKnown(Collection.Member, name);
        }
        else
        {
            _patch.Set(name, value: null);
        }
    }

    /// <param name="value">Empty: there must be no such record.</param>
    /// <param name="isNew">The caller knows that there is none.</param>
    /// <returns>True when that is a change.</returns>
    public bool Set(scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value, bool isNew = false)
    {
        var old = isNew ? default : Get(name);
        if (old.SequenceEqual(value))
        {
            return false;
        }

        if (value.IsEmpty)
        {
            Delete(name);
        }
        else
        {
            Put(name, value, isNew: old.IsEmpty);
        }

        return true;
    }

    private static int ChangeOf(bool was, bool isNow) => (was, isNow) switch
    {
        (false, true) => 1,
        (true, false) => -1,
        _ => 0,
    };
}
