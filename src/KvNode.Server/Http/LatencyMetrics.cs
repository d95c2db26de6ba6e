using KvNode.Commands.Stats;
using KvNode.Raft;
using KvNode.Server.Admin;

namespace KvNode.Server.Http;

/// <summary>The histograms of the time that clients wait, and of the round trips to the other members.</summary>
internal static class LatencyMetrics
{
    public static void WriteRequests(MetricsText text, ServerStats stats)
    {
        (string Label, RequestTimes Times)[] kinds = [("kind=\"read\"", stats.Reads), ("kind=\"write\"", stats.Writes)];
        text.Begin("kvnode_request_duration_seconds", "histogram", "Time from the arrival of a client's command to its reply.");
        foreach (var (label, times) in kinds)
        {
            times.Total.Write(text, label);
        }

        text.Begin("kvnode_request_stage_seconds", "histogram", "The parts of that time. A command counts in the stages that it passes.");
        foreach (var (label, times) in kinds)
        {
            foreach (var (stage, name) in RequestSplit.StageNames.Index())
            {
                times[(RequestStage)stage].Write(text, $"{label},stage=\"{name}\"");
            }
        }
    }

    public static void WriteProbes(MetricsText text, NodeStatus status, MemberProbes probes)
    {
        var known = status.Members
            .Select(member => (Label: MetricsText.Label("member", member.Address), Probe: probes.Of(member.Id)))
            .Where(static member => member.Probe is not null).ToList();
        text.Begin("kvnode_raft_member_answers", "gauge", "1 if the other member has answered this node's last question within two seconds.");
        foreach (var (label, probe) in known)
        {
            text.Add(label, probe!.RoundTrip is null ? 0 : 1);
        }

        text.Begin("kvnode_raft_member_round_trip_seconds", "histogram", "Time until the other member answers a question. This node asks once a second.");
        foreach (var (label, probe) in known)
        {
            probe!.RoundTrips.Write(text, label);
        }
    }
}
