namespace KvNode.Storage;

/// <summary>Draws a key of a table, each with the same chance, and counts none. The result depends on the node. Any thread.</summary>
/// <remarks>
/// <para>It is rejection sampling. Each record of each layer has one lot. A lot wins if its key exists, and no newer layer knows the key.</para>
/// <para>A random way down the disk's tree favors the records of pages with few nodes. So a record is accepted in proportion to the odds against its
/// way. That needs the longest odds in the tree, which are learned from earlier draws.</para>
/// </remarks>
internal sealed class KeyDraw
{
    private const int AttemptsMax = 1024;

    /// <summary>The walk after the last attempt passes so many records, deleted ones included.</summary>
    private const int PassedMax = 20_000;

    /// <summary>Of the long keys behind one link, only the first are drawn.</summary>
    private const int KeysOfLinkMax = 4096;
    private const int KeysOfAttempt = 16;

    // Pages are between half full and full, so the longest odds are seldom less than twice the average.
    private const double SkewMin = 2;
    private const double SkewMax = 256;

    /// <summary>The part of a skew that outlasts a draw: the tree changes.</summary>
    private const double SkewKept = 1 - (1.0 / 65_536);

    // For each table the longest odds that were met, divided by the number of its keys. Further tables share the slots.
    private readonly double[] _skews = new double[Tables.Count];

    /// <returns>Null when there is no key, or none that is quickly found among deleted ones.</returns>
    public byte[]? Draw(LayerStack layers, int table, long clockMs, Random random)
    {
        var (inTop, inFlushing, onDisk) = (layers.Top.Keys, layers.Flushing?.Keys ?? 0, layers.Disk.CountKeys(table).Keys);
        var skew = _skews[table % Tables.Count] = Math.Max(SkewMin, _skews[table % Tables.Count] * SkewKept);

        // The empty key has a lot of its own.
        var emptyLot = (long)inTop + inFlushing;
        var tried = ReadOnlySpan<byte>.Empty;
        using var disk = layers.Disk.OpenCursor(table);
        for (var attempts = (int)Math.Min(AttemptsMax, emptyLot + (onDisk * skew)); attempts > 0; attempts--)
        {
            var lot = random.NextInt64(emptyLot + 1 + (long)(onDisk * skew));
            var key = ReadOnlySpan<byte>.Empty;
            if (lot > emptyLot)
            {
                var odds = DrawRecord(disk, random, ref attempts, out key);
                skew = Math.Max(skew, Math.Min(SkewMax, odds / onDisk));
                _skews[table % Tables.Count] = Math.Max(_skews[table % Tables.Count], skew);
                if (lot - emptyLot > odds)
                {
                    continue;
                }
            }
            else if (lot < emptyLot
                && !(lot < inTop ? layers.Top.TryGetKeyAt((int)lot, table, out key) : layers.Flushing!.TryGetKeyAt((int)(lot - inTop), table, out key)))
            {
                continue;
            }

            var layer = lot < inTop ? layers.Top : lot < emptyLot ? layers.Flushing : null;
            if (layers.NewestBuffer(table, key) == layer && layers.TryGetKey(table, key, out var stored) && !ValueHead.IsDue(stored, clockMs))
            {
                return key.ToArray();
            }

            tried = key.ToArray();
        }

        return DrawByWalk(layers, table, tried, clockMs, random);
    }

    /// <summary>Draws one of the long keys that have the same beginning.</summary>
    /// <param name="key">At first the least of them, on which the cursor stands.</param>
    /// <returns>The number of keys from which it has drawn.</returns>
    public static int DrawAmong(DiskCursor disk, ReadOnlySpan<byte> beginning, Random random, ref byte[] key)
    {
        var keys = 1;
        while (keys < KeysOfLinkMax && disk.MoveNext() && disk.Key.StartsWith(beginning))
        {
            if (random.Next(++keys) == 0)
            {
                key = disk.Key.ToArray();
            }
        }

        return keys;
    }

    /// <returns>The key had a chance of one in so many; 0: the tree is empty.</returns>
    private static double DrawRecord(DiskCursor disk, Random random, scoped ref int attempts, out ReadOnlySpan<byte> key)
    {
        key = default;
        if (!disk.SeekRandom(random, out var odds) || disk.Key.IsEmpty)
        {
            return 0;
        }

        key = disk.Key;
        if (key.Length < disk.LinkedBytes)
        {
            return odds;
        }

        var drawn = key.ToArray();
        var keys = DrawAmong(disk, drawn.AsSpan(0, disk.LinkedBytes), random, ref drawn);
        key = drawn;
        attempts -= keys / KeysOfAttempt;
        return odds * keys;
    }

    /// <summary>For a table whose keys have few of all lots. The walk goes from a key to the end, and on from the beginning.</summary>
    private static byte[]? DrawByWalk(LayerStack layers, int table, ReadOnlySpan<byte> start, long clockMs, Random random)
    {
        byte[]? key = null;
        var (passed, found) = (0, 0);
        Walk(new KeyRange { Start = start });
        Walk(new KeyRange { End = start, HasEnd = true });
        return key;

        void Walk(in KeyRange range)
        {
            using var records = layers.ScanKeys(table, range, clockMs);
            for (; passed < PassedMax && records.Step(); passed++)
            {
                // Each of n keys stays with a chance of 1 in n.
                if (records.IsLive && random.Next(++found) == 0)
                {
                    key = records.Key.ToArray();
                }
            }
        }
    }
}
