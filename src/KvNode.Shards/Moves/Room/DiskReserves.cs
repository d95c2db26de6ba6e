using KvNode.Commands.Table.Features;
using KvNode.Shards.Moves.Core;

namespace KvNode.Shards.Moves.Room;

/// <summary>Each member's job that keeps the <see cref="LogReserve"/> and the <see cref="StoreReserve"/>. Only urgent proposals get released space,
/// and deletions while no move needs it.</summary>
internal sealed class DiskReserves(IFeatureHost host, TimeProvider time)
{
    public const string Refusal = "the disk is full, and its last space is kept for a move of slots, or for commands that delete";

    private readonly LogReserve _log = new(host, time);
    private readonly StoreReserve _store = new(host, time);
    private ulong? _firstFullTerm;

    /// <summary>Why the log or the flush cannot write now; null: both can.</summary>
    public static string? FailureOf(IFeatureHost host) => host.Store.FlushError ?? (host.RaftStatus.WriteRefusal is { } refusal and not Refusal ? refusal : null);

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            var (news, state) = (host.State.Moves.News, host.State.Moves.State);
            var isMoving = state.OpenImport is not null || state.Jobs.Exists(static job => job.Phase < JobPhase.Trimming);
            Try(_log.Adjust, isMoving);
            Try(_store.Adjust, isMoving);
            host.Store.OutsideRefusal = _log.IsReleased || _store.IsReleased ? Refusal : null;
            host.Store.Reserve.OwnerSparesDeletions = _store.IsReleased && !isMoving && state.Leftovers.Slots.IsEmpty;

            // A leader that becomes full hands over. A full successor stays, because each new leader begins the copy anew.
            _firstFullTerm = host.Store.WriteRefusal is null ? null : _firstFullTerm ?? host.RaftStatus.Term;
            host.Store.IsMakingRoom = _firstFullTerm is { } term && state.Current is not null && host.RaftStatus.Term != term;

            // Each piece of an import is news.
            var period = isMoving || _store.IsActive ? RoomLimits.PollPeriod : RoomLimits.IdlePollPeriod;
            await (isMoving ? Task.Delay(period, time, stop) : news.WaitAsync(period, time, stop)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        host.Store.LimitFlushes(budget: null);
    }

    private void Try(Action<bool> adjust, bool isMoving)
    {
        try
        {
            adjust(isMoving);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The node goes on with the reserve that there is. A disk that fails is the log's to report.
            host.Store.LimitFlushes(budget: null);
        }
    }
}
