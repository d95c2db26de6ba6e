using KvNode.Server.Options;

namespace KvNode.Server.RedisFiles;

/// <summary>Decides when an export that nobody has asked for is due. The caller keeps threads apart.</summary>
/// <remarks>Redis's lines assume a save from memory. An export reads a store that may be far larger, so with <c>save 60 10000</c> it could run all the time.
/// The schedule therefore rests after each export, in proportion to its duration.</remarks>
internal sealed class ExportSchedule(TimeProvider time)
{
    private long _savedAt = time.GetTimestamp();
    private long _endedAt = time.GetTimestamp();
    private TimeSpan _rest;
    private int _doublings;

    public bool IsResting => time.GetElapsedTime(_endedAt) < _rest;

    /// <param name="changes">Since the last export that has succeeded.</param>
    public bool IsDue(SavePoints points, long changes) => !IsResting && points.IsDue(time.GetElapsedTime(_savedAt), changes);

    /// <summary>The files that the schedule is for are up to date.</summary>
    public void NoteSaved() => _savedAt = time.GetTimestamp();

    public void Rest(TimeSpan worked, bool hasFailed)
    {
        _endedAt = time.GetTimestamp();
        _rest = worked * Limits.ExportRestsOfRun;
        if (hasFailed)
        {
            _rest = (_rest > Limits.ExportRetryTimeMin ? _rest : Limits.ExportRetryTimeMin) * (1 << _doublings);
        }

        _doublings = hasFailed ? Math.Min(_doublings + 1, Limits.ExportRestDoublingsMax) : 0;
    }
}
