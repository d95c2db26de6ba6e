namespace KvNode.Storage;

/// <summary>Strings that get another key, another time of expiry, or a copy. The meter counts by their length, never by their form.</summary>
internal static class StringCopies
{
    /// <summary>Stores a string whose old head is given up. A long one keeps its chunks, or gets them now.</summary>
    public static void Move(WriteView view, ReadOnlySpan<byte> stored, int database, ReadOnlySpan<byte> key, long expireAtMs)
    {
        view.BeginPut(database, key);
        var value = StringValue.Of(view.Layers, stored);
        var isLong = view.CopiesInChunks(value.Length);
        view.Meter.Write((long)key.Length + (isLong ? 0 : value.Length));
        view.ReserveConversion(stored, isLong ? value.Length : 0);

        // Chunks are not compressed, and SET with EXPIRE is common. The next change makes chunks, so a string is copied at most once more.
        var getsFirstTime = expireAtMs != 0 && ValueHead.ExpireAt(stored) == 0;
        var staysWhole = getsFirstTime && view.Layers.Top.Compresses && value.Length <= CompressedText.TextBytesMax;
        if ((isLong && !staysWhole) || value.IsInChunks)
        {
            ChunkedString.Open(view, stored).Save(database, key, expireAtMs);
        }
        else
        {
            view.PutWhole(database, key, value.Join(), expireAtMs);
        }

        view.Observers.Stored(database, key);
    }

    /// <summary>A long copy has no chunks for its zeros.</summary>
    public static void Copy(WriteView view, ReadOnlySpan<byte> stored, int database, ReadOnlySpan<byte> key)
    {
        view.BeginPut(database, key);
        var value = StringValue.Of(view.Layers, stored);
        var isLong = view.CopiesInChunks(value.Length);
        view.Meter.Read(value.Length);
        view.Meter.Write((long)key.Length + (isLong ? 0 : value.Length));
        if (isLong)
        {
            ChunkedString.CopyOf(view, value).Save(database, key, ValueHead.ExpireAt(stored));
        }
        else
        {
            view.PutWhole(database, key, value.Join(), ValueHead.ExpireAt(stored));
        }

        view.Observers.Stored(database, key);
    }
}
