using KvNode.Commands.Table.Features;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;

namespace KvNode.Shards.Moves.Room;

/// <summary>The target's leader lets the steps of an import into its log only while all members keep their reserve. No entry depends on that.</summary>
/// <remarks>Any thread. The calls take turns, in their order.</remarks>
internal sealed class ImportGate(IFeatureHost host, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly RoomSurvey _survey = new(host, time);
    private Task _turn = Task.CompletedTask;

    // The last step that was given to the log.
    private Task _logged = Task.CompletedTask;

    // So many bytes of pieces may pass before the next look.
    private long _creditBytes;
    private long _lookedAt;

    /// <summary>Answers a source before its copy.</summary>
    /// <returns>Null, or the reason why keys of this size do not fit.</returns>
    /// <exception cref="ShardErrorException">The source shall ask again.</exception>
    public Task<string?> RefusalOfAsync(long bytes, CancellationToken gone) => InTurn(async () =>
    {
        var isTrimming = !host.State.Moves.State.Leftovers.Slots.IsEmpty;
        var rooms = await _survey.LookAsync(room => room.SpareBytes + room.LogBytes >= bytes, gone);
        foreach (var address in _survey.Unknown)
        {
            ShardLog.MoveRoomUnknown(host.Logger, address);
        }

        var refusal = MemoryRefusal(bytes) ?? DiskRefusal(rooms.Select(static room => room with { SpareBytes = room.SpareBytes + room.LogBytes }), bytes);
        return refusal is not null && isTrimming ? throw new ShardErrorException("TRYAGAIN the target deletes keys of an earlier move") : refusal;
    });

    /// <param name="log">Gives the step to the log, and returns its reply.</param>
    /// <returns>That reply, or an answer that refuses the step.</returns>
    public Task<byte[]> PassAsync(TargetStep step, Func<Task<byte[]>> log, CancellationToken gone) => InTurn(async () =>
    {
        if (await RefusalOfAsync(step, gone) is { } refusal)
        {
            return Task.FromResult(MoveWords.Encode(new TargetAnswer(ImportStatus.Error, Message: $"the target is full: {refusal}")));
        }

        var reply = log();
        _logged = reply;
        return reply;
    }).Unwrap();

    private static string? DiskRefusal(IEnumerable<MemberRoom> rooms, long bytes) => rooms.FirstOrDefault(room => room.Fullness != Fullness.None || room.SpareBytes < bytes) switch
    {
        null => null,
        { Fullness: not Fullness.None } room => $"the disk of its member {room.Address} is full",
        var room => $"the disk of its member {room.Address} has {Math.Max(0, room.SpareBytes)} bytes beyond a reserve of {room.ReserveBytes}",
    };

    private Task<T> InTurn<T>(Func<Task<T>> work)
    {
        lock (_lock)
        {
            var turn = AfterAsync(_turn);
            _turn = turn;
            return turn;
        }

        async Task<T> AfterAsync(Task before)
        {
            await before.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return await work();
        }
    }

    private async Task<string?> RefusalOfAsync(TargetStep step, CancellationToken gone)
    {
        // TAKE needs no room, and slots without keys need none. A repeated OPEN ends an import that stands still while the clients need its room.
        var (import, bytes) = (host.State.Moves.State.OpenImport, (step as TargetStep.Piece)?.Changes.Length ?? 0);
        if (step is TargetStep.Take || import is null || (import.Source, import.Attempt) != (step.Source, step.Attempt) || import.Offset + bytes == 0)
        {
            return null;
        }

        // Clients wait for the last pieces.
        var isStale = import.Status != ImportStatus.Closing && time.GetElapsedTime(_lookedAt).TotalMilliseconds > RoomLimits.LookMilliseconds;
        if (bytes == 0 || bytes > _creditBytes || isStale)
        {
            _creditBytes = 0;
            await _logged.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var rooms = await _survey.LookAsync(room => (bytes == 0 ? room.SpareBytes : room.ImportBytes) >= bytes, gone);
            if (DiskRefusal(rooms, bytes) is { } refusal)
            {
                return refusal;
            }

            (_creditBytes, _lookedAt) = (rooms.Select(static room => room.ImportBytes).DefaultIfEmpty(long.MaxValue).Min(), time.GetTimestamp());
        }

        if (MemoryRefusal(bytes) is { } beyond)
        {
            return beyond;
        }

        _creditBytes -= bytes;
        _survey.Spend(bytes);
        return null;
    }

    /// <summary>The policy does not matter: a move evicts nothing.</summary>
    private string? MemoryRefusal(long bytes)
    {
        var limit = host.Stats.Settings.MaxMemoryBytes;
        var (reserve, used) = (limit / RoomLimits.ReserveShare, host.Store.Size.Bytes);
        return limit > 0 && used + bytes > limit - reserve ? $"its maxmemory of {limit} leaves {Math.Max(0, limit - reserve - used)} bytes beyond a reserve of {reserve}" : null;
    }
}
