using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records.Texts;

/// <summary>One logged step that copies the postings of common words into blocks, or gives older documents their <see cref="WordSequence"/>.</summary>
/// <remarks>
/// <para>A walk pays for each record, so a word that all documents have costs ten times less in blocks. The single postings stay, and remain the
/// truth: a write that changed blocks would have to look up one for each word. It only sets its <see cref="SegmentMarks"/>, and a query
/// looks up the postings of marked documents.</para>
/// <para>All that it decides is PERSISTED. Apply thread.</para>
/// </remarks>
internal sealed class SegmentPacker
{
    /// <summary>A word gets a block if so many documents of the segment have it.</summary>
    public const int BlockPostingsMin = 16;

    /// <summary>A smaller index needs no blocks, and so no steps.</summary>
    public const int DocumentsMin = 1024;

    /// <summary>A stale segment waits so long, because its other documents often follow.</summary>
    public const int StaleDelayMs = 1000;

    /// <summary>The time between steps for stale segments. It bounds what blocks add to the cost of scattered edits.</summary>
    private const int PauseMs = 500;

    /// <summary>A segment whose documents have more bytes of postings gets no blocks, because its step would take too long.</summary>
    private const int PostingBytesMax = 8 << 20;

    private readonly WriteView _view;
    private readonly Schema _schema;
    private readonly byte[] _itemsKey;
    private readonly IndexItems _items;
    private readonly long _workEnd;
    private readonly List<byte> _name = [];
    private readonly List<byte> _value = [];

    private SegmentPacker(WriteView view, Schema schema)
    {
        _view = view;
        _schema = schema;
        _itemsKey = IndexCatalog.KeyOf(IndexCatalog.ItemsLetter, schema.Name);
        _items = new IndexItems(view, schema.Name);
        _workEnd = view.Meter.Work + SearchLimits.StepWorkMax;
    }

    private bool HasTime => _view.Meter.Work < _workEnd;

    /// <summary>The time from which <see cref="Step"/> has work. Any thread.</summary>
    public static long NextStepMs(KeyspaceView view, Schema schema)
    {
        var items = new IndexItems(view, schema.Name);
        if (schema.TextFields.IsEmpty || items.State is not { IsDropping: false } index)
        {
            return long.MaxValue;
        }

        var state = SegmentState.Read(items.Get(Items.Segments));
        if (state == SegmentState.None)
        {
            return index.Documents > 0 ? 0 : long.MaxValue;
        }

        if (state.HasGap || HasFullSegment(index, state) || index.Documents == 0)
        {
            return 0;
        }

        using var stale = items.Scan([Items.StaleSegment], [Items.StaleSegment + 1]);
        return stale.MoveNext() ? Math.Max(state.PauseEndMs, DueMsOf(stale.Name)) : long.MaxValue;
    }

    /// <param name="document">For the texts of older documents.</param>
    public static void Step(WriteView view, Schema schema, DocumentRecords document)
    {
        using var exempt = view.Meter.Exempt();
        if (NextStepMs(view, schema) <= view.ClockMs)
        {
            new SegmentPacker(view, schema).Run(document);
        }
    }

    private static bool HasFullSegment(IndexState index, SegmentState state) =>
        index.Documents >= DocumentsMin && index.LastNumber + 1 >= (state.NextSegment + 1) * SegmentMarks.Documents;

    private static long DueMsOf(ReadOnlySpan<byte> staleName) => Items.NumberOf(staleName[..^Items.NumberBytes]) + StaleDelayMs;

    private void Run(DocumentRecords document)
    {
        var index = _items.State!.Value;
        var state = SegmentState.Read(_items.Get(Items.Segments));
        if (state.HasGap)
        {
            state = FillGap(state with { GapEnd = Math.Min(state.GapEnd, index.LastNumber + 1) }, document);
        }

        if (index.Documents == 0)
        {
            state = PackStale(long.MaxValue) ? SegmentState.None : state;
        }
        else if (state.PauseEndMs <= _view.ClockMs)
        {
            _ = PackStale(_view.ClockMs);
            state = state with { PauseEndMs = _view.ClockMs + PauseMs };
        }

        while (HasTime && HasFullSegment(index, state))
        {
            state = state with { NextSegment = PackNew(index, state.NextSegment) };
        }

        using var writer = new IndexWriter(_view, _itemsKey);
        _ = writer.Set(Items.Segments, state.Write(_value));
    }

