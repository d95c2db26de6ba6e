using KvNode.Native;

namespace KvNode.Storage.Lmdb;

/// <summary>Makes the data file as long as the map, for the tests that run the program for Windows under Wine.</summary>
/// <remarks>Unlike Windows, Wine refuses a map that is longer than its file. The added end is a hole in the host's file system, so it takes no space.
/// But the file's length then says nothing about the store's size.</remarks>
internal static class WineFile
{
    /// <summary>Enough for the tests, and little enough for a tool that copies the hole.</summary>
    public const long MapBytesMax = 1L << 30;

    public static bool IsNeeded => Platform.IsPortable && Platform.IsWine;

    /// <param name="path">LMDB must have created the file, because it writes its meta pages only into an empty one.</param>
    public static void Lengthen(string path, long mapBytes)
    {
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete);
        if (RandomAccess.GetLength(file) < mapBytes)
        {
            RandomAccess.SetLength(file, mapBytes);
        }
    }
}
