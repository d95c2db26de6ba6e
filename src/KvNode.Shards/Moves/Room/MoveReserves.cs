using KvNode.Commands.Table.Features;
using KvNode.Shards.Moves.Core;
using KvNode.Storage;

namespace KvNode.Shards.Moves.Room;

/// <summary>Each member's job that keeps the <see cref="LogReserve"/> and the <see cref="StoreReserve"/>. These files only hold space for a move.
/// The job tells the store's <see cref="DiskReserve"/> what they have released, and that class decides which writes pass.</summary>
internal sealed class MoveReserves(IFeatureHost host, TimeProvider time)
{
    private readonly LogReserve _log = new(host, time);
    private readonly StoreReserve _store = new(host);
    private ulong? _firstFullTerm;

    /// <summary>Why the log or the flush cannot write now; null: both can.</summary>
    public static string? FailureOf(IFeatureHost host) => host.Store.FlushError ?? host.RaftStatus.LogRefusal;

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            var (news, state) = (host.State.Moves.News, host.State.Moves.State);
            var isMoving = state.OpenImport is not null || state.Jobs.Exists(static job => job.Phase < JobPhase.Trimming);
            Try(_log.Adjust, isMoving);
            Try(_store.Adjust, isMoving);

            // A leader that becomes full hands over. A full successor stays, because each new leader begins the copy anew.
            _firstFullTerm = host.Store.WriteRefusal is null ? null : _firstFullTerm ?? host.RaftStatus.Term;
            var isMakingRoom = _firstFullTerm is { } term && state.Current is not null && host.RaftStatus.Term != term;
            host.Store.Reserve.Move = host.Store.Reserve.Move with { IsMakingRoom = isMakingRoom };

            // Each piece of an import is news.
            var period = isMoving || _store.IsActive ? RoomLimits.PollPeriod : RoomLimits.IdlePollPeriod;
            await (isMoving ? Task.Delay(period, time, stop) : news.WaitAsync(period, time, stop)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static void Try(Action<bool> adjust, bool isMoving)
    {
        try
        {
            adjust(isMoving);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The node goes on with the files that there are. A disk that fails is the log's to report.
        }
    }
}
