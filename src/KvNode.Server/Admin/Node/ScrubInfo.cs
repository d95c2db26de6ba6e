using KvNode.Commands.Stats;

namespace KvNode.Server.Admin;

/// <summary>The fields of INFO and the metrics about the scrub and its findings.</summary>
internal static class ScrubInfo
{
    public static void Write(InfoFields to, INodeControl node)
    {
        if (node.Health is not { } health || node.Passes is not { } passes)
        {
            return;
        }

        var (last, records) = (passes.Last, passes.PresentRecords);
        to.Add("store_health", health.State switch
        {
            HealthState.Disputed => "disputed",
            HealthState.Damaged => "damaged",
            HealthState.Repairing => "repairing",
            _ => "ok",
        });
        to.Add("store_finding", health.Finding);
        to.Add("store_last_repair_time", health.LastRepairMs / 1000);
        to.Add("scrub_in_progress", records is null ? 0 : 1);
        to.Add("scrub_current_records", records ?? 0);
        to.Add("scrub_passes", passes.Count);
        to.Add("scrub_last_pass_time", last?.Ended.ToUnixTimeSeconds() ?? 0);
        to.Add("scrub_last_pass_status", last switch
        {
            null => "none",
            { IsClean: true } => "ok",
            _ => "err",
        });
        to.Add("scrub_last_pass_time_sec", (long?)last?.Duration.TotalSeconds ?? -1);
        to.Add("scrub_last_pass_records", last?.Records ?? 0);
        to.Add("scrub_last_pass_members", last?.Members ?? 0);
    }

    public static void WriteMetrics(MetricsText text, INodeControl node)
    {
        if (node.Health is not { } health || node.Passes is not { } passes)
        {
            return;
        }

        text.Gauge("kvnode_store_health", "0: ok. 1: it differs from other members, and no majority agrees. 2: damaged. 3: under repair.", (int)health.State);
        text.Gauge("kvnode_store_last_repair_timestamp_seconds", "When the store was last found to need a repair; 0: never.", health.LastRepairMs / 1000);
        text.Gauge("kvnode_log_last_cut_timestamp_seconds", "When the damaged Raft log was last cut, by the aside folders; 0: none.", health.LastLogCutMs / 1000);
        text.Gauge("kvnode_scrub_in_progress", "1 during a pass of the scrub.", passes.PresentRecords is null ? 0 : 1);
        text.Counter("kvnode_scrub_passes_total", "Whole passes of the scrub.", passes.Count);
        text.Gauge("kvnode_scrub_last_pass_timestamp_seconds", "The end of the last whole pass; 0: none since the start.", passes.Last?.Ended.ToUnixTimeSeconds() ?? 0);
    }
}
