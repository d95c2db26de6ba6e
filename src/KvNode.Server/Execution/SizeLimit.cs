using System.Diagnostics;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Decides whether a write that needs space may enter the log under the cluster's <c>maxmemory</c>. No entry depends on a node's count.</summary>
/// <remarks>
/// <para>A write is refused beyond the limit if eviction cannot make room. Otherwise it passes, and waits only when writers outrun the <see cref="Evictor"/>.</para>
/// <para>Nodes hold some values in different forms, so their counts differ. Before a follower refuses or holds up a write, it asks for the leader's count.</para>
/// </remarks>
internal sealed class SizeLimit
{
    // Writers may be ahead of the eviction by one in so many bytes.
    private const int SlackShare = 32;

    // Without eviction, a node's pipelines may pass the limit by one in so many bytes.
    private const int ExcessShare = 100;

    // A node takes one in so many free bytes at a time. Other nodes take theirs, and a short write counts for more than its length.
    private const int FreeShare = 16;

    // Each client keeps one in so many bytes of the limit, so that a bulk load does not stall the other pipelines.
    // Together these shares at most double the node's room.
    private const int ClientShare = 1000;

    // A refusal holds so long. Keys may have expired by then.
    private const int VerifiedMs = 50;

    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LeaderPoll = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan ProgressWaitMax = TimeSpan.FromSeconds(10);

    private readonly LiveSize _size;
    private readonly IConsensusEngine _engine;
    private readonly Proposer _proposer;
    private readonly ServerStats _stats;
    private readonly Evictor _evictor;
    private readonly Lock _gate = new();
    private Task _settling = Task.CompletedTask;
    private volatile TaskCompletionSource? _changed;
    private volatile Verified _verified = new(BytesMax: 0, Bytes: 0, AtMs: 0, AboveLeader: 0);

    // The least count since this limit was set. A lowered limit is reached step by step, and writers wait only for the next step.
    private long _leastBytes;
    private long _leastOfLimit;

    // Writers have waited for eviction in vain at this count; 0: they have not.
    private long _stuckAtBytes;

    /// <param name="isPaused">CLIENT PAUSE holds writes.</param>
    public SizeLimit(Store store, IConsensusEngine engine, Proposer proposer, ServerStats stats, ClusterState? state = null, Func<bool>? isPaused = null)
    {
        (_size, _engine, _proposer, _stats) = (store.Size, engine, proposer, stats);
        _evictor = new Evictor(store, engine, proposer, stats, state, isPaused);
        _size.Changed = NoteChange;
    }

    /// <summary>Writes that need space are refused.</summary>
    public bool IsFull => _stats.Settings is { MaxMemoryBytes: > 0 } settings && _size.IsExact && Bytes > settings.MaxMemoryBytes && !CanMakeRoom(settings);

    /// <summary>A write that needs space should wait for <see cref="SettleAsync"/>. Cheap.</summary>
    public bool IsUnsettled => _stats.Settings is { MaxMemoryBytes: > 0 } settings && (!_size.IsExact ? _size.IsExactAfterFlush
        : Bytes > settings.MaxMemoryBytes && (CanMakeRoom(settings) ? Bytes > CeilingOf(settings) : !_verified.Holds(settings, _size.Bytes)));

    /// <summary>A client may have writes of so many bytes in flight. Then it waits until they are counted.</summary>
    public long RoomBytes => _stats.Settings is not { MaxMemoryBytes: > 0 } settings || IsFull ? long.MaxValue : RoomOfClient(settings);

    /// <summary>The data that the policy cannot evict. Writes are refused when this exceeds the limit.</summary>
    public long UnevictableBytes => _stats.Settings is { MaxMemoryBytes: > 0 } settings ? Math.Max(0, Bytes - _evictor.EvictableBytes(settings)) : 0;

    private long Bytes => _size.BytesUnder(_stats.Settings.MaxMemoryBytes) - _verified.AboveLeader;

    /// <summary>Takes expired keys out of the count, and evicts. Once a second; the caller need not wait.</summary>
    public Task CheckAsync() => _stats.Settings.MaxMemoryBytes > 0 ? Settle() : Task.CompletedTask;

    /// <summary>Ends when <see cref="IsFull"/> knows of all writes that were applied before the call, and eviction has caught up.</summary>
    public async Task SettleAsync()
    {
        // The first one may have begun before the caller's last write.
        for (var round = 0; round < 2 && IsUnsettled; round++)
        {
            await Settle();
        }
    }

    /// <summary>All callers share one.</summary>
    private Task Settle()
    {
        lock (_gate)
        {
            return _settling = _settling.IsCompleted ? Task.Run(AwaitRoomAsync) : _settling;
        }
    }

    private async Task AwaitRoomAsync()
    {
        try
        {
            _size.CountsWrites = _stats.Settings.MaxMemoryBytes > 0;
            while (!_size.IsExact && IsUnsettled)
            {
                await WhenChangedAsync();
            }

            await VerifyAsync();
            if (IsUnsettled)
            {
                await AwaitEvictionAsync();
            }
        }
        catch (ObjectDisposedException)
        {
            // The node stops.
        }
    }

