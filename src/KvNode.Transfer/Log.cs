using Microsoft.Extensions.Logging;

namespace KvNode.Transfer;

/// <summary>The log lines of these features. They share their event ids with those of the server: no id is used twice, or for another meaning.</summary>
internal static partial class TransferLog
{
    [LoggerMessage(2600, LogLevel.Information, "Copying all keys of {Source}, which replace those of the cluster")]
    public static partial void SourceCopyBegins(ILogger logger, string source);

    [LoggerMessage(2601, LogLevel.Information, "Copied {Keys} keys ({Bytes} bytes) of {Source}, and following its writes")]
    public static partial void SourceCopied(ILogger logger, long keys, long bytes, string source);

    [LoggerMessage(2606, LogLevel.Warning, "Some data of {Source} is left out: {Problem}")]
    public static partial void SourceSkips(ILogger logger, string source, string problem);

    [LoggerMessage(2607, LogLevel.Warning,
        "collection-order is bytes, so small hashes and sets of {Source} lose their order. To keep it, run CONFIG SET collection-order redis and copy again")]
    public static partial void SourceOrderLost(ILogger logger, string source);

    [LoggerMessage(2608, LogLevel.Warning,
        "New time series and Bloom filters may get other options here than at {Source}: {Problem}. Give both the same settings, and copy again if such keys differ")]
    public static partial void SourceSettingsDiffer(ILogger logger, string source, string problem);

    [LoggerMessage(2602, LogLevel.Information, "Following {Source} again from byte {Offset} of its stream")]
    public static partial void SourceContinues(ILogger logger, string source, long offset);

    [LoggerMessage(2603, LogLevel.Warning, "Not following {Source} now: {Reason}")]
    public static partial void SourceLost(ILogger logger, string source, string reason);

    [LoggerMessage(2605, LogLevel.Information, "Not following {Source} any more: clients can write")]
    public static partial void SourceLeft(ILogger logger, string source);

    [LoggerMessage(2604, LogLevel.Information, "Copied {Keys} keys ({Bytes} bytes) of {Source} so far, time left: {Left}")]
    public static partial void SourceCopying(ILogger logger, long keys, long bytes, string source, string left);

    [LoggerMessage(4040, LogLevel.Warning,
        "The Sentinel at {Address} takes this node for a replica of its Redis, and its order was refused. After the switch, SENTINEL RESET there makes it forget the node")]
    public static partial void SentinelRefused(ILogger logger, string address);

    [LoggerMessage(2610, LogLevel.Warning, "Copying {Source} to its target: {Text}")]
    public static partial void SyncNote(ILogger logger, string source, string text);

    [LoggerMessage(2620, LogLevel.Information, "Sharing the keys with the prefix {Prefix} with site {Site}")]
    public static partial void MirrorConnected(ILogger logger, string prefix, string site);

    [LoggerMessage(2621, LogLevel.Warning, "Not sharing the keys with the prefix {Prefix} now: {Reason}")]
    public static partial void MirrorLost(ILogger logger, string prefix, string reason);

    [LoggerMessage(2622, LogLevel.Warning, "Keys with the prefix {Prefix}: {Count} more were changed here and at site {Site}, and one value stays")]
    public static partial void MirrorConflicts(ILogger logger, string prefix, long count, string site);

    [LoggerMessage(6480, LogLevel.Warning, "Keys with the prefix {Prefix}: {Count} more differ from site {Site}, because one of the sites cannot store their values")]
    public static partial void MirrorSetAside(ILogger logger, string prefix, long count, string site);

    [LoggerMessage(6481, LogLevel.Warning, "Keys with the prefix {Prefix}: the Redis has a key of more than {Bytes} bytes, which this site cannot store")]
    public static partial void MirrorLongKey(ILogger logger, string prefix, int bytes);

    [LoggerMessage(6482, LogLevel.Warning,
        "Keys with the prefix {Prefix}: the sites differ in {Key}, because one cannot store it. For a large value, raise --max-value at both sites, and write the key again")]
    public static partial void MirrorKeySetAside(ILogger logger, string prefix, string key);

    [LoggerMessage(2623, LogLevel.Warning, "Site {Site} has lost what it knew of the other one's keys with the prefix {Prefix}: all of them are compared again")]
    public static partial void MirrorBeginsAnew(ILogger logger, string prefix, string site);
}
