using System.Buffers.Binary;
using System.Collections;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Looks at each page of LMDB's trees before LMDB does: a damaged one would crash the process without a word.</summary>
/// <remarks>It counts all pages too: each one belongs to one tree, or stands in the free list once.</remarks>
internal sealed class PageCheck
{
    private const int DepthMax = 32;
    private const ushort Kinds = 0x6F;

    private readonly PageFile _file;
    private readonly Findings _findings;
    private readonly CancellationToken _cancellation;
    private readonly IJobProgress? _progress;
    private readonly BitArray _seen;

    // One for each level of a tree.
    private readonly byte[]?[] _pages = new byte[]?[DepthMax + 1];
    private readonly Queue<byte[]> _trees = new();

    private bool _isInFreeList;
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
    /// <param name="lostPages">Pages that are neither used nor free. They cost only their space.</param>
    /// <returns>True when LMDB can walk through all of its trees.</returns>
    public static bool Run(string path, Findings findings, out long lostPages, CancellationToken cancellation, IJobProgress? progress = null)
    {
        lostPages = 0;
        using var file = PageFile.Open(path);
        var before = findings.Lines.Count;
        if (file.HasMeta)
        {
            progress?.Begin("verifying the store", "pages", (long)file.Pages);
            var check = new PageCheck(file, findings, progress, cancellation);
            check.Walk(file.Main);
            while (check._trees.TryDequeue(out var tree))
            {
                check.Walk(tree);
            }

            check._isInFreeList = true;
            check.Walk(file.FreeList);
            lostPages = (long)file.Pages - check._seenCount;
        }

        return findings.Lines.Count == before;
    }

    private void Walk(ReadOnlySpan<byte> tree)
    {
        var (root, depth) = (PageFile.RootOf(tree), PageFile.DepthOf(tree));
        if (depth > DepthMax || (depth == 0) != (root == PageFile.NoPage))
        {
            _findings.Add($"{_file.Name} has a damaged tree: {depth} levels from page {root}");
        }
        else if (depth > 0)
        {
            Walk(root, depth);
        }
    }

    /// <param name="number">The page.</param>
    /// <param name="depth">Levels from here to the leaves; 1: this is one.</param>
    private void Walk(ulong number, int depth)
    {
        _cancellation.ThrowIfCancellationRequested();
        _progress?.Note(_seenCount);
        var page = _pages[depth] ??= new byte[_file.PageBytes];
        var isLeaf = depth == 1;
        if (!TryEnter(number, 1, page, isLeaf ? PageFile.LeafPage : PageFile.BranchPage))
        {
            return;
        }

        int end = PageFile.ReadShort(page, PageFile.OffsetsEndAt);
        int begin = PageFile.ReadShort(page, PageFile.NodesBeginAt);

        // LMDB ends the process at a branch with one child, except in its free list.
        var nodesMin = isLeaf || _isInFreeList ? 1 : 2;
        if (end < PageFile.HeaderBytes + (nodesMin * sizeof(ushort)) || end % sizeof(ushort) != 0 || end > begin || begin > page.Length)
        {
            Report(number, "its nodes have no place");
            return;
        }

        for (var at = PageFile.HeaderBytes; at < end; at += sizeof(ushort))
        {
            int node = PageFile.ReadShort(page, at);
            if (node < begin || node + PageFile.NodeBytes > page.Length || PageFile.DataAt(page, node) > page.Length
                || (isLeaf && !TryCheckData(page, node)))
            {
                Report(number, "a node does not fit into it");
                return;
            }

            if (!isLeaf)
            {
                Walk(PageFile.ChildOf(page, node), depth - 1);
            }
            else if (_isInFreeList)
            {
                CheckFreePages(number, page, node);
            }
        }
    }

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
                _trees.Enqueue(page[data..(data + length)]);
                return true;
            case PageFile.DataOnOwnPages when length >= 0 && sizeof(ulong) <= page.Length - data:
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

        if (PageFile.ReadLong(beginning, 0) != number || (PageFile.ReadShort(beginning, PageFile.FlagsAt) & Kinds) != kind)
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

    private void Report(ulong page, string flaw) => _findings.Add($"page {page} of {_file.Name} is damaged: {flaw}");
}
