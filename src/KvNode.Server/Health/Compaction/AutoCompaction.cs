using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>The job that gives disk space back. LMDB never shortens its file, and the log keeps its segments until further writes replace them. So a
/// node that once held 10 GB would keep them after a FLUSHALL, until an operator sends RAFT COMPACT to each member. This job compacts when the
/// <see cref="CompactionPolicy"/> says so and the <see cref="MemberTurn"/> allows it. Once the store is quiet afterwards, it shrinks the log.</summary>
/// <remarks>One round runs at a time, and only the rounds use the fields. Any thread may ask for the <see cref="Answer"/>.</remarks>
internal sealed class AutoCompaction(RaftEngine engine, Store store, int slackPercent, ILogger log)
{
    private readonly CompactionPolicy _policy = new(slackPercent, TimeProvider.System);
    private readonly MemberTurn _turn = new(TimeProvider.System);
    private bool _isObstacleLogged;
    private bool _isLogDue;

    /// <summary>False: the node begins no compaction. It still answers, and shrinks its log while the store uses its <see cref="DiskReserve"/>.</summary>
    public bool IsOn { get; init; }

    public Rounds Rounds => field ??= new Rounds(RunRoundAsync);

    public MemberCompaction Answer()
    {
        // In this order, because the claim ends after the compaction has begun.
        var state = _turn.IsClaiming ? TurnState.Claiming : TurnState.Idle;
        return new MemberCompaction(store.Compactor.Status.IsInProgress ? TurnState.Working : state, store.AppliedIndex);
    }

    private async Task RunRoundAsync(NodeStatus status)
    {
        if (store.Reserve.IsInUse && status.LogBytes > Limits.LogBytesOnReserve)
        {
            await ReleaseLogAsync(status);
        }

        if (IsOn)
        {
            await CompactIfDueAsync(status);
        }
    }

    private async Task CompactIfDueAsync(NodeStatus status)
    {
        var space = StoreSpace.Of(store);
        _policy.Observe(space);
        if (_policy.TryAskForFlush())
        {
            store.RequestFlush();
        }

        var reason = status.IsLoading ? null : _policy.FindReason();
        _isObstacleLogged &= reason is not null;
        if (reason is not null && IsWayClear(FindObstacle()))
        {
            await CompactInTurnAsync(status, space, reason);
            return;
        }

        _turn.Withdraw();
        if (_isLogDue && _policy.IsQuiet && !space.Compaction.IsInProgress)
        {
            _isLogDue = false;
            await ReleaseLogAsync(status);
        }
    }

    private async Task CompactInTurnAsync(NodeStatus status, StoreSpace space, string reason)
    {
        var answers = await AskOthersAsync(status);
        if (!_turn.TryTake(status.NodeId, [.. answers.Select(static other => (other.Member, other.Answer?.State))]))
        {
            return;
        }

        Log.CompactionIsDue(log, space.FileBytes, space.DataBytes, reason);
        _isLogDue = true;
        _ = IsWayClear(store.Compactor.Start());
        _turn.Withdraw();
    }

    /// <summary>A member that does not say how far it is may need every entry, so only the unused segments go then.</summary>
    private async Task ReleaseLogAsync(NodeStatus status)
    {
        var answers = await AskOthersAsync(status);
        var slowest = answers.Select(static other => other.Answer?.AppliedIndex ?? 0).DefaultIfEmpty(ulong.MaxValue).Min();
        try
        {
            await engine.ReleaseLogAsync(slowest);
        }
        catch (OperationCanceledException)
        {
            // The engine has failed, and says why.
        }
    }

    private Task<(ulong Member, MemberCompaction? Answer)[]> AskOthersAsync(NodeStatus status) =>
        Task.WhenAll(status.Members.Where(member => member.Id != status.NodeId).Select(member => AskAsync(member.Id)));

    private async Task<(ulong Member, MemberCompaction? Answer)> AskAsync(ulong member)
    {
        var answer = await engine.AskHostAsync(member, MemberCompaction.Question.Encode());
        return (member, answer is null ? null : MemberCompaction.Decode(answer));
    }

    private string? FindObstacle()
    {
        try
        {
            return store.FlushError ?? store.Compactor.FindObstacle();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    /// <summary>An obstacle may last for days, so it is logged once while the compaction stays due. The log's space may end it.</summary>
    private bool IsWayClear(string? obstacle)
    {
        if (obstacle is not null && !_isObstacleLogged)
        {
            _isObstacleLogged = true;
            _isLogDue = true;
            Log.CompactionMustWait(log, obstacle);
        }

        return obstacle is null;
    }
}
