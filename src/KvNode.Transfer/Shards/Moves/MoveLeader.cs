using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Protocol.Client;
using KvNode.Transfer.Shards.Copy;
using KvNode.Transfer.Shards.Moves.Core;
using KvNode.Transfer.Shards.Records;

namespace KvNode.Transfer.Shards.Moves;

/// <summary>Runs the <see cref="MoveDriver"/> while this node leads, and gives it the log, the links and the copy.</summary>
internal sealed class MoveLeader(IFeatureHost host, TimeProvider time) : IMoveHost
{
    private const int BusyPollMilliseconds = 20;

    private readonly long _began = time.GetTimestamp();

    public ulong Shard => host.State.Shards.Own?.Id ?? 0;

    public MoveState State => host.State.Moves.State;

    public long ElapsedMs => (long)time.GetElapsedTime(_began).TotalMilliseconds;

    public long ClockMs => host.TimeMs;

    public long Rate
    {
        get
        {
            using var view = host.OpenView();
            return ClusterSettings.In(view).SlotMoveRate;
        }
    }

    public async Task RunAsync(CancellationToken stop)
    {
        var (moves, journal) = (host.State.Moves, new MoveJournal(host.Logger, State));
        using var driver = new MoveDriver(this);
        try
        {
            while (true)
            {
                var news = moves.News;
                driver.Poll();
                moves.Progress = journal.Note(State, driver.Attempt, ElapsedMs);
                var isIdle = driver.Attempt is null && State is { Current: null, OpenImport: null };
                await news.WaitAsync(isIdle ? Timeout.InfiniteTimeSpan : TimeSpan.FromMilliseconds(BusyPollMilliseconds), time, stop)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
                stop.ThrowIfCancellationRequested();
            }
        }
        finally
        {
            moves.Progress = null;
        }
    }

    public ShardTraits ReadTraits() => MoveLinkCommands.TraitsOf(host);

    /// <summary>A shard that has left knows no other one.</summary>
    public bool IsForgotten(ulong shard) => host.State.Shards.Find(shard) is null;

    public Task<long> LogAsync(SourceStep step) => Watch(ProposeAsync(MoveWords.Encode(step)));

    public Task LogAsync(TargetStep.Drop drop) => Watch(ProposeAsync(MoveWords.Encode(drop)));

    public IMoveLink Connect(ulong shard) => new MoveLink(host, shard, Watch);

    public IMoveCopy StartCopy(SlotSet slots) => new StoreCopy(host, SlotCopy.Start(host.Store, host.State, slots));

    private async Task<long> ProposeAsync(byte[] step) =>
        ServerReply.Parse(await host.ProposeAsync(step, isLong: true)) is { Type: ':', Text: var number } ? MoveWords.Number(number) : 0;

    /// <summary>Lets the driver be polled when the task has ended.</summary>
    private Task<T> Watch<T>(Task<T> task)
    {
        _ = task.ContinueWith(_ => host.State.Moves.Wake(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return task;
    }

    private sealed class StoreCopy : IMoveCopy
    {
        private readonly IFeatureHost _host;
        private readonly SlotCopy _copy;

        public StoreCopy(IFeatureHost host, SlotCopy copy)
        {
            (_host, _copy) = (host, copy);
            _ = WatchAsync();
        }

        public bool IsWalkDone => _copy.IsWalkDone;

        public long BytesQueued => _copy.BytesQueued;

        public long KeysSent => _copy.KeysSent;

        public double Fraction => _copy.Fraction;

        // The state in memory has the SEAL before its batch has ended, and the copy gets a batch at its end. The published table is behind both.
        public bool IsComplete => SlotTable.Of(_host.Store) is { HasSealed: true } && _copy.IsDrained;

        public MoveFailure? Failure => _copy.IsVoid ? new MoveFailure("all keys of the source were deleted", IsFinal: false)
            : _copy.Problem is { } problem ? new MoveFailure(problem, IsFinal: _host.IsLeader)
            : null;

        public byte[]? Take() => _copy.TryTake(out var piece) ? piece : null;

        public void Dispose() => _copy.Dispose();

        /// <summary>The last wait never ends, and is collected with the copy.</summary>
        private async Task WatchAsync()
        {
            while (true)
            {
                var changed = _copy.Changed;
                _host.State.Moves.Wake();
                await changed;
            }
        }
    }
}
