namespace KvNode.Storage;

/// <summary>Looks up members of a collection in ascending order. If it is asked about a large part of them, it walks beside the questions, because a
/// step costs a fraction of a lookup. One thread at a time; dispose before the view.</summary>
/// <remarks>A budget has the price of lookups, and a walk may pass long names and deleted items. So only a read without a budget walks.</remarks>
public sealed class MemberProbe : IDisposable
{
    // A lookup takes as long as so many steps of a walk, and the start of a walk as long as so many lookups.
    private const int StepsOfLookup = 4;
    private const int LookupsOfStart = 8;

    private readonly ItemsOfKey _items;
    private readonly WorkMeter? _meter;
    private readonly ItemCursor? _walk;
    private readonly int _direction = 1;
    private bool _hasBegun;
    private bool _hasMore = true;

    /// <param name="questions">About so many members will be looked up.</param>
    public MemberProbe(ItemsOfKey items, long questions)
    {
        _items = items;
        if (items.View is { Meter.IsOn: false, Layers.IsPublished: true } && items.CountWithoutTimes <= (questions - LookupsOfStart) * StepsOfLookup)
        {
            _meter = items.View.Meter;
            _walk = items.Members();
        }
    }

    /// <summary>Walks in any case, and charges no lookups.</summary>
    internal MemberProbe(ItemCursor walk, bool isDescending)
    {
        _walk = walk;
        _direction = isDescending ? -1 : 1;
    }

    /// <param name="member">Not before the one of the last call.</param>
    /// <param name="value">Valid until the next call.</param>
    public bool TryGet(ReadOnlySpan<byte> member, out ReadOnlySpan<byte> value)
    {
        if (_walk is null)
        {
            return _items.TryGetMember(member, out value);
        }

        _meter?.Lookup(member.Length);
        if (!_hasBegun)
        {
            _hasBegun = true;
            _hasMore = _walk.MoveNext();
        }

        var order = -1;
        while (_hasMore && (order = NameOrder.Compare(_walk.Name, member) * _direction) < 0)
        {
            // The read's quota must hear of a long way to the next member.
            _meter?.Visit(0);
            _hasMore = _walk.MoveNext();
        }

        value = order == 0 ? _walk.Value : default;
        _meter?.Read(value.Length);
        return order == 0;
    }

    public void Dispose() => _walk?.Dispose();
}
