using KvNode.Server.Options;

namespace KvNode.Server.Hosting;

/// <summary>Tells whether <c>--skip-entry</c> has come in time. The flag may stay for later starts, when the store is past the entry. So a
/// node leaves an empty file at a start at which the flag can still take effect.</summary>
internal static class SkippedEntryNote
{
    /// <param name="storedIndex">The last entry that the store has on disk.</param>
    public static void Check(NodeOptions options, ulong storedIndex, ILogger log)
    {
        if (options.SkippedEntry == default)
        {
            return;
        }

        var entry = options.SkippedEntry.ToString();
        var note = Path.Combine(options.DataDirectory, DataFiles.SkippedPrefix + entry);
        if (options.SkippedEntry.Index > storedIndex)
        {
            PrivateFiles.Create(note).Dispose();
        }

        if (File.Exists(note))
        {
            Log.SkippingEntry(log, entry);
        }
        else
        {
            Log.SkippedTooLate(log, entry, options.SkippedEntry.Index);
        }
    }
}
