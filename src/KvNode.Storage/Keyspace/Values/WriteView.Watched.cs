namespace KvNode.Storage;

// Messages to a watcher about keys and strings. Collections tell of their items themselves.
public sealed partial class WriteView
{
    // The watcher hears of the changed part of a string that is at least so long.
    private const int LongStringBytes = 512;

    /// <summary>Hears of all changes in the databases of clients; null: nobody wants to know.</summary>
    public IValueWatcher? ValueWatcher { get; set; }

    /// <summary>The <see cref="ValueWatcher"/>; null also for a database that is no client's.</summary>
    internal IValueWatcher? Watcher => Database < StoreLimits.DatabasesMax ? ValueWatcher : null;

    private void TellMove(ReadOnlySpan<byte> key, int database, ReadOnlySpan<byte> newKey, ValueKind kind)
    {
        var hasKey = !Layouts[kind].IsReportedWhole;
        if (hasKey && database == Database)
        {
            Watcher?.Rename(database, key, newKey);
        }
        else if (hasKey && key.SequenceEqual(newKey))
        {
            Watcher?.Move(Database, key, database);
        }
        else
        {
            TellCopy(database, newKey);
            Watcher?.Remove(Database, key);
        }
    }

    private void TellCopy(int database, ReadOnlySpan<byte> key)
    {
        if (ValueWatcher is { } watcher && database < StoreLimits.DatabasesMax)
        {
            using var paused = Meter.Pause();
            var selected = Database;
            Database = database;
            watcher.SetWhole(this, key);
            Database = selected;
        }
    }

    /// <summary>Tells of a string that is about to be stored. A small change of a long one is a small message.</summary>
    private void TellString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs)
    {
        if (Watcher is not { } watcher)
        {
            return;
        }

        if (value.Length < LongStringBytes || !TryGetStored(key, out var stored) || ValueHead.Kind(stored) != ValueKind.String
            || StringValue.Of(Layers, stored) is var old && old.Length > value.Length || !TryFindChange(old.Join(), value, out var first, out var end))
        {
            watcher.SetString(Database, key, value, expireAtMs);
            return;
        }

        if (first < end)
        {
            watcher.SetPart(Database, key, first, value[first..end]);
        }

        if (expireAtMs != ValueHead.ExpireAt(stored))
        {
            watcher.SetExpiry(Database, key, expireAtMs);
        }
    }

    /// <summary>The same for a string that is written over in place. The message is the same, because another node may store the whole string
    /// again.</summary>
    private void TellPart(ReadOnlySpan<byte> key, ReadOnlySpan<byte> old, int offset, ReadOnlySpan<byte> part, long expireAtMs)
    {
        if (Watcher is null)
        {
            return;
        }

        if (old.Length < LongStringBytes || part.Length > old.Length / 2)
        {
            byte[] changed = [.. old[..offset], .. part, .. old[(offset + part.Length)..]];
            TellString(key, changed, expireAtMs);
        }
        else if (TryFindChange(old.Slice(offset, part.Length), part, out var first, out var end, isWhole: false) && first < end)
        {
            Watcher.SetPart(Database, key, offset + first, part[first..end]);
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
