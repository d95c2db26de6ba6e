using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>The push by which a session tells another shard's front that its blocked write has taken nothing up to an index of the log.
/// After a broken link, the front asks a member whether the write has run, and that member must have the replies of all entries since.
/// Without the mark, that would be since the command was sent. A worker may wait for days, while members restart and drop their old replies.</summary>
/// <remarks>ON THE WIRE: a push of <c>idle</c> and the index. It may follow the command's reply, and then holds for the channel's next write.</remarks>
internal static class IdleMark
{
    public static NumberPush Push { get; } = new("idle");
}
