using System.Globalization;
using KvNode.Raft;

namespace KvNode.Server.Admin;

// The node among the others.
internal static partial class InfoReport
{
    private static void Replication(Fields to, INodeControl node)
    {
        var status = node.Status;
        var leads = status.Role == RaftRole.Leader;
        if (node.Source.Current is { } source)
        {
            Source(to, source, node.Source.Progress, leads ? null : status.LeaderAddress ?? "not known");
            return;
        }

        to.Add("role", leads ? "master" : "slave");
        var stream = node.Replicas.Backlog;
        if (leads)
        {
            Replicas(to, node);
        }
        else
        {
            var (host, port) = ClusterCommands.Split(status.LeaderAddress ?? "");
            to.Add("master_host", host);
            to.Add("master_port", port);
            to.Add("master_link_status", status.LeaderAddress is null ? "down" : "up");
            to.Add("master_last_io_seconds_ago", status.LastContact is { } contact ? (long)contact.TotalSeconds : -1);
            to.Add("slave_repl_offset", stream?.End ?? (long)status.AppliedIndex);
            to.Add("slave_read_only", 1);
            to.Add("connected_slaves", node.Replicas.Replicas.All.Count);
            PlainReplicas(to, node, number: 0);
        }

        to.Add("master_failover_state", "no-failover");
        to.Add("master_replid", ReplicaStream.IdOf(status.ClusterId, stream?.History ?? 0, from: 0));
        to.Add("master_replid2", new string('0', 40));
        if (stream is not null)
        {
            to.Add("master_repl_offset", stream.End);
            to.Add("second_repl_offset", -1);
            to.Add("repl_backlog_active", 1);
            to.Add("repl_backlog_size", node.Replicas.BacklogBytesMax);
            to.Add("repl_backlog_first_byte_offset", stream.First + 1);
            to.Add("repl_backlog_histlen", stream.End - stream.First);
            return;
        }

        // Without plain replicas there is no stream whose bytes could be counted. Here it is the log's entries.
        to.Add("master_repl_offset", status.CommitIndex);
        to.Add("second_repl_offset", -1);
        to.Add("repl_backlog_active", 1);
        to.Add("repl_backlog_first_byte_offset", status.FirstLogIndex);
        to.Add("repl_backlog_histlen", status.LastLog.Index + 1 - Math.Min(status.FirstLogIndex, status.LastLog.Index + 1));
    }

    /// <summary>The cluster follows another Redis.</summary>
    /// <param name="leader">Null: this node leads.</param>
    private static void Source(Fields to, Source source, SourceProgress progress, string? leader)
    {
        // Only the leader has the connection. The others know that all keys are there.
        var isUp = source.Phase == SourcePhase.Follow && (leader is not null || progress.IsConnected);
        var problem = leader is null ? progress.Problem : "";
        to.Add("role", "slave");
        to.Add("master_host", source.Host);
        to.Add("master_port", source.Port);
        to.Add("master_link_status", isUp ? "up" : "down");
        to.Add("master_sync_in_progress", source.Phase == SourcePhase.Copy ? 1 : 0);
        if (progress.Copy is { } copy)
        {
            to.Add("master_sync_total_bytes", copy.BytesInAll);
            to.Add("master_sync_read_bytes", copy.Bytes);
            to.Add("master_sync_left_bytes", Math.Max(0, copy.BytesInAll - copy.Bytes));
            to.Add("master_sync_keys", copy.Keys);
        }

        if (progress.Skipped > 0)
        {
            to.Add("master_skipped", progress.Skipped);
        }

        if (problem.Length > 0)
        {
            to.Add("master_link_problem", problem);
        }
        else if (!isUp && leader is not null)
        {
            // It shows how far the copy is, and what is in its way.
            to.Add("master_link_leader", leader);
        }

        to.Add("slave_repl_offset", source.Offset);

        // The source's Sentinels neither promote this node nor send readers to it.
        to.Add("slave_priority", 0);
        to.Add("replica_announced", 0);
        to.Add("slave_read_only", 1);
        to.Add("connected_slaves", 0);
        to.Add("master_failover_state", "no-failover");
        to.Add("master_replid", source.Id);
        to.Add("master_repl_offset", source.Offset);
    }

    /// <summary>How far another member is, in the unit of <c>master_repl_offset</c>.</summary>
    public static long OffsetOf(INodeControl node, RaftMember member)
    {
        var match = member.Match ?? 0;
        return node.Replicas.Backlog is { } stream ? stream.End - (long)LagOf(node.Status, match) : (long)match;
    }

    public static string HostOf(ReplicaInfo replica) => replica.Host.Length > 0 ? replica.Host : ClusterCommands.Split(replica.RemoteAddress).Host;

    private static void PlainReplicas(Fields to, INodeControl node, int number)
    {
        foreach (var replica in node.Replicas.Replicas.All)
        {
            var state = replica.IsOnline ? "online" : "send_bulk";
            to.Add($"slave{number++}", string.Create(
                CultureInfo.InvariantCulture,
                $"ip={InList(HostOf(replica))},port={replica.Port},state={state},offset={replica.Offset},lag={replica.LagSeconds}"));
        }
    }

