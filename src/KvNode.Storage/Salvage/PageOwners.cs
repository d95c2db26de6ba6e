using System.Collections;
using System.Runtime.InteropServices;
using KvNode.Storage.Lmdb;
using static KvNode.Storage.Lmdb.PageFile;

namespace KvNode.Storage.Salvage;

/// <summary>The keys that a branch allows for one child. Null: there is no bound.</summary>
internal readonly record struct KeyBounds(byte[]? First, byte[]? End)
{
    public bool Holds(ReadOnlySpan<byte> key) => (First is null || key.SequenceCompareTo(First) >= 0) && (End is null || key.SequenceCompareTo(End) < 0);

    /// <summary>The bounds of a branch's child. The first node has no key.</summary>
    public KeyBounds OfChild(RawPage branch, int index) => new(
        index > 0 && branch.Nodes[index] is { } node ? node.Key.ToArray() : First,
        index + 1 < branch.Nodes.Count && branch.Nodes[index + 1] is { } next ? next.Key.ToArray() : End);
}

/// <summary>Decides whether a page belongs at the place that names it, in one commit.</summary>
/// <remarks>A wrong bit in a page number can lead to an old copy of the same leaf, or to a leaf of another database. Each checksum there is right, and each
/// value is wrong. But an old copy is on the list of free pages, and a page in use is then named twice. Such a page counts only where its keys alone fit.</remarks>
internal sealed class PageOwners
{
    private readonly RawFile _file;
    private readonly BitArray _free;

    // For each page: it is named, it is named again, and the same for the places whose bounds hold its keys.
    private readonly BitArray _named;
    private readonly BitArray _namedAgain;
    private readonly BitArray _fitted;
    private readonly BitArray _fittedAgain;

    public PageOwners(RawFile file, byte[] meta)
    {
        _file = file;
        var pages = checked((int)file.Pages);
        _free = new BitArray(pages);
        _named = new BitArray(pages);
        _namedAgain = new BitArray(pages);
        _fitted = new BitArray(pages);
        _fittedAgain = new BitArray(pages);
        ReadFreeList(meta);
    }

    public bool IsFree(ulong page) => page < (ulong)_free.Length && _free[(int)page];

    /// <summary>Notes the pages of a tree. Until then, only the list of free pages speaks against them.</summary>
    public void Claim(ulong root) => Claim(root, default, depth: 0);

    /// <returns>Null: the page cannot be read, or may belong elsewhere.</returns>
    public RawPage? TryRead(ulong number, KeyBounds bounds)
    {
        if (IsFree(number) || _file.TryReadPage(number) is not { } page)
        {
            return null;
        }

        return !_namedAgain[(int)number] || (Fits(page, bounds) && !_fittedAgain[(int)number]) ? page : null;
    }

    private static bool Fits(RawPage page, KeyBounds bounds) => page.Nodes.Skip(page.IsLeaf ? 0 : 1).All(node => node is not { } known || bounds.Holds(known.Key));

    private void Claim(ulong number, KeyBounds bounds, int depth)
    {
        if (depth == TreeReader.DepthMax || IsFree(number) || _file.TryReadPage(number) is not { } page)
        {
            return;
        }

        var at = (int)number;
        if (Fits(page, bounds))
        {
            _fittedAgain[at] = _fitted[at];
            _fitted[at] = true;
        }

        _namedAgain[at] = _named[at];
        _named[at] = true;
        for (var i = 0; !page.IsLeaf && !_namedAgain[at] && i < page.Nodes.Count; i++)
        {
            if (page.Nodes[i] is { } node)
            {
                Claim(ChildOf(node.Page, node.At), bounds.OfChild(page, i), depth + 1);
            }
        }
    }

    /// <summary>An old copy of the list names pages that are in use by now. So the list counts only if it is whole, and ends with the commit's own record.</summary>
    private void ReadFreeList(byte[] meta)
    {
        var tree = meta.AsSpan(FreeListAt, TreeBytes);
        var transaction = 0UL;
        if (!TryReadFreePages(RootOf(tree), depth: 0, ref transaction) || transaction != ReadLong(meta, TransactionAt))
        {
            _free.SetAll(false);
        }
    }

    /// <param name="transaction">The key of the last record so far.</param>
    private bool TryReadFreePages(ulong number, int depth, ref ulong transaction)
    {
        if (depth == TreeReader.DepthMax || _file.TryReadPage(number) is not { } page)
        {
            return false;
        }

        foreach (var found in page.Nodes)
        {
            if (found is not { } node)
            {
                return false;
            }

            var isRead = page.IsLeaf ? TryTakeFreePages(node, ref transaction) : TryReadFreePages(ChildOf(node.Page, node.At), depth + 1, ref transaction);
            if (!isRead)
            {
                return false;
            }
        }

        return true;
    }

    private bool TryTakeFreePages(RawNode node, ref ulong transaction)
    {
        if (node.Key.Length != sizeof(ulong) || MemoryMarshal.Read<ulong>(node.Key) <= transaction || _file.TryReadValue(node) is not { Length: >= sizeof(ulong) } record)
        {
            return false;
        }

        transaction = MemoryMarshal.Read<ulong>(node.Key);
        var words = MemoryMarshal.Cast<byte, ulong>(record.AsSpan());
        if (words[0] >= (ulong)words.Length)
        {
            return false;
        }

        foreach (var free in words.Slice(1, (int)words[0]))
        {
            if (free < (ulong)_free.Length)
            {
                _free[(int)free] = true;
            }
        }

        return true;
    }
}
