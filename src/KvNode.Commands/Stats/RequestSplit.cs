using System.Globalization;

namespace KvNode.Commands.Stats;

/// <summary>The parts of the time between a command's arrival and its reply.</summary>
internal enum RequestStage
{
    /// <summary>It has not begun: it waits for earlier commands, for pacing, for cold pages, or for a leader.</summary>
    Queue,

    /// <summary>This node writes and syncs its log.</summary>
    LogSync,

    /// <summary>The rest of the wait for other members: for the commit of a write, or for the read barrier.</summary>
    Majority,

    /// <summary>Earlier entries are applied, the command runs, and its reply is sent.</summary>
    Apply,
}

/// <summary>The time of a command, by <see cref="RequestStage"/>. A stage that the command does not pass is zero.</summary>
internal readonly record struct RequestSplit(TimeSpan Queue, TimeSpan LogSync, TimeSpan Majority, TimeSpan Apply)
{
    /// <summary>The stages in labels and in names of events.</summary>
    public static IReadOnlyList<string> StageNames { get; } = ["queue", "log-sync", "majority", "apply"];

    public TimeSpan Total => Queue + LogSync + Majority + Apply;

    /// <summary>The stage that took longest.</summary>
    public RequestStage Cause
    {
        get
        {
            var cause = RequestStage.Queue;
            for (var stage = RequestStage.LogSync; stage <= RequestStage.Apply; stage++)
            {
                cause = this[stage] > this[cause] ? stage : cause;
            }

            return cause;
        }
    }

    public TimeSpan this[RequestStage stage] => stage switch
    {
        RequestStage.Queue => Queue,
        RequestStage.LogSync => LogSync,
        RequestStage.Majority => Majority,
        _ => Apply,
    };

    /// <summary>For people: <c>slow commit, cause majority: queue 0.1 ms, log-sync 0.4 ms, majority 613.2 ms, apply 0.1 ms</c>.</summary>
    public string Describe(bool isWrite) => string.Create(
        CultureInfo.InvariantCulture,
        $"slow {(isWrite ? "commit" : "read")}, cause {StageNames[(int)Cause]}: queue {Queue.TotalMilliseconds:F1} ms, "
        + $"log-sync {LogSync.TotalMilliseconds:F1} ms, majority {Majority.TotalMilliseconds:F1} ms, apply {Apply.TotalMilliseconds:F1} ms");
}
