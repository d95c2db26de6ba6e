using System.Diagnostics;
using KvNode.Commands.Stats;

namespace KvNode.Server.Admin;

/// <summary>The fields of <c>INFO persistence</c> about Redis's files.</summary>
internal static class ExportInfo
{
    /// <param name="export">Null: the node has none. It shortens its log without a rewrite.</param>
    public static void Write(InfoFields to, ExportStatus? export)
    {
        var status = export ?? new ExportStatus();
        to.Add("aof_rewrite_in_progress", status.IsRewriting ? 1 : 0);
        to.Add("aof_rewrite_scheduled", status.IsRewriteScheduled ? 1 : 0);
        to.Add("aof_last_rewrite_time_sec", status.LastRewriteSeconds);
        to.Add("aof_current_rewrite_time_sec", status.IsRewriting ? (long)Stopwatch.GetElapsedTime(status.RewriteBegan).TotalSeconds : -1);
        to.Add("aof_last_bgrewrite_status", status.HasRewriteFailed ? "err" : "ok");
        if (export is not null)
        {
            to.Add("rdb_export_error", export.Error);
            to.Add("rdb_export_gaps", export.Gaps);
        }
    }
}
