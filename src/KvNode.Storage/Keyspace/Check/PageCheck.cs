using System.Buffers.Binary;
using System.Collections;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>How much of the tables a <see cref="PageCheck"/> reads. Each scope includes the ones before it, and all of LMDB's own trees and of <c>sys</c>.</summary>
internal enum PageScope : byte
{
    /// <summary>The way to each table's first leaf.</summary>
    Roots,
    Branches,

    /// <summary>Also the first page of each value that has pages of its own.</summary>
    Leaves,

    /// <summary>Also the order of the keys.</summary>
    Keys,
}

/// <summary>Asks a <see cref="PageCheck"/> to keep the findings in the index of expiry apart, because a store can replace that index.</summary>
/// <param name="scope">For the index.</param>
internal sealed class IndexFindings(PageScope scope)
{
    public PageScope Scope => scope;

    public Findings Findings { get; } = new();

    /// <summary>The damage is only within leaves, so the branches name exactly the pages of the index.</summary>
    public bool HasSoundPageNumbers { get; set; }
}

/// <summary>Looks at each page of LMDB's trees before LMDB does: a damaged one would crash the process without a word.</summary>
/// <remarks>It counts all pages too: each one belongs to one tree, or stands in the free list once.</remarks>
internal sealed class PageCheck
{
    private const int DepthMax = 32;

    // The flags of a tree that change how LMDB reads it, and the one that its free list has.
    private const int TreeFlags = 0x7E;
    private const int IntegerKeys = 0x08;

    private readonly PageFile _file;
    private readonly CancellationToken _cancellation;
    private readonly IJobProgress? _progress;
    private readonly BitArray _seen;

    // One for each level of a tree.
    private readonly byte[]?[] _pages = new byte[]?[DepthMax + 1];
    private readonly Queue<(byte[] Record, byte[] Name)> _trees = new();

    private Findings _findings;
    private PageScope _scope;
    private bool _isInFreeList;
    private bool _isWalkable = true;
    private bool _hasSoundPageNumbers = true;
    private long _seenCount = PageFile.MetaPages;

    private PageCheck(PageFile file, Findings findings, IJobProgress? progress, CancellationToken cancellation)
    {
        _file = file;
        _findings = findings;
        _cancellation = cancellation;
        _progress = progress;
        _seen = new BitArray((int)file.Pages);
    }

    /// <summary>The file has all of its pages (see <see cref="CutFile"/>).</summary>
    /// <param name="lostPages">Pages that are neither used nor free. They cost only their space. Known only if the scope has the leaves.</param>
    /// <returns>True when LMDB can walk through all pages of the scope.</returns>
    public static bool Run(
        string path, Findings findings, out long lostPages, CancellationToken cancellation, IJobProgress? progress = null,
        PageScope scope = PageScope.Keys, IndexFindings? index = null)
    {
        lostPages = 0;
        using var file = PageFile.Open(path);
        if (MetaCheck.Find(file) is { } finding)
        {
            findings.Add(finding);
            return false;
        }

        if (!file.HasMeta)
        {
            return true;
        }

        if (scope < PageScope.Leaves)
        {
            file.StopReadahead();
        }

        progress?.Begin("verifying the store", "pages", (long)file.Pages);
        var check = new PageCheck(file, findings, progress, cancellation);
        check.Walk(file.Main, PageScope.Keys);
        byte[]? indexTree = null;
        while (check._trees.TryDequeue(out var tree))
        {
            // LMDB keeps a tree's flags from its opening on, so a new tree does not mend them.
            if (index is not null && tree.Name.SequenceEqual(DiskDatabases.TreeKeys[Tables.Expiry]) && (PageFile.FlagsOf(tree.Record) & TreeFlags) == 0)
            {
                indexTree = tree.Record;
                continue;
            }

            // LMDB's own functions read the system records.
            check.Walk(tree.Record, tree.Name.SequenceEqual(DiskDatabases.TreeKeys[Tables.SystemRecords]) ? PageScope.Keys : scope);
        }

        check._isInFreeList = true;
        check.Walk(file.FreeList, PageScope.Keys);
        if (indexTree is not null)
        {
            // It comes last, so that a page with two owners counts against the index.
            (check._isInFreeList, check._findings) = (false, index!.Findings);
            check.Walk(indexTree, index.Scope);
            index.HasSoundPageNumbers = check._hasSoundPageNumbers;
        }

        lostPages = (long)file.Pages - check._seenCount;
        return check._isWalkable;
    }

