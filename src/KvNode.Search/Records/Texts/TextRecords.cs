namespace KvNode.Search.Records.Texts;

/// <summary>The part of a write in the records of cluster level 5: its document's <see cref="WordSequence"/>, and its mark in a segment. One thread at a time.</summary>
internal sealed class TextRecords
{
    // No budget pays for a sequence. So it may take only so many bytes, and so many times the postings in the key's record, for which the write has paid.
    private const int FreeBytes = 1024;
    private const int FreeRatio = 4;

    // A segment is stale when one in so many of its documents is marked.
    private const int StaleRatio = 8;

    private const int KeptBytes = 64 * 1024;

    private readonly List<byte> _name = [];
    private readonly List<byte> _value = [];
    private readonly byte[] _marks = new byte[SegmentMarks.Bytes];

    /// <summary>Takes the change of one document, before the writer has stored the key's record and its new <see cref="IndexState"/>.</summary>
    public void Update(ref IndexWriter writer, DocumentRecords document, long number, scoped KeyRecord before)
    {
        var documents = writer.State.Documents;
        if (documents == 0 && writer.Get(Items.Segments).IsEmpty)
        {
            _ = writer.Set(Items.Segments, default(SegmentState).Write(_value), isNew: true);
        }
        else if (documents == 1 && !document.IsIndexed && SegmentState.Read(writer.Get(Items.Segments)).NextSegment == 0)
        {
            _ = writer.Set(Items.Segments, default);
        }

        var isNew = before.Number == 0;
        var hasOtherPostings = !before.Postings.SequenceEqual(document.Postings.AsSpan());
        if (document.ChangesText)
        {
            SetSequence(ref writer, document, number, isNew, isPaid: hasOtherPostings);
        }

        // A segment with a deleted document must become stale also if that had no words, or its record might stay for ever.
        if (!isNew && (!document.IsIndexed || !WordsOf(before.Postings).SequenceEqual(WordsOf(document.Postings.AsSpan()))))
        {
            Mark(ref writer, number);
        }
    }

    /// <param name="isPaid">The write stores the key's record anew.</param>
    public void SetSequence(ref IndexWriter writer, DocumentRecords document, long number, bool isNew, bool isPaid)
    {
        var name = _name.Numbered([Items.Sequence], number);
        var before = isNew ? default : writer.Get(name);
        var isKnown = !before.IsEmpty || !document.KeepsSomeWords;
        var after = isKnown ? document.Sequence.Write(_value, before, document.Changed, document.Postings.AsSpan()) : default;
        var bytesMax = FreeBytes + (isPaid ? FreeRatio * document.Postings.Count : 0);
        if (!after.SequenceEqual(before))
        {
            _ = writer.Set(name, after.Length <= bytesMax ? after : default, isNew: before.IsEmpty);
        }

        _value.Clear();
        _value.Capacity = Math.Min(_value.Capacity, KeptBytes);
    }

    /// <summary>The postings of words are the last ones.</summary>
    private static ReadOnlySpan<byte> WordsOf(ReadOnlySpan<byte> stored)
    {
        var words = new Packed(stored);
        for (var next = words; next.String() is [not Items.Word, ..]; words = next)
        {
            _ = next.String();
        }

        return words.Rest;
    }

    private void Mark(ref IndexWriter writer, long number)
    {
        var segment = number / SegmentMarks.Documents;
        var documents = Packed.NumberOrZero(writer.Get(_name.Numbered([Items.Segment], segment)));
        if (documents == 0)
        {
            return;
        }

        var name = _name.Numbered([Items.SegmentMarks], segment);
        Array.Clear(_marks);
        writer.Get(name).CopyTo(_marks);
        SegmentMarks.Set(_marks, number);
        if (writer.Set(name, _marks) && new SegmentMarks(_marks).Count == Math.Max(1, documents / StaleRatio))
        {
            _ = writer.Set(_name.Numbered(_value.Numbered([Items.StaleSegment], writer.ClockMs), segment), "1"u8);
        }
    }
}
