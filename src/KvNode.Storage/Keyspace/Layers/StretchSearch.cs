using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>Finds stretches of one collection for one view. It counts the items for <see cref="ItemRanks"/> where that is due.</summary>
internal readonly struct StretchSearch(LayerStack layers, ulong id, byte kind, long count)
{
    private RankedCollections Ranked => layers.Top.Notes.Ranked;

    /// <inheritdoc cref="ItemRanks.TryFind"/>
    public bool TryFind(ReadOnlySpan<byte> name, long rank, out ItemRanks.Stretch stretch)
    {
        var ranks = Watch();
        if (!NeedsCount(ranks))
        {
            // The search takes in the latest changes, which may call for a count.
            var isFound = TryFindShort(ranks, name, rank, out stretch);
            if (layers.Disk.IsPrompt || !NeedsCount(ranks))
            {
                return isFound;
            }
        }

        ranks.Hold();
        try
        {
            CountInTurn(ranks);
            return TryFindShort(ranks, name, rank, out stretch);
        }
        finally
        {
            ranks.Release();
        }
    }

    /// <inheritdoc cref="RankedCollections.Watch"/>
    public ItemRanks Watch() => Ranked.Watch(id, kind, layers.IsPublished ? null : layers.Sequence);

    /// <param name="start">With the id and the kind; empty for the first item.</param>
    /// <param name="end">The same; empty for the last item.</param>
    public MergedCursor Scan(scoped ReadOnlySpan<byte> start, scoped ReadOnlySpan<byte> end, bool descending) => layers.ScanItems(id, new KeyRange
    {
        Start = start.IsEmpty ? StartOf(kind, stackalloc byte[Layout.ItemPrefixBytes]) : start,
        End = end.IsEmpty ? StartOf(kind + 1, stackalloc byte[Layout.ItemPrefixBytes]) : end,
        HasEnd = true,
        Descending = descending,
    });

    private ReadOnlySpan<byte> StartOf(int itemKind, Span<byte> target)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, id);
        target[sizeof(ulong)] = (byte)itemKind;
        return target;
    }

    private bool NeedsCount(ItemRanks ranks) => !ranks.IsCountedAt(layers.Sequence) && ranks.Reaches(layers.Sequence);

    private bool TryFindShort(ItemRanks ranks, ReadOnlySpan<byte> name, long rank, out ItemRanks.Stretch stretch)
    {
        if (!ranks.TryFind(name, rank, layers.Sequence, out stretch))
        {
            return false;
        }

        if (stretch.IsOvergrown)
        {
            ranks.Split(stretch.Start.Span, Count(stretch.Start.Span, stretch.Items), layers.Sequence);
            stretch = ranks.TryFind(name, rank, layers.Sequence, out var part) ? part : stretch;
        }

        return true;
    }

    /// <summary>A thread that others wait for does not wait for a reader, who may be waiting for the disk.</summary>
    private void CountInTurn(ItemRanks ranks)
    {
        if (!layers.IsPublished || layers.Disk.IsPrompt || layers.Disk.Cold is not null)
        {
            CountMissing(ranks);
            return;
        }

        lock (ranks.Counting)
        {
            CountMissing(ranks);
        }
    }

    private void CountMissing(ItemRanks ranks)
    {
        if (ranks.Stretches == 0 && ranks.Reaches(layers.Sequence))
        {
            ranks.Take(Count([], count), layers.Sequence);
        }

        foreach (var start in ranks.ListSwollen())
        {
            // The first stretch has an empty start, and no item is before this name.
            _ = TryFindShort(ranks, start.Length > 0 ? start : [0], rank: 0, out _);
            ranks.Recheck(start);
        }
    }

    private ItemCounter Count(ReadOnlySpan<byte> start, long items)
    {
        var counter = new ItemCounter(Ranked.ChooseStretchItems(items));
        using var records = Scan(start, [], descending: false);
        while (counter.Items < items && records.MoveNext())
        {
            counter.Add(records.Key);
        }

        return counter;
    }
}
