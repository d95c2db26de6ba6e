using KvNode.Commands;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records.Statistics;

/// <summary>Keeps the counts and the norms of an index equal to the postings of its counted documents. One thread at a time.</summary>
internal sealed class StatisticsWriter
{
    private readonly CountChanges _changes = new();
    private readonly List<byte> _name = [];
    private readonly List<byte> _value = [];
    private readonly byte[] _block = new byte[Norms.BlockBytes];

    /// <summary>The index has documents that wait for <see cref="FillGap"/>.</summary>
    public static bool HasGap(Schema schema, in IndexItems items) =>
        !schema.TextFields.IsEmpty && items.State is { Documents: > 0, IsDropping: false } && !StatisticsState.Read(items.Get(Items.Statistics)).IsComplete;

    /// <summary>Takes the change of one document, before the writer has stored its new <see cref="IndexState"/>.</summary>
    /// <param name="postings">Without the words that the document keeps.</param>
    public void Update(ref IndexWriter writer, Schema schema, DocumentRecords document, long number, scoped PostingPairs postings)
    {
        var documents = writer.State.Documents;
        var state = StatisticsState.Read(writer.Get(Items.Statistics));
        if (documents == 0 && document.IsStamped)
        {
            state = default;
        }

        if (state.Counts(number))
        {
            var norms = UpdateCounts(ref writer, schema, postings);
            if (document.KeptWordBytes == 0)
            {
                state = UpdateNorms(ref writer, state, number, norms);
            }
        }

        if (documents == 1 && !document.IsIndexed)
        {
            state = StatisticsState.None;
        }

        _ = writer.Set(Items.Statistics, state.Write(_value));
    }

    /// <summary>One logged step: counts the first documents of the gap. Later documents are counted by their writes, so the gap only shrinks.</summary>
    public void FillGap(WriteView view, Schema schema, byte[] itemsKey)
    {
        using var exempt = view.Meter.Exempt();
        var items = new IndexItems(view, schema.Name);
        var state = StatisticsState.Read(items.Get(Items.Statistics));
        state = state with { GapEnd = Math.Min(state.GapEnd, items.State!.Value.LastNumber + 1) };
        using var rows = items.Scan(_name.Numbered([Items.Row], state.GapStart), _value.Numbered([Items.Row], state.GapEnd));
        var workEnd = view.Meter.Work + SearchLimits.StepWorkMax;
        var writer = new IndexWriter(view, itemsKey);
        try
        {
            for (var passed = 0; passed < CommandLimits.FollowStepKeysMax && view.Meter.Work < workEnd; passed++)
            {
                if (!rows.MoveNext())
                {
                    state = state with { GapStart = 0, GapEnd = 0 };
                    break;
                }

                var record = KeyRecord.Read(writer.Get(_name.OfKey(new Packed(rows.Value).String())));
                var norms = UpdateCounts(ref writer, schema, new PostingPairs(before: default, record.Postings));
                state = UpdateNorms(ref writer, state, record.Number, norms) with { GapStart = record.Number + 1 };
            }

            _ = writer.Set(Items.Statistics, state.Write(_value));
        }
        finally
        {
            writer.Dispose();
        }
    }

    private Norms UpdateCounts(ref IndexWriter writer, Schema schema, scoped PostingPairs postings)
    {
        var norms = _changes.Find(schema, postings);
        writer.Warm(_changes.Count, _changes.NameAt);
        for (var i = 0; i < _changes.Count; i++)
        {
            var name = _changes.NameAt(i);
            var before = Packed.NumberOrZero(writer.Get(name));
            var after = before + _changes.ChangeAt(i);
            if (after > 0)
            {
                _value.Clear();
                _value.AddNumber(after);
                writer.Put(name, _value.AsSpan(), isNew: before == 0);
            }
            else
            {
                Invariant.Check(after == 0, "a term of a counted document has a count");
                writer.Delete(name);
            }
        }

        return norms;
    }

    private StatisticsState UpdateNorms(ref IndexWriter writer, StatisticsState state, long number, Norms norms)
    {
        var name = _name.Numbered([Items.Norms], number / Norms.BlockDocuments);
        Array.Clear(_block);
        writer.Get(name).CopyTo(_block);
        var before = Norms.Read(_block, number);
        norms.Write(_block, number);
        _ = writer.Set(name, _block.AsSpan().ContainsAnyExcept((byte)0) ? _block : null);
        return state with { Length = state.Length + norms.Length - before.Length };
    }
}
