using System.Buffers.Binary;
using System.Diagnostics;
using KvNode.Storage.Lmdb;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;
using static KvNode.Storage.Tests.SampleStore;

namespace KvNode.Storage.Tests;

/// <summary>One bit of a stopped store is wrong. Each answer is then the true one, or the store reports the damage, and so does its offline check.</summary>
/// <remarks>The store runs in the test's process, so a SIGSEGV ends the run. The directory that it leaves behind is named after the bit.
/// The start of a small store would find most damaged pages. So the tests ask for the check that a large one gets, which reads no leaves.</remarks>
public sealed class FlippedBitTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();
    private readonly byte[] _sound;
    private readonly List<FilePlace> _places;

    public FlippedBitTests()
    {
        new SampleStore(_directory.Path, PageScope.Leaves).Fill();
        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
        _sound = File.ReadAllBytes(Store.DataFileIn(_directory.Path));
        _places = new FilePlaces(Store.DataFileIn(_directory.Path)).All;
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void NoBitOfAnyKindOfPlaceGivesAWrongAnswer() => Seeds.Run(nameof(NoBitOfAnyKindOfPlaceGivesAWrongAnswer), random =>
    {
        var truth = new SampleStore(_directory.Path, PageScope.Leaves);
        truth.Use();
        Assert.Equal("ended", truth.Answers["second life"]);
        Assert.DoesNotContain(truth.Answers, static answer => answer.Value == Reported || answer.Value.Contains("Exception", StringComparison.Ordinal));
        var kinds = _places.GroupBy(static place => place.Kind, static (_, places) => places.ToArray()).ToList();
        Assert.Superset(
            new HashSet<string> { "d branch key", "c branch child", "c key of own pages", "d link", "x value", "x link", "e leaf key", "e value", "r value", "sys leaf key", "free page number" },
            _places.Select(static place => place.Kind).ToHashSet());

        var failures = new List<string>();
        var flips = 0;
        var watch = Stopwatch.StartNew();
        do
        {
            foreach (var place in kinds.Select(places => places[random.Next(places.Length)]))
            {
                var (at, bit) = (place.At + random.Next(place.Bytes), random.Next(8));
                flips++;
                if (FindWrong(truth, at, bit, random.Next(2) == 0 ? PageScope.Roots : PageScope.Branches) is { } wrong)
                {
                    failures.Add($"{place.Kind} of {KeyText.Show(place.Key.AsSpan(0, Math.Min(place.Key.Length, 24)))}, byte {at - place.At}, bit {bit}: {wrong}");
                }
            }
        }
        while (watch.Elapsed < Soak.Time(TimeSpan.Zero));

        Console.WriteLine($"{flips} bits in {kinds.Count} kinds of places");
        Assert.True(failures.Count == 0, string.Join('\n', failures));
    });

    [Fact]
    public void AWrongTimeInTheIndexOfExpiryDeletesNoKey()
    {
        // The first of the keys with a month left gets a time that is due, and that is still in order.
        var entry = _places.First(static place => place.Kind == "e leaf key" && ExpiryKey.ExpireAt(place.Key) > StartMs + MonthMs);
        var late = new byte[entry.Bytes];
        _ = ExpiryKey.Write(late, StartMs + 1900, ExpiryKey.Table(entry.Key), ExpiryKey.UserKey(entry.Key));
        var data = _sound.ToArray();
        late.CopyTo(data, entry.At);
        File.WriteAllBytes(Store.DataFileIn(_directory.Path), data);
        var sample = new SampleStore(_directory.Path, PageScope.Branches);
        using (var store = sample.Open())
        {
            _ = Flush(store, StartMs + 2000, static view => view.SetString("new"u8, "1"u8));
            Assert.Equal("True", Read(store, view => $"{view.Exists(ExpiryKey.UserKey(entry.Key))}"));
        }

        // The key has its true record in the index again.
        Assert.Contains("index of expiry", Assert.Single(sample.Damage).Message, StringComparison.Ordinal);
        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ALateTimeInTheIndexOfExpiryShowsNoExpiredKeyAndIsRebuilt(bool hasChecksum)
    {
        var (data, entry) = ExpireFirstButLate(hasChecksum);
        ExpectReport(data, static store => Read(store, static view => CountAt(view, StartMs + 20)));

        using var store = new SampleStore(_directory.Path, PageScope.Branches).Open();
        Assert.Equal("False", Read(store, view =>
        {
            view.HideExpired(StartMs + 20);
            return $"{view.Exists(ExpiryKey.UserKey(entry))}";
        }));
        _ = Flush(store, StartMs, static view => view.SetString("new"u8, "1"u8));
        Assert.NotEqual(Read(store, static view => CountAt(view, StartMs)), Read(store, static view => CountAt(view, StartMs + 20)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AFlushHidesNoLateTimeInTheIndexOfExpiry(bool hasChecksum)
    {
        File.WriteAllBytes(Store.DataFileIn(_directory.Path), ExpireFirstButLate(hasChecksum).Data);
        using (var store = new SampleStore(_directory.Path, PageScope.Branches).Open())
        {
            _ = Flush(store, StartMs, static view => view.SetString("between"u8, "1"u8, StartMs + 30));
        }

        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    [Fact]
    public void TheScrubFindsAWrongRecordInTheIndexOfExpiry()
    {
        var entry = _places.Last(static place => place.Kind == "e value" && ExpiryKey.ExpireAt(place.Key) < StartMs + MonthMs + 300);
        ExpectReport(Flip(entry.At - PageFile.RoomOfKey(entry.Key.Length) + entry.Key.Length - 1, 0), static store => Read(store, static view => $"{new RangeHasher().Hash(view, default).Records}"));
    }

    [Fact]
    public void AKeyThatAWrongBitHasPutBehindANewOneIsNotPassed()
    {
        // "key036" has become "key037", and the walk ends at the buffer's key between the two.
        var key = Find("d leaf key", "key036");
        ExpectReport(Flip(key.At + key.Bytes - 1, 0), static store =>
        {
            store.BeginBatch().SetString("key036+"u8, "1"u8);
            store.Publish(store.AppliedIndex + 1, 1, StartMs, "engine"u8);
            return Read(store, static view =>
            {
                using var keys = view.Scan(new KeyRange { Start = "key034"u8 });
                return $"{keys.MoveNext() && keys.MoveNext() && keys.Key.SequenceEqual("key036"u8)}";
            });
        });
    }

    [Theory]
    [InlineData(600)]
    [InlineData(1200)]
    public void AWrongBitInAnInnerLinkIsNoMiss(int at)
    {
        var key = Bytes("tail".PadRight(at, 't') + "#".PadRight(1000, 'u'));
        var (data, places) = FlushMore(view => view.SetString(key, "1"u8));
        var link = places.Single(static place => place.Kind == "x leaf key" && Layout.IsLink(place.Key) && place.Key.AsSpan().IndexOf("t#u"u8) >= 0);
        data[link.At + link.Key.AsSpan().IndexOf("t#u"u8) + 1] ^= 4;
        File.WriteAllBytes(Store.DataFileIn(_directory.Path), data);
        ExpectReport(data, store => Read(store, view => $"{view.Exists(key)}"));
        ExpectReport(data, store => Read(store, view => ListKeys(view, new KeyRange { Start = "tai"u8, End = [.. key[..at], (byte)'$'], HasEnd = true })));
    }

    [Theory]
    [InlineData(100, 50)]
    [InlineData(600, 300)]
    [InlineData(2000, 1200)]
    public void TheFlushAfterAReadRestoresANameWithAWrongBit(int keyBytes, int at)
    {
        var key = Bytes(("tail".PadRight(at, 't') + "#mark").PadRight(keyBytes, 'u'));
        var (data, places) = FlushMore(view => view.SetString(key, "1"u8));
        var name = places.Single(static place => place.Kind is "d leaf key" or "x leaf key" && place.Key.AsSpan().IndexOf("#mark"u8) >= 0);
        data[name.At + name.Key.AsSpan().IndexOf("#mark"u8)] ^= 4;
        File.WriteAllBytes(Store.DataFileIn(_directory.Path), data);
        var sample = new SampleStore(_directory.Path, PageScope.Branches);
        using (var store = sample.Open())
        {
            Assert.Equal(Reported, sample.Ask("lookup", () => Read(store, view => $"{view.Exists(key)}")));
            _ = Flush(store, StartMs, static view => view.SetString("a"u8, "1"u8));
            Assert.Equal("True", Read(store, view => $"{view.Exists(key)}"));
        }

        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    [Fact]
    public void AKeyWithAWrongNameIsNotCountedTwiceAfterAWrite()
    {
        var key = Find("d leaf key", "key036");
        ExpectReport(Flip(key.At + key.Bytes - 1, 0), static store =>
        {
            store.BeginBatch().SetString("key036"u8, "1"u8);
            store.Publish(store.AppliedIndex + 1, 1, StartMs, "engine"u8);
            return Read(store, static view => $"{view.Count}");
        });
    }

    /// <summary>Each start checks a tree's first leaf, and both databases have their key in a later one.</summary>
    [Theory]
    [InlineData(10, 3000, "pointer to own pages")]
    [InlineData(600, 10, "link")]
    public void ANumberThatLeadsToTheSameKeyOfAnotherDatabaseGivesNoWrongValue(int keyBytes, int valueBytes, string kind)
    {
        var key = Bytes("twin".PadRight(keyBytes, 't'));
        var (data, places) = FlushMore(view =>
        {
            for (var database = 0; database < 2; database++)
            {
                view.Database = database;
                view.SetString(key, Noise(database, valueBytes));
            }
        });
        data.AsSpan(PlaceIn("d1"), sizeof(ulong)).CopyTo(data.AsSpan(PlaceIn("d")));
        ExpectReport(data, store => Read(store, view => $"{view.Exists(key)}"));
        ExpectReport(data, store => Flush(store, StartMs, view => view.SetString(key, "1"u8)));

        int PlaceIn(string tree) => places.Single(place => place.Kind == $"{tree} {kind}" && place.Key.AsSpan().StartsWith("twin"u8)).At;
    }

    /// <summary>Long names give the trees a third level, so that the start does not read the branch.</summary>
    [Fact]
    public void ABranchThatLeadsToALeafOfAnotherDatabaseGivesNoWrongValue()
    {
        var keys = Enumerable.Range(100, 200).Select(static i => Bytes($"tail{i}".PadRight(400, 't'))).ToList();
        var (data, places) = FlushMore(view =>
        {
            for (var database = 0; database < 2; database++)
            {
                view.Database = database;
                keys.ForEach(key => view.SetString(key, Noise(view.Database, 8)));
            }
        });
        var child = places.Single(place => place.Kind == "d branch child" && PageFile.ChildOf(data, place.At) == (ulong)LeafOfLast("d"));
        BinaryPrimitives.WriteInt32LittleEndian(data.AsSpan(child.At), LeafOfLast("d1"));
        ExpectReport(data, store => Read(store, view => $"{view.Exists(keys[^1])}"), PageScope.Roots);

        int LeafOfLast(string tree) => places.Single(place => place.Kind == $"{tree} leaf key" && place.Key.SequenceEqual(keys[^1])).At / StoreLimits.NewPageBytes;
    }

    [Fact]
    public void AFlushHidesNoKeyWithSeveralWrongBitsInItsName()
    {
        var (data, places) = FlushMore(static view =>
        {
            view.SetString("name-aa"u8, "1"u8);
            view.SetString("name-bb"u8, "1"u8, StartMs + MonthMs);
            view.SetString("name-zz"u8, "1"u8);
        });
        "name-xy"u8.CopyTo(data.AsSpan(places.Single(static place => place.Kind == "d leaf key" && place.Key.AsSpan().SequenceEqual("name-bb"u8)).At));
        File.WriteAllBytes(Store.DataFileIn(_directory.Path), data);
        var sample = new SampleStore(_directory.Path, PageScope.Branches);
        using (var first = sample.Open())
        {
            _ = Flush(first, StartMs, static view => view.SetString("name-mm"u8, "1"u8));
        }

        using var store = sample.Open();
        Assert.Equal(Reported, sample.Ask("lookup", () => Read(store, static view => $"{view.Exists("name-bb"u8)}")));
        Assert.Equal(Reported, sample.Ask("walk", () => Read(store, static view =>
        {
            using var keys = view.Scan(new KeyRange { Start = "name-aa"u8 });
            return $"{keys.MoveNext() && keys.MoveNext()}";
        })));
        Assert.Equal("True", Read(store, static view => $"{view.Exists("name-mm"u8)}"));

        // The user gives the record up.
        _ = Flush(store, StartMs, static view => view.Discard("name-xy"u8));
        Assert.Equal("False", Read(store, static view => $"{view.Exists("name-bb"u8)}"));
        _ = Flush(store, StartMs, static view => view.SetString("new"u8, "1"u8));
        Assert.Equal("False", Read(store, static view => $"{view.Layers.Disk.TryGetSealed(Layout.DoubtsKey, out _)}"));
        store.Dispose();
        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    [Fact]
    public void AWrongNameOfAChunkGivesNoZeros()
    {
        // The last chunk of the first string in chunks moves behind the string's end.
        var chunk = _places.First(static place => place.Kind == "c key of own pages" && place.Key is [.., (byte)'b', 0, 0, 0, 5]);
        ExpectReport(Flip(chunk.At + chunk.Bytes - 1, 3), static store => Read(store, static view => view.TryGet("key008"u8, out var value) ? $"{value.Length}" : "absent"));
    }

    [Fact]
    public void AWrongNameOfAValueOf3KBIsNoMiss()
    {
        var key = Find("d key of own pages", "key002");
        ExpectReport(Flip(key.At + key.Bytes - 1, 0), static store => Read(store, static view => $"{view.Exists("key002"u8)}"));
    }

    [Fact]
    public void AWalkOfNamesShowsNoWrongNameOfAValueOf6KB()
    {
        var key = Find("d key of own pages", "key042");
        ExpectReport(Flip(key.At + key.Bytes - 1, 0), static store => Read(store, static view => ListKeys(view, default)));
    }

    [Fact]
    public void NeitherARangeNorAFlushPassesAWrongNameOfAValueOf1MiB()
    {
        var (data, places) = FlushMore(static view => view.SetString("large2"u8, Noise(seed: 1, StoreLimits.LongValueBytes)));
        var key = places.Single(static place => place.Kind == "d key of own pages" && place.Key is [(byte)'l', ..]);
        data[key.At + key.Bytes - 1] ^= 4;
        ExpectReport(data, static store => Read(store, static view => ListKeys(view, new KeyRange { Start = "large"u8, End = "large3"u8, HasEnd = true })));

        // The name has become "large6", and a flush inserts a key between the two.
        using var flushed = new SampleStore(_directory.Path, PageScope.Branches).Open();
        _ = Flush(flushed, StartMs, static view => view.SetString("large4+"u8, "1"u8));
        Assert.Equal("True", Read(flushed, static view => $"{view.Exists("large2"u8)}"));
    }

    [Fact]
    public void AFlushHidesNoKeyWhoseValueOf3KBIsCold()
    {
        var (data, places) = FlushMore(static view => view.SetString("large2"u8, Noise(seed: 1, 3000)));
        var key = places.Single(static place => place.Kind == "d key of own pages" && place.Key is [(byte)'l', ..]);
        data[key.At + key.Bytes - 1] ^= 4;
        File.WriteAllBytes(Store.DataFileIn(_directory.Path), data);

        // The name has become "large6".
        using var store = new SampleStore(_directory.Path, PageScope.Branches).Open();
        _ = new ColdDisk(store);
        _ = Flush(store, StartMs, static view => view.SetString("large4+"u8, "1"u8));
        Assert.Equal("True", Read(store, static view => $"{view.Exists("large2"u8)}"));
    }

    [Fact]
    public void ARecordOf6KBThatHasLeftItsBucketIsNotAbsent()
    {
        // Three new buckets. Of the first two, one has an even id, and its last record gets the id of the next one.
        var (data, places) = FlushMore(static view =>
        {
            for (var bucket = 0; bucket < 3; bucket++)
            {
                view.SetString(NameOf(bucket, 'a'), "1"u8);
                view.SetString(NameOf(bucket, 'b'), Noise(bucket, 6000));
            }
        });
        var record = places.First(static place => place.Kind == "x leaf end of id" && Layout.ReadId(place.Key) % 2 == 0 && place.Key is [.., (byte)'#', _, (byte)'b']);
        data[record.At] ^= 1;
        ExpectReport(data, store => Read(store, view => $"{view.Exists(NameOf(record.Key[^2] - '0', 'b'))}"));

        static byte[] NameOf(int bucket, char end) => Bytes($"tail{bucket}".PadRight(Layout.LinkBytes, 't') + $"#{bucket}{end}");
    }

    [Fact]
    public void AFlushFollowsNoWrongLinkIntoABucketThatItHasEmptied()
    {
        byte[] first = Bytes("key022".PadRight(600, 'l')), second = Bytes("key182".PadRight(600, 'l'));
        ExpectReport(Relink(second, first), store => Flush(store, StartMs, view =>
        {
            view.Discard(first);
            view.SetString(second, "1"u8);
        }));
    }

    [Fact]
    public void AWalkFollowsNoWrongLinkToAValueOf6KBThatWasVerifiedUnderItsOwnName()
    {
        byte[] owner = Bytes("key062".PadRight(600, 'l')), other = Bytes("key022".PadRight(600, 'l'));
        ExpectReport(Relink(other, owner), static store => Read(store, static view => ListKeys(view, new KeyRange { Start = "key060"u8, End = "key070"u8, HasEnd = true })
            + ListKeys(view, new KeyRange { End = "key030"u8, HasEnd = true })));
    }

    /// <summary>The old copy has the same length and the right checksum. Each start checks a tree's first leaf, so the key is in a later one.</summary>
    [Fact]
    public void APointerToAnOldCopyOfAValueGivesNoOldValue()
    {
        var old = Find("d pointer to own pages", "key242");
        var (data, places) = FlushMore(static view => view.SetString("key242"u8, Noise(seed: 1, 3000)));
        _sound.AsSpan(old.At, sizeof(ulong)).CopyTo(data.AsSpan(places.Single(place => place.Kind == old.Kind && place.Key.SequenceEqual(old.Key)).At));
        ExpectReport(data, static store => Read(store, static view => $"{view.Exists("key242"u8)}"));
    }

    /// <summary>Long names give the tree a third level, so that the start does not read the branch.</summary>
    [Fact]
    public void ABranchThatLeadsToAnOldCopyOfALeafGivesNoOldValue()
    {
        var keys = Enumerable.Range(100, 200).Select(static i => Bytes($"tail{i}".PadRight(400, 't'))).ToList();
        var oldLeaf = LeafOfLast(FlushMore(view => keys.ForEach(key => view.SetString(key, "old"u8))).Places);
        var (data, places) = FlushMore(view => view.SetString(keys[^1], "new"u8));
        var newLeaf = (ulong)LeafOfLast(places);
        var child = places.Single(place => place.Kind == "d branch child" && PageFile.ChildOf(data, place.At) == newLeaf);
        BinaryPrimitives.WriteInt32LittleEndian(data.AsSpan(child.At), oldLeaf);
        ExpectReport(data, store => Read(store, view => $"{view.Exists(keys[^1])}"), PageScope.Roots);

        int LeafOfLast(List<FilePlace> all) => all.Single(place => place.Kind == "d leaf key" && place.Key.SequenceEqual(keys[^1])).At / StoreLimits.NewPageBytes;
    }

    [Fact]
    public void AKeyThatHasBecomeTheEndOfARangeIsNotPassed()
    {
        var key = Find("d leaf key", "key032");
        ExpectReport(Flip(key.At + key.Bytes - 1, 0), static store => Read(store, static view =>
        {
            using var keys = view.Scan(new KeyRange { End = "key033"u8, HasEnd = true, Descending = true });
            return $"{keys.MoveNext()}";
        }));
    }

    [Fact]
    public void AFlushInsertsNothingByAWrongBranch()
    {
        // The separator becomes greater than the first keys of its leaf, and stays less than the next separator.
        var separator = _places.First(static place => place.Kind == "d branch key" && place.Key is [.., var tens, _] && tens % 2 == 0 && place.Bytes == 6);
        ExpectReport(Flip(separator.At + 4, 0), store => Flush(store, StartMs, view => view.SetString([.. separator.Key, (byte)'+'], "1"u8)));
    }

    /// <summary>LMDB's cursor moves to the next leaf after the deletion of a leaf's last record. The branch leads to a value's page there.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ADeletionLeavesNoCursorOnAPageThatIsNoLeaf(bool isCold)
    {
        var data = _sound.ToArray();
        var child = _places.Last(static place => place.Kind == "d branch child" && place.Key.Length == 6);
        var last = _places.Last(place => place.Kind == "d leaf key" && place.Key.AsSpan().SequenceCompareTo(child.Key) < 0);
        data.AsSpan(Find("d pointer to own pages", "key002").At, sizeof(int)).CopyTo(data.AsSpan(child.At));
        ExpectReport(data, store =>
        {
            _ = Read(store, static view => $"{view.Exists("key002"u8)}");
            _ = isCold ? new ColdDisk(store) : null;
            return Flush(store, StartMs, view => view.Discard(last.Key));
        });
    }

    [Theory]
    [InlineData(0)]
    [InlineData(7)]
    public void AFlushChangesNoLeafWithAWrongOffset(int bit) =>
        ExpectReport(Flip(Find("d leaf offset", "key100").At + 1, bit), static store => Flush(store, StartMs, static view => view.SetString("key102"u8, "1"u8)));

    [Theory]
    [InlineData(nameof(PageScope.Roots))]
    [InlineData(nameof(PageScope.Branches))]
    public void APageInUseIsNeverTakenAsFree(string scope)
    {
        var data = _sound.ToArray();
        var leaf = _places.Last(static place => place.Kind == "d leaf number");
        data.AsSpan(leaf.At, sizeof(ulong)).CopyTo(data.AsSpan(_places.Last(static place => place.Kind == "free page number").At));
        ExpectReport(data, static store => Flush(store, StartMs, static view => view.SetString("new"u8, "1"u8)), Enum.Parse<PageScope>(scope));
    }

    [Fact]
    public void ARecordThatHasLeftItsBucketIsNotAbsent()
    {
        // The record at one end of the bucket that long keys share gets the id of the bucket beside it.
        var records = _places.Where(static place => place.Kind == "x leaf end of id" && place.Key is [.., (byte)'s', _, _, _]);
        var shared = records.GroupBy(static place => Layout.ReadId(place.Key)).MaxBy(static bucket => bucket.Count())!;
        var record = shared.Key % 2 == 0 ? shared.Last() : shared.First();
        byte[] key = [.. Bytes("shared".PadRight(Layout.LinkBytes, 's')), .. record.Key[Layout.BucketIdBytes..]];
        ExpectReport(Flip(record.At, 0), store => Read(store, view => $"{view.Exists(key)}"));
    }

    [Theory]
    [InlineData("engine")]
    [InlineData("empty1")]
    public void ARenamedSystemRecordIsNotAbsent(string name)
    {
        var key = Find("sys leaf key", name);
        ExpectReport(Flip(key.At + key.Bytes - 1, 1), static _ => "opened");
    }

    [Fact]
    public void AWrongIdOfADeadCollectionDeletesNoLiveItems()
    {
        using (var disk = DiskKeyspace.Open(Store.FolderIn(_directory.Path), new DiskOptions()))
        {
            using var writer = disk.BeginWrite();
            writer.PutSealed([.. Layout.RemovedPrefix, 0, 0, 0, 0, 0, 0, 0x40, 2], default);
            writer.Commit();
        }

        var data = File.ReadAllBytes(Store.DataFileIn(_directory.Path));
        var key = new FilePlaces(Store.DataFileIn(_directory.Path)).All.Single(static place => place.Kind == "sys leaf key" && place.Key.AsSpan().StartsWith(Layout.RemovedPrefix));
        data[key.At + key.Bytes - 2] ^= 0x40;
        ExpectReport(data, static _ => "opened");
    }

    private static string Read(Store store, Func<StoreReadView, string> read)
    {
        using var view = store.OpenView();
        return read(view);
    }

    private static string CountAt(StoreReadView view, long timeMs)
    {
        view.HideExpired(timeMs);
        return $"{view.Count}";
    }

    private static string ListKeys(StoreReadView view, KeyRange range)
    {
        var names = new List<string>();
        using var keys = view.Scan(range);
        while (keys.MoveNext())
        {
            names.Add(KeyText.Show(keys.Key));
        }

        return string.Join(' ', names);
    }

    /// <summary>The file after one more flush. The pages that it has replaced are free, and still have their content.</summary>
    private (byte[] Data, List<FilePlace> Places) FlushMore(Action<WriteView> write)
    {
        using (var store = new SampleStore(_directory.Path, PageScope.Leaves).Open())
        {
            _ = Flush(store, StartMs, write);
        }

        return (File.ReadAllBytes(Store.DataFileIn(_directory.Path)), new FilePlaces(Store.DataFileIn(_directory.Path)).All);
    }

    /// <summary>A key expires after 10 ms, before all others. Its record in the index says 74 ms.</summary>
    private (byte[] Data, byte[] Entry) ExpireFirstButLate(bool hasChecksum)
    {
        var (data, places) = FlushMore(view =>
        {
            view.Forms = view.Forms with { ExpiryChecksums = hasChecksum };
            view.SetString("soon"u8, "1"u8, StartMs + 10);
        });
        var entry = places.First(static place => place.Kind == "e leaf key");
        Assert.Equal(hasChecksum, places.Exists(place => place.Kind == "e value" && place.Key.SequenceEqual(entry.Key)));
        data[entry.At + 5] ^= 64;
        return (data, entry.Key);
    }

    private FilePlace Find(string kind, string key) => _places.Single(place => place.Kind == kind && place.Key.AsSpan().SequenceEqual(Bytes(key)));

    /// <summary>The link of one long key leads to the bucket of another one.</summary>
    private byte[] Relink(byte[] key, byte[] owner)
    {
        var data = _sound.ToArray();
        data.AsSpan(LinkOf(owner).At, Layout.BucketIdBytes).CopyTo(data.AsSpan(LinkOf(key).At));
        return data;

        FilePlace LinkOf(byte[] name) => _places.Single(place => place.Kind == "d link" && name.AsSpan().StartsWith(place.Key));
    }

    private byte[] Flip(int at, int bit)
    {
        var data = _sound.ToArray();
        data[at] ^= (byte)(1 << bit);
        return data;
    }

    private void ExpectReport(byte[] data, Func<Store, string> use, PageScope scope = PageScope.Branches)
    {
        File.WriteAllBytes(Store.DataFileIn(_directory.Path), data);
        Assert.NotEmpty(Store.Verify(_directory.Path, Layouts).Findings);
        var sample = new SampleStore(_directory.Path, scope);
        Assert.Equal(Reported, sample.Ask("use", () =>
        {
            using var store = sample.Open();
            return use(store);
        }));
    }

    /// <returns>The first wrong answer; null: there is none.</returns>
    private string? FindWrong(SampleStore truth, int at, int bit, PageScope scope)
    {
        var directory = Path.Combine(_directory.Path, $"byte-{at}-bit-{bit}");
        _ = Directory.CreateDirectory(Store.FolderIn(directory));
        File.WriteAllBytes(Store.DataFileIn(directory), Flip(at, bit));
        var sample = new SampleStore(directory, scope);
        var offline = sample.Ask("offline check", () => Store.Verify(directory, Layouts) is { Findings.Count: 0, AppliedIndex: FilledIndex } ? "sound" : Reported);
        sample.Answers.Clear();
        sample.Use();
        Directory.Delete(directory, recursive: true);
        foreach (var (question, answer) in sample.Answers)
        {
            if (answer != Reported && answer != truth.Answers[question])
            {
                return $"{question} is {answer}, and not {truth.Answers[question]}";
            }
        }

        return offline == Reported || (offline == "sound" && !sample.Answers.ContainsValue(Reported)) ? null : $"the offline check says {offline}";
    }
}
