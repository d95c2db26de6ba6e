using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Copy;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Moves.Room;
using KvNode.Shards.Records;

namespace KvNode.Shards.Moves;

/// <summary>A <see cref="SlotCopy"/> as the driver sees it. It begins when the target has said that the keys fit.</summary>
internal sealed class StoreCopy : IMoveCopy
{
    private readonly IFeatureHost _host;
    private readonly WalkPace _pace;
    private readonly ShardJob _check;
    private volatile SlotCopy? _copy;
    private volatile string? _refusal;

    public StoreCopy(IFeatureHost host, TimeProvider time, ulong target, SlotSet slots)
    {
        _host = host;
        _pace = new WalkPace(host.Stats, ShardLimits.CopyRestsPerStep);
        _check = new ShardJob(stop => BeginAsync(time, target, slots, stop), host.Fail);
    }

    public bool IsWalkDone => _copy is { IsWalkDone: true };

    public long BytesQueued => _copy?.BytesQueued ?? 0;

    public long KeysSent => _copy?.KeysSent ?? 0;

    public double Fraction => _copy?.Fraction ?? 0;

    // The state in memory has the SEAL before its batch has ended, and the copy gets a batch at its end. The published table is behind both.
    public bool IsComplete => SlotTable.Of(_host.Store) is { HasSealed: true } && _copy is { IsDrained: true };

    public MoveFailure? Failure => _copy is { IsVoid: true } ? new MoveFailure("all keys of the source were deleted", IsFinal: false)
        : (_refusal ?? _copy?.Problem) is { } problem ? new MoveFailure(problem, IsFinal: _host.IsLeader)
        : null;

    public byte[]? Take() => _copy is { } copy && copy.TryTake(out var piece) ? piece : null;

    public void NoteTarget(bool isBusy) => _pace.IsTargetBusy = isBusy;

    public void Dispose()
    {
        _check.Stop();
        _check.Wait();
        _check.Dispose();
        _copy?.Dispose();
    }

    private async Task BeginAsync(TimeProvider time, ulong target, SlotSet slots, CancellationToken stop)
    {
        _refusal = await RoomCheck.RefusalAsync(_host, time, target, slots, stop);
        _copy = _refusal is null ? SlotCopy.Start(_host.Store, _host.State, slots, pace: _pace) : null;
        while (_copy?.Changed is { } changed)
        {
            _host.State.Moves.Wake();
            await changed.WaitAsync(stop);
        }
    }
}
