using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Events;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Moves the state's clock as soon as a key expires, while somebody wants to hear of it at once. Otherwise the clock moves once a
/// second.</summary>
/// <remarks>The cluster's subscribers need the leader's alarm, and that of their own node only if it is behind. Clients that cache need that of their own node.</remarks>
internal sealed class ExpiryAlarm : OwnReplies, IDisposable
{
    // The store calls when a key comes that expires earlier than all others.
    private const int IdleMilliseconds = 100;

    private readonly Store _store;
    private readonly IConsensusEngine _engine;
    private readonly Proposer _proposer;
    private readonly Channels _channels;
    private readonly Timer _timer;

    public ExpiryAlarm(Store store, IConsensusEngine engine, Proposer proposer, Channels channels)
    {
        _store = store;
        _engine = engine;
        _proposer = proposer;
        _channels = channels;
        _timer = new Timer(NodeWork.Guard(static alarm => ((ExpiryAlarm)alarm!).Poll()), this, Timeout.Infinite, Timeout.Infinite);
        store.OnEarlierExpiry(() => WaitFor(0));
        channels.Events.InUse.TurnedOn += (_, _) => WaitFor(0);
        channels.Tracking.Begun += () => WaitFor(0);
        WaitFor(IdleMilliseconds);
    }

    private bool MovesAtOnce => _channels.Tracking.IsOn || (_channels.Events.WantsExpired && _engine.Status.Role == RaftRole.Leader);

    /// <summary>Keys have expired by the applied clock, and this node's subscribers have not heard of them. A node finds such keys only while it applies an entry,
    /// and not before the flush that follows the start of its watch. The leader may have finished by then, and an idle cluster would never make another entry.</summary>
    private bool IsBehind =>
        _channels.Events.WantsExpired && _store.NextExpiryMs <= _store.ClockMs && _channels.Events.Listeners.Hear(_channels.Events.Kinds) != KeyEventKinds.None;

    /// <summary>The clock has moved. More keys may be due already.</summary>
    protected override void Take(ReadOnlySpan<byte> replies, int operations) => WaitFor(replies.StartsWith(":"u8) && MovesAtOnce ? 0 : IdleMilliseconds);

    public void Dispose() => _timer.Dispose();

    private void Poll()
    {
        if (!_channels.Tracking.IsOn && !_channels.Events.IsOn)
        {
            // The timer rests until a client caches, or events are switched on.
            return;
        }

        if (_store.IsClockHeld || !(MovesAtOnce || IsBehind))
        {
            WaitFor(IdleMilliseconds);
            return;
        }

        var next = _store.NextExpiryMs;
        var left = next - _engine.TimeMs;
        if (left > 0)
        {
            WaitFor((int)Math.Min(left, IdleMilliseconds));
            if (_store.NextExpiryMs < next)
            {
                // The store has called meanwhile, and this has set the timer after it.
                WaitFor(0);
            }

            return;
        }

        _proposer.MoveClock(this);
    }

    private void WaitFor(int milliseconds)
    {
        try
        {
            _ = _timer.Change(milliseconds, Timeout.Infinite);
        }
        catch (ObjectDisposedException)
        {
            // The node stops.
        }
    }
}