    /// <summary>Waits until the count is below where it was before the writers' last run. So it falls to a lowered limit however fast they are.</summary>
    private async Task AwaitEvictionAsync()
    {
        var settings = _stats.Settings;
        var slack = settings.MaxMemoryBytes / SlackShare;
        var goal = Math.Max(settings.MaxMemoryBytes, CeilingOf(settings) - (2 * slack)) + (slack / 2);
        var (least, leastAt) = (Bytes, Stopwatch.GetTimestamp());
        while (Bytes > goal && ReferenceEquals(settings, _stats.Settings) && CanMakeRoom(settings) && _engine.Status.LeaderId != 0)
        {
            if (Stopwatch.GetElapsedTime(leastAt) > ProgressWaitMax)
            {
                Volatile.Write(ref _stuckAtBytes, _size.Bytes);
                return;
            }

            await WhenChangedAsync();
            if (Bytes < least)
            {
                (least, leastAt) = (Bytes, Stopwatch.GetTimestamp());
            }
            else if (!_verified.Holds(settings, 0))
            {
                await VerifyAsync();
            }
        }
    }

    private async Task VerifyAsync()
    {
        while (!await TryVerifyAsync())
        {
            await Task.Delay(LeaderPoll);
        }

        NoteChange();
    }

    /// <returns>False when the leader's count waits for a flush, or another node has become the leader.</returns>
    private async Task<bool> TryVerifyAsync()
    {
        var bytesMax = _stats.Settings.MaxMemoryBytes;
        _size.Expire(_engine.TimeMs, bytesMax);

        var (status, bytes, aboveLeader) = (_engine.Status, _size.Bytes, 0L);
        if (bytesMax > 0 && bytes > bytesMax && status.LeaderId != status.NodeId)
        {
            var answer = status.LeaderId == 0 ? null : await _engine.AskHostAsync(status.LeaderId, MemberSize.Question.Encode());
            if (MemberSize.IsPending(answer) || _engine.Status.LeaderId != status.LeaderId)
            {
                return false;
            }

            // An election or a lost answer does not change the difference.
            aboveLeader = answer is null ? _verified.AboveLeader : Math.Max(0, bytes - (MemberSize.Decode(answer) ?? bytes));
        }

        _verified = new Verified(bytesMax, bytes, Environment.TickCount64, aboveLeader);
        return true;
    }

    private async Task WhenChangedAsync() =>
        await (_changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task.WaitAsync(Poll).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>After each batch under a limit. It allocates nothing while the count is within the limit.</summary>
    private void NoteChange()
    {
        var (settings, bytes) = (_stats.Settings, Bytes);
        if (_size.IsExact)
        {
            Volatile.Write(ref _leastBytes, _leastOfLimit == settings.MaxMemoryBytes ? Math.Min(_leastBytes, bytes) : bytes);
            Volatile.Write(ref _leastOfLimit, settings.MaxMemoryBytes);
        }

        if (_size.Bytes < _stuckAtBytes || bytes <= settings.MaxMemoryBytes)
        {
            Volatile.Write(ref _stuckAtBytes, 0);
        }

        _ = _changed?.TrySetResult();
        _evictor.Wake();
    }

    private long RoomOfClient(ClusterSettings settings)
    {
        var roomOfNode = Math.Max((settings.MaxMemoryBytes - Bytes) / FreeShare, settings.MaxMemoryBytes / (CanMakeRoom(settings) ? SlackShare : ExcessShare));
        var left = roomOfNode - _proposer.BytesInFlight - _proposer.BacklogBytes;
        return Math.Max(left, Math.Clamp(left + roomOfNode, 0, settings.MaxMemoryBytes / ClientShare));
    }

    private long CeilingOf(ClusterSettings settings) => (settings.MaxMemoryBytes / SlackShare)
        + Math.Max(settings.MaxMemoryBytes, Volatile.Read(ref _leastOfLimit) == settings.MaxMemoryBytes ? Volatile.Read(ref _leastBytes) : Bytes);

    private bool CanMakeRoom(ClusterSettings settings) =>
        _evictor.EvictableBytes(settings) is > 0 and var evictable && Bytes - evictable <= settings.MaxMemoryBytes && Volatile.Read(ref _stuckAtBytes) == 0;

    /// <summary>The node's count at a moment at which it had no expired keys.</summary>
    /// <param name="BytesMax">The limit at that moment. A count within it was not compared with the leader's.</param>
    /// <param name="AboveLeader">The leader's count was lower by so much.</param>
    private sealed record Verified(long BytesMax, long Bytes, long AtMs, long AboveLeader)
    {
        public bool Holds(ClusterSettings settings, long bytes) => settings.MaxMemoryBytes == BytesMax && bytes <= Bytes && Environment.TickCount64 - AtMs <= VerifiedMs;
    }
}
