using System.Diagnostics;
using KvNode.Commands.Stats;

namespace KvNode.Shards.Copy;

/// <summary>Lets the walk of a copy or a trim rest while its shard or the target is busy with clients. The walk itself is cheap, but each of its steps becomes a log entry that
/// takes several times as long to apply and to flush. At full speed these entries form a queue, and each client's write waits behind all of them.</summary>
/// <remarks>The rest follows the walk's own time, so it fits any machine and any size of values, and a far link does not lengthen it. One thread.</remarks>
/// <param name="restsPerStep">The rest is so many times as long as the step.</param>
internal sealed class WalkPace(ServerStats stats, int restsPerStep)
{
    private long _stepBegan = Stopwatch.GetTimestamp();

    // A sleep has whole milliseconds, so the remainder waits for the next one.
    private double _owedMilliseconds;

    /// <summary>As its last answer has said. Any thread.</summary>
    public bool IsTargetBusy { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Fewer commands are those of monitors, and of the tool that follows the move.</summary>
    public static bool IsBusy(ServerStats stats) => stats.CommandsPerSecond >= ShardLimits.BusyCommandsPerSecond;

    /// <summary>The time before this call was a wait, and no work.</summary>
    public void BeginStep() => _stepBegan = Stopwatch.GetTimestamp();

    public void Rest()
    {
        if (!IsTargetBusy && !IsBusy(stats))
        {
            return;
        }

        var stepMilliseconds = Stopwatch.GetElapsedTime(_stepBegan).TotalMilliseconds;
        _owedMilliseconds += Math.Min(stepMilliseconds * restsPerStep, ShardLimits.WalkRestMillisecondsMax);
        if ((int)_owedMilliseconds is > 0 and var milliseconds)
        {
            Thread.Sleep(milliseconds);
            _owedMilliseconds -= milliseconds;
        }
    }
}
