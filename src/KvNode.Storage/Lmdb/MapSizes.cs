namespace KvNode.Storage.Lmdb;

/// <summary>The map that a store asks for when it opens, and the smallest one that it accepts.</summary>
/// <remarks>A map can grow only while nobody reads, and a backup reads for minutes. So the map is much larger than the file from the start. That takes
/// no disk space: Linux and macOS map beyond a file's end, and on Windows LMDB 1.0 reserves the addresses and lengthens the file page by page.</remarks>
internal readonly record struct MapSizes(long FirstBytes, long LeastBytes)
{
    // Windows may count the page tables of the whole map against its commit limit, which is 2 MiB for each GiB.
    private const long WindowsBytesMax = 128L << 30;

    /// <param name="wantedBytes">The first size, unless the file needs more or the system suits less.</param>
    /// <param name="floorBytes">The least size, unless the file needs more.</param>
    /// <param name="fileBytes">The length of the data file; 0 if there is none yet.</param>
    public static MapSizes For(long wantedBytes, long floorBytes, long fileBytes)
    {
        if (WineFile.IsNeeded)
        {
            return new MapSizes(Math.Min(wantedBytes, WineFile.MapBytesMax), fileBytes);
        }

        var firstBytes = OperatingSystem.IsWindows() ? Math.Min(wantedBytes, WindowsBytesMax) : wantedBytes;
        return new MapSizes(firstBytes, Math.Max(floorBytes, fileBytes * 2));
    }
}
