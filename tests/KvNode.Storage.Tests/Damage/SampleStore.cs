using System.Collections.Concurrent;
using System.IO.Hashing;
using System.Text;
using KvNode.Storage.Lmdb;
using KvNode.Storage.Snapshots;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>A small store with every kind of page and record, and one fixed use of it: read all, miss, walk, snapshot, write, flush, reopen, read again.</summary>
/// <remarks>The use of the sound file gives the true answers. The use of a damaged copy goes on after a report, although a node would have ended.
/// Otherwise the first reader that finds the damage would hide each later one that does not.</remarks>
internal sealed class SampleStore(string directory, PageScope scope)
{
    /// <summary>Stands for an answer in whose place the store has reported damage.</summary>
    public const string Reported = "reported";

    public const ulong FilledIndex = 3;
    public const long StartMs = 1L << 40;
    public const long MonthMs = 1L << 31;

    private const int Keys = 400;

    private static readonly ValueLayout Maps = new((ValueKind)1) { ItemKinds = "m", Packing = ItemPacking.ByName };
    private static readonly ValueLayout TimedMaps = new(ItemTimes.Tag)
    {
        PlainTag = Maps.Tag,
        ItemKinds = ItemTimes.Kinds,
        MetadataBytes = ItemTimes.MetadataBytes,
        Packing = ItemPacking.Timed,
    };

    private static readonly ValueLayout Lists = new(ValueLayout.ListTag) { ItemKinds = "l", MetadataBytes = sizeof(long), Packing = ItemPacking.Numbered };
    private static readonly int[] Databases = [0, 1, 20, KeyspaceView.SystemDatabase];

    private readonly ConcurrentQueue<Exception> _fatal = [];

    public static ValueLayouts Layouts { get; } = new(Maps, TimedMaps, Lists);

    /// <summary>By question.</summary>
    public Dictionary<string, string> Answers { get; } = [];

    /// <summary>All that the store has reported.</summary>
    public ConcurrentQueue<Exception> Damage { get; } = [];

    public static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    public static byte[] Noise(int seed, int bytes)
    {
        var noise = new byte[bytes];
        new Random(seed).NextBytes(noise);
        return noise;
    }

    /// <summary>Each flush leaves old copies of pages and values in the file. The first one writes the index of expiry without checksums.</summary>
    public void Fill()
    {
        using var store = Open();
        for (var round = 1; round <= (int)FilledIndex; round++)
        {
            var view = Begin(store, StartMs);
            view.Forms = view.Forms with { ExpiryChecksums = round > 1 };
            foreach (var database in Databases)
            {
                view.Database = database;
                foreach (var i in Numbers(database).Where(i => i % 2 == 0 && (round == 1 || i % 7 == round)))
                {
                    Write(view, i, round);
                }
            }

            store.Publish((ulong)round, 1, StartMs, "engine"u8);
            store.Checkpoint();
        }
    }

    public void Use()
    {
        _ = Ask("first life", () =>
        {
            using var store = Open();
            if (store.AppliedIndex < FilledIndex)
            {
                // The commit before the last one, as after a crash.
                return Reported;
            }

            ReadAll(store, "stored");
            ReadLater(store);
            _ = Ask("writes", () => WriteAndFlush(store));
            return "ended";
        });
        if (Answers.GetValueOrDefault("writes", Reported) != Reported)
        {
            _ = Ask("second life", () =>
            {
                using var store = Open();
                ReadAll(store, "flushed");
                return "ended";
            });
        }
    }

    public Store Open() => Store.Open(directory, new StoreOptions { Layouts = Layouts, MapBytes = 64 << 20, Fatal = _fatal.Enqueue, Damaged = Damage.Enqueue, StartScope = scope });

    /// <summary>The stored keys whose value or items cannot be read.</summary>
    public List<(int Database, byte[] Key)> FindUnreadable(Store store)
    {
        ReadAll(store, "unreadable");
        string[] questions = ["key", "items"];
        return
        [
            .. from database in Databases
               from i in Numbers(database)
               where i % 2 == 0 && questions.Any(question => Answers.GetValueOrDefault($"unreadable database {database} {question} {i}") == Reported)
               select (database, KeyOf(i)),
        ];
    }

    /// <summary>Notes an answer, or that the store has reported damage in the way that ends a node with exit code 65.</summary>
    public string Ask(string question, Func<string> answer)
    {
        _fatal.Clear();
        try
        {
            return Answers[question] = answer();
        }
        catch (Exception e)
        {
            var first = _fatal.FirstOrDefault() ?? e;
            return Answers[question] = first is DiskFormatException or LmdbException { IsDamage: true } ? Reported : first.ToString();
        }
    }

    /// <summary>Applies one batch, and flushes it.</summary>
    public static string Flush(Store store, long clockMs, Action<WriteView> write)
    {
        var view = Begin(store, clockMs);
        try
        {
            write(view);
        }
        finally
        {
            store.Publish(store.AppliedIndex + 1, 1, clockMs, "engine"u8);
        }

        store.Checkpoint();
        return "flushed";
    }

