using System.Globalization;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Values of each type in Redis's RDB format.</summary>
internal static class ValueDump
{
    /// <summary>The text of <see cref="RefusalOf"/> begins so.</summary>
    public const string AmbiguousStream = "ERR Redis's format cannot hold this stream safely";

    public static void Write(RespWriter payload, KeyspaceView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> text, ValueKind kind)
    {
        if (kind == ValueKind.Stream)
        {
            var stream = db.Stream(key);
            RdbStreamWriter.Write(payload, ref stream);
            return;
        }

        RdbWriter.WriteType(payload, TypeOf(kind));
        if (kind == ValueKind.String)
        {
            RdbWriter.WriteString(payload, text);
            return;
        }

        using var items = OpenItems(db, key, kind, out var count);
        RdbWriter.WriteLength(payload, count);
        while (items.MoveNext())
        {
            WriteItem(payload, items, kind);
        }
    }

    /// <summary>Says why no Redis may get the key's payload. Another KvNode reads it all the same.</summary>
    /// <param name="step">Called for each entry of a stream.</param>
    /// <returns>The error; null: every Redis may.</returns>
    public static string? RefusalOf(KeyspaceView db, ReadOnlySpan<byte> key, Action? step = null)
    {
        if (!db.TryGetInfo(key, out var info) || info.Kind != ValueKind.Stream)
        {
            return null;
        }

        var stream = db.Stream(key);
        return RdbStreamWriter.FindAmbiguous(ref stream, step) is not var (id, bytes) ? null : string.Create(
            CultureInfo.InvariantCulture,
            $"{AmbiguousStream}: entry {id.Ms}-{id.Number} has a field or value of {bytes} bytes, and versions of Redis disagree on that size. 'kvnode sync' copies it");
    }

    /// <summary>The first byte of a value.</summary>
    public static byte TypeOf(ValueKind kind) => kind switch
    {
        ValueKind.String => RdbWriter.StringType,
        ValueKind.List => RdbWriter.ListType,
        ValueKind.Set => RdbWriter.SetType,
        ValueKind.SortedSet => RdbWriter.SortedSetType,
        ValueKind.Hash => RdbWriter.HashType,
        ValueKind.Stream => RdbStreamWriter.Type,
        _ => throw new InvalidOperationException($"no payload for {kind}"),
    };

    /// <param name="count">The number that stands before the items.</param>
    public static ItemCursor OpenItems(KeyspaceView db, ReadOnlySpan<byte> key, ValueKind kind, out long count)
    {
        if (kind == ValueKind.List)
        {
            var list = db.List(key);
            count = list.Count;
            return list.Scan(0, count);
        }

        var items = db.ItemsOf(key);
        count = kind == ValueKind.SortedSet ? items.Count / 2 : items.Count;
        return items.Members();
    }

    public static void WriteItem(RespWriter payload, ItemCursor item, ValueKind kind)
    {
        if (kind != ValueKind.List)
        {
            RdbWriter.WriteString(payload, item.Name);
        }

        if (kind == ValueKind.SortedSet)
        {
            RdbWriter.WriteScore(payload, SortedSetValue.ReadScore(item.Value));
        }
        else if (kind != ValueKind.Set)
        {
            RdbWriter.WriteString(payload, item.Value);
        }
    }

    /// <summary>Stores a value of any type. The key is absent.</summary>
    /// <param name="level">The cluster level of the log entry, which says what is accepted.</param>
    /// <param name="namesRepeatedMax">See <see cref="RdbStreamEntries"/>.</param>
    /// <returns>False when the bytes are wrong; the caller takes back what was written.</returns>
    public static bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, long expireAtMs, int level, int namesRepeatedMax = 1)
    {
        if (bytes.IsEmpty)
        {
            return false;
        }

        if (RdbStreamReader.Reads(bytes[0]))
        {
            return TryStoreStream(db, key, bytes, namesRepeatedMax, level) && (expireAtMs == 0 || db.SetExpiry(key, expireAtMs));
        }

        using var packed = new RdbScratch();
        if (!RdbValue.TryOpen(bytes, packed, out var value, level))
        {
            return false;
        }

        var isStored = value.Kind switch
        {
            ValueKind.String => TryStoreString(db, key, ref value),
            ValueKind.Hash => TryStoreHash(db, key, ref value),
            ValueKind.List => TryStoreList(db, key, ref value),
            ValueKind.Set => TryStoreSet(db, key, ref value),
            ValueKind.SortedSet => TryStoreSortedSet(db, key, ref value),
            _ => false,
        };
        return isStored && value.IsComplete && (expireAtMs == 0 || db.SetExpiry(key, expireAtMs));
    }

    private static bool TryStoreString(WriteView db, ReadOnlySpan<byte> key, ref RdbValue value)
    {
        using var scratch = new RdbScratch();
        if (!value.TryRead(scratch, out var text))
        {
            return false;
        }

        db.SetString(key, text);
        return true;
    }

    private static bool TryStoreStream(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, int namesRepeatedMax, int level)
    {
        var stream = db.Stream(key);
        var isStored = new RdbStreamReader(bytes, namesRepeatedMax, level).TryStore(ref stream);
        stream.Dispose();
        return isStored;
    }

    /// <summary>Refuses a hash without fields, and one with a field twice.</summary>
    private static bool TryStoreHash(WriteView db, ReadOnlySpan<byte> key, ref RdbValue value)
    {
        using var first = new RdbScratch();
        using var second = new RdbScratch();
        using var hash = db.Hash(key);
        while (value.HasMore)
        {
            if (!value.TryRead(first, out var field) || !value.HasMore || !value.TryRead(second, out var content)
                || field.Length > StoreLimits.KeyBytesMax || !hash.Set(field, content))
            {
                return false;
            }
        }

        return hash.Count > 0;
    }

    private static bool TryStoreList(WriteView db, ReadOnlySpan<byte> key, ref RdbValue value)
    {
        using var scratch = new RdbScratch();
        using var list = db.List(key);
        while (value.HasMore)
        {
            if (!value.TryRead(scratch, out var element))
            {
                return false;
            }

            list.Push(element, isFront: false);
        }

        return list.Count > 0;
    }

    /// <summary>Refuses a set without members, and one with a member twice.</summary>
    private static bool TryStoreSet(WriteView db, ReadOnlySpan<byte> key, ref RdbValue value)
    {
        using var scratch = new RdbScratch();
        using var set = db.Set(key);
        while (value.HasMore)
        {
            if (!value.TryRead(scratch, out var member) || member.Length > StoreLimits.KeyBytesMax || !set.Add(member))
            {
                return false;
            }
        }

        return set.Count > 0;
    }

    /// <summary>Refuses a sorted set without members, one with a member twice, and a score that is no number.</summary>
    private static bool TryStoreSortedSet(WriteView db, ReadOnlySpan<byte> key, ref RdbValue value)
    {
        using var first = new RdbScratch();
        using var second = new RdbScratch();
        using var set = db.SortedSet(key);
        while (value.HasMore)
        {
            if (!value.TryRead(first, out var member) || !value.HasMore || !value.TryRead(second, out var text)
                || !RespDouble.TryParse(text, out var score) || member.Length > StoreLimits.KeyBytesMax || set.TryGetScore(member, out _))
            {
                return false;
            }

            set.Add(member, score);
        }

        return set.Count > 0;
    }
}
