using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// The log lines of snapshot transfers. A transfer that fails is tried again every few seconds, and an obstacle such as a peer's full disk may
/// last for hours. A warning for each attempt would bury the rest of the log, so each peer and reason gets one a minute.
/// </summary>
/// <remarks>Any thread.</remarks>
/// <param name="note">Gets each line, and whether it is a warning.</param>
internal sealed class TransferNotes(Action<bool, string> note, TimeProvider time)
{
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<(ulong Peer, SnapshotVerdict Reason), long> _warnedAt = [];

    public void Inform(string text) => note(false, text);

    public void Warn(ulong peer, SnapshotVerdict reason, string text)
    {
        lock (_gate)
        {
            if (_warnedAt.TryGetValue((peer, reason), out var before) && time.GetElapsedTime(before) < WarningInterval)
            {
                return;
            }

            _warnedAt[(peer, reason)] = time.GetTimestamp();
        }

        note(true, text);
    }
}
