using System.Buffers.Binary;
using System.Runtime.InteropServices;
using KvNode.Native;

namespace KvNode.Storage.Lmdb;

/// <summary>LMDB's data file, read with plain reads: LMDB itself trusts each page, and damage can crash the process.</summary>
/// <remarks>
/// This class knows as much of LMDB's file format as its callers need to walk a tree. Integers are little-endian.
/// <code>
/// page    number 8 | pad 2 | flags 2 | end of the offsets 2 | start of the nodes 2 | offsets of the nodes, 2 each
///         a value of its own pages: number 8 | pad 2 | flags 2 | pages 4 | value
/// node    low 2 | middle 2 | high 2 | length of the key 2 | key | data       branch: low, middle and high are the child's number
///                                                                          leaf: low and middle are the length, high has flags
/// meta    page header 16 | magic 4 | ... | free list 48 | main database 48 | last page 8 | transaction 8
/// tree    page size 4, of the free list only | flags 2 | depth 2 | ... | records 8 | root 8
/// free    transaction -> count 8, numbers 8 each
/// </code>
/// That is LMDB 0.9. The portable path has 1.0, which differs in five points. A transaction's number follows the page's, so the header has 24 bytes.
/// Offsets count from the header's end. A key is padded to an even length. A link to a value's own pages also has their transaction and their count.
/// And a tree's name ends with a zero byte.
/// </remarks>
internal sealed class PageFile : IDisposable
{
    public const int MetaPages = 2;
    public const int NodeBytes = 8;
    public const int TreeBytes = 48;
    public const int KeyBytesMax = 511;
    public const ushort BranchPage = 1;
    public const ushort LeafPage = 2;
    public const ushort ValuePage = 4;
    public const ushort DataOnOwnPages = 1;
    public const ushort DataIsTree = 2;
    public const int NodeFlagsAt = 4;
    public const uint Magic = 0xBEEFC0DE;

    /// <summary>The root of an empty tree.</summary>
    public const ulong NoPage = ulong.MaxValue;

    private const int HeaderBytesOfLinux = 16;
    private const int PortableHeaderBytes = 24;

    private readonly FileStream _file;
    private readonly byte[] _meta = new byte[MetaBytes];