    private SegmentState FillGap(SegmentState state, DocumentRecords document)
    {
        using var selected = new SelectedDatabase(_view, 0);
        using var rows = _items.Scan(_name.Numbered([Items.Row], state.GapStart), _value.Numbered([Items.Row], state.GapEnd));
        var records = new TextRecords();
        for (var passed = 0; passed < CommandLimits.FollowStepKeysMax && HasTime; passed++)
        {
            if (!rows.MoveNext())
            {
                return state with { GapStart = 0, GapEnd = 0 };
            }

            var number = Items.NumberOf(rows.Name);
            state = state with { GapStart = number + 1 };
            if (_items.Get(_name.Numbered([Items.Sequence], number)).IsEmpty)
            {
                document.Read(_view, _schema, new Packed(rows.Value).String(), FieldSet.All);
                var writer = new IndexWriter(_view, _itemsKey);
                try
                {
                    records.SetSequence(ref writer, document, number, isNew: true, isPaid: true);
                }
                finally
                {
                    writer.Dispose();
                }
            }
        }

        return state;
    }

    /// <returns>No segment that is due by this time is left.</returns>
    private bool PackStale(long untilMs)
    {
        using var stale = _items.Scan([Items.StaleSegment], [Items.StaleSegment + 1]);
        while (stale.MoveNext() && DueMsOf(stale.Name) <= untilMs)
        {
            if (!HasTime)
            {
                return false;
            }

            var name = stale.Name.ToArray();
            Pack(Items.NumberOf(name));
            using var writer = new IndexWriter(_view, _itemsKey);
            writer.Delete(name);
        }

        return true;
    }

    /// <summary>Packs this segment, or skips it and the following ones that have no documents.</summary>
    /// <returns>The next segment.</returns>
    private long PackNew(IndexState index, long segment)
    {
        using var rows = _items.Scan(_name.Numbered([Items.Row], segment * SegmentMarks.Documents), [Items.Row + 1]);
        var first = (rows.MoveNext() ? Items.NumberOf(rows.Name) : index.LastNumber + 1) / SegmentMarks.Documents;
        if (first > segment)
        {
            return first;
        }

        Pack(segment);
        return segment + 1;
    }

    private void Pack(long segment)
    {
        var keys = KeysOf(segment);
        using var writer = new IndexWriter(_view, _itemsKey);
        var blocks = keys.Count >= BlockPostingsMin ? Gather(writer, keys) : [];
        var before = new Packed(writer.Get(_name.Numbered([Items.Segment], segment)).ToArray());
        var unused = new SortedSet<byte[]>(KeyComparer.Instance);
        for (_ = before.HasMore ? before.Number() : 0; before.HasMore;)
        {
            _ = unused.Add(before.String().ToArray());
        }

        _value.Clear();
        _value.AddNumber(keys.Count);
        foreach (var (word, block) in blocks)
        {
            _value.AddString(word);
            writer.Put(_name.Numbered([Items.PostingBlock, .. word], segment), block.AsSpan(), isNew: !unused.Remove(word));
        }

        foreach (var word in unused)
        {
            writer.Delete(_name.Numbered([Items.PostingBlock, .. word], segment));
        }

        _ = writer.Set(_name.Numbered([Items.Segment], segment), keys.Count >= BlockPostingsMin ? _value.AsSpan() : default);
        _ = writer.Set(_name.Numbered([Items.SegmentMarks], segment), default);
    }

    /// <summary>The names of the records of its documents' keys, in the order of their numbers.</summary>
    private List<byte[]> KeysOf(long segment)
    {
        var first = segment * SegmentMarks.Documents;
        var keys = new List<byte[]>();
        using var rows = _items.Scan(_name.Numbered([Items.Row], first), _value.Numbered([Items.Row], first + SegmentMarks.Documents));
        while (rows.MoveNext())
        {
            keys.Add([Items.ByKey, .. new Packed(rows.Value).String()]);
        }

        return keys;
    }

    private List<(byte[] Word, List<byte> Block)> Gather(IndexWriter writer, List<byte[]> keys)
    {
        writer.Warm(keys.Count, i => keys[i]);
        var blocks = new BlockBuilder();
        var bytes = 0L;
        foreach (var key in keys)
        {
            var record = KeyRecord.Read(writer.Get(key));
            bytes += record.Postings.Length;
            if (bytes > PostingBytesMax)
            {
                return [];
            }

            _view.Meter.Compute(record.Postings.Length);
            blocks.Add(record.Number, record.Postings);
        }

        return blocks.Build(BlockPostingsMin);
    }
}
