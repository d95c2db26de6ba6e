using System.Buffers.Binary;
using System.Numerics;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Checks LMDB's two meta pages, which say where the last two commits begin.</summary>
/// <remarks>
/// <para>LMDB opens the meta page with the greater transaction number. One wrong bit in either number can make it open the commit before the last,
/// whose pages are all sound. But the two numbers follow each other, and each commit lists the pages that it has freed under its own number.</para>
/// <para>One case passes: the newer number has become less by two. LMDB does just that to take back a commit whose meta page has failed. The store then
/// opens at the earlier index, as after a crash, and the log has to supply the rest.</para>
/// </remarks>
internal static class MetaCheck
{
    /// <returns>The fault in words; null when there is none, and when the file is none of LMDB's, which LMDB then says itself.</returns>
    public static string? Find(PageFile file)
    {
        var (first, second) = (new byte[PageFile.MetaBytes], new byte[PageFile.MetaBytes]);
        if (!file.TryRead(0, 0, first) || !HasMagic(first))
        {
            return null;
        }

        if (!BitOperations.IsPow2(file.PageBytes) || !file.TryRead(1, 0, second) || !HasMagic(second) || PageBytesOf(second) != file.PageBytes)
        {
            return $"the meta pages of {file.Name} are damaged: they do not agree on the size of a page";
        }

        var isSecondNewer = TransactionOf(second) > TransactionOf(first);
        var (newer, older) = isSecondNewer ? (second, first) : (first, second);
        var transaction = TransactionOf(newer);

        // The first commit frees no page. Odd transactions write the second meta page.
        var isOwnList = FindLastFreed(file, newer) is { } freed ? freed == transaction : transaction <= 1;
        var isNext = transaction == 0 || TransactionOf(older) == transaction - 1;
        return isOwnList && isNext && ulong.IsOddInteger(transaction) == isSecondNewer
            ? null
            : $"the meta pages of {file.Name} or its list of free pages are damaged: transaction {transaction} is not the last one";
    }

    private static bool HasMagic(byte[] meta) => BinaryPrimitives.ReadUInt32LittleEndian(meta.AsSpan(PageFile.HeaderBytes)) == PageFile.Magic;

    private static int PageBytesOf(byte[] meta) => BinaryPrimitives.ReadInt32LittleEndian(meta.AsSpan(PageFile.FreeListAt));

    private static ulong TransactionOf(byte[] meta) => PageFile.ReadLong(meta, PageFile.TransactionAt);

    /// <returns>The last key of the free list; null: the list is empty or cannot be read.</returns>
    private static ulong? FindLastFreed(PageFile file, byte[] meta)
    {
        var page = new byte[file.PageBytes];
        var number = PageFile.RootOf(meta.AsSpan(PageFile.FreeListAt));
        for (var depth = 0; depth < TreeReader.DepthMax && file.TryRead(number, 0, page) && PageFile.ReadLong(page, 0) == number; depth++)
        {
            var end = PageFile.ReadPlace(page, PageFile.OffsetsEndAt);
            var node = end > PageFile.HeaderBytes && end <= page.Length ? PageFile.ReadPlace(page, end - sizeof(ushort)) : page.Length;
            if (node > page.Length - PageFile.NodeBytes)
            {
                return null;
            }

            if (PageFile.ReadShort(page, PageFile.FlagsAt) != PageFile.BranchPage)
            {
                return node + PageFile.NodeBytes + sizeof(ulong) <= page.Length ? PageFile.ReadLong(page, node + PageFile.NodeBytes) : null;
            }

            number = PageFile.ChildOf(page, node);
        }

        return null;
    }
}
