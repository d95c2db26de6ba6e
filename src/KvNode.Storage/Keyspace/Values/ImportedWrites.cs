namespace KvNode.Storage;

/// <summary>Until it is disposed, the writer repeats the writes of another store on keys that no client can see.</summary>
/// <remarks>Nothing expires meanwhile, because the other store's writes remove what it found expired. So the first write of each key must look
/// nothing up, and the <see cref="ImportClock"/> must keep the key from then on. Only the <see cref="WriteView.ValueWatcher"/> hears of the writes.</remarks>
public readonly ref struct ImportedWrites
{
    private readonly WriteView _view;
    private readonly KeyObservers.Muted _muted;
    private readonly long _revision;
    private readonly long _clockMs;
    private readonly long _earliestExpiryMs;

    public ImportedWrites(WriteView view)
    {
        _view = view;
        (_revision, _clockMs, _earliestExpiryMs) = (view.Revision, view.ClockMs, view.EarliestExpiryMs);
        _muted = view.Observers.Mute();
        At(_revision);
    }

    /// <summary>The next writes give their keys this revision.</summary>
    public void At(long revision) => _view.SetMoment(revision, clockMs: 0, long.MaxValue);

    /// <inheritdoc cref="WriteView.Touch"/>
    public void Touch(ReadOnlySpan<byte> key) => _view.Touch(key);

    /// <summary>The key is stored, and has expired by this store's own clock.</summary>
    public bool IsOverdue(ReadOnlySpan<byte> key) => _view.TryGetStored(key, out var stored) && ValueHead.IsDue(stored, _clockMs);

    public void Dispose()
    {
        _view.SetMoment(_revision, _clockMs, _earliestExpiryMs);
        _view.Observers.Unmute(_muted);
    }
}
