namespace KvNode.Storage;

/// <summary>Reads a cold data file into the page cache in order. A rented disk reads many neighboring pages in the time of a single one.</summary>
internal static class Preload
{
    private const long StepBytes = 512 << 10;

    /// <summary>So many scattered reads would take longer than the whole file.</summary>
    public static bool IsCheaper(long fileBytes, double reads) => reads * StepSize.RequestBytes >= fileBytes;

    public static bool Fits(long fileBytes, StoreOptions options) => fileBytes <= options.AvailableMemory() / 4 * 3;

    /// <summary>Takes short steps, between which the log has the disk.</summary>
    /// <param name="progress">Told before each step which part is done.</param>
    public static unsafe void Run(DiskKeyspace disk, Action<double> progress)
    {
        var (map, fileBytes) = (disk.Map, disk.FileBytes);
        for (var offset = 0L; offset < fileBytes; offset += StepBytes)
        {
            progress((double)offset / fileBytes);
            var bytes = Math.Min(StepBytes, fileBytes - offset);
            if (!map.IsCached(map.Start + offset, bytes))
            {
                _ = DiskShare.Step(DiskShare.UrgencyMax, (Map: map, Offset: offset, Bytes: bytes), static step =>
                {
                    step.Map.StartReading(step.Offset, step.Bytes);
                    step.Map.WaitFor(step.Offset, step.Bytes);
                    return 0;
                });
            }
        }
    }
}
