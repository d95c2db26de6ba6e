using System.Globalization;
using KvNode.Commands.Stats;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>INFO's section Raft.</summary>
internal static class RaftInfo
{
    public static void Write(InfoFields to, INodeControl node)
    {
        var status = node.Status;
        to.Add("raft_node_id", MemberCommands.IdOf(status.NodeId));
        to.Add("raft_cluster_id", MemberCommands.IdOf(status.ClusterId));
        to.Add("raft_cluster_level", status.Level);
        to.Add("raft_program_level", status.ProgramLevel);
        to.Add("raft_level_held_back_by", status.ProgramLevel > status.Level ? MemberCommands.OldestOf(status) : "");
        to.Add("raft_level_hold", status.LevelHold);
        to.Add("raft_clock_offset_ms", node.Store.ClockOffset.Ms);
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
        to.Add("raft_reads_without_round", metrics.Pairs.Reads);
        to.Add("raft_offers_sent", metrics.Pairs.Offers);
        to.Add("raft_commits_by_offer", metrics.Pairs.OfferedCommits);
        to.Add("raft_early_wakes", Interlocked.Read(ref node.Stats.EarlyWakes));
        to.Add("raft_copies_seen", metrics.CopiesSeen);
        to.Add("raft_members", status.Members.Count);
        var number = 0;
        foreach (var member in status.Members)
        {
            var role = member.Role is { } known ? NameOf(known) : "unreachable";
            var voter = member.Voter ? 1 : 0;
            var match = member.Match is { } index ? string.Create(CultureInfo.InvariantCulture, $",match={index},lag={LagOf(status, index)}") : "";
            to.Add(
                $"raft_member{number++}",
                $"id={MemberCommands.IdOf(member.Id)},addr={InfoFields.InList(member.Address)},voter={voter},role={role}{match},level={member.Level}");
        }

        if (node.Probes is { } probes)
        {
            to.Add("raft_failure_tolerance", probes.FailureTolerance(status));
            Probes(to, status, probes);
        }

        if (node.Addresses is { } members)
        {
            Places(to, status, members);
        }

        Links(to, status);
        Transfers(to, status.Transfers);
    }

    /// <summary>Entries of the log that a member has not got yet.</summary>
    public static ulong LagOf(NodeStatus status, ulong match) => status.LastLog.Index - Math.Min(match, status.LastLog.Index);

    /// <summary>One line for each member, with the number of its line above. A field that is not known is left out.</summary>
    private static void Probes(InfoFields to, NodeStatus status, MemberProbes probes)
    {
        foreach (var (number, member) in status.Members.Index())
        {
            var probe = probes.Of(member.Id);
            var answer = probe is null ? ""
                : probe.RoundTrip is { } time ? string.Create(CultureInfo.InvariantCulture, $",answers=1,round_trip_usec={time.TotalMicroseconds:F0}")
                : ",answers=0";
            var known = member.Id == status.NodeId ? probes.OwnDisk : probe?.Disk;
            var disk = known is not null
                ? string.Create(CultureInfo.InvariantCulture, $",disk_used={known.UsedBytes},disk_free={known.FreeBytes},disk_size={known.SizeBytes}")
                : "";
            var backup = known?.LastBackupMs is { } unixMs ? string.Create(CultureInfo.InvariantCulture, $",last_backup_time={unixMs / 1000}") : "";
            to.Add($"raft_probe{number}", $"id={MemberCommands.IdOf(member.Id)}{answer}{disk}{backup}");
        }
    }

    private static void Places(InfoFields to, NodeStatus status, MemberAddresses members)
    {
        to.Add("raft_critical_zone", members.FindCriticalZone(status) ?? "");
        foreach (var (number, member) in status.Members.Index())
        {
            var zone = InfoFields.InList(members.ZoneOf(member.Id, status));
            to.Add($"raft_place{number}", $"id={MemberCommands.IdOf(member.Id)},priority={members.PriorityOf(member.Id, status)},zone={zone}");
            if (members.UrlOf(member.Id, status) is { Length: > 0 } url)
            {
                to.Add($"raft_http{number}", $"id={MemberCommands.IdOf(member.Id)},url={InfoFields.InList(url)}");
            }
        }
    }

    /// <summary>One line for each other member, with the number of its line above.</summary>
    private static void Links(InfoFields to, NodeStatus status)
    {
        foreach (var (number, member) in status.Members.Index())
        {
            if (status.Links is { } links && links.TryGetValue(member.Id, out var link))
            {
                to.Add($"raft_link{number}", string.Create(
                    CultureInfo.InvariantCulture,
                    $"id={MemberCommands.IdOf(member.Id)},sent_bytes={link.SentBytes},compression={link.Compression.ToString().ToLowerInvariant()}"));
            }
        }
    }

    /// <summary>One line for each snapshot that this node sends or receives.</summary>
    private static void Transfers(InfoFields to, IReadOnlyList<TransferProgress> transfers)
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
                $"stage={stage},peer={MemberCommands.IdOf(transfer.Peer)},index={transfer.Index},bytes={transfer.Done.Bytes},"
                + $"total_bytes={transfer.Done.TotalBytes},percent={transfer.Done.Percent},seconds_left={transfer.SecondsLeft}"));
        }
    }

    private static string NameOf(RaftRole role) => role switch
    {
        RaftRole.Leader => "leader",
        RaftRole.Follower => "follower",
        RaftRole.Candidate => "candidate",
        _ => "shutdown",
    };
}
