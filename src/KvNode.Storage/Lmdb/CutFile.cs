namespace KvNode.Storage.Lmdb;

/// <summary>Finds out whether a data file has lost its end, with plain reads: through the map a missing page is a SIGBUS.</summary>
/// <remarks>
/// A file may be shorter than its meta page says and yet be whole: LMDB does not write a last page that was taken and freed in one
/// transaction, and a crash can come before <see cref="DiskKeyspace.CoverAllPages"/>. So the missing pages must all be in
/// LMDB's list of free pages. The list is a tree like all others.
/// </remarks>
internal sealed class CutFile
{
    private const int DepthMax = 32;

    private readonly PageFile _file;
    private readonly ulong _firstMissing;
    private ulong _missingAndFree;

    private CutFile(PageFile file)
    {
        _file = file;
        _firstMissing = (ulong)(file.Length / file.PageBytes);
    }

    /// <returns>The fault in words; null when nothing is missing, and when the file is none of LMDB's, which LMDB then says itself.</returns>
    public static string? Find(string path)
    {
        using var file = PageFile.Open(path);
        if (file.Length == 0)
        {
            return $"{file.Name} is empty";
        }

        if (file.Length < PageFile.MetaBytes)
        {
            return $"{file.Name} is cut short: {file.Length} bytes";
        }

        return !file.HasMeta || new CutFile(file).IsWhole()
            ? null
            : $"{file.Name} is cut short: {file.Length} bytes of {file.Pages * (ulong)file.PageBytes}";
    }

    private bool IsWhole() => _firstMissing >= _file.Pages
        || (TryWalk(PageFile.RootOf(_file.FreeList), DepthMax) && _missingAndFree == _file.Pages - _firstMissing);

    /// <summary>Counts the missing pages below a page of the free list. False when a page of the list itself is missing or damaged.</summary>
    private bool TryWalk(ulong number, int depthLeft)
    {
        if (number == PageFile.NoPage)
        {
            return true;
        }

        var page = new byte[_file.PageBytes];
        if (depthLeft == 0 || !_file.TryRead(number, 0, page))
        {
            return false;
        }

        var isLeaf = (PageFile.ReadShort(page, PageFile.FlagsAt) & PageFile.LeafPage) != 0;
        var end = Math.Min(PageFile.ReadPlace(page, PageFile.OffsetsEndAt), _file.PageBytes);
        for (var at = PageFile.HeaderBytes; at < end; at += sizeof(ushort))
        {
            var node = PageFile.ReadPlace(page, at);
            if (node > _file.PageBytes - (2 * PageFile.NodeBytes) - sizeof(ulong)
                || !(isLeaf ? TryCount(page, node) : TryWalk(PageFile.ChildOf(page, node), depthLeft - 1)))
            {
                return false;
            }
        }

        return true;
    }

    private bool TryCount(byte[] page, int node)
    {
        if (!_file.TryReadFreePages(page, node, out var numbers))
        {
            return false;
        }

        foreach (var number in numbers)
        {
            _missingAndFree += number >= _firstMissing ? 1UL : 0;
        }

        return true;
    }
}
