using System.Buffers.Binary;
using KvNode.Storage.Lmdb;
using LightningDB;

namespace KvNode.Storage.Tests;

/// <summary>LMDB takes the size of its pages from the kernel that created the file. This class makes the file of another kernel.</summary>
internal static class EmptyFile
{
    /// <summary>An empty file of LMDB has two meta pages, and each names the size.</summary>
    public static void Create(string directory, int pageBytes)
    {
        _ = Directory.CreateDirectory(directory);
        LmdbEnvironment.Open(directory, EnvironmentOpenFlags.NoThreadLocalStorage, 1 << 20, 1 << 20, 8).Dispose();
        var path = Path.Combine(directory, "data.mdb");
        var (own, other) = (File.ReadAllBytes(path), new byte[2 * pageBytes]);
        for (var page = 0; page < 2; page++)
        {
            own.AsSpan(page * Environment.SystemPageSize, PageFile.MetaBytes).CopyTo(other.AsSpan(page * pageBytes));
            BinaryPrimitives.WriteInt32LittleEndian(other.AsSpan((page * pageBytes) + PageFile.FreeListAt), pageBytes);
        }

        File.WriteAllBytes(path, other);
    }

    /// <summary>LMDB splits such a page of 32 nodes without measuring. From 0.9.30 on, a larger page needs more nodes for that.</summary>
    public static bool HasBlindSplits(int pageBytes)
    {
        NativeLibraries.Require();
        _ = LightningDB.Native.Lmdb.mdb_version(out var major, out _, out var patch);
        return pageBytes == 4096 || (major == 0 && patch < 30);
    }
}
