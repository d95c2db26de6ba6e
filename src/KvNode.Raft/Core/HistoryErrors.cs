namespace KvNode.Raft.Core;

/// <summary>The errors with which a node ends whose log cannot follow the leader's.</summary>
/// <param name="SetAside">See <see cref="OperatorCommands.SetAside"/>.</param>
internal sealed record HistoryErrors(string SetAside = "'kvnode set-aside'")
{
    /// <summary>The leader must not replace this node's entries, because they may be the only copy of acknowledged writes.</summary>
    public LogCorruptException Forked(string finding) => new(
        $"{finding}: most members have gone back in time, by a restore of their volumes or by a power cut at a low durability. This node may have the only copy "
        + $"of some acknowledged writes. To keep its files and join the cluster again, run {SetAside} and start the node. See docs/recovery.md");

    public LogCorruptException RolledBack(ulong last, ulong acknowledged) => new(
        $"the log ends at {last}, though this node acknowledged entries up to {acknowledged}: its disk or its directory went back in time, or is an old copy. "
        + $"Start the member on its own directory. If that is gone, run {SetAside}");
}
