using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>Walks items of one collection, as they were when the walk was opened. One thread at a time; dispose once, before the
/// view. The view may then use the object for another walk.</summary>
public sealed class ItemCursor : IDisposable
{
    private readonly MergedCursor? _records;
    private readonly int _prefixBytes;
    private readonly LayerStack? _layers;
    private readonly InlineCursor? _inline;
    private readonly KeyspaceView? _view;
    private readonly ListedMembers? _listed;
    private readonly ListCursor? _pieces;
    private int _place = -1;
    private WorkMeter? _meter;
    private long _stepsLost;

    // Null unless the collection has due members: their times, and the time by which they are due.
    private MemberProbe? _times;
    private long _clockMs;

    // Null unless it walks the record of a document.
    private LayerStack? _documentLayers;
    private byte[]? _decoded;

    /// <param name="records">Null: there are none.</param>
    /// <param name="prefixBytes">So many bytes stand before an item's name.</param>
    /// <param name="layers">Null: the walk does not count the deleted items that it passes.</param>
    internal ItemCursor(MergedCursor? records, int prefixBytes, WorkMeter? meter, LayerStack? layers = null)
    {
        _records = records;
        _prefixBytes = prefixBytes;
        _meter = meter;
        _layers = layers;
    }

    internal ItemCursor(ListedMembers listed) => _listed = listed;

    internal ItemCursor(ListCursor pieces, WorkMeter meter) => (_pieces, _meter) = (pieces, meter);

    private ItemCursor(KeyspaceView view) => (_view, _inline) = (view, new InlineCursor());

    internal static ItemCursor Empty { get; } = new(null, 0, null);