    private static WriteView Begin(Store store, long clockMs)
    {
        var view = store.BeginBatch();
        view.AdvanceClock(clockMs);
        view.Forms = view.Forms with { InlineItemsAndChunks = true, CompressedValues = true, ExpiryChecksums = true, CompactCollections = true };
        return view;
    }

    /// <summary>The system database has no empty key.</summary>
    private static IEnumerable<int> Numbers(int database) => database switch
    {
        0 => Enumerable.Range(0, Keys),
        KeyspaceView.SystemDatabase => Enumerable.Range(1, 12),
        _ => Enumerable.Range(0, 48),
    };

    /// <summary>The even numbers are stored. Long keys share their links, or have their own.</summary>
    private static byte[] KeyOf(int i) => Bytes((i % 40) switch
    {
        _ when i == 0 => "",
        22 or 23 => $"key{i:D3}".PadRight(600, 'l'),
        24 or 25 => "shared".PadRight(520, 's') + $"{i:D3}",
        26 or 27 => $"key{i:D3}".PadRight(1700, 'c'),
        28 or 29 => "deep".PadRight(1100, 'd') + $"{i:D3}".PadRight(i % 80 < 40 ? 3 : 600, 'e'),
        _ => $"key{i:D3}",
    });

    private static void Write(WriteView view, int i, int round)
    {
        var (key, seed) = (KeyOf(i), (i * 10) + round);
        switch (i % 80)
        {
            case 2 or 4 or 5:
                view.SetString(key, Noise(seed, 3000));
                break;
            case 42 or 62 or 64 or 66:
                view.SetString(key, Noise(seed, 6000));
                break;
            case 6:
                view.SetString(key, Bytes(string.Concat(Enumerable.Repeat($"text {seed} ", 900))));
                break;
            case 8 when i < 100:
                var chunks = new ChunkedString(view, 6 * ChunkedString.BlockBytes);
                chunks.Add(0, Noise(seed, chunks.Length));
                view.SetChunked(key, chunks);
                break;
            case 10 or 12 or 14 or 15:
                WriteMap(view, key, seed, items: i % 80 == 10 ? 3 : i == 12 ? 200 : 12, hasTimes: i % 80 == 14);
                break;
            case 56 when i < 100:
                WriteHeadWithTimes(view, key, seed);
                break;
            case 18 when i < 100:
                WriteMap(view, key, seed, items: 11, hasTimes: false, valueBytes: 150);
                break;
            case 36 when i < 100:
                WriteList(view, key, seed);
                break;
            default:
                // Some expire in the flush of the use, and the others have a month left.
                var expireAtMs = StartMs + (i % 3 == 1 ? 1000 : MonthMs) + i + round;
                view.SetString(key, Noise(seed, 60), i % 3 == 0 || view.Database == KeyspaceView.SystemDatabase ? 0 : expireAtMs);
                break;
        }
    }

    private static void WriteMap(WriteView view, byte[] key, int seed, int items, bool hasTimes, int valueBytes = 10)
    {
        var map = new Collection(view, key, Maps.Tag);
        for (var item = 0; item < items; item++)
        {
            _ = map.Put(Collection.Member, Bytes($"field{item:D3}"), Noise(seed + item, item == 11 ? 3000 : valueBytes));
        }

        if (hasTimes)
        {
            map.SetTimes(new ItemTimes(StartMs + MonthMs, StartMs + MonthMs, items, Timed: 1));
        }

        map.Save();
    }

    /// <summary>One of the fields has a time. The head holds all fields, and their times.</summary>
    private static void WriteHeadWithTimes(WriteView view, byte[] key, int seed)
    {
        view.Discard(key);
        var map = new Collection(view, key, Maps.Tag);
        for (var item = 0; item < 12; item++)
        {
            _ = map.Put(Collection.Member, Bytes($"field{item:D3}"), Noise(seed + item, 10));
        }

        var time = ItemTimes.WriteNumber(new byte[sizeof(long)], StartMs + MonthMs);
        map.SetTimes(new ItemTimes(StartMs + MonthMs, StartMs + MonthMs, map.Items, Timed: 1));
        map.Put(ItemTimes.ByMember, "field011"u8, time, isNew: true);
        map.Put(ItemTimes.ByTime, [.. time, .. "field011"u8], default, isNew: true);
        map.Put(ItemTimes.CountByTime, time, ItemTimes.WriteNumber(new byte[sizeof(long)], 1), isNew: true);
        map.Save();
        Assert.True(view.Layers.TryGetKey(view.Table, key, out var stored) && ValueHead.IsInline(stored));
    }

    /// <summary>It has a run at each end, and a tree with blocks, a long element and a removed one.</summary>
    private static void WriteList(WriteView view, byte[] key, int seed)
    {
        view.Discard(key);
        var list = new ListItems(view, key);
        for (var element = 0; element < 50; element++)
        {
            list.Gather(Noise(seed + element, 60), isFront: false);
        }

        list.EndGathering();
        list.Insert(20, Noise(seed, 300), isFront: true);
        _ = list.Pop(isFront: true);
        list.Push("first"u8, isFront: true);
        list.Push("last"u8, isFront: false);
        list.Save();
    }