    private static void Replicas(Fields to, INodeControl node)
    {
        var status = node.Status;
        var replicas = new List<RaftMember>(status.Members);
        _ = replicas.RemoveAll(member => member.Id == status.NodeId);
        to.Add("connected_slaves", replicas.Count(static member => member.Role is not null) + node.Replicas.Replicas.All.Count);
        for (var i = 0; i < replicas.Count; i++)
        {
            var (host, port) = ClusterCommands.Split(replicas[i].Address);
            var state = replicas[i].Role is null ? "offline" : "online";
            var behind = LagOf(status, replicas[i].Match ?? 0);
            to.Add($"slave{i}", string.Create(
                CultureInfo.InvariantCulture, $"ip={InList(host)},port={port},state={state},offset={OffsetOf(node, replicas[i])},entries_behind={behind}"));
        }

        PlainReplicas(to, node, replicas.Count);
    }

    private static void Raft(Fields to, INodeControl node)
    {
        var status = node.Status;
        to.Add("raft_node_id", MemberCommands.IdOf(status.NodeId));
        to.Add("raft_cluster_id", MemberCommands.IdOf(status.ClusterId));
        to.Add("raft_cluster_level", status.Level);
        to.Add("raft_program_level", status.ProgramLevel);
        to.Add("raft_level_held_back_by", status.ProgramLevel > status.Level ? MemberCommands.OldestOf(status) : "");
        to.Add("raft_role", NameOf(status.Role));
        to.Add("raft_removed", status.IsRemoved ? 1 : 0);
        to.Add("raft_leader_id", status.LeaderId == 0 ? "" : MemberCommands.IdOf(status.LeaderId));
        to.Add("raft_last_contact", RaftCommands.DurationOf(status.LastContact));
        to.Add("raft_leader", status.LeaderAddress ?? "");
        to.Add("raft_term", status.Term);
        to.Add("raft_commit_index", status.CommitIndex);
        to.Add("raft_applied_index", status.AppliedIndex);
        to.Add("raft_durable_index", status.DurableIndex);
        to.Add("raft_first_log_index", status.FirstLogIndex);
        to.Add("raft_last_log_index", status.LastLog.Index);
        to.Add("raft_last_log_term", status.LastLog.Term);
        to.Add("raft_last_snapshot_index", status.LastSnapshot.Index);
        to.Add("raft_last_snapshot_term", status.LastSnapshot.Term);
        to.Add("raft_log_bytes", status.LogBytes);
        var metrics = node.Metrics;
        to.Add("raft_proposals", metrics.Proposals);
        to.Add("raft_log_syncs", metrics.Syncs);
        to.Add("raft_log_sync_usec_avg", metrics.SyncMicroseconds / Math.Max(1, metrics.Syncs));
        to.Add("raft_log_sync_usec_max", metrics.SyncMicrosecondsMax);
        to.Add("raft_members", status.Members.Count);
        var number = 0;
        foreach (var member in status.Members)
        {
            var role = member.Role is { } known ? NameOf(known) : "unreachable";
            var voter = member.Voter ? 1 : 0;
            var match = member.Match is { } index ? string.Create(CultureInfo.InvariantCulture, $",match={index},lag={LagOf(status, index)}") : "";
            to.Add(
                $"raft_member{number++}",
                $"id={MemberCommands.IdOf(member.Id)},addr={InList(member.Address)},voter={voter},role={role}{match},level={member.Level}");
        }

        Transfers(to, status.Transfers);
    }

    /// <summary>One line for each snapshot that this node sends or receives.</summary>
    private static void Transfers(Fields to, IReadOnlyList<TransferProgress> transfers)
    {
        to.Add("raft_transfers", transfers.Count);
        foreach (var (number, transfer) in transfers.Index())
        {
            var stage = transfer.Stage switch
            {
                TransferStage.Prepare => "prepare",
                TransferStage.Send => "send",
                _ => "receive",
            };
            to.Add($"raft_transfer{number}", string.Create(
                CultureInfo.InvariantCulture,
                $"stage={stage},peer={MemberCommands.IdOf(transfer.Peer)},index={transfer.Index},bytes={transfer.Bytes},"
                + $"total_bytes={transfer.TotalBytes},percent={transfer.Percent},seconds_left={transfer.SecondsLeft}"));
        }
    }

    /// <summary>One line for each mirror.</summary>
    private static void Mirrors(Fields to, INodeControl node)
    {
        var reports = MirrorReport.All(node);
        to.Add("mirrors", reports.Count);
        for (var i = 0; i < reports.Count; i++)
        {
            // The rest is text of any length.
            var fields = reports[i].Fields.Where(static field => field.Name is not ("url" or "last_conflict" or "problem"));
            to.Add($"mirror{i}", $"prefix={reports[i].PrefixText},{string.Join(',', fields.Select(static field => $"{field.Name}={InList(field.Value)}"))}");
        }
    }

    /// <summary>Entries of the log that a member has not got yet.</summary>
    public static ulong LagOf(NodeStatus status, ulong match) => status.LastLog.Index - Math.Min(match, status.LastLog.Index);

    private static string NameOf(RaftRole role) => role switch
    {
        RaftRole.Leader => "leader",
        RaftRole.Follower => "follower",
        RaftRole.Candidate => "candidate",
        _ => "shutdown",
    };
}
