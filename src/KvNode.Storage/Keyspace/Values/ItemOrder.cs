using System.Buffers;

namespace KvNode.Storage;

/// <summary>The items of one kind in a collection by their rank. In a large collection the first question counts all items; later ones
/// take a short walk.</summary>
public readonly struct ItemOrder
{
    /// <summary>So many items from either end are passed one by one.</summary>
    public const int FewItems = 256;

    // A draw walks so many items without counts.
    private const int DrawnByWalkMax = 1024;

    // A draw that nobody pays for uses the counts if it wants fewer than one in so many items.
    private const int FreeGapMin = 8;

    // A jump has the price of half a long stretch, so many jumps over short gaps would take much more of a budget than the walk. PERSISTED.
    private const int PricedJumpsMax = 1024;

    private readonly KeyspaceView _view;
    private readonly ulong _id;
    private readonly InlineItems _inline;
    private readonly byte _kind;
    private readonly long _count;

    internal ItemOrder(KeyspaceView view, ulong id, in InlineItems inline, byte kind, long count) =>
        (_view, _id, _inline, _kind, _count) = (view, id, inline, kind, count);

    public long Count => _count;

    /// <summary>There are so few items that a question has the price of a walk.</summary>
    public bool IsSmall => _count <= ItemRanks.ItemsMin;

    /// <summary>A question needs no walk over a large part of the collection.</summary>
    public bool IsQuick => IsSmall || IsCounted;

    /// <summary>The node has the counts, and no price depends on the way to a rank. Nodes differ in this.</summary>
    public bool IsSearchFree => IsUnpriced && HasCounts;

    /// <summary>A question has the price of a walk, and nobody pays it. So it may use counts, and make those of a small collection.</summary>
    public bool SkipsWalk => _count > FewItems && IsUnpriced && (HasCounts || (IsSmall && Layers.Top.Notes.Ranked.TryAdmitSmall()));

    /// <summary>A search by rank is better than a walk over so many items. A reader with time counts the collection for later ones.</summary>
    /// <param name="mayCharge">A budget may pay for the search in place of the walk. All nodes decide that alike.</param>
    public bool PrefersSearch(long passed, bool mayCharge)
    {
        var isFar = passed >= Math.Max(FewItems, _count / FewItems);
        if (IsUnpriced)
        {
            return HasCounts || (isFar && Layers.IsPublished && !_view.IsPrompt);
        }

        return mayCharge && isFar && !IsSmall && Meter.AffordsRanks(_id, _count);
    }

    /// <summary>So many items have to be counted to find a rank. A write command is told so once, and pays for them.</summary>
    public long TakeUncounted(long rank) => rank <= FewItems || IsSmall ? 0 : PayForCounting();

    /// <summary>Opens a walk that stops at so many ranks.</summary>
    /// <param name="mayCharge">From cluster level 7 on: a budget may pay for jumps between nearer stops too, in place of a walk over all items.</param>
    public RankCursor Visit(long stops, bool mayCharge = false) =>
        new(this, Jumps(stops) || JumpsForFree(stops) || (mayCharge && JumpsAtAPrice(stops)), mayCopy: IsUnpriced);

    /// <summary>About how many items such a walk passes, and how many have to be counted before, as in <see cref="TakeUncounted"/>.</summary>
    public (long Passed, long Uncounted) EstimateVisit(long stops) =>
        stops == 0 ? default
        : WithDueMembers(stops) is { } stored ? stored.EstimateVisit(stops + (stops * stored.Count / _count))
        : HasDueMembers ? (2 * (_count + DueMembers), 0)
        : JumpsForFree(stops) ? (stops * ItemRanks.FineStretchItems, PayForCounting())
        : Jumps(stops) ? (stops * FewItems / 2, PayForCounting()) : (stops == 1 ? _count / 2 : _count, 0);

    /// <summary>The order of all stored members, if this one leaves due members out and so few draws are quicker there. A draw is then repeated
    /// until it finds a member that <see cref="IsLiveAt"/>.</summary>
    public ItemOrder? WithDueMembers(long draws) => HasDueMembers && draws < _count / FewItems ? new(_view, _id, _inline, _kind, _count + DueMembers) : null;

    /// <summary>The stored member of a rank is not due.</summary>
    public bool IsLiveAt(long rank)
    {
        using var member = Visit(1);
        member.MoveTo(rank);
        return !Collection.TryGet(_view, _id, _inline, ItemTimes.ByMember, member.Name, out var time) || ItemTimes.ReadNumber(time) > _view.ClockMs;
    }

    /// <summary>Names a member to <see cref="Fetch"/>.</summary>
    public ulong HashOf(scoped ReadOnlySpan<byte> member) => KeyHash.Of(Tables.Items, _view.NameItem(_id, Collection.Member, member));

    /// <inheritdoc cref="LayerStack.FetchItems"/>
    public void Fetch(scoped ReadOnlySpan<ulong> hashes) => Layers.FetchItems(hashes);

    /// <summary>The ranks leave so many due members out, so the counts of stretches are of no use. Only <see cref="Visit"/> may be asked.</summary>
    internal long DueMembers { get; init; }

    internal WorkMeter Meter => _view.Meter;

    private bool HasDueMembers => DueMembers > 0;

    private LayerStack Layers => _view.Layers;

    private bool IsCounted => ((Layers.IsWriting || Layers.IsEstimatingStep) && Layers.HasPaidForRanks(_id)) || (!Layers.IsWriting && HasCounts);

    private bool HasCounts => Layers.Top.Notes.Ranked.TryFind(_id, out var ranks) && ranks.IsCountedAt(Layers.Sequence);

    private bool IsUnpriced => !Meter.IsOn && !Layers.IsWriting && !Layers.IsEstimatingStep;

    private StretchSearch Stretches => new(Layers, _id, _kind, _count);

    /// <summary>The number of items before a name, which need not be one of theirs.</summary>
    public long CountBefore(scoped ReadOnlySpan<byte> name)
    {
        if (_inline.IsPresent)
        {
            return CountAll(ItemCursor.Over(_view, _inline, _kind, new KeyRange { End = name, HasEnd = true }));
        }

        if (_id == 0)
        {
            return 0;
        }

        if (IsSmall && !SkipsWalk)
        {
            return CountBetween([], _view.NameItem(_id, _kind, name));
        }

        var mayCopy = IsUnpriced;
        ChargeSearch(name);
        using var paused = Meter.Pause();
        var end = _view.NameItem(_id, _kind, name);
        _ = Stretches.TryFind(end, rank: 0, out var stretch);
        return stretch.First + (TryGetNames(stretch, mayCopy, out var names) ? names.CountBefore(name) : CountBetween(stretch.Start.Span, end));
    }

    /// <summary>Finds the name of a rank and its neighbors in memory, if <see cref="IsSearchFree"/>.</summary>
    /// <param name="index">Of that rank among the names.</param>
    /// <returns>False when the caller has to walk.</returns>
    public bool TryGetNames(long rank, out StretchNames names, out int index)
    {
        _ = Stretches.TryFind([], rank, out var stretch);
        index = (int)(rank - stretch.First);
        return TryGetNames(stretch, mayCopy: true, out names);
    }

    /// <summary>Walks on from the item of a rank.</summary>
    /// <param name="rank">Counted from 0, from the end where the walk begins.</param>
    public ItemCursor ScanFrom(long rank, bool descending)
    {
        var ascendingRank = descending ? _count - 1 - rank : rank;
        if ((_id == 0 && !_inline.IsPresent) || ascendingRank < 0 || rank >= _count)
        {
            return ItemCursor.Empty;
        }

        if (_inline.IsPresent || HasDueMembers)
        {
            var range = new KeyRange { Descending = descending };
            var all = HasDueMembers ? Collection.ScanLive(_view, _id, _inline, range) : ItemCursor.Over(_view, _inline, _kind, range);
            return Pass(all, rank);
        }

        var isWalked = rank <= FewItems || IsSmall;
        if (isWalked ? rank > ItemRanks.FineStretchItems && SkipsWalk : !Meter.IsOn)
        {
            return Search(rank, descending);
        }

        if (IsSmall && rank > FewItems && rank > _count / 2)
        {
            // The other end is nearer, as when a command trims a leaderboard.
            return TurnAround(Scan([], [], !descending), _count - 1 - rank, descending);
        }

        if (isWalked)
        {
            return Pass(Scan([], [], descending), rank);
        }

        byte[] name;
        using (Meter.Pause())
        using (var found = Search(rank, descending))
        {
            Invariant.Check(found.MoveNext(), "a collection has as many items as its head says");
            name = _view.NameItem(_id, _kind, found.Name).ToArray();
        }

        ChargeSearch(name.AsSpan(Collection.PrefixBytes));
        return descending ? Scan([], [.. name, 0], descending) : Scan(name, [], descending);
    }

    /// <summary>Charges a search by the counts of stretches. Each node has other stretches, so the price is that of half a stretch of items with
    /// names as long as this one.</summary>
    /// <param name="name">The end of the search.</param>
    internal void ChargeSearch(scoped ReadOnlySpan<byte> name)
    {
        const int Passed = ItemRanks.StretchItems / 2;
        const int StretchesPerStep = 8;
        if (!Meter.IsOn)
        {
            return;
        }

        Meter.CountRanks(_id, _count, HasCounts, Layers.IsWriting);
        Meter.Compute(_count / ItemRanks.StretchItems / StretchesPerStep);
        Meter.Visit(Math.Min((long)Passed * name.Length, ItemRanks.StretchBytes), Passed);
        if (Collection.PrefixBytes + name.Length >= ItemRanks.NameBytesMax)
        {
            // Names with so long a beginning in common share a stretch, however many they are. This walk pays for those that the search passes.
            var end = _view.NameItem(_id, _kind, name);
            _ = CountBetween(end[..ItemRanks.NameBytesMax], end);
        }
    }

    private bool TryGetNames(in ItemRanks.Stretch stretch, bool mayCopy, out StretchNames names)
    {
        var bytes = stretch.Names;
        if (bytes is null && mayCopy && stretch.Items is > 0 and <= StretchNames.CountMax
            && Stretches.Watch() is { IsWorthCopying: true } ranks && Layers.Top.Notes.Ranked.TryAdmitNames(stretch.Items))
        {
            bytes = CopyNames(stretch);
            ranks.KeepNames(stretch, bytes, Layers.Sequence);
        }

        names = new StretchNames(bytes!);
        return bytes is { Length: > 0 };
    }

    /// <returns>Empty when they are too long.</returns>
    private byte[] CopyNames(in ItemRanks.Stretch stretch)
    {
        var room = ArrayPool<byte>.Shared.Rent(StretchNames.BytesMax);
        try
        {
            var names = new StretchNames.Builder(room.AsSpan(0, StretchNames.BytesMax), (int)stretch.Items);
            var records = Stretches.Scan(stretch.Start.Span, [], descending: false);
            records.EndsAtLongKey = true;
            using var items = new ItemCursor(records, Collection.PrefixBytes, meter: null, Layers);
            for (var i = 0; i < stretch.Items; i++)
            {
                if (!items.MoveNext() || !names.TryAdd(items.Name))
                {
                    return [];
                }
            }

            return names.ToArray();
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(room);
        }
    }

    private long CountBetween(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) => CountAll(Scan(start, end, descending: false));

    private ItemCursor Search(long rank, bool descending)
    {
        var ascendingRank = descending ? _count - 1 - rank : rank;
        if (!Stretches.TryFind([], ascendingRank, out var stretch))
        {
            return Pass(Scan([], [], descending), rank);
        }

        var before = ascendingRank - stretch.First;
        var items = Scan(stretch.Start.Span, [], descending: false);
        return descending ? TurnAround(items, before, descending) : Pass(items, before);
    }

    /// <summary>Opens a walk at the first item of the stretch that holds a rank.</summary>
    /// <param name="first">The rank of that item.</param>
    /// <returns>Null when the counts cannot answer for this view.</returns>
    internal ItemCursor? ScanStretch(long rank, out long first)
    {
        var isFound = Stretches.TryFind([], rank, out var stretch);
        first = stretch.First;
        return isFound ? Scan(stretch.Start.Span, [], descending: false) : null;
    }

    internal ReadOnlySpan<byte> ValueOf(scoped ReadOnlySpan<byte> name)
    {
        Invariant.Check(Collection.TryGet(_view, _id, default, _kind, name, out var value), "the names of a stretch are those of its items");
        return value;
    }

    /// <summary>This decides the price of a draw, so it assumes the longest stretches.</summary>
    private bool Jumps(long stops) => !HasDueMembers && _count > DrawnByWalkMax && stops < _count / FewItems;

    private bool JumpsAtAPrice(long stops) =>
        !HasDueMembers && !IsSmall && stops <= PricedJumpsMax && stops < _count / RankCursor.JumpedItemsMin && Meter.AffordsRanks(_id, _count);

    private bool JumpsForFree(long stops) => IsUnpriced && _id != 0 && !HasDueMembers && stops < _count / FreeGapMin && (_count > DrawnByWalkMax || SkipsWalk);

    private long PayForCounting()
    {
        if (IsCounted)
        {
            return 0;
        }

        if (Layers.IsPublished)
        {
            // The count needs all changes since its view, which a slow read opens after this estimate.
            _ = Stretches.Watch();
        }

        Layers.PayForRanks(_id);
        return _count;
    }

    /// <summary>Passes items of a walk, and opens one in the other direction that begins with the next item.</summary>
    /// <param name="descending">Of the new walk.</param>
    private ItemCursor TurnAround(ItemCursor items, long passed, bool descending)
    {
        using (items)
        {
            _ = Pass(items, passed + 1);
            var name = _view.NameItem(_id, _kind, items.Name);
            return descending ? Scan([], [.. name, 0], descending) : Scan(name, [], descending);
        }
    }

    private static long CountAll(ItemCursor opened)
    {
        using var items = opened;
        var count = 0L;
        while (items.MoveNext())
        {
            count++;
        }

        return count;
    }

    private static ItemCursor Pass(ItemCursor items, long count)
    {
        try
        {
            while (count > 0 && items.MoveNext())
            {
                count--;
            }

            return items;
        }
        catch (Exception e) when (e is LongWalkException or OverBudgetException or ReadInterruptedException or IOException)
        {
            items.Dispose();
            throw;
        }
    }

    private ItemCursor Scan(scoped ReadOnlySpan<byte> start, scoped ReadOnlySpan<byte> end, bool descending) =>
        new(Stretches.Scan(start, end, descending), Collection.PrefixBytes, Meter, Layers);
}