    private static unsafe bool IsWhole(byte[] page)
    {
        fixed (byte* start = page)
        {
            return new Page(start).IsWhole(page.Length);
        }
    }

    private unsafe bool IsOfLaterCommit(byte[] header)
    {
        fixed (byte* start = header)
        {
            return new Page(start).IsNewerThan(_file.Transaction);
        }
    }

    private static int NodeAt(byte[] page, int index) => PageFile.ReadPlace(page, PageFile.HeaderBytes + (index * sizeof(ushort)));

    private void Walk(ReadOnlySpan<byte> tree, PageScope scope)
    {
        _scope = scope;
        var (root, depth) = (PageFile.RootOf(tree), PageFile.DepthOf(tree));
        var hasItsFlags = (PageFile.FlagsOf(tree) & TreeFlags) == (_isInFreeList ? IntegerKeys : 0);
        var hasItsCount = _isInFreeList || (depth == 0) == (PageFile.RecordsOf(tree) == 0);
        if (depth > DepthMax || (depth == 0) != (root == PageFile.NoPage) || !hasItsFlags || !hasItsCount)
        {
            _isWalkable = false;
            _hasSoundPageNumbers = false;
            _findings.Add($"{_file.Name} has a damaged tree: {depth} levels from page {root}");
        }
        else if (depth > 0)
        {
            Walk(root, depth, isFirst: true, lower: default, upper: default);
        }
    }

    /// <param name="number">The page.</param>
    /// <param name="depth">Levels from here to the leaves; 1: this is one.</param>
    /// <param name="isFirst">The page is on the way to the first leaf, which each scope reads: it shows whether the tree's depth is right.</param>
    /// <param name="lower">No key of the page is less.</param>
    /// <param name="upper">All keys of the page are less; empty: there is no bound.</param>
    private void Walk(ulong number, int depth, bool isFirst, ReadOnlySpan<byte> lower, ReadOnlySpan<byte> upper)
    {
        _cancellation.ThrowIfCancellationRequested();
        _progress?.Note(_seenCount);
        var isLeaf = depth == 1;
        if (!isFirst && _scope < (isLeaf ? PageScope.Leaves : PageScope.Branches))
        {
            _ = TryClaim(number, 1, "it belongs to two others, or does not exist");
            return;
        }

        var page = _pages[depth] ??= new byte[_file.PageBytes];
        var isEntered = TryEnter(number, 1, page, isLeaf ? PageFile.LeafPage : PageFile.BranchPage);
        if (!isEntered || !TryCheckNodes(number, page, isLeaf, out var count))
        {
            _hasSoundPageNumbers &= isEntered && isLeaf;
            return;
        }

        if (_scope == PageScope.Keys && !IsOrdered(page, isLeaf ? 0 : 1, count, lower, upper))
        {
            _findings.Add($"page {number} of {_file.Name} is damaged: a key is out of order");
        }

        for (var i = 0; i < count && depth > 2 && _scope == PageScope.Branches; i++)
        {
            _file.StartReading(Math.Min(PageFile.ChildOf(page, NodeAt(page, i)), _file.Pages));
        }

        for (var i = 0; i < count && !isLeaf; i++)
        {
            var from = i == 0 ? lower : PageFile.KeyOf(page, NodeAt(page, i));
            var to = i + 1 == count ? upper : PageFile.KeyOf(page, NodeAt(page, i + 1));
            Walk(PageFile.ChildOf(page, NodeAt(page, i)), depth - 1, isFirst && i == 0, from, to);
        }
    }

    private bool TryCheckNodes(ulong number, byte[] page, bool isLeaf, out int count)
    {
        var end = PageFile.ReadPlace(page, PageFile.OffsetsEndAt);
        var begin = PageFile.ReadPlace(page, PageFile.NodesBeginAt);
        count = (end - PageFile.HeaderBytes) / sizeof(ushort);

        // LMDB ends the process at a branch with one child, except in its free list.
        var nodesMin = isLeaf || _isInFreeList ? 1 : 2;
        if (count < nodesMin || end % sizeof(ushort) != 0 || end > begin || begin > page.Length)
        {
            Report(number, "its nodes have no place");
            return false;
        }

        for (var i = 0; i < count; i++)
        {
            var node = NodeAt(page, i);
            if (node < begin || node + PageFile.NodeBytes > page.Length || PageFile.DataAt(page, node) > page.Length
                || (isLeaf && !TryCheckData(page, node)))
            {
                Report(number, "a node does not fit into it");
                return false;
            }

            if (isLeaf && _isInFreeList)
            {
                CheckFreePages(number, page, node);
            }
        }

        if (!IsWhole(page))
        {
            Report(number, "its nodes overlap or leave a gap");
            return false;
        }

        return true;
    }

