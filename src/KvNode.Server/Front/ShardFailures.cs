using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Applies the <see cref="WaitRules"/> to one client, with the real clock, and chooses its errors. The front's task.</summary>
/// <remarks>A node that cannot serve closes its client, so that the client tries another node. Libraries send a whole pipeline again if the connection
/// closes within it, but here its earlier writes may have run at healthy shards. So the front first answers all that the client has sent.</remarks>
internal sealed class ShardFailures(Fronts fronts, Session session, ShardChannel own, ClientChannels channels, FrontOutput output, Alarm alarm)
{
    // The own session has given an error after which it may end.
    private bool _hasOwnFailed;
    private bool _hasMetOwnOutage;
    private long _nextLookMs;

    /// <summary>The client's own session ends, because this node cannot serve or has <see cref="GivesUp">given up</see>. No further request runs, because a
    /// lost one may have been SELECT or AUTH.</summary>
    public bool IsOwnSessionLost =>
        channels.Waits.Abandoned is not null || (_hasOwnFailed && (own.End.IsClosed || session.Connection.ClosesAfterReply || session.Connection.IsEnding));

    /// <summary>The connection closes when all received commands have their replies.</summary>
    public bool IsSentAway => _hasMetOwnOutage || IsOwnSessionLost;

    /// <summary>The error for a write whose outcome the front does not know.</summary>
    public string LostWrite => channels.Waits.Abandoned is { } shard ? FrontErrors.Unanswered(fronts.Routes.NameOf(shard)) : FrontErrors.Unknown;

    /// <summary>The front waits for its client, so its waits for a lost subscription have no bound.</summary>
    public bool IsIdle { get; set; }

    /// <summary>The request must not be sent, and gets <see cref="Unreachable"/>.</summary>
    /// <param name="needsShard">False: only a lost own session refuses it.</param>
    public bool IsDown(ulong shard, bool isRead, bool needsShard = true)
    {
        if (!channels.Waits.TryContinue(Environment.TickCount64) || IsOwnSessionLost)
        {
            return true;
        }

        var level = shard == ShardRoutes.Own ? session.Reader.Level : session.Services.Options.ReadLevel;
        var isDown = needsShard && !(isRead && level == ReadLevel.Local) && fronts.Outages.IsDown(shard);

        // A client that has connected since then knows no other node, and keeps its connection for the healthy shards.
        _hasMetOwnOutage |= isDown && shard == ShardRoutes.Own && session.Info.ConnectedAtMs < fronts.Outages.Find(shard)?.DownAtMs;
        return isDown;
    }

    /// <summary>The front asks before each wait for shards. The alarm wakes the caller, so that it asks again.</summary>
    /// <returns>True: the caller must not wait.</returns>
    public bool GivesUp(params ReadOnlySpan<ulong> shards)
    {
        var nowMs = Environment.TickCount64;
        if (nowMs < _nextLookMs || IsIdle || channels.Blocked is not null || output.IsWithinReply || !fronts.Routes.IsSharded)
        {
            return false;
        }

        // Most waits are too short to be worth a system call.
        if (channels.Waits.PresentWaitMs(nowMs) >= FrontLimits.WaitLookMilliseconds / 2)
        {
            var boundMs = ClientLibraries.BoundOf(session.Info.LibraryName, fronts.PatienceMs);
            var receivedMs = ClientChannels.ReceivedMsOf(session);
            foreach (var shard in shards)
            {
                if (channels.Waits.Judge(nowMs, shard, fronts.Outages.Find(shard), boundMs, receivedMs))
                {
                    fronts.Outages.Suspect(shard, silenceMs: null);
                }
            }

            if (!channels.Waits.TryContinue(nowMs))
            {
                return true;
            }
        }

        // One timer serves all waits of a busy client. It must not end before this time, or no further one would be set.
        _nextLookMs = nowMs + (FrontLimits.WaitLookMilliseconds / 2);
        alarm.SetAfter(TimeSpan.FromMilliseconds(FrontLimits.WaitLookMilliseconds));
        return false;
    }

    /// <summary>The error for a shard that is down, or to which no channel opens.</summary>
    public ReadOnlySpan<byte> Unreachable(ulong shard)
    {
        var failed = channels.Waits.Abandoned ?? (IsOwnSessionLost ? ShardRoutes.Own : shard);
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
            // The member's clock may be a little ahead, and the client's next request must not wait there again.
            fronts.Outages.Suspect(shard, channels.Waits.PresentWaitMs(Environment.TickCount64) + FrontLimits.WaitLookMilliseconds);
        }

        return FrontErrors.Reword(fronts.Routes.NameOf(shard), error) is { } text ? output.ErrorOfShards(text).ToArray() : null;
    }
}
