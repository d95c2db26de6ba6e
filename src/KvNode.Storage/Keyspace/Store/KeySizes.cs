namespace KvNode.Storage;

/// <summary>A key, and its part in <see cref="LiveSize.Bytes"/>.</summary>
/// <param name="IsExact">False: the bytes of a large collection are estimated.</param>
/// <param name="Weight">A drawn key stands for so many keys.</param>
public readonly record struct SizedKey(byte[] Key, long Bytes, bool IsExact, double Weight = 1);

/// <summary>Finds the sizes of the keys with a prefix in a view's selected database, by a walk or by draws. It reads no long value.</summary>
/// <remarks>The results depend on the node, so no write may ask. One thread at a time.</remarks>
public sealed class KeySizes(StoreReadView view)
{
    /// <summary>For each key that it may count, a walk passes so many deleted or expired ones.</summary>
    private const int DeadPerKeyMax = 20;

    /// <summary>To pass so many keys behind a link takes as long as a draw.</summary>
    private const int KeysOfDraw = 16;

    private readonly DiskSizes? _disk = DiskSizes.Read(view.Layers.Disk);

    // One sequence serves all prefixes. If each began anew, their few draws would all err in the same direction.
    private readonly EvenDraws _random = new();

    /// <summary>Walks the keys with a prefix without measuring them.</summary>
    /// <returns>False: there are more, or too many deleted ones are among them.</returns>
    public bool AreAtMost(byte[] prefix, int keysMax)
    {
        using var keys = Scan(prefix, prefix, isDescending: false);
        for (var (live, dead) = (0, 0); keys.Step();)
        {
            if (keys.IsLive ? ++live > keysMax : ++dead > keysMax * DeadPerKeyMax)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Finds the first or the last name from a start on that has a prefix. The name may be that of a deleted key.</summary>
    /// <returns>Null: there is none.</returns>
    public byte[]? FindName(byte[] prefix, byte[] start, bool isLast)
    {
        using var keys = Scan(prefix, start, isLast);
        return keys.Step() ? keys.Key.ToArray() : null;
    }

    /// <returns>Null: there is no such key.</returns>
    public SizedKey? Find(byte[] key) => view.TryGetStored(key, out var stored) ? Measure(key, stored) : null;

    public IEnumerable<SizedKey> Walk(byte[] prefix)
    {
        using var keys = Scan(prefix, prefix, isDescending: false);
        while (keys.MoveNext())
        {
            yield return Measure(keys.UnverifiedKey, keys.StoredHead);
        }
    }

    /// <summary>Draws from the keys with a prefix. The weights add up to about their number.</summary>
    /// <param name="mayGoOn">Asked after each draw from a layer, with the number of its draws and about the number of its records.</param>
    public List<SizedKey> Draw(byte[] prefix, Func<int, double, bool> mayGoOn)
    {
        var drawn = new List<SizedKey>();
        DrawFromDisk(prefix, mayGoOn, drawn);
        foreach (var buffer in (ReadOnlySpan<WriteBuffer?>)[view.Layers.Flushing, view.Layers.Top])
        {
            if (buffer?.HasKeysOf(view.Table) == true)
            {
                DrawFromBuffer(buffer, prefix, mayGoOn, drawn);
            }
        }

        return drawn;
    }

    private MergedCursor Scan(byte[] prefix, byte[] start, bool isDescending)
    {
        var end = KeyRange.EndOf(prefix);
        return view.Layers.ScanKeys(view.Table, new KeyRange { Start = start, End = end, HasEnd = end is not null, Descending = isDescending }, view.ClockMs);
    }

    private void DrawFromDisk(byte[] prefix, Func<int, double, bool> mayGoOn, List<SizedKey> drawn)
    {
        using var trust = view.Layers.Disk.TrustGaps();
        using var records = view.Layers.Disk.OpenCursor(view.Table);
        if (!TryFindBounds(records, prefix, out var start, out var end))
        {
            return;
        }

        var (first, draws, work, allOdds) = (drawn.Count, 0, 0, 0.0);
        do
        {
            _random.BeginDraw();
            draws++;
            if (records.SeekRandom(_random, start, end, out var odds))
            {
                var key = DrawBehindLink(records, prefix, out var keys);
                odds *= keys;
                work += keys / KeysOfDraw;
                allOdds += odds;
                if (key.AsSpan().StartsWith(prefix) && view.Layers.NewestBuffer(view.Table, key) is null && records.SeekAtOrAfter(key))
                {
                    AddIfLive(key, records.StoredHead, odds, drawn);
                }
            }
        }
        while (mayGoOn(draws + work, allOdds / draws));

        for (var i = first; i < drawn.Count; i++)
        {
            drawn[i] = drawn[i] with { Weight = drawn[i].Weight / draws };
        }
    }

    /// <summary>The bounds are the first and the last record with the prefix. Wider ones could include a leaf without such a record, and the odds would be too long.</summary>
    private static bool TryFindBounds(DiskCursor records, byte[] prefix, out byte[] start, out byte[]? end)
    {
        (start, end) = ([], null);
        if (!records.SeekAtOrAfter(prefix) || !records.Key.StartsWith(prefix))
        {
            return false;
        }

        var bytesMax = records.LinkedBytes - 1;
        start = records.Key[..Math.Min(records.Key.Length, bytesMax)].ToArray();
        if (!(KeyRange.EndOf(prefix) is { } after ? records.SeekBefore(after) : records.SeekLast()))
        {
            return false;
        }

        end = records.Key.Length < bytesMax ? [.. records.Key, 0] : KeyRange.EndOf(records.Key[..bytesMax]);
        return true;
    }

    /// <summary>Long keys with the same beginning have one record in their table, so a draw of that record stands for all of them.</summary>
    private static byte[] DrawBehindLink(DiskCursor records, byte[] prefix, out int keys)
    {
        keys = 1;
        var key = records.Key.ToArray();
        if (key.Length < records.LinkedBytes)
        {
            return key;
        }

        if (prefix.Length > records.LinkedBytes)
        {
            key = records.SeekAtOrAfter(prefix) ? records.Key.ToArray() : key;
        }

        keys = KeyDraw.DrawAmong(records, key.AsSpan(0, Math.Min(Math.Max(prefix.Length, records.LinkedBytes), key.Length)), Random.Shared, ref key);
        return key;
    }

    private void DrawFromBuffer(WriteBuffer buffer, byte[] prefix, Func<int, double, bool> mayGoOn, List<SizedKey> drawn)
    {
        var keys = buffer.KeysWith(view.Table, prefix);
        var draws = 0;
        while (draws < keys.Count && (draws == 0 || mayGoOn(draws, keys.Count)))
        {
            draws++;
        }

        for (var i = 0; i < draws; i++)
        {
            _random.BeginDraw();
            var key = keys[draws == keys.Count ? i : _random.Next(0, keys.Count)];
            if (view.Layers.NewestBuffer(view.Table, key) == buffer && view.Layers.TryGetKey(view.Table, key, out var stored))
            {
                AddIfLive(key, stored, (double)keys.Count / draws, drawn);
            }
        }
    }

    private void AddIfLive(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, double weight, List<SizedKey> drawn)
    {
        if (!ValueHead.IsDue(stored, view.ClockMs) && (!view.Layers.HasRanges || view.Layers.TryGetKey(view.Table, key, out _)))
        {
            drawn.Add(Measure(key, stored) with { Weight = weight });
        }
    }

    private SizedKey Measure(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored)
    {
        var head = HeadSize.Of(key.Length, stored, view.Layouts);
        if (head.Id == 0)
        {
            return new SizedKey(key.ToArray(), head.Size.Counted, IsExact: true);
        }

        // The flush keeps the bytes of each large collection. They are those of the last flush, so a collection that has changed since is scaled.
        var (disk, items) = (view.Layers.Disk, ValueHead.ItemCount(stored));
        if (items > DiskSizes.WalkedItemsMax && _disk?.HasCounted(view.Table, key) == true && disk.TryGetSealed(DiskSizes.NameItems(head.Id), out var record))
        {
            var bytes = DiskSizes.ReadItems(record).Counted;
            if (view.Layers.NewestBuffer(view.Table, key) is null)
            {
                return new SizedKey(key.ToArray(), head.Size.Counted + bytes, IsExact: true);
            }

            if (disk.TryGetStored(view.Table, key, KeyHash.Of(view.Table, key), out var old) && ValueHead.CollectionId(old) == head.Id
                && ValueHead.ItemCount(old) > DiskSizes.WalkedItemsMax)
            {
                return new SizedKey(key.ToArray(), head.Size.Counted + (long)((double)bytes * items / ValueHead.ItemCount(old)), IsExact: false);
            }
        }

        return new SizedKey(key.ToArray(), view.EstimateBytes(key), IsExact: items <= DiskSizes.WalkedItemsMax);
    }

    /// <summary>Spreads draws evenly, so that 100 of them tell as much about the number of keys as thousands of independent ones.</summary>
    /// <remarks>Each draw is a point between 0 and 1, and lies the golden ratio after the last one. The point's digits choose the way down a tree.</remarks>
    private sealed class EvenDraws() : Random(Seed: 0)
    {
        private const double GoldenRatio = 0.6180339887498949;

        private double _point;
        private double _digits;

        public void BeginDraw()
        {
            _point = (_point + GoldenRatio) % 1;
            _digits = _point;
        }

        public override int Next(int minValue, int maxValue)
        {
            var scaled = _digits * (maxValue - minValue);
            _digits = scaled % 1;
            return minValue + (int)scaled;
        }
    }
}