    private bool IsOrdered(byte[] page, int first, int count, ReadOnlySpan<byte> lower, ReadOnlySpan<byte> upper)
    {
        for (var i = first; i < count; i++)
        {
            var key = PageFile.KeyOf(page, NodeAt(page, i));
            if ((_isInFreeList && key.Length != sizeof(ulong)) || Compare(key, lower) < (i == 0 ? 0 : 1) || (!upper.IsEmpty && Compare(key, upper) >= 0))
            {
                return false;
            }

            lower = key;
        }

        return true;
    }

    /// <summary>The keys of the free list are numbers of transactions.</summary>
    private int Compare(ReadOnlySpan<byte> key, ReadOnlySpan<byte> other) => _isInFreeList && other.Length == sizeof(ulong)
        ? BinaryPrimitives.ReadUInt64LittleEndian(key).CompareTo(BinaryPrimitives.ReadUInt64LittleEndian(other))
        : key.SequenceCompareTo(other);

    private void CheckFreePages(ulong leaf, byte[] page, int node)
    {
        if (!_file.TryReadFreePages(page, node, out var numbers))
        {
            Report(leaf, "its list of free pages has another length");
        }

        foreach (var number in numbers)
        {
            if (!TryClaim(number, 1, "it is listed as free, but is in use, is listed twice or does not exist"))
            {
                return;
            }
        }
    }

    /// <returns>False when the data is not where it should be.</returns>
    private bool TryCheckData(byte[] page, int node)
    {
        var data = PageFile.DataAt(page, node);
        var length = PageFile.LengthOf(page, node);
        switch (PageFile.ReadShort(page, node + PageFile.NodeFlagsAt))
        {
            case 0:
                return length >= 0 && length <= page.Length - data;
            case PageFile.DataIsTree when length == PageFile.TreeBytes && length <= page.Length - data:
                _trees.Enqueue((page[data..(data + length)], PageFile.KeyOf(page, node).ToArray()));
                return true;
            case PageFile.DataOnOwnPages when length >= 0 && PageFile.ValueLinkBytes <= page.Length - data:
                CheckValue(PageFile.ReadLong(page, data), length);
                return true;
            default:
                return false;
        }
    }

    private void CheckValue(ulong number, int length)
    {
        var header = new byte[PageFile.HeaderBytes];
        var pages = (ulong)PageFile.PagesOfValue(length, _file.PageBytes);
        if (!TryEnter(number, pages, header, PageFile.ValuePage))
        {
            return;
        }

        // A value that became shorter may have kept its pages.
        var kept = BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(PageFile.OffsetsEndAt));
        if (kept < pages)
        {
            Report(number, "its value has another length");
            return;
        }

        _ = TryClaim(number + pages, kept - pages, "the value before it has another length");
    }

    /// <summary>Reads the beginning of some pages that belong together, which nothing else may lead to.</summary>
    private bool TryEnter(ulong number, ulong count, byte[] beginning, ushort kind)
    {
        var pages = (ulong)_seen.Length;
        if (number < PageFile.MetaPages || number >= pages || count > pages - number || !_file.TryRead(number, 0, beginning))
        {
            Report(number, "it does not exist");
            return false;
        }

        if (PageFile.ReadLong(beginning, 0) != number || PageFile.ReadShort(beginning, PageFile.FlagsAt) != kind || IsOfLaterCommit(beginning))
        {
            Report(number, "another page is in its place");
            return false;
        }

        return TryClaim(number, count, "it belongs to two others");
    }

    private bool TryClaim(ulong first, ulong count, string flaw)
    {
        for (var page = first; page - first < count; page++)
        {
            if (page < PageFile.MetaPages || page >= (ulong)_seen.Length || _seen[(int)page])
            {
                Report(page, flaw);
                return false;
            }

            _seen[(int)page] = true;
            _seenCount++;
        }

        return true;
    }

    private void Report(ulong page, string flaw)
    {
        _isWalkable = false;
        _findings.Add($"page {page} of {_file.Name} is damaged: {flaw}");
    }
}
