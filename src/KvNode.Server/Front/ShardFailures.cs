using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Decides which of one client's requests fail for their shard, and with which error. The front's task.</summary>
/// <remarks>A node that cannot serve closes its client, so that the client tries another node. Libraries send a whole pipeline again if the connection
/// closes within it, but here its earlier writes may have run at healthy shards. So the front first answers all that the client has sent.</remarks>
internal sealed class ShardFailures(Fronts fronts, Session session, ShardChannel own, ClientChannels channels, FrontOutput output, Alarm alarm)
{
    // The own session has given an error after which it may end.
    private bool _hasOwnFailed;
    private bool _hasMetOwnOutage;
    private long _nextLookMs;

    // The shard for which the front has given up the client's pipeline.
    private ulong? _abandoned;

    /// <summary>The client's own session ends, because this node cannot serve or has <see cref="GivesUp">given up</see>. No further request runs, because a
    /// lost one may have been SELECT or AUTH.</summary>
    public bool IsOwnSessionLost =>
        _abandoned is not null || (_hasOwnFailed && (own.End.IsClosed || session.Connection.ClosesAfterReply || session.Connection.IsEnding));

    /// <summary>The connection closes when all received commands have their replies.</summary>
    public bool IsSentAway => _hasMetOwnOutage || IsOwnSessionLost;

    /// <summary>The error for a write whose outcome the front does not know.</summary>
    public string LostWrite => _abandoned is { } shard ? FrontErrors.Unanswered(fronts.Routes.NameOf(shard)) : FrontErrors.Unknown;

    /// <summary>False: <see cref="IsDownAsync(Request)"/> need not be asked.</summary>
    public bool MayBeDown(ulong shard) => _hasOwnFailed || _abandoned is not null || fronts.Outages.Find(shard) is not null;

    /// <inheritdoc cref="IsDownAsync(ulong, bool)"/>
    public ValueTask<bool> IsDownAsync(Request request)
    {
        // A worker expects its blocking command to wait, and many end at an error. So it still goes to a member that has no leader.
        var needsShard = (request.Slot != Request.NoSlot || request.IsForShard) && channels.Blocked is null;
        return needsShard ? IsDownAsync(request.Shard, isRead: !request.IsWrite) : new(IsOwnSessionLost);
    }

    /// <summary>Shortly before a shard counts as down, it waits for the probe. A request that a member took now would wait there for another <c>--leader-wait</c>.</summary>
    /// <returns>True: the request must not be sent, and gets <see cref="Unreachable"/>.</returns>
    public async ValueTask<bool> IsDownAsync(ulong shard, bool isRead)
    {
        var level = shard == ShardRoutes.Own ? session.Reader.Level : session.Services.Options.ReadLevel;
        if (IsOwnSessionLost || (isRead && level == ReadLevel.Local) || fronts.Outages.Find(shard) is not { } outage)
        {
            return IsOwnSessionLost;
        }

        if (outage.TimeUntilDown is { TotalMilliseconds: > FrontLimits.ProbeMilliseconds })
        {
            return false;
        }

        if (outage.TimeUntilDown is { Ticks: > 0 } left)
        {
            channels.Flush();
            _ = await channels.TryWaitAsync(Task.Delay(left, outage.Ended), shard);
        }

        // A client that has connected since then knows no other node, and keeps its connection for the healthy shards.
        var isDown = !outage.Ended.IsCancellationRequested;
        _hasMetOwnOutage |= isDown && shard == ShardRoutes.Own && session.Info.ConnectedAtMs < outage.DownAtMs;
        return isDown;
    }

    /// <summary>The front asks before each wait for a shard. See <see cref="ClientLibraries.WaitAfterWrite"/>.</summary>
    /// <remarks>A slow command at a shard that answers its probe is no reason to give up. The alarm wakes the caller, so that it asks again.</remarks>
    /// <returns>True: the caller must not wait. The rest of the pipeline gets errors, and the connection then closes.</returns>
    public bool GivesUp(ulong shard)
    {
        if (!channels.Stalls.HasSentWrite || channels.Blocked is not null || output.IsWithinReply || !fronts.Routes.IsSharded
            || ClientLibraries.WaitAfterWrite(session.Info.LibraryName, fronts.Patience) is not { } bound)
        {
            return false;
        }

        // The client may have spent most of its wait on another shard.
        var (wait, waitHere) = (channels.Stalls.PresentWait, channels.Stalls.SinceSent);
        var isOver = wait >= bound && waitHere.TotalMilliseconds >= FrontLimits.WaitLookMilliseconds;
        if (fronts.Outages.Find(shard) is not null && (isOver || _abandoned == shard))
        {
            _abandoned ??= shard;
            return true;
        }

        // One timer serves all waits of a busy client. It must not end before this time, or no further one would be set.
        if (Environment.TickCount64 is var nowMs && nowMs >= _nextLookMs)
        {
            _nextLookMs = nowMs + (FrontLimits.WaitLookMilliseconds / 2);
            alarm.SetAfter(TimeSpan.FromMilliseconds(FrontLimits.WaitLookMilliseconds));
            if (waitHere >= bound / 2)
            {
                fronts.Outages.Suspect(shard, waitHere);
            }
        }

        return false;
    }

    /// <summary>The error for a shard that is down, or to which no channel opens.</summary>
    public ReadOnlySpan<byte> Unreachable(ulong shard)
    {
        var failed = _abandoned ?? (IsOwnSessionLost ? ShardRoutes.Own : shard);
        return output.ErrorOfShards(FrontErrors.Unreachable(fronts.Routes.NameOf(failed), fronts.Outages.Find(failed)?.Problem));
    }

    /// <summary>Takes note of a session's error, and gives it the words of the balancer port.</summary>
    /// <returns>Null: the client gets the error as it is.</returns>
    public byte[]? Translate(ulong shard, ReadOnlySpan<byte> error)
    {
        if (!fronts.Routes.IsSharded)
        {
            return null;
        }

        var isUnavailable = OutcomeError.IsUnavailable(error);
        _hasOwnFailed |= shard == ShardRoutes.Own && (isUnavailable || error.StartsWith("-MISCONF "u8));
        if (isUnavailable)
        {
            fronts.Outages.Suspect(shard, channels.Stalls.PresentWait);
        }

        return FrontErrors.Reword(fronts.Routes.NameOf(shard), error) is { } text ? output.ErrorOfShards(text).ToArray() : null;
    }
}
