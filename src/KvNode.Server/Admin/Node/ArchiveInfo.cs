using KvNode.Commands.Stats;

namespace KvNode.Server.Admin;

/// <summary>The fields of INFO about continuous backup. An age that is not known is -1.</summary>
internal static class ArchiveInfo
{
    public static void Write(InfoFields to, INodeControl node)
    {
        var archive = node.Archive;
        to.Add("archive_enabled", archive is null ? 0 : 1);
        if (archive is { Status: var status, Losses: var (losses, lastLoss) })
        {
            to.Add("archive_index", status.Index);
            to.Add("archive_age_ms", (long?)status.Age(node.TimeMs)?.TotalMilliseconds ?? -1);
            to.Add("archive_last_backup_time", status.FullBackupMs / 1000);
            to.Add("archive_error", status.Error ?? "");
            to.Add("archive_losses", losses);
            to.Add("archive_last_loss", lastLoss);
        }
    }
}
