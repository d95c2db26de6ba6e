using System.Numerics;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>A set of page numbers, with one word of bits for each extent.</summary>
internal sealed class PageSet
{
    public const int ExtentPages = 64;

    private ulong[] _extents = [];

    public long Count { get; private set; }

    /// <summary>No extent from this one on has a page of the set.</summary>
    public int Extents => _extents.Length;

    public int CountIn(int extent) => BitOperations.PopCount(_extents[extent]);

    /// <returns>False: the set has it already.</returns>
    public bool TryAdd(long page)
    {
        var extent = checked((int)(page / ExtentPages));
        if (extent >= _extents.Length)
        {
            Array.Resize(ref _extents, extent + (extent / 4) + 1);
        }

        if (Contains(page))
        {
            return false;
        }

        _extents[extent] |= BitOf(page);
        Count++;
        return true;
    }

    public void Add(PageRun run)
    {
        for (var page = run.First; page < run.End; page++)
        {
            Invariant.Check(TryAdd(page), "no page is free twice");
        }
    }

    public void Remove(PageRun run)
    {
        for (var page = run.First; page < run.End; page++)
        {
            Invariant.Check(Contains(page), "only a free page is taken");
            _extents[page / ExtentPages] &= ~BitOf(page);
        }

        Count -= run.Count;
    }

    /// <summary>Finds the first run that begins in a range of pages. It may end behind the range, and is cut at <paramref name="countMax"/>.</summary>
    public bool TryFindRun(long from, long end, long countMax, out PageRun run)
    {
        var all = (long)_extents.Length * ExtentPages;
        end = Math.Min(end, all);
        var first = FindChange(from, end, skipped: 0);
        run = new PageRun(first, FindChange(first, first + Math.Min(countMax, all - first), skipped: ulong.MaxValue) - first);
        return first < end;
    }

    /// <summary>All runs, ascending. The caller may remove pages meanwhile.</summary>
    public IEnumerable<PageRun> Runs()
    {
        for (var from = 0L; TryFindRun(from, long.MaxValue, long.MaxValue, out var run); from = run.End)
        {
            yield return run;
        }
    }

    /// <summary>Moves the pages of an extent into LMDB's list.</summary>
    public void MoveTo(FreeList list, int extent)
    {
        Count -= CountIn(extent);
        ref var bits = ref _extents[extent];
        while (bits != 0)
        {
            var above = BitOperations.LeadingZeroCount(bits);
            var count = BitOperations.LeadingZeroCount(~(bits << above));
            var first = ExtentPages - above - count;
            list.Add(new PageRun(((long)extent * ExtentPages) + first, count));
            bits &= BitOf(first) - 1;
        }
    }

    private static ulong BitOf(long page) => 1UL << (int)(page % ExtentPages);

    private bool Contains(long page) => (_extents[page / ExtentPages] & BitOf(page)) != 0;

    /// <returns>The first page of the range whose bit differs from those of <paramref name="skipped"/>, or the range's end.</returns>
    private long FindChange(long page, long end, ulong skipped)
    {
        while (page < end)
        {
            var place = (int)(page % ExtentPages);
            var changes = (_extents[page / ExtentPages] ^ skipped) >> place;
            if (changes != 0)
            {
                return Math.Min(page + BitOperations.TrailingZeroCount(changes), end);
            }

            page += ExtentPages - place;
        }

        return end;
    }
}
