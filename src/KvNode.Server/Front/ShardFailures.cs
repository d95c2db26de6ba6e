using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Decides which of one client's requests fail for their shard, and with which error. The front's task.</summary>
/// <remarks>A node that cannot serve closes its client, so that the client tries another node. Libraries send a whole pipeline again if the connection
/// closes within it, but here its earlier writes may have run at healthy shards. So the front first answers all that the client has sent.</remarks>
internal sealed class ShardFailures(Fronts fronts, Session session, ShardChannel own, ClientChannels channels, FrontOutput output)
{
    // The own session has given an error after which it may end.
    private bool _hasOwnFailed;
    private bool _hasMetOwnOutage;

    /// <summary>The client's own session ends, because this node cannot serve. No further request runs, because a lost one may have been SELECT or AUTH.</summary>
    public bool IsOwnSessionLost => _hasOwnFailed && (own.End.IsClosed || session.Connection.ClosesAfterReply || session.Connection.IsEnding);

    /// <summary>The connection closes when all received commands have their replies.</summary>
    public bool IsSentAway => _hasMetOwnOutage || IsOwnSessionLost;

    /// <summary>False: <see cref="IsDownAsync(Request)"/> need not be asked.</summary>
    public bool MayBeDown(ulong shard) => _hasOwnFailed || fronts.Outages.Find(shard) is not null;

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
            await channels.WaitAsync(Task.Delay(left, outage.Ended));
        }

        // A client that has connected since then knows no other node, and keeps its connection for the healthy shards.
        var isDown = !outage.Ended.IsCancellationRequested;
        _hasMetOwnOutage |= isDown && shard == ShardRoutes.Own && session.Info.ConnectedAtMs < outage.DownAtMs;
        return isDown;
    }

    /// <summary>The error for a shard that is down, or to which no channel opens.</summary>
    public ReadOnlySpan<byte> Unreachable(ulong shard)
    {
        var failed = IsOwnSessionLost ? ShardRoutes.Own : shard;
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
