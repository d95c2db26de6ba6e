using System.Buffers.Binary;
using System.Numerics;
using KvNode.Storage.Lmdb;
using Microsoft.Win32.SafeHandles;
using static KvNode.Storage.Lmdb.PageFile;

namespace KvNode.Storage.Salvage;

/// <summary>A record or a child in a page. Its key, and its data as far as that is in the page, lie within the page.</summary>
internal readonly record struct RawNode(byte[] Page, int At)
{
    public ReadOnlySpan<byte> Key => KeyOf(Page, At);

    public bool HasOwnPages => (ReadShort(Page, At + NodeFlagsAt) & DataOnOwnPages) != 0;

    public ReadOnlySpan<byte> InlineValue => HasOwnPages ? default : Page.AsSpan(DataAt(Page, At), LengthOf(Page, At));
}

/// <summary>A branch or a leaf.</summary>
/// <param name="Nodes">In the page's order. Null stands for nodes that cannot be read.</param>
/// <param name="IsWhole">The nodes fill their part of the page exactly, as LMDB leaves no space between them.</param>
internal sealed record RawPage(bool IsLeaf, List<RawNode?> Nodes, bool IsWhole);

/// <summary>A data file of which any byte may be wrong or missing. It uses plain reads and no map, and it checks each number before it uses it.
/// <see cref="PageFile"/> describes the bytes.</summary>
internal sealed class RawFile : IDisposable
{
    private const int PageBytesMin = 512;
    private const int PageBytesMax = 65_536;

    private readonly SafeFileHandle _file;
    private readonly long _length;
    private readonly int _pageBytes;

    public RawFile(string path)
    {
        _file = File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        _length = RandomAccess.GetLength(_file);
        _pageBytes = FindPageBytes();
        var lastPage = 0UL;
        for (var number = 0; number < MetaPages; number++)
        {
            if (TryRead((long)number * _pageBytes, MetaBytes) is { } meta)
            {
                Metas.Add(meta);
                lastPage = Math.Max(lastPage, ReadLong(meta, LastPageAt));
            }
        }

        Pages = (long)Math.Min((ulong)(_length / _pageBytes), Math.Min(lastPage, long.MaxValue) + 1);
    }

    /// <summary>The two meta pages, as far as the file has them. Nothing of them is verified.</summary>
    public List<byte[]> Metas { get; } = [];

    /// <summary>The pages that the file has and that a commit can name. Later ones are of a transaction that has not ended.</summary>
    public long Pages { get; }

    public void Dispose() => _file.Dispose();

    /// <returns>Null: it is no branch and no leaf, or is a copy of another page.</returns>
    public RawPage? TryReadPage(ulong number)
    {
        if (number >= (ulong)Pages || TryRead((long)number * _pageBytes, _pageBytes) is not { } page)
        {
            return null;
        }

        // Nothing depends on a page's own number or on its further flags, so one wrong bit there is no reason to give up its records.
        var kind = ReadShort(page, FlagsAt) & (BranchPage | LeafPage);
        if (BitOperations.PopCount(ReadLong(page, 0) ^ number) > 1 || kind is not (BranchPage or LeafPage))
        {
            return null;
        }

        return Parse(page, isLeaf: kind == LeafPage);
    }

    /// <returns>Null: its pages are missing.</returns>
    public byte[]? TryReadValue(RawNode node)
    {
        if (!node.HasOwnPages)
        {
            return node.InlineValue.ToArray();
        }

        var first = FirstPageOf(node);
        return first < (ulong)Pages ? TryRead(((long)first * _pageBytes) + HeaderBytes, LengthOf(node.Page, node.At)) : null;
    }

    /// <summary>Of a node that <see cref="RawNode.HasOwnPages"/>.</summary>
    public static ulong FirstPageOf(RawNode node) => ReadLong(node.Page, DataAt(node.Page, node.At));

    private static RawPage Parse(byte[] page, bool isLeaf)
    {
        List<RawNode?> nodes = [];
        var begin = ReadPlace(page, NodesBeginAt);
        var offsetsEnd = Math.Min(ReadPlace(page, OffsetsEndAt), Math.Min(begin, page.Length));
        var usedBytes = 0L;
        for (var offset = HeaderBytes; offset + sizeof(ushort) <= offsetsEnd; offset += sizeof(ushort))
        {
            // The space before the nodes holds old copies of nodes.
            var at = ReadPlace(page, offset);
            var bytes = at >= begin ? BytesOf(page, at, isLeaf) : null;
            nodes.Add(bytes is null ? null : new RawNode(page, at));
            usedBytes += bytes ?? 0;
        }

        // One of two equal offsets is wrong, and nothing tells which.
        var seen = new HashSet<RawNode?>();
        var repeated = nodes.Where(node => !seen.Add(node)).ToHashSet();
        nodes = nodes.ConvertAll(node => repeated.Contains(node) ? null : node);

        // Bytes that are left over belong to nodes that have lost their offsets.
        if (nodes.Count == 0 || (usedBytes < page.Length - begin && !nodes.Contains(null)))
        {
            nodes.Add(null);
        }

        return new RawPage(isLeaf, nodes, IsWhole: usedBytes == page.Length - begin);
    }

    /// <returns>Null: the node does not fit into the page.</returns>
    private static long? BytesOf(byte[] page, int at, bool isLeaf)
    {
        if (at > page.Length - NodeBytes || KeyBytesOf(page, at) > KeyBytesMax)
        {
            return null;
        }

        long end = DataAt(page, at);
        if (isLeaf)
        {
            end += new RawNode(page, at).HasOwnPages ? ValueLinkBytes : (uint)LengthOf(page, at);
        }

        return end <= page.Length ? (end - at + 1) & ~1L : null;
    }

    /// <summary>The place of the second meta page tells the size of a page. The first one only claims it.</summary>
    private int FindPageBytes()
    {
        for (var bytes = PageBytesMin; bytes <= PageBytesMax; bytes *= 2)
        {
            if (TryRead(bytes, MetaBytes) is { } meta && BinaryPrimitives.ReadUInt32LittleEndian(meta.AsSpan(HeaderBytes)) == Magic && ReadLong(meta, 0) == 1)
            {
                return bytes;
            }
        }

        var claimed = TryRead(0, MetaBytes) is { } first ? BinaryPrimitives.ReadInt32LittleEndian(first.AsSpan(FreeListAt)) : 0;
        return claimed is >= PageBytesMin and <= PageBytesMax && BitOperations.IsPow2(claimed) ? claimed : Environment.SystemPageSize;
    }

    private byte[]? TryRead(long offset, int count)
    {
        // A head and a checksum take less than a page.
        if (count is < 0 or > StoreLimits.ValueBytesMax + PageBytesMax || offset > _length - count)
        {
            return null;
        }

        var bytes = new byte[count];
        try
        {
            for (var done = 0; done < count;)
            {
                var read = RandomAccess.Read(_file, bytes.AsSpan(done), offset + done);
                if (read == 0)
                {
                    return null;
                }

                done += read;
            }

            return bytes;
        }
        catch (IOException)
        {
            // A bad sector is damage as any other.
            return null;
        }
    }
}
