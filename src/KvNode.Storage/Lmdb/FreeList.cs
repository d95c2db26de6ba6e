using System.Runtime.InteropServices;

namespace KvNode.Storage.Lmdb;

/// <summary>The free pages from which the write transaction takes its next ones, lowest first: LMDB's private <c>me_pghead</c>.</summary>
/// <remarks>
/// <para>LMDB fills this list itself when it runs out, from its records of pages that no reader and neither meta page needs. The commit stores
/// the rest again. So a caller may take pages out between two calls of LMDB, if it returns each of them once before the commit. An abort
/// needs nothing back.</para>
/// <para>The list is an array from malloc: the capacity, the count, and the pages in descending order. The field points at the count.</para>
/// </remarks>
/// <param name="transaction">The open write transaction.</param>
internal readonly unsafe struct FreeList(nint transaction)
{
    // The places of "mt_next_pgno", "mt_txnid" and "mt_env" in MDB_txn.
    private const int NextPageAt = 16;
    private const int NumberAt = 24;
    private const int EnvironmentAt = 32;

    // The places of "me_txn", "me_pghead", "me_pglast" and "me_maxfree_1pg" in MDB_env.
    private const int WriterAt = 96;
    private const int HeadAt = 176;
    private const int LastRecordAt = 184;
    private const int NumbersInPageAt = 216;

    /// <summary>Descending. Valid until the next change or call of LMDB.</summary>
    public Span<long> Pages => Head == null ? default : new Span<long>(Head + 1, checked((int)*Head));

    /// <summary>The transaction appends this page when no free one will do.</summary>
    public long NextPage => *(long*)(transaction + NextPageAt);

    /// <summary>The key of the last record that LMDB has read into the list; 0: none.</summary>
    public long LastRecord => *(long*)(Owner + LastRecordAt);

    /// <summary>LMDB has read the record of the last commit but one. It never takes a newer one.</summary>
    public bool HasReadAll => LastRecord + 2 >= *(long*)(transaction + NumberAt);

    private nint Owner => *(nint*)(transaction + EnvironmentAt);

    private ref long* Head => ref *(long**)(Owner + HeadAt);

    /// <summary>The library is the tested one, and the fields around the list hold what they should. No other member may be used otherwise.</summary>
    public bool IsKnown(int pageBytes) =>
        NativeLibraries.IsTestedVersion
        && *(nint*)(Owner + WriterAt) == transaction
        && *(int*)(Owner + NumbersInPageAt) == ((pageBytes - PageFile.HeaderBytes) / sizeof(long)) - 1;

    public bool HasRun(int count)
    {
        var pages = Pages;
        for (var i = pages.Length - count; i >= 0; i--)
        {
            if (pages[i] - pages[i + count - 1] == count - 1)
            {
                return true;
            }
        }

        return false;
    }

    public void Clear()
    {
        if (Head != null)
        {
            *Head = 0;
        }
    }

    /// <summary>Returns pages that were taken from this list. It is fastest for pages below all listed ones.</summary>
    public void Add(PageRun run)
    {
        Invariant.Check(Head != null, "pages return to the list that they came from");
        var (before, added) = (Pages.Length, checked((int)run.Count));
        if (Head[-1] < before + run.Count)
        {
            var capacity = (before + run.Count) * 5 / 4;
            Head = (long*)NativeMemory.Realloc(Head - 1, (nuint)(capacity + 2) * sizeof(long)) + 1;
            Head[-1] = capacity;
        }

        *Head += added;
        var pages = Pages;
        var at = before;
        while (at > 0 && pages[at - 1] < run.First)
        {
            at--;
        }

        Invariant.Check(at == 0 || pages[at - 1] >= run.End, "no page is free twice");
        pages[at..before].CopyTo(pages[(at + added)..]);
        for (var i = 0; i < added; i++)
        {
            pages[at + i] = run.End - 1 - i;
        }
    }
}
