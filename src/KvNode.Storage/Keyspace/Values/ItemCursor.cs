namespace KvNode.Storage;

/// <summary>Walks items of one collection, as they were when the walk was opened. One thread at a time; dispose before the
/// view.</summary>
public sealed class ItemCursor : IDisposable
{
    private readonly MergedCursor? _records;
    private readonly int _prefixBytes;
    private readonly WorkMeter? _meter;
    private readonly LayerStack? _layers;
    private long _stepsLost;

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

    internal static ItemCursor Empty => new(null, 0, null);

    /// <summary>The field or member. Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Name => _records!.Key[_prefixBytes..];

    /// <summary>Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Value => _records!.Stored;

    /// <summary>Goes to the next item; false at the end. The first call goes to the first.</summary>
    public bool MoveNext()
    {
        while (_records is not null && _records.Step())
        {
            if (_records.IsLive)
            {
                Charge();
                return true;
            }

            if (_layers is not null && ++_stepsLost > _layers.DeletedItemsMax)
            {
                throw new LongWalkException();
            }
        }

        return false;
    }

    /// <summary>Goes to the next item, deleted ones included, as <see cref="KeyCursor.Step"/> does.</summary>
    public bool Step()
    {
        if (_layers is { IsWriting: true })
        {
            return MoveNext();
        }

        var isKnown = _records is not null && _records.Step();
        if (isKnown && IsLive)
        {
            Charge();
        }

        return isKnown;
    }

    /// <summary>The item exists.</summary>
    public bool IsLive => _records!.IsLive;

    public void Dispose()
    {
        if (_stepsLost >= DeadRun.StepsMin)
        {
            _layers!.Top.NoteLostSteps(_stepsLost);
        }

        _stepsLost = 0;
        _records?.Dispose();
    }

    private void Charge()
    {
        if (_meter is { IsOn: true })
        {
            _meter.Visit((long)Name.Length + _records!.StoredHead.Length);
        }
    }
}
