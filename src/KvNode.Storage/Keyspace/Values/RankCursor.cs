namespace KvNode.Storage;

/// <summary>Visits items by ascending ranks. It jumps over long gaps by the counts of stretches, and else passes each item once. One thread at a
/// time; dispose before the view, and before the collection changes.</summary>
public sealed class RankCursor : IDisposable
{
    private readonly ItemOrder _order;

    // The walk has the price of jumps, also on a node whose counts cannot answer.
    private readonly bool _isPricedAsJumps;
    private ItemCursor? _items;
    private bool _jumps;

    // The rank of the item that the next step finds.
    private long _next;

    // The last rank for which a jump was considered.
    private long _target;

    internal RankCursor(ItemOrder order, bool jumps) => (_order, _jumps, _isPricedAsJumps) = (order, jumps, jumps);

    /// <inheritdoc cref="ItemCursor.Name"/>
    public ReadOnlySpan<byte> Name => _items!.Name;

    /// <inheritdoc cref="ItemCursor.Value"/>
    public ReadOnlySpan<byte> Value => _items!.Value;

    /// <summary>The items that it has passed or visited.</summary>
    internal long Steps { get; private set; }

    /// <summary>Comes nearer to a rank by one item, or by one jump and one item.</summary>
    /// <param name="rank">Of an item, and not less than the one before.</param>
    /// <returns>True when the cursor stands on it.</returns>
    public bool StepTo(long rank)
    {
        if (_next > rank)
        {
            return true;
        }

        if (!_isPricedAsJumps || !_order.Meter.IsOn)
        {
            return Step(rank);
        }

        using (_order.Meter.Pause())
        {
            while (!Step(rank))
            {
                // The number of steps differs between nodes, so the caller must not see it.
            }
        }

        _order.ChargeSearch(Name);
        _order.Meter.Visit((long)Name.Length + Value.Length);
        return true;
    }

    public void MoveTo(long rank)
    {
        while (!StepTo(rank))
        {
            // Each step passes an item.
        }
    }

    public void Dispose() => _items?.Dispose();

    private bool Step(long rank)
    {
        if (_jumps && rank != _target)
        {
            Jump(_target = rank);
        }

        _items ??= _order.ScanFrom(0, descending: false);
        Invariant.Check(_items.MoveNext(), "a collection has as many items as its head says");
        Steps++;
        return _next++ == rank;
    }

    private void Jump(long rank)
    {
        if (rank - _next < ItemRanks.StretchItems)
        {
            return;
        }

        var stretch = _order.ScanStretch(rank, out var first);
        _jumps = stretch is not null;
        if (stretch is not null && first > _next)
        {
            (stretch, _items, _next) = (_items, stretch, first);
        }

        stretch?.Dispose();
    }
}
