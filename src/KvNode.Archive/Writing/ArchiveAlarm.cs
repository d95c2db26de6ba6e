using Microsoft.Extensions.Logging;

namespace KvNode.Archive.Writing;

/// <summary>Logs that the archive has a problem, again each minute, and that it is over. Any thread.</summary>
/// <param name="warn">Writes the line.</param>
internal sealed class ArchiveAlarm(ILogger log, Action<string> warn)
{
    private readonly Lock _gate = new();
    private long? _warnedMs;

    /// <param name="isOwn">False: the leader's log tells whether all is well.</param>
    public void Note(string? problem, bool isOwn = true)
    {
        lock (_gate)
        {
            if (problem is null)
            {
                if (_warnedMs is not null && isOwn)
                {
                    ArchiveLog.Healthy(log);
                }

                _warnedMs = null;
            }
            else if (_warnedMs is not { } at || Environment.TickCount64 - at >= ArchiveLimits.WarningInterval.TotalMilliseconds)
            {
                warn(problem);
                _warnedMs = Environment.TickCount64;
            }
        }
    }
}
