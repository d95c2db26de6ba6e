using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Makes one transaction write neighboring pages: it withholds the free pages from LMDB, and offers them extent by extent, the emptiest first.</summary>
/// <remarks>
/// <para>LMDB would fill the lowest holes, which lie far apart in a large store and cost a request each.</para>
/// <para>LMDB alone decides which pages are free. Invariant: each page that it has listed is in its list, in one of the three sets, or used by
/// the transaction. So a poor choice here costs requests or space, and never data.</para>
/// </remarks>
internal sealed class ExtentAllocator
{
    /// <summary>A value of so many pages is a good request by itself. It gets its run wherever one is.</summary>
    public const int LongValuePages = 4;

    // One change of LMDB copies and splits fewer pages, also in the deepest tree.
    private const int OfferedPagesMin = 32;

    // LMDB searches its list for each value of several pages.
    private const int OfferedPagesMax = 1024;

    // While the file may grow, a fuller extent is left alone. With evenly spread writes, the file then settles at 1.6 times its live pages.
    private const int GoodExtentPages = 40;

    // More free pages save hardly any requests. Among such extents the lowest go first, so the file's end stays free for long runs.
    private const int EmptyExtentPages = 48;

    // A put of a page may reuse one that the transaction has dropped, so one put without a new record does not prove the end.
    private const int IdleProbesMax = 4;

    private readonly FreeList _list;
    private readonly PageSet _common = new();
    private readonly PageSet _forLongValues = new();
    private readonly PageSet _forCommit = new();
    private readonly ExtentQueue _commonQueue;
    private readonly ExtentQueue _longQueue;

    /// <param name="probe">Makes LMDB take one page and give it back. With an empty list, LMDB reads its next record for that.</param>
    /// <param name="longValuePages">So many pages of the longest runs are kept for long values. Single pages would cut all runs up, and the file would grow.</param>
    /// <exception cref="DiskFormatException">The records of free pages are damaged.</exception>
    public ExtentAllocator(FreeList list, int pageBytes, Action probe, long longValuePages)
    {
        _list = list;
        Withhold();
        for (var idleProbes = 0; idleProbes < IdleProbesMax && !list.HasReadAll;)
        {
            var before = list.LastRecord;
            probe();
            Withhold();
            idleProbes = list.LastRecord == before ? idleProbes + 1 : 0;
        }

        // The commit stores the numbers of all free pages: some records need runs, and the others take the lowest pages.
        var listPages = list.NextPage * sizeof(long) / pageBytes;
        ReserveLongestRuns(_forCommit, 2 * listPages);
        ReserveLowest(_forCommit, listPages);
        ReserveLongestRuns(_forLongValues, longValuePages);
        _commonQueue = new ExtentQueue(_common, EmptyExtentPages);
        _longQueue = new ExtentQueue(_forLongValues, enoughPages: 1);
    }

    /// <summary>LMDB shall append to the file rather than fill a poor extent.</summary>
    public bool MayGrow { get; set; }

    /// <summary>LMDB has all pages again.</summary>
    public bool HasEnded { get; private set; }

    /// <summary>Offers the pages for one change that stores no value of several pages.</summary>
    public void OfferPages()
    {
        while (!HasEnded && _list.Pages.Length < OfferedPagesMin)
        {
            if (TryOfferExtent(runPages: 1))
            {
                continue;
            }

            if (!MayGrow)
            {
                End();
            }

            return;
        }
    }

    /// <summary>Offers a run, which must be the next thing that LMDB takes.</summary>
    public void OfferRun(int count)
    {
        if (HasEnded || _list.HasRun(count))
        {
            return;
        }

        if (_list.Pages.Length > OfferedPagesMax)
        {
            Withhold();
        }

        if (count < LongValuePages && (TryOfferExtent(count) || MayGrow))
        {
            return;
        }

        if (!TryOfferRun(_longQueue, _forLongValues, count))
        {
            _ = TryOfferRun(_commonQueue, _common, count);
        }
    }

    /// <summary>Returns all withheld pages. A commit without it would lose them.</summary>
    public void End()
    {
        if (HasEnded)
        {
            return;
        }

        HasEnded = true;
        Withhold();
        var all = _common.Count + _forCommit.Count + _forLongValues.Count;
        foreach (var reserve in (ReadOnlySpan<PageSet>)[_forCommit, _forLongValues])
        {
            foreach (var run in reserve.Runs())
            {
                _common.Add(run);
            }
        }

        for (var extent = _common.Extents - 1; extent >= 0; extent--)
        {
            _common.MoveTo(_list, extent);
        }

        Invariant.Check(_list.Pages.Length == all, "LMDB gets each withheld page back");
    }

    private void Withhold()
    {
        var end = _list.NextPage;
        foreach (var page in _list.Pages)
        {
            if (page < PageFile.MetaPages || page >= end || !_common.TryAdd(page))
            {
                throw new DiskFormatException($"the store's list of free pages is damaged: it has page {page} twice, or the file has no such page", DamagedRecord.Remedy);
            }
        }

        _list.Clear();
    }

    private bool TryOfferExtent(int runPages)
    {
        if (!_commonQueue.TryFind(runPages, MayGrow ? GoodExtentPages : 1, out var run))
        {
            return false;
        }

        // The run may reach into the next extent.
        _common.Remove(run);
        _list.Add(run);
        _common.MoveTo(_list, (int)(run.First / PageSet.ExtentPages));
        return true;
    }

    private bool TryOfferRun(ExtentQueue queue, PageSet pages, int count)
    {
        if (!queue.TryFind(count, freePagesMin: 1, out var run))
        {
            return false;
        }

        pages.Remove(run);
        _list.Add(run);
        return true;
    }

    private void ReserveLongestRuns(PageSet reserve, long pages)
    {
        if (pages == 0)
        {
            return;
        }

        // It keeps the longest runs that are enough, and drops the shortest.
        var longest = new PriorityQueue<PageRun, long>();
        var found = 0L;
        foreach (var run in _common.Runs())
        {
            if (run.Count < LongValuePages)
            {
                continue;
            }

            longest.Enqueue(run, run.Count);
            found += run.Count;
            while (found - longest.Peek().Count >= pages)
            {
                found -= longest.Dequeue().Count;
            }
        }

        for (var excess = Math.Max(0, found - pages); longest.TryDequeue(out var run, out _); excess = 0)
        {
            Reserve(reserve, run with { Count = run.Count - excess });
        }
    }

    private void ReserveLowest(PageSet reserve, long pages)
    {
        for (var from = 0L; pages > 0 && _common.TryFindRun(from, long.MaxValue, pages, out var run); from = run.End)
        {
            Reserve(reserve, run);
            pages -= run.Count;
        }
    }

    private void Reserve(PageSet reserve, PageRun run)
    {
        _common.Remove(run);
        reserve.Add(run);
    }
}
