using KvNode.Search.Records;
using KvNode.Search.Records.Texts;

namespace KvNode.Search.Queries;

/// <summary>Adds one word to the hits as a term, with all of its postings: from the blocks of the <see cref="SegmentPacker"/>, and one by one between them.</summary>
/// <param name="word">The name of its postings, without a number.</param>
internal readonly struct WordWalk(IndexView index, byte[] word, TermHits hits)
{
    // A posting takes about so many bytes of a block. A lookup costs as much as a walk over so many bytes' postings.
    private const int PostingBytes = 5;
    private const int LookupBytes = 8 * PostingBytes;

    /// <param name="documents">So many have the word.</param>
    public void Run(long documents)
    {
        var next = 0L;
        var mayHaveBlocks = documents >= 2 * SegmentPacker.BlockPostingsMin && index.State.LastNumber >= SegmentPacker.DocumentsMin;
        hits.BeginTerm(word, int.CreateSaturating(documents + (mayHaveBlocks ? SegmentMarks.Documents : 0)));
        if (mayHaveBlocks)
        {
            byte[] name = [Items.PostingBlock, .. word];
            using var blocks = index.Scan(name, Items.EndOf(name));
            while (blocks.MoveNext())
            {
                var segment = Items.NumberOf(blocks.Name);
                var marks = new SegmentMarks(index.Get([Items.SegmentMarks], segment));
                var block = blocks.Value;
                if (marks.Count * LookupBytes < block.Length)
                {
                    var first = segment * SegmentMarks.Documents;
                    AddSingles(next, first);
                    AddBlock(first, block, marks);
                    next = first + SegmentMarks.Documents;
                }
            }
        }

        AddSingles(next, index.State.LastNumber + 1);
    }

    private void AddSingles(long first, long end)
    {
        if (first >= end)
        {
            return;
        }

        using var postings = index.Scan(word, first, end);
        while (postings.MoveNext())
        {
            index.Budget.Spend(1);
            _ = hits.Add(Items.NumberOf(postings.Name), postings.Value);
        }
    }

    private void AddBlock(long first, ReadOnlySpan<byte> block, SegmentMarks marks)
    {
        index.Budget.Spend(block.Length / PostingBytes / 2);
        var mark = marks.FindFrom(0);
        if (mark == SegmentMarks.Documents)
        {
            hits.AddBlock(first, block);
            return;
        }

        for (var postings = new Packed(block); postings.HasMore;)
        {
            var offset = postings.Byte();
            var value = postings.String();
            for (; mark < offset; mark = marks.FindFrom(mark + 1))
            {
                AddMarked(first + mark);
            }

            if (mark != offset)
            {
                _ = hits.Add(first + offset, value);
            }
        }

        for (; mark < SegmentMarks.Documents; mark = marks.FindFrom(mark + 1))
        {
            AddMarked(first + mark);
        }
    }

    private void AddMarked(long number)
    {
        if (index.Get(word, number) is { IsEmpty: false } value)
        {
            _ = hits.Add(number, value);
        }
    }
}
