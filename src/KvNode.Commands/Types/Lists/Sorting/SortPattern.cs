using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists.Sorting;

/// <summary>The patterns of BY and GET: <c>*</c> stands for the element, <c>-></c> names a field of a hash, and <c>#</c> is the element
/// itself.</summary>
internal static class SortPattern
{
    /// <summary>The pattern names no key, or its beginning before the <c>*</c> leaves only this slot.</summary>
    public static bool StaysIn(int slot, in KeyScope scope, ReadOnlySpan<byte> pattern)
    {
        var star = pattern.IndexOf((byte)'*');
        return star < 0 || scope.Rule.SlotsOfPrefix(scope.Database, pattern[..star]).Only == slot;
    }

    /// <returns>False when there is no such key or field.</returns>
    public static bool TryFind(KeyspaceView db, ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> element, int level, out ReadOnlySpan<byte> value)
    {
        var isFound = TryFind(db, pattern, element, level, out value, out var text);
        value = value.IsEmpty ? text.Join() : value;
        return isFound;
    }

    /// <summary>The same without a copy of a long string. At least one of the results is empty.</summary>
    /// <param name="value">The element or a field's value.</param>
    /// <param name="text">A key's string.</param>
    public static bool TryFind(
        KeyspaceView db, ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> element, int level, out ReadOnlySpan<byte> value, out StringValue text)
    {
        text = default;
        db.Meter.Visit((long)pattern.Length + element.Length);
        value = element;
        if (pattern is [(byte)'#'])
        {
            return true;
        }

        value = default;
        if (KeyOf(pattern, element, level, out var field) is not { } key)
        {
            return false;
        }

        if (field.IsEmpty)
        {
            var isString = db.TryGet(key, out text, out var kind) && kind == ValueKind.String;
            db.Meter.Read(text.Length);
            return isString;
        }

        using var hash = db.Hash(key);
        return !hash.IsWrongType && hash.TryGet(field, out value);
    }

    /// <summary>Names the records that a pattern reads for an element.</summary>
    public static void Warm(KeyspaceView db, ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> element)
    {
        db.Meter.Visit((long)pattern.Length + element.Length);
        if (KeyOf(pattern, element, ClusterLevel.OfThisProgram, out var field) is { } key && db.WarmHead(key) && !field.IsEmpty)
        {
            _ = new Collection(db, key, HashType.Tag).Warm(Collection.Member, field);
        }
    }

    /// <param name="field">Empty: the pattern names a string.</param>
    /// <returns>Null: the pattern names no key.</returns>
    private static byte[]? KeyOf(ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> element, int level, out ReadOnlySpan<byte> field)
    {
        field = default;
        var star = pattern.IndexOf((byte)'*');
        if (star < 0)
        {
            return null;
        }

        var after = pattern[(star + 1)..];
        if (after.IndexOf("->"u8) is >= 0 and var arrow && arrow + 2 < after.Length)
        {
            field = after[(arrow + 2)..];
            after = after[..arrow];
        }

        var fits = star + element.Length + after.Length <= CommandLimits.KeyBytesMax && ShortNames.MayFind(pattern, element, level);
        return fits ? [.. pattern[..star], .. element, .. after] : null;
    }
}
