using System.Text;
using KvNode.Storage.Lmdb;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>One bit after the other of a tree's pages is wrong. Each read then has the right result, or reports the damage.</summary>
public sealed class HiddenKeyTests : IDisposable
{
    private static readonly byte[][] Keys = [.. Enumerable.Range(0, 70).Select(static i => Encoding.ASCII.GetBytes($"key{3 * i:D3}"))];

    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void NoBitOfTheIndexHidesAKey(bool verifiesGaps)
    {
        using var disk = DiskKeyspace.Open(_directory.Path, new DiskOptions { MapBytes = 64L << 20, MapBytesFloor = 1L << 20, VerifiesGaps = verifiesGaps });
        using (var writer = disk.BeginWrite())
        {
            // Nodes of 256 bytes: a wrong bit turns an offset into that of another node.
            Array.ForEach(Keys, key => writer.PutStored(0, key, new byte[238]));
            writer.Commit();
        }

        using var file = new FileStream(Path.Combine(_directory.Path, "data.mdb"), FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite, bufferSize: 0);
        var data = new byte[file.Length];
        file.ReadExactly(data);

        // A read beyond the file's end would stop the process.
        file.SetLength(data.Length + (1 << 20));
        var reader = disk.RentReader();
        var hiding = new List<string>();
        foreach (var (at, bit) in IndexBytes(data).SelectMany(static at => Enumerable.Range(0, 8), static (at, bit) => (at, bit)))
        {
            RandomAccess.Write(file.SafeFileHandle, [(byte)(data[at] ^ (1 << bit))], at);
            if (verifiesGaps)
            {
                reader.VerifyGaps();
            }

            if (Array.Exists(Keys, key => IsWrong(() => reader.TryGet(0, key, out _))) || IsWrong(() => WalksAll(reader)))
            {
                hiding.Add($"{at}.{bit}");
            }

            RandomAccess.Write(file.SafeFileHandle, data.AsSpan(at, 1), at);
        }

        Assert.True(WalksAll(reader));
        disk.ReturnReader(reader);
        Assert.True(verifiesGaps ? hiding.Count == 0 : hiding.Count > 1000, $"{hiding.Count}: {string.Join(' ', hiding.Take(40))}");
    }

    /// <summary>Of the table's branch and of its second leaf: the header, the offsets, the keys with their lengths, and the children.</summary>
    private static IEnumerable<int> IndexBytes(byte[] data)
    {
        var pageBytes = Environment.SystemPageSize;
        var branch = Enumerable.Range(2, (data.Length / pageBytes) - 2).Select(page => page * pageBytes).Single(start =>
            data[start + PageFile.FlagsAt] == PageFile.BranchPage && data.AsSpan(start, pageBytes).IndexOf("key"u8) >= 0);
        var leaf = pageBytes * (int)PageFile.ChildOf(data, branch + PageFile.ReadPlace(data, branch + PageFile.HeaderBytes + 2));
        return BytesOf(branch, skipped: 0).Concat(BytesOf(leaf, skipped: 6));

        IEnumerable<int> BytesOf(int page, int skipped)
        {
            var head = Enumerable.Range(page, PageFile.ReadPlace(data, page + PageFile.OffsetsEndAt)).ToList();
            var nodes = head.Skip(PageFile.HeaderBytes).Where(static at => at % 2 == 0).Select(at => page + PageFile.ReadPlace(data, at));
            return head.Concat(nodes.SelectMany(node => Enumerable.Range(node, PageFile.DataAt(data, node) - node).Skip(skipped)));
        }
    }

    private static bool WalksAll(DiskReader reader)
    {
        using var cursor = reader.OpenCursor(0);
        var found = new List<byte[]>();
        for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
        {
            cursor.VerifyShort();
            found.Add(cursor.Key.ToArray());
        }

        return found.SequenceEqual(Keys, KeyComparer.Instance);
    }

    private static bool IsWrong(Func<bool> read)
    {
        try
        {
            return !read();
        }
        catch (Exception e) when (e is DiskFormatException or LmdbException { IsDamage: true })
        {
            return false;
        }
    }
}
