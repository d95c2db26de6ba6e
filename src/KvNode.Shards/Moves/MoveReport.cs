using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;

namespace KvNode.Shards.Moves;

/// <summary>Moves as GETSLOTMIGRATIONS, INFO and the metrics show them. Only the leader knows the progress.</summary>
internal static class MoveReport
{
    /// <summary>The own jobs, and the last attempt of each source. The newest comes first.</summary>
    public static void WriteMigrations(RespWriter reply, IFeatureHost host)
    {
        var (state, map, progress) = (host.State.Moves.State, host.State.Shards, host.State.Moves.Progress);
        var exports = state.Jobs.Reverse().Select(job => new Migration(
            NameOf(map.Own?.Id ?? 0, job.Id), "EXPORT", job.Slots, job.TargetNode, LeaderOf(map.Own), job.CreatedMs, job.UpdatedMs, StateOf(job.Phase), MessageOf(job, host))
        {
            Progress = !job.IsOver && progress?.Job == job.Id ? progress : null,
        });
        var imports = state.Imports.Values.Where(static import => !import.Slots.IsEmpty).Select(import => new Migration(
            NameOf(import.Source, import.Job), "IMPORT", import.Slots, LeaderOf(map.Own), LeaderOf(map.Find(import.Source)), import.CreatedMs, import.UpdatedMs,
            StateOf(import.Status), import.Message));
        var all = exports.Concat(imports).OrderByDescending(static migration => migration.CreatedMs).ToList();
        reply.ArrayHeader(all.Count);
        all.ForEach(migration => Write(reply, migration));
    }

    public static void WriteInfo(InfoFields to, IFeatureHost host)
    {
        var (state, progress) = (host.State.Moves.State, host.State.Moves.Progress);
        to.Add("move_jobs", state.Jobs.Count(static job => !job.IsOver));
        to.Add("move_jobs_failed", state.Jobs.Count(static job => job.Phase == JobPhase.Failed));
        to.Add("trim_slots", state.Leftovers.Slots.Count);
        if (state.Current is { } current)
        {
            to.Add("move_state", StateOf(current.Phase));
            to.Add("move_slots", current.Slots.ToString());
            to.Add("move_target", ShardRecord.NameOf(current.Target));
            to.Add("move_message", progress is { Obstacle.Length: > 0 } ? progress.Obstacle : MessageOf(current, host));
        }

        if (progress is not null)
        {
            to.Add("move_keys_sent", progress.KeysSent);
            to.Add("move_bytes_sent", progress.BytesSent);
            to.Add("move_backlog_bytes", progress.Backlog);
            to.Add("move_percent", progress.Percent);
            to.Add("move_seconds_left", progress.SecondsLeft);
        }

        if (state.OpenImport is { } import)
        {
            to.Add("import_state", StateOf(import.Status));
            to.Add("import_slots", import.Slots.ToString());
            to.Add("import_source", ShardRecord.NameOf(import.Source));
            to.Add("import_bytes", import.Offset);
        }
    }

    public static void WriteMetrics(MetricsText text, MoveState state, MoveProgress? progress)
    {
        text.Gauge("kvnode_move_jobs", "Jobs of CLUSTER MIGRATESLOTS that run or wait.", state.Jobs.Count(static job => !job.IsOver));
        text.Gauge("kvnode_move_last_failed", "1 if the last job that has ended has failed.", state.Jobs.FindLast(static job => job.IsOver)?.Phase == JobPhase.Failed ? 1 : 0);
        text.Gauge("kvnode_move_sealed_slots", "Slots whose hand-over is under way.", state.Current is { Phase: JobPhase.Sealed } job ? job.Slots.Count : 0);
        text.Gauge("kvnode_move_imported_slots", "Slots that another shard is sending.", state.OpenImport?.Slots.Count ?? 0);
        text.Gauge("kvnode_move_trim_slots", "Foreign slots whose keys are being deleted.", state.Leftovers.Slots.Count);
        if (progress is not null)
        {
            text.Gauge("kvnode_move_sent_keys", "Keys that the running move has sent.", progress.KeysSent);
            text.Gauge("kvnode_move_sent_bytes", "Bytes that its target has.", progress.BytesSent);
            text.Gauge("kvnode_move_backlog_bytes", "Bytes that wait for its target.", progress.Backlog);
            text.Gauge("kvnode_move_progress_ratio", "The part of its copy that is done.", progress.Percent / 100.0);
        }
    }

    private static void Write(RespWriter reply, Migration migration)
    {
        const int ValkeyFields = 12;
        const int ProgressFields = 3;
        var progress = migration.Progress;
        reply.MapHeader(ValkeyFields + (progress is null ? 0 : ProgressFields));
        reply.Pair("name"u8, migration.Name);
        reply.Pair("operation"u8, migration.Operation);

        // valkey-cli finds its job by this text, which has both ends also for one slot.
        reply.Pair("slot_ranges"u8, string.Join(' ', migration.Slots.Ranges));
        reply.Pair("target_node"u8, migration.TargetNode);
        reply.Pair("source_node"u8, migration.SourceNode);
        reply.Pair("create_time"u8, migration.CreatedMs / 1000);
        reply.Pair("last_update_time"u8, migration.UpdatedMs / 1000);
        reply.Pair("last_ack_time"u8, Math.Max(migration.UpdatedMs, progress?.HeardAtMs ?? 0) / 1000);
        reply.Pair("state"u8, migration.State);
        reply.Pair("message"u8, progress is { Obstacle.Length: > 0 } ? progress.Obstacle : migration.Message);
        reply.Pair("cow_size"u8, 0);
        reply.Pair("remaining_repl_size"u8, progress?.Backlog ?? 0);
        if (progress is not null)
        {
            reply.Pair("keys_sent"u8, progress.KeysSent);
            reply.Pair("percent"u8, progress.Percent);
            reply.Pair("seconds_left"u8, progress.SecondsLeft);
        }
    }

    private static string MessageOf(MoveJob job, IFeatureHost host) => job.Phase == JobPhase.Trimming ? host.State.Moves.TrimObstacle : job.Message;

    /// <summary>Forty digits, and the same at both shards.</summary>
    private static string NameOf(ulong source, long job) => $"{source:x16}{job:x24}";

    private static string LeaderOf(ShardRecord? record) => record is null ? "" : ShardMember.TextOf(record.Leader, isShard: true);

    private static string StateOf(JobPhase phase) => phase.ToString().ToLowerInvariant();

    private static string StateOf(ImportStatus status) => status switch
    {
        ImportStatus.Open => "importing",
        ImportStatus.Closing => "closing",
        ImportStatus.Taken => "success",
        _ => "failed",
    };

    private sealed record Migration(
        string Name, string Operation, SlotSet Slots, string TargetNode, string SourceNode, long CreatedMs, long UpdatedMs, string State, string Message)
    {
        public MoveProgress? Progress { get; init; }
    }
}
