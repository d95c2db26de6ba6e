namespace KvNode.Storage;

/// <summary>Looks up members of a collection in ascending order. If it is asked about a large part of them, it walks beside the questions, because a
/// step costs a fraction of a lookup. One thread at a time; dispose before the view.</summary>
/// <remarks>A budget has the price of lookups, and a walk may pass long names and deleted items, for which nobody pays. So the walk of a write or a script
/// is bounded: it gets a few steps for each question, and lookups take over when these are used up, or at a long name. No charge shows which way a node took.</remarks>
public sealed class MemberProbe : IDisposable
{
    // A lookup takes as long as so many steps of a walk, and the start of a walk as long as so many lookups.
    private const int StepsOfLookup = 4;
    private const int LookupsOfStart = 8;

    // A bounded walk gets so many steps for each question, and begins with those of so many questions, because members are not spread evenly.
    private const int StepsPerQuestion = 2 * StepsOfLookup;
    private const int QuestionsAhead = 32;

    private readonly ItemsOfKey _items;
    private readonly WorkMeter? _meter;
    private readonly int _direction = 1;
    private readonly bool _isBounded;
    private ItemCursor? _walk;
    private long _stepsLeft = QuestionsAhead * StepsPerQuestion;
    private bool _hasBegun;
    private bool _hasMore = true;

    /// <param name="questions">About so many members will be looked up.</param>
    public MemberProbe(ItemsOfKey items, long questions)
    {
        _items = items;
        if (items.CountWithoutTimes <= (questions - LookupsOfStart) * StepsOfLookup)
        {
            _meter = items.View.Meter;
            _isBounded = _meter.IsOn || !items.View.Layers.IsPublished;
            _walk = _isBounded ? items.PassMembers() : items.Members();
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
        if (_walk is null || !TryReach(member, out var isFound))
        {
            return _items.TryGetMember(member, out value);
        }

        _meter?.Lookup(member.Length);
        value = isFound ? _walk.Value : default;
        _meter?.Read(value.Length);
        return isFound;
    }

    public void Dispose()
    {
        _walk?.Dispose();
        _walk = null;
    }

    /// <summary>Walks to the first record that is not before a member.</summary>
    /// <returns>False: the bounded walk has given up.</returns>
    private bool TryReach(ReadOnlySpan<byte> member, out bool isFound)
    {
        if (!_hasBegun)
        {
            _hasBegun = true;
            Step();
        }

        _stepsLeft += StepsPerQuestion;
        var order = -1;
        while (_hasMore && (order = NameOrder.Compare(_walk!.Name, member) * _direction) < 0)
        {
            Step();
        }

        isFound = order == 0 && (!_isBounded || _walk!.IsLive);

        // A bounded walk cannot tell its true end from an early one.
        if (_isBounded && !_hasMore)
        {
            Dispose();
            return false;
        }

        return true;
    }

    private void Step()
    {
        if (_isBounded)
        {
            _hasMore = --_stepsLeft >= 0 && _walk!.Step() && _walk.Name.Length <= Layout.ShortKeyBytesMax;
            return;
        }

        // The read's quota must hear of a long way to the next member.
        _meter?.Visit(0);
        _hasMore = _walk!.MoveNext();
    }
}
