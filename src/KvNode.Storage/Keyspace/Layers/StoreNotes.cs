namespace KvNode.Storage;

/// <summary>Facts about all keys of a store. The writer notes them before it writes; any thread reads them.</summary>
internal sealed class StoreNotes
{
    private volatile bool _holdsLongValues;
    private volatile bool _holdsExpiring;

    public KeyCounter Counter { get; } = new(isOfTimed: false);

    public KeyCounter TimedCounter { get; } = new(isOfTimed: true);

    public KeyDraw KeyDraw { get; } = new();

    public DueKeys DueKeys { get; } = new();

    /// <summary>The writer's watcher may look at any key that a write replaces. It is a hint for warming, and changes no result.</summary>
    public bool IsWatcherReading { get; set; }

    /// <summary>See <see cref="KeyspaceView.KeepTime"/>.</summary>
    public long KeptTimeMs
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = long.MaxValue;

    /// <summary>False: no value in a view that is opened now is as long as <see cref="StoreLimits.LongValueBytes"/>.</summary>
    public bool HoldsLongValues
    {
        get => _holdsLongValues;
        set => _holdsLongValues = value;
    }

    /// <summary>False: no key in any view has <see cref="ItemTimes"/>.</summary>
    public bool HoldsItemTimes
    {
        get => ItemTimesInUse.IsOn;
        set => ItemTimesInUse.IsOn = value;
    }

    /// <summary>The switch behind <see cref="HoldsItemTimes"/>. It starts the timer that removes expired fields.</summary>
    public FeatureSwitch ItemTimesInUse { get; } = new();

    /// <summary>False: no key or member in any view ever expires.</summary>
    public bool HoldsExpiring
    {
        get => _holdsExpiring || HoldsItemTimes;
        set => _holdsExpiring = value;
    }
}
