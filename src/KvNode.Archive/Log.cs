using Microsoft.Extensions.Logging;

namespace KvNode.Archive;

/// <summary>The log lines of the archiver. They share their event ids with those of the server: no id is used twice, or for another meaning.</summary>
internal static partial class ArchiveLog
{
    [LoggerMessage(5000, LogLevel.Information, "Archiving to {History}, from entry {Index} on")]
    public static partial void Archiving(ILogger logger, string history, ulong index);

    [LoggerMessage(5001, LogLevel.Information, "Archived a full backup of entry {Index}: {Records} keys, {Bytes} bytes, {Milliseconds} ms")]
    public static partial void BackupWritten(ILogger logger, ulong index, long records, long bytes, long milliseconds);

    [LoggerMessage(5002, LogLevel.Warning, "The archive is not up to date: {Problem}")]
    public static partial void Troubled(ILogger logger, string problem);

    [LoggerMessage(5003, LogLevel.Information, "The archive is up to date again")]
    public static partial void Healthy(ILogger logger);

    [LoggerMessage(5004, LogLevel.Warning, "The log does not have entry {Index} any more, so {Location} has a gap. A full backup will close it")]
    public static partial void GapOpened(ILogger logger, ulong index, string location);

    [LoggerMessage(5005, LogLevel.Warning, "{History} cannot be continued: {Problem}. It stays as it is, and a new history begins")]
    public static partial void Branched(ILogger logger, string history, string problem);

    [LoggerMessage(5006, LogLevel.Warning, "Old objects of the archive were not deleted: {Problem}")]
    public static partial void NotDeleted(ILogger logger, string problem);

    [LoggerMessage(5007, LogLevel.Warning, "The node stops without archiving its last entries: {Problem}")]
    public static partial void LastSegmentMissing(ILogger logger, string problem);

    [LoggerMessage(5008, LogLevel.Warning, "{Name} has vanished or is damaged. Is its disk mounted? The archive goes on from the objects that are there")]
    public static partial void Vanished(ILogger logger, string name);

    [LoggerMessage(5020, LogLevel.Error, "A part of the archive is damaged or gone: {Loss}")]
    public static partial void Lost(ILogger logger, string loss);

    [LoggerMessage(5021, LogLevel.Error, "The archive needs attention: {Problem}")]
    public static partial void NeedsAttention(ILogger logger, string problem);

    [LoggerMessage(5022, LogLevel.Information, "Read back the full backup of entry {Index} and {Segments} later segments: {Bytes} bytes, all sound")]
    public static partial void Verified(ILogger logger, ulong index, int segments, long bytes);

    [LoggerMessage(5023, LogLevel.Warning, "{Location} is on the file system of --data, so one failure takes both. Is its own disk mounted?")]
    public static partial void SameDisk(ILogger logger, string location);

    [LoggerMessage(5024, LogLevel.Warning, "{History} has {Gap}. These moments cannot be restored")]
    public static partial void HasGap(ILogger logger, string history, string gap);

    [LoggerMessage(5025, LogLevel.Information, "A full backup follows, because {Reason}")]
    public static partial void KeyChanged(ILogger logger, string reason);

    [LoggerMessage(5026, LogLevel.Warning, "This node has archived to {Location}, and has no --backup-to any more. If that is meant, delete {Note}")]
    public static partial void GivenUp(ILogger logger, string location, string note);

    [LoggerMessage(5200, LogLevel.Information, "The archive and this leader's log lack entry {Index}. The other members are asked to upload it")]
    public static partial void AwaitsMembers(ILogger logger, ulong index);

    [LoggerMessage(5201, LogLevel.Warning, "This member cannot upload the entries that its leader lacks: {Problem}")]
    public static partial void NotUploadedForLeader(ILogger logger, string problem);

    [LoggerMessage(5202, LogLevel.Warning, "The archive does not record this node's clean shutdown: {Problem}")]
    public static partial void StopNotNoted(ILogger logger, string problem);
}
