using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>How a Redis with its default settings would hold a collection of this size.</summary>
internal static class CollectionEncoding
{
    // Redis's *-max-listpack-entries, *-max-listpack-value and set-max-intset-entries.
    private const int PackedBytesMax = 64;
    private const int PackedFieldsMax = 512;
    private const int PackedNumbersMax = 512;
    private const int PackedMembersMax = 128;

    public static ReadOnlySpan<byte> Of(ValueKind kind, ItemsOfKey items) => kind switch
    {
        ValueKind.Hash => IsPacked(items, PackedFieldsMax) ? "listpack"u8 : "hashtable"u8,
        ValueKind.Set => items.Count <= PackedNumbersMax && AreNumbers(items) ? "intset"u8 : "hashtable"u8,
        ValueKind.List => "quicklist"u8,
        ValueKind.SortedSet => IsPackedSortedSet(items) ? "listpack"u8 : "skiplist"u8,
        _ => "stream"u8,
    };

    private static bool IsPacked(ItemsOfKey items, int itemsMax)
    {
        if (items.Count > itemsMax)
        {
            return false;
        }

        using var cursor = items.Scan();
        while (cursor.MoveNext())
        {
            if (cursor.Name.Length > PackedBytesMax || cursor.Value.Length > PackedBytesMax)
            {
                return false;
            }
        }

        return true;
    }

    private static bool IsPackedSortedSet(ItemsOfKey items)
    {
        using var members = items.Members();
        var count = 0;
        while (count <= PackedMembersMax && members.MoveNext())
        {
            count += members.Name.Length > PackedBytesMax ? PackedMembersMax : 1;
        }

        return count <= PackedMembersMax;
    }

    private static bool AreNumbers(ItemsOfKey items)
    {
        using var cursor = items.Scan();
        while (cursor.MoveNext())
        {
            if (!CommandNumbers.TryParse(cursor.Name, out _))
            {
                return false;
            }
        }

        return true;
    }
}
