using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Admin;

namespace KvNode.Server.Hosting;

/// <summary>Tells the operator of a cluster level that is behind this program's. Writes keep the faults of their level, and the next release does not
/// start under this hold, so an upgrade must not stay unfinished unnoticed.</summary>
internal sealed class LevelWatch(ILogger log, TimeProvider time)
{
    // An election raises the level to the minimum well within this time.
    private static readonly TimeSpan MinimumWait = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    private int _heldLevelLogged;
    private bool _hasLoggedMinimum;
    private long? _behindSince;
    private int _daysLogged;

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status)
    {
        WatchHold(status);
        if (status.Level >= status.ProgramLevel || !status.Members.Any(member => member.Id == status.NodeId))
        {
            _behindSince = null;
            _daysLogged = 0;
            return;
        }

        _behindSince ??= time.GetTimestamp();
        var behind = time.GetElapsedTime(_behindSince.Value);
        if (status.IsBelowLevelMin && !_hasLoggedMinimum && behind >= MinimumWait)
        {
            _hasLoggedMinimum = true;
            Log.BelowMinimumLevel(log, status.Level, ClusterLevel.Minimum);
        }

        if (behind >= Day * (_daysLogged + 1))
        {
            _daysLogged = behind.Days;
            Log.LevelIsBehind(log, status.Level, (int)behind.TotalHours, status.ProgramLevel, MemberCommands.OldestOf(status));
        }
    }

    /// <summary>A node that was down may learn only from the leader that its hold comes too late.</summary>
    private void WatchHold(NodeStatus status)
    {
        var level = Math.Max(status.LevelHold, status.Level);
        if (status.LevelHold == 0 || level == _heldLevelLogged)
        {
            return;
        }

        _heldLevelLogged = level;
        if (level > status.LevelHold)
        {
            Log.LevelHoldPassed(log, status.LevelHold, level);
        }
        else
        {
            Log.LevelHeld(log, level, status.ProgramLevel);
        }
    }
}
