using System.Globalization;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>INFO's section Replication: the leader is the master, and the other members are its replicas.</summary>
internal static class ReplicationInfo
{
    public static void Write(InfoFields to, INodeControl node)
    {
        var status = node.StatusForClients;
        var leads = status.Role == RaftRole.Leader;
        to.Add("role", leads ? "master" : "slave");
        var stream = node.State.Sink?.Status;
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
            to.Add("master_sync_in_progress", status.Transfers.Count > 0 || status.IsLoading ? 1 : 0);
            to.Add("slave_read_repl_offset", stream?.End ?? (long)status.LastLog.Index);
            to.Add("slave_repl_offset", stream?.End ?? (long)status.AppliedIndex);
            if (status.LeaderAddress is null)
            {
                to.Add("master_link_down_since_seconds", status.LastContact is { } last ? (long)last.TotalSeconds : -1);
            }

            to.Add("slave_priority", node.PriorityOf(status.Members.FirstOrDefault(member => member.Id == status.NodeId)));
            to.Add("replica_announced", 1);
            to.Add("slave_read_only", 1);
            to.Add("connected_slaves", node.Replicas.All.Count);
            PlainReplicas(to, node, number: 0);
        }

        Offsets(to, node, status);
    }

    /// <summary>For the balancer port. It lists no members, because a client that found them would pass the balancer by.</summary>
    public static void WriteAsOnlyMaster(InfoFields to, INodeControl node)
    {
        to.Add("role", "master");
        to.Add("connected_slaves", node.Replicas.All.Count);
        PlainReplicas(to, node, number: 0);
        Offsets(to, node, node.Status);
    }

    /// <summary>How far another member is, in the unit of <c>master_repl_offset</c>.</summary>
    public static long OffsetOf(INodeControl node, RaftMember member)
    {
        var match = member.Match ?? 0;
        return node.State.Sink?.Status is { } stream ? Math.Max(0, stream.End - (long)RaftInfo.LagOf(node.Status, match)) : (long)match;
    }

    public static string HostOf(ReplicaInfo replica) => replica.Host.Length > 0 ? replica.Host : ClusterCommands.Split(replica.RemoteAddress).Host;

    private static void Offsets(InfoFields to, INodeControl node, NodeStatus status)
    {
        var stream = node.State.Sink?.Status;
        to.Add("master_failover_state", "no-failover");
        to.Add("master_replid", ReplicaList.ReplicationId(status.ClusterId, stream?.History ?? 0, from: 0));
        to.Add("master_replid2", new string('0', 40));
        if (stream is { } backlog)
        {
            to.Add("master_repl_offset", backlog.End);
            to.Add("second_repl_offset", -1);
            to.Add("repl_backlog_active", 1);
            to.Add("repl_backlog_size", backlog.BytesMax);
            to.Add("repl_backlog_first_byte_offset", backlog.First + 1);
            to.Add("repl_backlog_histlen", backlog.End - backlog.First);
            return;
        }

        // Without plain replicas there is no stream whose bytes could be counted. Here it is the log's entries.
        to.Add("master_repl_offset", status.CommitIndex);
        to.Add("second_repl_offset", -1);
        to.Add("repl_backlog_active", 1);
        to.Add("repl_backlog_size", CommandLimits.OwnBacklogBytes(node.Stats.Settings.ReplicaBacklogBytes));
        to.Add("repl_backlog_first_byte_offset", status.FirstLogIndex);
        to.Add("repl_backlog_histlen", status.LastLog.Index + 1 - Math.Min(status.FirstLogIndex, status.LastLog.Index + 1));
    }

    private static void PlainReplicas(InfoFields to, INodeControl node, int number)
    {
        foreach (var replica in node.Replicas.All)
        {
            var state = replica.IsOnline ? "online" : "send_bulk";
            to.Add($"slave{number++}", Describe(HostOf(replica), replica.Port, state, replica.Offset, replica.LagSeconds));
        }
    }

    /// <summary>Exactly Redis's fields. Lettuce skips a line with an underscore, and then finds no replica to read from.</summary>
    private static string Describe(string host, long port, string state, long offset, long lagSeconds) =>
        string.Create(CultureInfo.InvariantCulture, $"ip={InfoFields.InList(host)},port={port},state={state},offset={offset},lag={lagSeconds}");

    private static void Replicas(InfoFields to, INodeControl node)
    {
        var status = node.StatusForClients;
        var replicas = new List<RaftMember>(status.Members);
        _ = replicas.RemoveAll(member => member.Id == status.NodeId);
        to.Add("connected_slaves", replicas.Count(static member => member.Role is not null) + node.Replicas.All.Count);
        for (var i = 0; i < replicas.Count; i++)
        {
            var (host, port) = ClusterCommands.Split(replicas[i].Address);
            var state = replicas[i].Role is null ? "offline" : "online";
            to.Add($"slave{i}", Describe(host, port, state, OffsetOf(node, replicas[i]), replicas[i].SilentSeconds));
        }

        PlainReplicas(to, node, replicas.Count);
        foreach (var (number, member) in replicas.Index())
        {
            to.Add($"entries_behind{number}", RaftInfo.LagOf(status, member.Match ?? 0));
        }
    }
}
