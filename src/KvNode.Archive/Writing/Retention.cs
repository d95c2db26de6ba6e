using KvNode.Archive.Reading;

namespace KvNode.Archive.Writing;

internal static class Retention
{
    /// <summary>The objects that no moment from the horizon on needs: all before the newest full backup that is older than it.</summary>
    /// <returns>Their names, in an order in which a crash opens no gap.</returns>
    public static List<string> Expired(History history, long horizonMs)
    {
        var kept = history.Backups.FindLastIndex(backup => backup.TakenMs <= horizonMs);
        return kept < 0 ? [] :
        [
            .. history.Backups.Take(kept).Select(static backup => backup.Name),

            // A segment that ends at the backup may tell of a later time than the backup does.
            .. history.Segments.Where(segment => segment.Last < history.Backups[kept].Position.Index).Select(static segment => segment.Name),
        ];
    }
}