    private PageFile(string path) => _file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);

    public static int HeaderBytes => Platform.IsPortable ? PortableHeaderBytes : HeaderBytesOfLinux;

    public static int FlagsAt => HeaderBytes - 6;

    public static int OffsetsEndAt => HeaderBytes - 4;

    public static int NodesBeginAt => HeaderBytes - 2;

    /// <summary>The place in a page from which its offsets count.</summary>
    public static int OffsetsBase => Platform.IsPortable ? PortableHeaderBytes : 0;

    /// <summary>The data of a node whose value has pages of its own. It begins with the number of the first one.</summary>
    public static int ValueLinkBytes => Platform.IsPortable ? 3 * sizeof(ulong) : sizeof(ulong);

    public static int FreeListAt => HeaderBytes + 24;

    public static int LastPageAt => FreeListAt + (2 * TreeBytes);

    public static int TransactionAt => LastPageAt + sizeof(ulong);

    public static int MetaBytes => TransactionAt + sizeof(ulong);

    public string Name => Path.GetFileName(_file.Name);

    public long Length => _file.Length;

    public int PageBytes { get; private set; }

    /// <summary>Pages that the file should have.</summary>
    public ulong Pages => ReadLong(_meta, LastPageAt) + 1;

    /// <summary>The number of the last commit.</summary>
    public ulong Transaction => ReadLong(_meta, TransactionAt);

    public ReadOnlySpan<byte> FreeList => _meta.AsSpan(FreeListAt, TreeBytes);

    public ReadOnlySpan<byte> Main => _meta.AsSpan(FreeListAt + TreeBytes, TreeBytes);

    /// <summary>False: the file is too short for a first page, or none of LMDB's. LMDB says that itself.</summary>
    public bool HasMeta => PageBytes > 0;

    public static PageFile Open(string path)
    {
        var file = new PageFile(path);
        file.ReadMeta();
        return file;
    }

    /// <summary>The file was written by the LMDB of the other path.</summary>
    public static bool HasOtherLayout(string path)
    {
        try
        {
            using var file = new PageFile(path);
            var magic = new byte[sizeof(uint)];
            return file.TryRead(0, Platform.IsPortable ? HeaderBytesOfLinux : PortableHeaderBytes, magic) && BinaryPrimitives.ReadUInt32LittleEndian(magic) == Magic;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The caller meets the error again when it opens the store, and knows what to do about it.
            return false;
        }
    }

    public void Dispose() => _file.Dispose();

    public static ulong RootOf(ReadOnlySpan<byte> tree) => BinaryPrimitives.ReadUInt64LittleEndian(tree[40..]);

    public static void WriteEmptyTree(Span<byte> tree)
    {
        tree.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(tree[40..], NoPage);
    }

    public static int DepthOf(ReadOnlySpan<byte> tree) => BinaryPrimitives.ReadUInt16LittleEndian(tree[6..]);

    public static int FlagsOf(ReadOnlySpan<byte> tree) => BinaryPrimitives.ReadUInt16LittleEndian(tree[4..]);

    public static ulong RecordsOf(ReadOnlySpan<byte> tree) => BinaryPrimitives.ReadUInt64LittleEndian(tree[32..]);

    public static ReadOnlySpan<byte> KeyOf(byte[] page, int node) => page.AsSpan(node + NodeBytes, KeyBytesOf(page, node));

    public static int KeyBytesOf(byte[] page, int node) => ReadShort(page, node + 6);

    /// <summary>The pages of a value that does not stand in its leaf.</summary>
    public static int PagesOfValue(int valueBytes, int pageBytes) => (int)(((long)valueBytes + HeaderBytes + pageBytes - 1) / pageBytes);

    /// <summary>The child of a node in a branch.</summary>
    public static ulong ChildOf(byte[] page, int node) =>
        ReadShort(page, node) | ((ulong)ReadShort(page, node + 2) << 16) | ((ulong)ReadShort(page, node + 4) << 32);

    /// <summary>The length of a node's data in a leaf. Negative in a damaged one.</summary>
    public static int LengthOf(byte[] page, int node) => ReadShort(page, node) | (ReadShort(page, node + 2) << 16);

    /// <summary>The place of a node's data in its page.</summary>
    public static int DataAt(byte[] page, int node) => node + NodeBytes + RoomOfKey(KeyBytesOf(page, node));

    /// <summary>The distance from a node's key to its data.</summary>
    public static int RoomOfKey(int keyBytes) => Platform.IsPortable ? (keyBytes + 1) & ~1 : keyBytes;

    /// <summary>Reads a node's offset or a bound of the free space, as a place in the page.</summary>
    public static int ReadPlace(byte[] page, int at) => OffsetsBase + ReadShort(page, at);

    /// <summary>The key of a tree in the main database.</summary>
    public static byte[] TreeKeyOf(ReadOnlySpan<byte> name) => Platform.IsPortable ? [.. name, 0] : [.. name];

    public static ulong ReadLong(byte[] bytes, int at) => BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(at));

    public static ushort ReadShort(byte[] bytes, int at) => BinaryPrimitives.ReadUInt16LittleEndian(bytes.AsSpan(at));

    /// <summary>False where the file does not have all of the bytes.</summary>
    public bool TryRead(ulong page, int offset, byte[] target)
    {
        if (page > (ulong)(_file.Length / Math.Max(PageBytes, 1)) || ((long)page * PageBytes) + offset > _file.Length - target.Length)
        {
            return false;
        }

        _file.Position = ((long)page * PageBytes) + offset;
        _file.ReadExactly(target);
        return true;
    }

    /// <summary>Has the disk read a page, and does not wait for it.</summary>
    public void StartReading(ulong page) => PageCache.StartReading(_file.SafeFileHandle, (long)page * PageBytes, PageBytes);

    /// <summary>Keeps the kernel from reading more than the pages that are asked for.</summary>
    public void StopReadahead() => PageCache.StopReadahead(_file.SafeFileHandle);

    /// <summary>Reads the page numbers of a node in a leaf of the free list. False when the record is damaged, or its pages are missing.</summary>
    public bool TryReadFreePages(byte[] page, int node, out ReadOnlySpan<ulong> numbers)
    {
        numbers = default;
        var (length, data) = (LengthOf(page, node), DataAt(page, node));
        var hasOwnPages = (ReadShort(page, node + NodeFlagsAt) & DataOnOwnPages) != 0;
        if (length < sizeof(ulong) || length > Length || (hasOwnPages ? ValueLinkBytes : length) > PageBytes - data)
        {
            return false;
        }

        var record = hasOwnPages ? new byte[length] : page[data..(data + length)];
        if (hasOwnPages && !TryRead(ReadLong(page, data), HeaderBytes, record))
        {
            return false;
        }

        // LMDB may have reserved more room than the numbers need.
        var words = MemoryMarshal.Cast<byte, ulong>(record.AsSpan());
        if (words[0] >= (ulong)words.Length)
        {
            return false;
        }

        numbers = words.Slice(1, (int)words[0]);
        return true;
    }

    private void ReadMeta()
    {
        if (!TryRead(0, 0, _meta) || BinaryPrimitives.ReadUInt32LittleEndian(_meta.AsSpan(HeaderBytes)) != Magic)
        {
            return;
        }

        var pageBytes = BinaryPrimitives.ReadInt32LittleEndian(_meta.AsSpan(FreeListAt));
        if (pageBytes is < 512 or > 65_536)
        {
            return;
        }

        // The meta page of the last commit is the one with the greater transaction.
        PageBytes = pageBytes;
        var other = new byte[MetaBytes];
        if (TryRead(1, 0, other) && ReadLong(other, TransactionAt) > ReadLong(_meta, TransactionAt))
        {
            other.CopyTo(_meta, 0);
        }
    }
}
