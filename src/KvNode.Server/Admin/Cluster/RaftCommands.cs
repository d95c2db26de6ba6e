using System.Globalization;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>The node as a member of its cluster, in the original kvnode's names and replies.</summary>
internal static class RaftCommands
{
    private const CommandFlags Anytime = CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;
    private const CommandFlags Recovered = CommandFlags.NoScript | CommandFlags.Stale;

    public static CommandSpec[] Table { get; } =
    [
        new LocalCommand("RAFTLEADER", 1, Anytime | CommandFlags.Fast, "raft",
            "Returns the leader's address, or null while none is known.", Leader),
        new LocalCommand("RAFTSTATE", 1, Anytime | CommandFlags.Fast, "raft",
            "Returns this node's role: Leader, Follower, Candidate or Shutdown.",
            (ref LocalContext cx) => cx.Reply.Bulk(NameOf(cx.Control.Status.Role))),
        new LocalCommand("RAFTSTATS", 1, Anytime, "raft",
            "Returns names and values of what this node knows of its log, sorted by name.", Stats),
        new LocalCommand("RAFTPEERS", 1, Anytime, "raft",
            "Returns addresses and roles of the cluster's members, sorted by address.", Peers)
        {
            Complexity = "O(N) where N is the number of members.",
        },
        new AsyncCommand("RAFTSNAPSHOT", 1, KeySpec.None, Recovered | CommandFlags.Admin, "raft",
            "Writes a backup of this node's state to its snapshot directory.", SnapshotAsync)
        {
            Complexity = "O(N) where N is the number of keys.",
            Routing = new() { CatchesUp = static _ => true, Crossing = Crossing.DataPort },
        },
        BackupCommand.Row,
        new AsyncCommand("RAFTSHRINKLOG", 1, KeySpec.None, Recovered | CommandFlags.Admin, "raft",
            "Flushes the store to disk, and drops the log that it covers.", ShrinkLogAsync)
        {
            Complexity = "O(N) where N is the number of keys not yet flushed.",
        },
    ];

    private static void Leader(ref LocalContext cx)
    {
        var address = cx.Control.StatusForClients.LeaderAddress;
        cx.Reply.BulkOrNull(address is not null, Encoding.UTF8.GetBytes(address ?? ""));
    }

    private static void Stats(ref LocalContext cx)
    {
        var status = cx.Control.Status;
        var reply = cx.Reply;
        reply.MapHeader(11);
        reply.Pair("applied_index"u8, $"{status.AppliedIndex}");
        reply.Pair("commit_index"u8, $"{status.CommitIndex}");
        reply.Pair("fsm_pending"u8, $"{status.CommitIndex - Math.Min(status.AppliedIndex, status.CommitIndex)}");

        // The time since a leader was heard of. A node that was never a follower has heard of none.
        reply.Pair("last_contact"u8, DurationOf(status.LastContact));
        reply.Pair("last_log_index"u8, $"{status.LastLog.Index}");
        reply.Pair("last_log_term"u8, $"{status.LastLog.Term}");
        reply.Pair("last_snapshot_index"u8, $"{status.LastSnapshot.Index}");
        reply.Pair("last_snapshot_term"u8, $"{status.LastSnapshot.Term}");
        reply.Pair("num_peers"u8, $"{status.Members.Count(member => member.Id != status.NodeId)}");
        reply.Pair("state"u8, NameOf(status.Role));
        reply.Pair("term"u8, $"{status.Term}");
    }

    private static void Peers(ref LocalContext cx)
    {
        var status = cx.Control.Status;
        var members = status.Members.OrderBy(member => member.Address, StringComparer.Ordinal).ToArray();
        cx.Reply.MapHeader(members.Length);
        foreach (var member in members)
        {
            cx.Reply.Bulk(Encoding.UTF8.GetBytes(member.Address));
            cx.Reply.Bulk(Encoding.ASCII.GetBytes(StateOf(member, status)));
        }
    }

    /// <summary>A member's role as this node sees it; <c>Invalid</c>, the original's word, for one it does not reach.</summary>
    internal static string StateOf(RaftMember member, NodeStatus status)
    {
        var role = member.Id == status.NodeId ? status.Role : member.Role;
        return role is { } known ? Encoding.ASCII.GetString(NameOf(known)) : "Invalid";
    }

    /// <summary>As the original writes it: <c>never</c>, <c>0</c> on a leader that once followed, else with a unit.</summary>
    internal static string DurationOf(TimeSpan? contact) => contact switch
    {
        null => "never",
        { Ticks: 0 } => "0",
        { TotalSeconds: >= 1 } time => string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0.######}s"),
        { } time => string.Create(CultureInfo.InvariantCulture, $"{time.TotalMilliseconds:0.######}ms"),
    };

    private static async ValueTask SnapshotAsync(AsyncContext cx)
    {
        if (cx.Control.Status.AppliedIndex == 0)
        {
            cx.Reply.Error(RespError.NothingToSnapshot);
            return;
        }

        MemberCommands.Answer(cx.Reply, await PersistenceCommands.WriteBackupAsync(cx.Control));
    }

    private static async ValueTask ShrinkLogAsync(AsyncContext cx) => MemberCommands.Answer(cx.Reply, await cx.Control.ShrinkLogAsync());

    private static ReadOnlySpan<byte> NameOf(RaftRole role) => role switch
    {
        RaftRole.Leader => "Leader"u8,
        RaftRole.Follower => "Follower"u8,
        RaftRole.Candidate => "Candidate"u8,
        _ => "Shutdown"u8,
    };
}
