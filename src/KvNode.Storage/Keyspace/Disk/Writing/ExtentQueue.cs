using System.Runtime.InteropServices;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>The extents of a set of free pages in the order of their use: the emptiest first, and among equal ones the lowest.</summary>
internal sealed class ExtentQueue
{
    private readonly PageSet _pages;
    private readonly List<(int FreePages, int Extent)> _order;

    // For each length of a run: the extents before this place of the order have none. So all searches for a length make one pass together.
    private readonly Dictionary<int, int> _places = [];

    /// <param name="pages">The order is that of now. Pages that are added later may never be found.</param>
    /// <param name="enoughPages">Extents with at least so many free pages are equal.</param>
    public ExtentQueue(PageSet pages, int enoughPages)
    {
        _pages = pages;
        _order = new List<(int, int)>(pages.Extents);
        for (var extent = 0; extent < pages.Extents; extent++)
        {
            if (pages.CountIn(extent) is > 0 and var count)
            {
                _order.Add((Math.Min(count, enoughPages), extent));
            }
        }

        _order.Sort(static (left, right) => left.FreePages == right.FreePages ? left.Extent - right.Extent : right.FreePages - left.FreePages);
    }

    /// <summary>Finds neighboring free pages, and leaves them in the set.</summary>
    /// <param name="freePagesMin">The run begins in an extent that had at least so many.</param>
    public bool TryFind(int count, int freePagesMin, out PageRun run)
    {
        ref var place = ref CollectionsMarshal.GetValueRefOrAddDefault(_places, count, out _);
        for (; place < _order.Count && _order[place].FreePages >= freePagesMin; place++)
        {
            var first = (long)_order[place].Extent * PageSet.ExtentPages;
            for (var from = first; _pages.TryFindRun(from, first + PageSet.ExtentPages, count, out run); from = run.End)
            {
                if (run.Count == count)
                {
                    return true;
                }
            }
        }

        run = default;
        return false;
    }
}