    private static string WalkList(StoreReadView view, byte[] key)
    {
        var found = new StringBuilder();
        var list = new ListItems(view, key);
        using var elements = list.Scan(0, list.Count, descending: true);
        while (elements.MoveNext())
        {
            _ = found.Append(Show(elements.Value));
        }

        return Show(Bytes(found.ToString()));
    }

    private static string Show(ReadOnlySpan<byte> bytes) => $"{bytes.Length}:{XxHash3.HashToUInt64(bytes):x}";

    private static string Read(StoreReadView view, byte[] key)
    {
        if (!view.TryGetWithInfo(key, out var value, out var info))
        {
            return "absent";
        }

        return $"{info} {Show(value.Join())}";
    }

    private static string WalkItems(StoreReadView view, byte[] key, bool isDescending)
    {
        var found = new StringBuilder();
        using var items = new Collection(view, key, Maps.Tag).Scan(Collection.Member, new KeyRange { Descending = isDescending });
        while (items.MoveNext())
        {
            _ = found.Append(Show(items.Name)).Append(Show(items.Value));
        }

        return Show(Bytes(found.ToString()));
    }

    /// <summary>Asks for no value, as SCAN does.</summary>
    private static string WalkKeys(StoreReadView view, KeyRange range, int most)
    {
        var found = new StringBuilder();
        using var keys = view.Scan(range);
        for (var count = 0; count < most && keys.MoveNext(); count++)
        {
            _ = found.Append(Show(keys.Key));
        }

        return Show(Bytes(found.ToString()));
    }

    private static string WriteAndFlush(Store store) => Flush(store, StartMs + 2000, view =>
    {
        // These writes read nothing, so the flush is the first to meet their pages.
        foreach (var database in Databases)
        {
            view.Database = database;
            foreach (var i in Numbers(database).Where(static i => i % 80 is not (8 or 10 or 12 or 14 or 15)))
            {
                if (i is >= 200 and < 330 || i % 11 == 0)
                {
                    view.Discard(KeyOf(i));
                }
                else if (i % 3 == 2)
                {
                    Write(view, i, round: 9);
                }
            }
        }

        view.Database = 0;
        view.SetString(KeyOf(88), "no chunks"u8);
        view.SetString(KeyOf(92), "no map"u8);
        WriteMap(view, KeyOf(12), seed: 9, items: 30, hasTimes: false);
    });

    /// <summary>Asks at the times between those at which the keys expire.</summary>
    private void ReadLater(Store store)
    {
        for (var i = 0; i < Keys; i += 5)
        {
            var timeMs = StartMs + (i % 2 == 0 ? 1000 : MonthMs) + i;
            using var view = store.OpenView();
            view.HideExpired(timeMs);
            foreach (var database in Databases[..^1])
            {
                view.Database = database;
                _ = Ask($"database {database} count at {timeMs}", () => view.Counts.ToString());
            }
        }
    }

    public void ReadAll(Store store, string phase)
    {
        foreach (var database in Databases)
        {
            using var view = store.OpenView();
            view.Database = database;
            var name = $"{phase} database {database}";
            foreach (var i in Numbers(database))
            {
                _ = Ask($"{name} key {i}", () => Read(view, KeyOf(i)));
                if (i % 80 is 10 or 12 or 14 || i is 18 or 56)
                {
                    _ = Ask($"{name} items {i}", () => WalkItems(view, KeyOf(i), isDescending: false));
                    _ = Ask($"{name} items {i} backwards", () => WalkItems(view, KeyOf(i), isDescending: true));
                    _ = Ask($"{name} item of {i}", () => new Collection(view, KeyOf(i), Maps.Tag).TryGet(Collection.Member, "field011"u8, out var value) ? Show(value) : "absent");
                }

                if (i % 80 == 36)
                {
                    _ = Ask($"{name} items {i}", () => WalkList(view, KeyOf(i)));
                }

                if (i % 40 is > 0 and < 36)
                {
                    // The keys that share a link are 40 apart.
                    var end = KeyOf(i % 40 is 24 or 25 or 28 or 29 ? (i + 40) ^ 1 : i + 3);
                    _ = Ask($"{name} range {i}", () => WalkKeys(view, new KeyRange { Start = KeyOf(i), End = end, HasEnd = true, Descending = i % 3 == 0 }, most: 1));
                }
            }

            _ = Ask($"{name} count", () => database == KeyspaceView.SystemDatabase ? "" : view.Counts.ToString());
            _ = Ask($"{name} walk", () => WalkKeys(view, default, int.MaxValue));
            _ = Ask($"{name} walk backwards", () => WalkKeys(view, new KeyRange { Descending = true }, int.MaxValue));
        }

        _ = Ask($"{phase} snapshot", () => store.ComputeDigest().ToString());
    }
}
