namespace KvNode.Storage;

/// <summary>Makes the messages to an <see cref="IValueWatcher"/> about strings, and about keys that move or are copied.</summary>
/// <remarks>A replica must get the same stream from every node, but nodes carry out one write in different ways. One node writes a SETRANGE over its
/// string in place, and another stores the whole string again. Messages that followed the way of writing would differ, and a replica could not go on
/// at another node. So each message here follows from the old and the new value alone. Collections tell of their items themselves.</remarks>
internal static class ValueMessages
{
    // The watcher hears of the changed part of a string that is at least so long.
    private const int LongStringBytes = 512;

    public static void TellMove(WriteView view, ReadOnlySpan<byte> key, int database, ReadOnlySpan<byte> newKey, ValueKind kind)
    {
        var hasKey = !view.Layouts[kind].IsReportedWhole;
        if (hasKey && database == view.Database)
        {
            if (view.Layouts[kind].MayBeUnknown && !key.SequenceEqual(newKey))
            {
                view.Watcher?.Remove(database, newKey);
            }

            view.Watcher?.Rename(database, key, newKey);
        }
        else if (hasKey && key.SequenceEqual(newKey))
        {
            view.Watcher?.Move(view.Database, key, database);
        }
        else
        {
            TellCopy(view, database, newKey);
            view.Watcher?.Remove(view.Database, key);
        }
    }

    public static void TellCopy(WriteView view, int database, ReadOnlySpan<byte> key)
    {
        if (view.ValueWatcher is { } watcher && database < StoreLimits.DatabasesMax)
        {
            using var paused = view.Meter.Pause();
            var selected = view.Database;
            view.Database = database;
            watcher.SetWhole(view, key);
            view.Database = selected;
        }
    }

    /// <summary>Tells of a string that is about to be stored. A small change of a long one is a small message.</summary>
    public static void TellString(WriteView view, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs)
    {
        if (view.Watcher is not { } watcher)
        {
            return;
        }

        if (value.Length < LongStringBytes || !TryGetOld(view, key, value.Length, out var stored, out var old) || !TryFindChange(old, value, out var first, out var end))
        {
            watcher.SetString(view.Database, key, value, expireAtMs);
            return;
        }

        if (first < end)
        {
            watcher.SetPart(view.Database, key, first, value[first..end]);
        }

        if (expireAtMs != ValueHead.ExpireAt(stored))
        {
            watcher.SetExpiry(view.Database, key, expireAtMs);
        }
    }

    /// <summary>The same for a string that is written over in place. The message is the same, because another node may store the whole string
    /// again.</summary>
    public static void TellPart(WriteView view, ReadOnlySpan<byte> key, ReadOnlySpan<byte> old, int offset, ReadOnlySpan<byte> part, long expireAtMs)
    {
        if (view.Watcher is null)
        {
            return;
        }

        if (old.Length < LongStringBytes || part.Length > old.Length / 2)
        {
            byte[] changed = [.. old[..offset], .. part, .. old[(offset + part.Length)..]];
            TellString(view, key, changed, expireAtMs);
        }
        else if (TryFindChange(old.Slice(offset, part.Length), part, out var first, out var end, isWhole: false) && first < end)
        {
            view.Watcher.SetPart(view.Database, key, offset + first, part[first..end]);
        }
    }

    /// <returns>False when the key holds no string of up to so many bytes that can be read.</returns>
    private static bool TryGetOld(WriteView view, ReadOnlySpan<byte> key, int bytesMax, out ReadOnlySpan<byte> stored, out ReadOnlySpan<byte> old)
    {
        old = default;
        try
        {
            if (!view.TryGetStored(key, out stored) || ValueHead.Kind(stored) != ValueKind.String)
            {
                return false;
            }

            var value = StringValue.Of(view.Layers, stored);
            if (value.Length > bytesMax)
            {
                return false;
            }

            old = value.Join();
            return true;
        }
        catch (IOException e) when (view.Survives(e))
        {
            stored = default;
            return false;
        }
    }

    /// <summary>Finds what differs between two values of a string.</summary>
    /// <returns>False when it is simpler to store the new value.</returns>
    private static bool TryFindChange(ReadOnlySpan<byte> old, ReadOnlySpan<byte> value, out int first, out int end, bool isWhole = true)
    {
        first = old.CommonPrefixLength(value);
        end = value.Length;
        if (old.Length == value.Length)
        {
            while (end > first && old[end - 1] == value[end - 1])
            {
                end--;
            }
        }

        return old.Length <= value.Length && (!isWhole || end - first <= value.Length / 2);
    }
}