    /// <summary>The field or member. Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Name
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _records is null ? NameInMemory : _records.Key[_prefixBytes..];
    }

    /// <summary>Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Value
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _records is null ? ValueInMemory : _documentLayers is null ? _records.Stored : DocumentText;
    }

    /// <summary>The length of <see cref="Value"/>. It decodes no document.</summary>
    public int ValueLength => _documentLayers is null ? Value.Length : Document.Length;

    /// <summary>The whole walk is known to be short, so it needs no pause. Nodes differ in this.</summary>
    public bool IsShort => _records is null && _pieces is null;

    private StringValue Document => StringValue.OfItem(_documentLayers!, ValueLayout.DocumentTag, _records!.Stored);

    private ReadOnlySpan<byte> DocumentText => Document.IsWhole ? _records!.Stored : _decoded ??= Document.ToArray();

    private bool IsDue => _times is not null && IsTimePast();

    private ReadOnlySpan<byte> NameInMemory => _inline is null ? NameInList : _inline.Name;

    private ReadOnlySpan<byte> ValueInMemory => _inline is null ? ValueInList : _inline.Value;

    private ReadOnlySpan<byte> NameInList => _pieces is null ? _listed!.NameAt(_place) : _pieces.Name;

    private ReadOnlySpan<byte> ValueInList => _pieces is null ? _listed!.ValueAt(_place) : _pieces.Value;

    /// <summary>Opens a walk over inline items of a kind.</summary>
    internal static ItemCursor Over(KeyspaceView view, in InlineItems items, byte kind, scoped in KeyRange names)
    {
        var cursor = TakeSpare(view);
        cursor._inline!.Open(items, kind, names);
        return cursor;
    }

    /// <summary>The same over all kinds, as a snapshot names them.</summary>
    internal static ItemCursor OverAll(KeyspaceView view, in InlineItems items)
    {
        var cursor = TakeSpare(view);
        cursor._inline!.OpenAll(items);
        return cursor;
    }

    /// <summary>Tells the walk the type of its collection, so that it decodes a compressed document.</summary>
    internal ItemCursor Of(KeyspaceView view, ValueKind kind)
    {
        if (kind == ValueLayout.DocumentTag && _records is not null)
        {
            _documentLayers = view.Layers;
        }

        return this;
    }

    /// <summary>Lets a walk over members treat those as deleted that are due by this time.</summary>
    /// <param name="times">Over their times by name, in the same range.</param>
    internal ItemCursor Without(ItemCursor times, long clockMs, bool isDescending)
    {
        _times = new MemberProbe(times, isDescending);
        _clockMs = clockMs;
        return this;
    }

    /// <summary>Goes to the next item; false at the end. The first call goes to the first.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool MoveNext()
    {
        if (_records is null)
        {
            return _listed is null ? MoveNextInMemory() : ++_place < _listed.Count;
        }

        if (_times is not null || !_records.TryStepInRun())
        {
            return MoveToLiveRecord();
        }

        Charge();
        return true;
    }

    /// <summary>Goes to the next item that has this value; false at the end. The charge is that of each <see cref="MoveNext"/>.</summary>
    /// <param name="steps">Grows by the number of these calls.</param>
    public bool MoveToValue(ReadOnlySpan<byte> value, ref long steps)
    {
        while (true)
        {
            steps += _pieces?.PassOthers(value, _meter!) ?? 0;
            if (!MoveNext())
            {
                return false;
            }

            steps++;
            if (Value.SequenceEqual(value))
            {
                return true;
            }
        }
    }

    /// <summary>Goes to the next item, deleted ones included, as <see cref="KeyCursor.Step"/> does.</summary>
    public bool Step()
    {
        if (_records is null || _layers is { IsWriting: true })
        {
            return MoveNext();
        }

        var isKnown = _records.TryStepInRun() || _records.Step();
        if (isKnown && IsLive)
        {
            Charge();
        }

        return isKnown;
    }

    /// <summary>Walks to the first cold page, and disposes the cursor. <see cref="KeyspaceView.Cold"/> then has that page and those that the walk would read
    /// ahead. It throws nothing for them, so the caller can add the pages of other walks.</summary>
    /// <param name="count">So many items at most.</param>
    public void Warm(long count = long.MaxValue)
    {
        try
        {
            for (; !IsShort && count > 0 && MoveNext(); count--)
            {
                // A long value has pages of its own.
                _ = ValueLength;
            }
        }
        catch (ColdPageException)
        {
            // The next round goes on from here.
        }
        finally
        {
            Dispose();
        }
    }

    /// <summary>The item exists.</summary>
    public bool IsLive => _records is null || (_records.IsLive && !IsDue);

    public void Dispose()
    {
        _stepsLost = 0;
        _place = -1;
        _listed?.Dispose();
        _records?.Dispose();
        _pieces?.Dispose();
        _times?.Dispose();
        if (_inline is not null)
        {
            _view!.SpareCursor = this;
        }
    }

    private static ItemCursor TakeSpare(KeyspaceView view)
    {
        var cursor = view.SpareCursor ?? new ItemCursor(view);
        (view.SpareCursor, cursor._meter, cursor._times) = (null, view.Meter, null);
        return cursor;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool MoveNextInMemory()
    {
        if (_inline is null)
        {
            return _pieces is not null && MoveInPieces(_pieces);
        }

        while (_inline.MoveNext())
        {
            Charge();
            if (!IsDue)
            {
                return true;
            }
        }

        return false;
    }

    private bool MoveToLiveRecord()
    {
        while (_records!.Step())
        {
            if (_records.IsLive)
            {
                Charge();
                if (!IsDue)
                {
                    return true;
                }
            }

            if (_layers is not null && ++_stepsLost > _layers.DeletedItemsMax)
            {
                throw new LongWalkException();
            }

            // The meter does not see deleted items.
            ReadQuota.Current?.Spend(WorkMeter.VisitPrice);
        }

        return false;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Charge()
    {
        if (_meter is { IsOn: true })
        {
            ChargeVisit();
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool MoveInPieces(ListCursor pieces)
    {
        var isThere = pieces.MoveNext();
        if (isThere && _meter!.IsOn)
        {
            _meter.Visit((long)sizeof(long) + pieces.ValueLength);
        }

        return isThere;
    }

    private bool IsTimePast() => _times!.TryGet(Name, out var time) && ItemTimes.ReadNumber(time) <= _clockMs;

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void ChargeVisit() => _meter!.Visit((long)Name.Length + (_inline is null && _documentLayers is null ? _records!.StoredHead.Length : ValueLength));
}
