namespace KvNode.Storage;

/// <summary>The keys of a write buffer that have a prefix, deleted ones included, in no order. The caller keeps a pin.</summary>
internal sealed class BufferRange
{
    private readonly List<(BufferOrder.Run Run, int First, int Count)> _parts = [];

    public BufferRange(BufferOrder order, int table, ReadOnlySpan<byte> prefix)
    {
        var end = KeyRange.EndOf(prefix);
        var runs = order.Snapshot(out var tail);
        foreach (var run in (ReadOnlySpan<BufferOrder.Run>)[.. runs, new(From: 0, tail.Length, Keys: 0, tail)])
        {
            var first = KeySorter.LowerBound(run.Span, table, prefix);
            var count = KeySorter.LowerBound(run.Span[first..], end is null ? table + 1 : table, end);
            _parts.Add((run, first, count));
            Count += count;
        }
    }

    public int Count { get; }

    public ReadOnlySpan<byte> this[int position]
    {
        get
        {
            var at = 0;
            for (; position >= _parts[at].Count; at++)
            {
                position -= _parts[at].Count;
            }

            return WriteBuffer.KeyAt(_parts[at].Run.Span[_parts[at].First + position]);
        }
    }
}
