using KvNode.Commands.Table.Shards;
using Microsoft.Extensions.Logging;

namespace KvNode.Shards;

/// <summary>The log lines of shards. They share their event ids with those of the server: no id is used twice, or for another meaning.</summary>
internal static partial class ShardLog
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

    [LoggerMessage(6050, LogLevel.Information, "This cluster is now shard {Shard} of the Redis Cluster at {Address}, with its users, functions, scripts and settings")]
    public static partial void ShardJoined(ILogger logger, string shard, string address);

    [LoggerMessage(6051, LogLevel.Information, "Linked with shard {Shard} at {Address}")]
    public static partial void ShardLinked(ILogger logger, string shard, string address);

    [LoggerMessage(6052, LogLevel.Warning, "Shard {Shard} is marked as failed: {Reason}")]
    public static partial void ShardSilent(ILogger logger, string shard, string reason);

    [LoggerMessage(EventId = 6053, Message = "Shard {Shard} is forgotten")]
    public static partial void ShardForgotten(ILogger logger, LogLevel level, string shard);

    [LoggerMessage(EventId = 6054, Message = "This cluster is no shard any more, and serves no slot: {Reason}. Any keys of it stay hidden until CLUSTER ADDSLOTSRANGE")]
    public static partial void ShardLeft(ILogger logger, LogLevel level, string reason);

    [LoggerMessage(6055, LogLevel.Warning, "This shard was recovered or restored, and serves no slot until all other shards have answered: {Reason}")]
    public static partial void ShardSuspended(ILogger logger, string reason);

    [LoggerMessage(6056, LogLevel.Warning, "This shard serves {Kept} slots again. It has given up {GivenUp} that other shards have, and {Unowned} have no owner")]
    public static partial void ShardResumed(ILogger logger, int kept, int givenUp, int unowned);

    [LoggerMessage(6060, LogLevel.Warning, "This shard has two voters, so it can lose no member: it stops when either one does. Add a third")]
    public static partial void ShardOfTwo(ILogger logger);

    [LoggerMessage(6061, LogLevel.Information, "ADDSLOTS has named {Count} slots at the shards that have met. The slots move when it has named each one once")]
    public static partial void ShardPlanOpen(ILogger logger, int count);

    [LoggerMessage(6062, LogLevel.Information,
        "CLUSTER REPLICATE: this node leaves its empty shard, which the others may forget, and starts again as an empty member of the cluster at {Address}")]
    public static partial void ShardReplicating(ILogger logger, string address);

    [LoggerMessage(6063, LogLevel.Warning, "{Caller} says that a member of cluster {Cluster} has this address, so a disk is lost. This cluster serves no slot any more, and hides "
        + "its {Keys} keys. Without keys it joins that cluster when a member of it runs; with keys, start it on a new directory. If that whole shard is lost, restore it. "
        + "To let this cluster serve its own keys again, send CLUSTER ADDSLOTSRANGE 0 16383")]
    public static partial void ShardStray(ILogger logger, string caller, string cluster, long keys);

    [LoggerMessage(6057, LogLevel.Warning, "Messages of PUBLISH do not reach shard {Shard}: {Count} are lost so far")]
    public static partial void ShardMessagesLost(ILogger logger, string shard, long count);

    [LoggerMessage(6200, LogLevel.Warning,
        "This copy of shard {Shard} is on hold, because the original had a running member at {Address}. It serves no slot, and calls no other shard. "
        + "CLUSTER DETACH makes it a cluster of its own. If the original is lost, stop all its nodes, and send CLUSTER TAKEOVER")]
    public static partial void ShardHeld(ILogger logger, string shard, string address);

    [LoggerMessage(6201, LogLevel.Warning, "CLUSTER TAKEOVER: this cluster takes the place of shard {Shard} when all other shards have answered")]
    public static partial void ShardReleased(ILogger logger, string shard);

    [LoggerMessage(6400, LogLevel.Warning, "This node has started, and waits: {Reason}")]
    public static partial void ShardUnconfirmed(ILogger logger, string reason);

    [LoggerMessage(6401, LogLevel.Information, "This node serves its slots: {Witness} confirms that its shard was not replaced")]
    public static partial void ShardConfirmed(ILogger logger, string witness);

    [LoggerMessage(6402, LogLevel.Warning, "This empty node waits: {Reason}")]
    public static partial void EmptyNodeWaits(ILogger logger, string reason);

    [LoggerMessage(6403, LogLevel.Warning, "This member of a shard has neither --meet nor --backup-to. After the loss of its shard's disks it could start as a "
        + "standalone cluster, and accept writes for all slots. Add --meet wait")]
    public static partial void ShardWithoutMeet(ILogger logger);

    [LoggerMessage(6404, LogLevel.Information, "{Caller} misses a member of shard {Shard} at this empty node's address")]
    public static partial void ShardMissedHere(ILogger logger, string caller, string shard);

    [LoggerMessage(6202, LogLevel.Warning, "CLUSTER DETACH: this copy of shard {Shard} is a cluster of its own now")]
    public static partial void ShardDetached(ILogger logger, string shard);

    [LoggerMessage(6203, LogLevel.Warning,
        "The other shards have forgotten shard {Old}, which has slots. It comes back as shard {Shard}, unless CLUSTER ADDSLOTSRANGE has given one of them away")]
    public static partial void ShardReturning(ILogger logger, string old, string shard);

    [LoggerMessage(6250, LogLevel.Warning, "Member {Address} does not tell its free disk space, so the import of slots does not consider it")]
    public static partial void MoveRoomUnknown(ILogger logger, string address);

    [LoggerMessage(5210, LogLevel.Warning, "The disk is full. {Bytes} reserved bytes are released for a move of slots: give slots to another shard, or free some space")]
    public static partial void StoreReserveUsed(ILogger logger, long bytes);

    [LoggerMessage(6251, LogLevel.Warning, "The log's disk is full during a move of slots. The log gets reserved space, so that the move can end or be cancelled")]
    public static partial void MoveReserveUsed(ILogger logger);

    [LoggerMessage(6252, LogLevel.Warning, "The keys that a move has left behind cannot be deleted yet: {Reason}")]
    public static partial void TrimWaits(ILogger logger, string reason);

    [LoggerMessage(6300, LogLevel.Warning, "In this shard a function or a script with a shebang may use several slots, and fails when a move parts them. "
        + "CONFIG SET script-slots strict gives it Redis's rule; script-slots loose keeps this one")]
    public static partial void RuleIsUnset(ILogger logger);

    [LoggerMessage(6301, LogLevel.Warning, "The script {Script} has used a second slot, or has the flag no-cluster. With script-slots strict it would fail")]
    public static partial void ScriptBreaksRule(ILogger logger, string script);

    [LoggerMessage(6350, LogLevel.Information, "This leader hands over to {Member}, to spread the leaders of the shards over the hosts")]
    public static partial void LeaderHandingOver(ILogger logger, string member);

    [LoggerMessage(6351, LogLevel.Warning, "{Member} has not taken over, so the leaders of the shards stay uneven: {Reason}")]
    public static partial void LeaderHandOverFailed(ILogger logger, string member, string reason);

    [LoggerMessage(6352, LogLevel.Warning, "The new leader does not know that a client has chosen it, and may hand over to spread the leaders of the shards")]
    public static partial void LeaderChoiceLost(ILogger logger);

    [LoggerMessage(6360, LogLevel.Information, "This cluster serves no keys until it has met the shards of --meet: {Obstacle}")]
    public static partial void ShardNotMet(ILogger logger, string obstacle);

    [LoggerMessage(6370, LogLevel.Warning, "Held back: {Reason}")]
    public static partial void CopyHeld(ILogger logger, string reason);

    [LoggerMessage(6371, LogLevel.Information, "This cluster has moved or was restored, and is held back no more: {Reason}")]
    public static partial void CopyReleased(ILogger logger, string reason);

    [LoggerMessage(6372, LogLevel.Warning, "The node at {Address} is in a copy of this cluster or of one of its shards. It has found the original, and holds back")]
    public static partial void CopyReported(ILogger logger, string address);

    [LoggerMessage(6373, LogLevel.Warning, "The file {Path}, which tells a copy of this node from the original, cannot be used: {Problem}")]
    public static partial void HomeNoteFailed(ILogger logger, string path, string problem);
}
