using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists.Level1;

/// <summary>At cluster level 1 a search costs the whole list, wherever its element is. PERSISTED: the numbers decide which scripts and sorts are
/// refused.</summary>
internal static class WholeLists
{
    /// <summary>SORT_RO refuses what is estimated higher: about a million elements.</summary>
    public const long SortCostMax = 128 * 1024 * 1024;

    /// <summary>LPOS.</summary>
    public static long OfSearch(CommandArgs args, KeyspaceView view) => ListCost.LengthOf(view, args[1]) * 16;

    /// <summary>LINSERT and LREM.</summary>
    public static long OfMiddle(CommandArgs args, KeyspaceView view) => ListCost.LengthOf(view, args[1]) * 80;
}
