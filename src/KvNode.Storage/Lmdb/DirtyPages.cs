using System.Runtime.InteropServices;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>The pages that a write transaction has changed and holds in memory.</summary>
/// <remarks>
/// LMDB holds 131,071 of them, which is 512 MiB. Beyond that it spills: it writes pages to their places in the file early, which is safe
/// because no committed state uses these places. LMDB 0.9 has no setting for the number, so this class changes the transaction's own counter.
/// With a library whose <c>MDB_txn</c> looks different, it does nothing.
/// </remarks>
/// <param name="transaction">A write transaction that has just begun. LMDB keeps its memory for the next one.</param>
internal readonly unsafe struct DirtyPages(nint transaction)
{
    // The places of "mt_spill_pgs", "dirty_list" and "mt_dirty_room" in MDB_txn, and the latter's first value.
    private const int SpilledAt = 64;
    private const int ListAt = 72;
    private const int RoomAt = 128;
    private const uint RoomMax = 131_071;

    // LMDB sorts its whole list of spilled pages after each spill.
    private const int SpilledMax = 8192;

    private static readonly bool s_isTestedVersion = NativeLibraries.IsTestedVersion;

    private readonly uint* _room = *(uint*)(transaction + RoomAt) == RoomMax ? (uint*)(transaction + RoomAt) : null;
    private readonly nint** _spilled = (nint**)(transaction + SpilledAt);
    private readonly nint** _list = (nint**)(transaction + ListAt);

    /// <summary>The pages of one value count as one.</summary>
    public int Count => _room == null ? 0 : (int)(RoomMax - *_room);

    /// <summary>Replaces the list's content by these pages, ascending, with one run for each page or value. Another version of LMDB lists none.</summary>
    public void CopyTo(List<PageRun> runs)
    {
        runs.Clear();
        if (_room == null || !s_isTestedVersion)
        {
            return;
        }

        // Each pair has a page's number and its memory. The first one has the count.
        var pairs = *_list;
        for (var i = 1; i <= pairs[0]; i++)
        {
            var page = (byte*)pairs[(2 * i) + 1];
            var isValue = (*(ushort*)(page + PageFile.FlagsAt) & PageFile.ValuePage) != 0;
            runs.Add(new PageRun(pairs[2 * i], isValue ? *(uint*)(page + PageFile.OffsetsEndAt) : 1));
        }
    }

    /// <summary>Writes all changed pages that no cursor stands on, and frees their memory.</summary>
    /// <param name="cursor">Stores the record, twice. The second time needs no page, so it succeeds without room.</param>
    public MDBResultCode Spill(LmdbCursor cursor, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (cursor.Put(key, value) is var first && (first != MDBResultCode.Success || _room == null))
        {
            return first;
        }

        // The list begins with its length. A page that is not in it any more is copied when it changes again, as a committed page is.
        if (*_spilled != null && **_spilled > SpilledMax)
        {
            **_spilled = 0;
        }

        var room = *_room;
        *_room = 0;
        var error = cursor.Put(key, value);
        *_room += room;
        return error;
    }

    /// <summary>The transaction has ended.</summary>
    public void End()
    {
        // LMDB 0.9.24 never frees the list of spilled pages, and later versions do.
        if (s_isTestedVersion && _room != null && *_spilled != null)
        {
            // The allocation begins with the list's capacity.
            NativeMemory.Free(*_spilled - 1);
            *_spilled = null;
        }
    }
}
