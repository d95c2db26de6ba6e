using KvNode.Commands.Table;
using Microsoft.Extensions.Logging;

namespace KvNode.Transfer;

/// <summary>The log lines of these features. They share their event ids with those of the server: no id is used twice, or for another meaning.</summary>
internal static partial class TransferLog
{
    [LoggerMessage(6100, LogLevel.Information, "Moving slots {Slots} to shard {Shard}")]
    public static partial void MoveBegins(ILogger logger, SlotSet slots, string shard);

    [LoggerMessage(6101, LogLevel.Information, "Moving slots {Slots} to shard {Shard}: {Keys} keys sent, {Percent} %, seconds left: {Seconds}")]
    public static partial void MoveGoesOn(ILogger logger, SlotSet slots, string shard, long keys, int percent, long seconds);

    [LoggerMessage(6102, LogLevel.Warning, "The move of slots {Slots} to shard {Shard} waits: {Reason}")]
    public static partial void MoveWaits(ILogger logger, SlotSet slots, string shard, string reason);

    [LoggerMessage(6103, LogLevel.Warning, "The move of slots {Slots} to shard {Shard} begins anew: {Reason}")]
    public static partial void MoveBeginsAnew(ILogger logger, SlotSet slots, string shard, string reason);

    [LoggerMessage(6104, LogLevel.Information, "Moved slots {Slots} to shard {Shard}, and deleted their keys here")]
    public static partial void MoveDone(ILogger logger, SlotSet slots, string shard);

    [LoggerMessage(6105, LogLevel.Warning, "Not moving slots {Slots} to shard {Shard}: {Reason}")]
    public static partial void MoveEnded(ILogger logger, SlotSet slots, string shard, string reason);

    [LoggerMessage(6110, LogLevel.Information, "Importing slots {Slots} from shard {Shard}")]
    public static partial void ImportBegins(ILogger logger, SlotSet slots, string shard);

    [LoggerMessage(6111, LogLevel.Information, "Serving slots {Slots}, which shard {Shard} has handed over")]
    public static partial void ImportTaken(ILogger logger, SlotSet slots, string shard);

    [LoggerMessage(6112, LogLevel.Warning, "Dropped the import of slots {Slots} from shard {Shard}: {Reason}")]
    public static partial void ImportDropped(ILogger logger, SlotSet slots, string shard, string reason);

    [LoggerMessage(2600, LogLevel.Information, "Copying all keys of {Source}, which replace those of the cluster")]
    public static partial void SourceCopyBegins(ILogger logger, string source);

    [LoggerMessage(2601, LogLevel.Information, "Copied {Keys} keys ({Bytes} bytes) of {Source}, and following its writes")]
    public static partial void SourceCopied(ILogger logger, long keys, long bytes, string source);

    [LoggerMessage(2606, LogLevel.Warning, "Some data of {Source} is left out: {Problem}")]
    public static partial void SourceSkips(ILogger logger, string source, string problem);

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

    [LoggerMessage(6050, LogLevel.Information, "This cluster is now shard {Shard} of the Redis Cluster at {Address}, with its users, functions, scripts and settings")]
    public static partial void ShardJoined(ILogger logger, string shard, string address);

    [LoggerMessage(6051, LogLevel.Information, "Linked with shard {Shard} at {Address}")]
    public static partial void ShardLinked(ILogger logger, string shard, string address);

    [LoggerMessage(6052, LogLevel.Warning, "Shard {Shard} is marked as failed: {Reason}")]
    public static partial void ShardSilent(ILogger logger, string shard, string reason);

    [LoggerMessage(6053, LogLevel.Warning, "Shard {Shard} is forgotten")]
    public static partial void ShardForgotten(ILogger logger, string shard);

    [LoggerMessage(6054, LogLevel.Warning, "This cluster is no shard any more, and serves no slot: {Reason}. Its keys stay hidden until CLUSTER ADDSLOTSRANGE")]
    public static partial void ShardLeft(ILogger logger, string reason);

    [LoggerMessage(6055, LogLevel.Warning, "This shard was recovered or restored, and serves no slot until all other shards have answered: {Reason}")]
    public static partial void ShardSuspended(ILogger logger, string reason);

    [LoggerMessage(6056, LogLevel.Warning, "This shard serves {Kept} slots again. It has given up {GivenUp} that other shards have, and {Unowned} have no owner")]
    public static partial void ShardResumed(ILogger logger, int kept, int givenUp, int unowned);

    [LoggerMessage(6057, LogLevel.Warning, "Messages of PUBLISH do not reach shard {Shard}: {Count} are lost so far")]
    public static partial void ShardMessagesLost(ILogger logger, string shard, long count);

    [LoggerMessage(2610, LogLevel.Warning, "Copying {Source} to its target: {Text}")]
    public static partial void SyncNote(ILogger logger, string source, string text);

    [LoggerMessage(2620, LogLevel.Information, "Sharing the keys with the prefix {Prefix} with site {Site}")]
    public static partial void MirrorConnected(ILogger logger, string prefix, string site);

    [LoggerMessage(2621, LogLevel.Warning, "Not sharing the keys with the prefix {Prefix} now: {Reason}")]
    public static partial void MirrorLost(ILogger logger, string prefix, string reason);

    [LoggerMessage(2622, LogLevel.Warning, "Keys with the prefix {Prefix}: {Count} more were changed here and at site {Site}, and one value stays")]
    public static partial void MirrorConflicts(ILogger logger, string prefix, long count, string site);

    [LoggerMessage(2623, LogLevel.Warning, "Site {Site} has lost what it knew of the other one's keys with the prefix {Prefix}: all of them are compared again")]
    public static partial void MirrorBeginsAnew(ILogger logger, string prefix, string site);
}
