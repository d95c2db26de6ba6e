namespace KvNode.Storage;

/// <summary>Visits items by ascending ranks. It jumps over long gaps by the counts of stretches, and else passes each item once. One thread at a
/// time; dispose before the view, and before the collection changes.</summary>
public sealed class RankCursor : IDisposable
{
    /// <summary>A seek takes about as long as so many steps. PERSISTED: it decides what a draw costs.</summary>
    internal const int JumpedItemsMin = 32;

    private readonly ItemOrder _order;
    private readonly bool _mayCopy;

    // The walk has the price of jumps, also on a node whose counts cannot answer.
    private readonly bool _isPricedAsJumps;
    private ItemCursor? _items;
    private bool _jumps;

    // The rank of the item that the next step of _items finds.
    private long _next;

    // The last rank for which a jump was considered.
    private long _target = -1;

    // The cursor stands on that rank in this copy of names, and _items has stayed behind.
    private bool _isInCopy;
    private StretchNames _copy;
    private int _indexInCopy;

    /// <param name="mayCopy">No price depends on the way to a rank, so a jump may end in a copy of its stretch's names.</param>
    internal RankCursor(ItemOrder order, bool jumps, bool mayCopy) => (_order, _jumps, _isPricedAsJumps, _mayCopy) = (order, jumps, jumps, mayCopy);

    /// <inheritdoc cref="ItemCursor.Name"/>
    public ReadOnlySpan<byte> Name => _isInCopy ? _copy[_indexInCopy] : _items!.Name;

    /// <inheritdoc cref="ItemCursor.Value"/>
    public ReadOnlySpan<byte> Value => _isInCopy ? _order.ValueOf(Name) : _items!.Value;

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
            _target = rank;
            _isInCopy = _mayCopy && _order.TryGetNames(rank, out _copy, out _indexInCopy);
            Jump(rank);
        }

        if (_isInCopy)
        {
            Steps++;
            return true;
        }

        _items ??= _order.ScanFrom(0, descending: false);
        Invariant.Check(_items.MoveNext(), "a collection has as many items as its head says");
        Steps++;
        return _next++ == rank;
    }

    private void Jump(long rank)
    {
        if (_isInCopy || rank - _next < JumpedItemsMin)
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
