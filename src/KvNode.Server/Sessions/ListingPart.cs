using KvNode.Commands.Table.Shards;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>One shard's part of a front's KEYS. A <see cref="ListingVerdict"/> precedes the reply, so that the front can stream a list of any length.</summary>
/// <remarks>The list comes from the view of the first round. The second round passes a read barrier and ends the probe, so the walk may take as long as
/// it needs.</remarks>
/// <param name="probe">Null: the front needs only the slots, and the list comes from a new view.</param>
internal sealed class ListingPart(SessionServices services, RangeProbe? probe) : IDisposable
{
    private StoreReadView? _view;
    private long? _endMs;
    private bool _isViewStale;

    public bool IsProbed => probe is not null;

    /// <summary>The probe hears of all that this view lacks.</summary>
    public void Keep(StoreReadView view) => _view = view;

    /// <summary>Follows the read barrier.</summary>
    public void EndProbe()
    {
        if (probe is not null && _endMs is null)
        {
            services.Executor.Watches.Probes.Remove(probe);
            _endMs = services.Store.ClockMs;
        }
    }

    /// <returns>The caller disposes it.</returns>
    public StoreReadView TakeView(Reader reader)
    {
        // A KEYS that has met a hand-over runs again.
        _isViewStale = IsProbed && _view is null;
        var view = _view ?? reader.OpenView();
        _view = null;
        return view;
    }

    /// <param name="view">It has counted the keys of the reply.</param>
    public byte[] Verdict(StoreReadView view)
    {
        var isStale = probe is not null && (_isViewStale || probe.HasAnyChange || view.EarliestExpiryMs <= _endMs);
        return isStale ? ListingVerdict.EncodeStale() : ListingVerdict.Encode(SlotTable.In(view) ?? SlotTable.AllServed, probe?.FindFirstChange(view, _endMs!.Value));
    }

    public void Dispose()
    {
        EndProbe();
        _view?.Dispose();
        _view = null;
    }
}
