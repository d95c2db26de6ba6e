using System.Diagnostics;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Decides whether a write that needs space may enter the log under one <see cref="SizeRule"/>. No entry depends on a node's count.</summary>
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

    // Workers may let a full namespace grow by its limit, or by so many bytes if that is more. Finished jobs often stay, with their results.
    private const int WorkersGrowthBytesMin = 1 << 20;

    // New workers may register until it has grown by one in so many bytes of that.
    private const int RegistrationShare = 32;

    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LeaderPoll = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan ProgressWaitMax = TimeSpan.FromSeconds(10);

    private readonly LiveSize _size;
    private readonly IConsensusEngine _engine;
    private readonly Proposer _proposer;
    private readonly Evictor _evictor;
    private readonly Action _review;
    private readonly Lock _gate = new();
    private volatile SizeRule _rule;
    private Task _settling = Task.CompletedTask;
    private volatile TaskCompletionSource? _changed;
    private volatile Verified _verified = new(BytesMax: 0, Bytes: 0, AtMs: 0, AboveLeader: 0);

    // The least count since this limit was set. A lowered limit is reached step by step, and writers wait only for the next step.
    private long _leastBytes;
    private long _leastOfLimit;

    // The least count since it went beyond the limit; 0: it is within.
    private long _fullAtBytes;

    // Writers have waited for eviction in vain at this count; 0: they have not.
    private long _stuckAtBytes;

    /// <param name="review">Brings the rule up to date, and hears that <see cref="IsFull"/> may have changed without a batch.</param>
    public SizeLimit(SizeRule rule, EvictionParts parts, Action review)
    {
        (_rule, _size, _engine, _proposer, _review) = (rule, parts.Store.Size, parts.Engine, parts.Proposer, review);
        _evictor = new Evictor(parts, () => _rule);
    }

    /// <summary>The <see cref="SizeLimits"/> keep it up to date.</summary>
    public SizeRule Rule
    {
        get => _rule;
        set => _rule = value == _rule ? _rule : value;
    }

    /// <summary>Writes that need space are refused.</summary>
    public bool IsFull => _rule is { BytesMax: > 0, IsExact: true } rule && BytesOf(rule) > rule.BytesMax && !CanMakeRoom(rule);

    /// <summary>A write that needs space should wait for <see cref="SettleAsync"/>. Cheap.</summary>
    public bool IsUnsettled
    {
        get
        {
            var rule = _rule;
            if (rule.BytesMax == 0 || !rule.IsExact)
            {
                return rule.BytesMax > 0 && _size.AwaitsFlush(rule.Size);
            }

            return BytesOf(rule) > rule.BytesMax && (CanMakeRoom(rule) ? BytesOf(rule) > CeilingOf(rule) : !_verified.Holds(rule, rule.Size.Bytes));
        }
    }

    /// <summary>Writers that do not wait have left the eviction far behind.</summary>
    public bool IsOverrun => _rule is { BytesMax: > 0, IsExact: true } rule && BytesOf(rule) > CeilingOf(rule) + Math.Max(rule.BytesMax / SlackShare, WorkersGrowthBytesMin);

    /// <summary>While it is full, a worker may still store what belongs to a job that it has taken.</summary>
    public bool AdmitsWorkers => GrownBytes < Math.Max(_rule.BytesMax, WorkersGrowthBytesMin);

    /// <summary>While it is full, a new worker may still join a set or a group, or take a lock.</summary>
    public bool AdmitsRegistrations => GrownBytes < Math.Max(_rule.BytesMax, WorkersGrowthBytesMin) / RegistrationShare;

    /// <summary>A client may have writes of so many bytes in flight. Then it waits until they are counted.</summary>
    public long RoomBytes => _rule is not { BytesMax: > 0 } rule || IsFull ? long.MaxValue : RoomOfClient(rule);

    /// <summary>The <see cref="RoomBytes"/> while the node has nothing in flight.</summary>
    public long RoomOfNodeBytes => _rule is { BytesMax: > 0 } rule ? RoomOfNode(rule) : long.MaxValue;

    /// <summary>The data that the policy cannot evict. Writes are refused when this exceeds the limit.</summary>
    public long UnevictableBytes => _rule is { BytesMax: > 0 } rule ? Math.Max(0, BytesOf(rule) - _evictor.EvictableBytes(rule)) : 0;

    private long GrownBytes => Volatile.Read(ref _fullAtBytes) is > 0 and var fullAt ? _rule.Size.Bytes - fullAt : 0;

    /// <summary>Takes expired keys out of the count, and evicts. Once a second; the caller need not wait.</summary>
    public Task CheckAsync() => _rule.BytesMax > 0 ? Settle() : Task.CompletedTask;

    /// <summary>Ends when <see cref="IsFull"/> knows of all writes that were applied before the call, and eviction has caught up.</summary>
    public async Task SettleAsync()
    {
        // The first one may have begun before the caller's last write.
        for (var round = 0; round < 2 && IsUnsettled; round++)
        {
            await Settle();
        }
    }

    /// <summary>After each batch under the limit. It allocates nothing while the count is within the limit.</summary>
    public void NoteChange()
    {
        var rule = _rule;
        var bytes = BytesOf(rule);
        if (rule.IsExact)
        {
            var isSameLimit = _leastOfLimit == rule.BytesMax;
            var fullAt = isSameLimit && _fullAtBytes > 0 ? Math.Min(_fullAtBytes, rule.Size.Bytes) : rule.Size.Bytes;
            Volatile.Write(ref _fullAtBytes, bytes > rule.BytesMax ? fullAt : 0);
            Volatile.Write(ref _leastBytes, isSameLimit ? Math.Min(_leastBytes, bytes) : bytes);
            Volatile.Write(ref _leastOfLimit, rule.BytesMax);
        }

        if (rule.Size.Bytes < _stuckAtBytes || bytes <= rule.BytesMax)
        {
            Volatile.Write(ref _stuckAtBytes, 0);
        }

        _ = _changed?.TrySetResult();
        _evictor.Wake();
    }

    private long BytesOf(SizeRule rule) => _size.BytesUnder(rule.Size, rule.BytesMax) - _verified.AboveLeader;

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
            if (_rule is { Group: KeyGroups.Rest } ofOther)
            {
                _size.CountsWrites = ofOther.BytesMax > 0;
            }

            while (!_rule.IsExact && IsUnsettled)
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
        var rule = _rule;
        var slack = rule.BytesMax / SlackShare;
        var goal = Math.Max(rule.BytesMax, CeilingOf(rule) - (2 * slack)) + (slack / 2);
        var (least, leastAt) = (BytesOf(rule), Stopwatch.GetTimestamp());
        while (BytesOf(rule) > goal && ReferenceEquals(rule, _rule) && CanMakeRoom(rule) && _engine.Status.LeaderId != 0)
        {
            if (Stopwatch.GetElapsedTime(leastAt) > ProgressWaitMax)
            {
                Volatile.Write(ref _stuckAtBytes, rule.Size.Bytes);
                _review();
                return;
            }

            await WhenChangedAsync();
            if (BytesOf(rule) < least)
            {
                (least, leastAt) = (BytesOf(rule), Stopwatch.GetTimestamp());
            }
            else if (!_verified.Holds(rule, 0))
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
            _review();
        }

        NoteChange();
        _review();
    }

    /// <returns>False when the leader's count waits for a flush, or another node has become the leader.</returns>
    private async Task<bool> TryVerifyAsync()
    {
        var rule = _rule;
        _size.Expire(_engine.TimeMs, rule.BytesMax, rule.Size);

        var (status, bytes, aboveLeader) = (_engine.Status, rule.Size.Bytes, 0L);
        if (rule.BytesMax > 0 && bytes > rule.BytesMax && status.LeaderId != status.NodeId)
        {
            var answer = status.LeaderId == 0 ? null : await _engine.AskHostAsync(status.LeaderId, MemberSize.Ask(rule));
            if (MemberSize.IsPending(answer) || _engine.Status.LeaderId != status.LeaderId)
            {
                return false;
            }

            // An election or a lost answer does not change the difference.
            aboveLeader = answer is null ? _verified.AboveLeader : Math.Max(0, bytes - (MemberSize.Decode(answer) ?? bytes));
        }

        _verified = new Verified(rule.BytesMax, bytes, Environment.TickCount64, aboveLeader);
        return true;
    }

    private async Task WhenChangedAsync() =>
        await (_changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task.WaitAsync(Poll).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private long RoomOfNode(SizeRule rule) => Math.Max((rule.BytesMax - BytesOf(rule)) / FreeShare, rule.BytesMax / (CanMakeRoom(rule) ? SlackShare : ExcessShare));

    private long RoomOfClient(SizeRule rule)
    {
        var roomOfNode = RoomOfNode(rule);
        var left = roomOfNode - _proposer.BytesInFlight - _proposer.BacklogBytes;
        return Math.Max(left, Math.Clamp(left + roomOfNode, 0, rule.BytesMax / ClientShare));
    }

    private long CeilingOf(SizeRule rule) => (rule.BytesMax / SlackShare)
        + Math.Max(rule.BytesMax, Volatile.Read(ref _leastOfLimit) == rule.BytesMax ? Volatile.Read(ref _leastBytes) : BytesOf(rule));

    private bool CanMakeRoom(SizeRule rule) =>
        _evictor.EvictableBytes(rule) is > 0 and var evictable && BytesOf(rule) - evictable <= rule.BytesMax && Volatile.Read(ref _stuckAtBytes) == 0;

    /// <summary>The node's count at a moment at which it had no expired keys.</summary>
    /// <param name="BytesMax">The limit at that moment. A count within it was not compared with the leader's.</param>
    /// <param name="AboveLeader">The leader's count was lower by so much.</param>
    private sealed record Verified(long BytesMax, long Bytes, long AtMs, long AboveLeader)
    {
        public bool Holds(SizeRule rule, long bytes) => rule.BytesMax == BytesMax && bytes <= Bytes && Environment.TickCount64 - AtMs <= VerifiedMs;
    }
}
