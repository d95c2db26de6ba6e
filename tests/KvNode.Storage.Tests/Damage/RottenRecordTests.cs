using System.Diagnostics;
using System.Numerics;
using KvNode.Testing;
using Xunit;
using static KvNode.Storage.Tests.SampleStore;

namespace KvNode.Storage.Tests;

/// <summary>A record of a stopped store does not match its checksum. A flush goes on beside it, and a write over it heals the store.</summary>
public sealed class RottenRecordTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();
    private readonly byte[] _sound;
    private readonly List<FilePlace> _places;

    public RottenRecordTests()
    {
        new SampleStore(_directory.Path, PageScope.Leaves).Fill();
        _sound = File.ReadAllBytes(DataFile);
        _places = new FilePlaces(DataFile).All;
    }

    public enum Cure
    {
        Set,
        Delete,
        Clear,
    }

    private string DataFile => Store.DataFileIn(_directory.Path);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AWriteOverAnyRottenValueLeavesTheStoreThatASoundOneWouldBe() => Seeds.Run(nameof(AWriteOverAnyRottenValueLeavesTheStoreThatASoundOneWouldBe), random =>
    {
        var kinds = _places.Where(IsValueOfKey).GroupBy(static place => place.Kind, static (_, places) => places.ToArray()).ToList();
        var watch = Stopwatch.StartNew();
        do
        {
            foreach (var place in kinds.Select(places => places[random.Next(places.Length)]))
            {
                // Behind a link, only one wrong bit can be told from a wrong link.
                var data = _sound.ToArray();
                var bits = place.Kind.StartsWith('x') || random.Next(2) == 0 ? 1 : 1 + random.Next(255);
                data[place.At + random.Next(place.Bytes)] ^= (byte)(bits == 1 ? 1 << random.Next(8) : bits);
                ExpectHealing(data, (Cure)random.Next(3), $"{place.Kind} of {KeyText.Show(place.Key)}, {bits}");
            }
        }
        while (watch.Elapsed < Soak.Time(TimeSpan.Zero));
    });

    /// <summary>A string that expires, a string in chunks, a collection with items, and one whose items expire.</summary>
    [Theory]
    [InlineData("key020", Cure.Set)]
    [InlineData("key008", Cure.Delete)]
    [InlineData("key012", Cure.Set)]
    [InlineData("key014", Cure.Delete)]
    [InlineData("key014", Cure.Clear)]
    public void AHeadOfWhichNothingIsLeftIsHealed(string key, Cure cure) => ExpectHealing(Scramble(_sound, Find("d value", key)), cure, key);

    [Fact]
    public void TheEmptyKeyIsHealed() => ExpectHealing(Scramble(_sound, Find("sys value", "empty")), Cure.Set, "the empty key");

    [Fact]
    public void AWrongIdInAHeadDeletesNoItemsOfAnotherKey()
    {
        var head = Find("d value", "key012");
        for (var bit = 0; bit < 3; bit++)
        {
            ExpectHealing(Flip(head.At + 16, bit), Cure.Delete, $"bit {bit}");
        }
    }

    [Fact]
    public void TheItemsOfTwoUnreadableHeadsGoWithTheSecondOne()
    {
        var sample = Load(Scramble(Scramble(_sound, Find("d value", "key014")), Find("d value", "key094")));
        using (var store = sample.Open())
        {
            _ = Flush(store, StartMs, static view => view.Discard("key014"u8));
            AwaitSizes(store);
            _ = Flush(store, StartMs, static view => view.Discard("key094"u8));
            AwaitSizes(store);
        }

        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ARottenKeyExpires(bool isOneBit)
    {
        var value = Find("d value", "key016");
        var sample = Load(isOneBit ? Flip(value.At + 10, 3) : Scramble(_sound, value));
        using (var store = sample.Open())
        {
            _ = Flush(store, StartMs + 2000, static view => view.SetString("new"u8, "1"u8));
            AwaitSizes(store);
        }

        _ = Assert.Single(sample.Damage);
        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    [Theory]
    [InlineData("d value", "key032", false)]
    [InlineData("d value", "key032", true)]
    [InlineData("d head on own pages", "key002", true)]
    public void FlushesBesideARottenValueGoOnAndReportItOnce(string kind, string key, bool isScrambled)
    {
        var value = Find(kind, key);
        var sample = Load(isScrambled ? Scramble(_sound, value) : Flip(value.At + 20, 0));
        using var store = sample.Open();
        foreach (var neighbor in (string[])[$"{key}z", $"{key}a", $"{key[..^1]}1z"])
        {
            _ = Flush(store, StartMs, view => view.SetString(Bytes(neighbor), "1"u8));
            Assert.Equal("True", Exists(sample, store, neighbor));
        }

        Assert.Contains($"key \"{key}\" does not match", Assert.Single(sample.Damage).Message, StringComparison.Ordinal);
        Assert.Equal(Reported, Exists(sample, store, key));
    }

    /// <summary>"key032" has become "key033". The flush writes under either name, or between the two.</summary>
    [Theory]
    [InlineData("key033", false)]
    [InlineData("key033", true)]
    [InlineData("key032+", false)]
    [InlineData("key032", false)]
    [InlineData("key032", true)]
    public void ARecordWithAWrongNameGetsItsTrueOneBeforeAFlushCanHideIt(string written, bool deletes)
    {
        var name = Find("d leaf key", "key032");
        var sample = Load(Flip(name.At + name.Bytes - 1, 0));
        using (var store = sample.Open())
        {
            _ = Flush(store, StartMs, view => Write(view, Bytes(written), deletes ? Cure.Delete : Cure.Set));
            Assert.Equal($"{written != "key032" || !deletes}", Exists(sample, store, "key032"));
            Assert.Equal($"{written == "key033" && !deletes}", Exists(sample, store, "key033"));
        }

        _ = Assert.Single(sample.Damage);
        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    /// <summary>LMDB's padding hides the lowest bit of a name's length from the check of the page.</summary>
    [Fact]
    public void ANameOfAnotherLengthIsNotTakenForARottenValue()
    {
        var node = Find("d leaf node", "key032");
        var sample = Load(Flip(node.At + node.Bytes - 2, 0));
        Assert.Equal(Reported, sample.Ask("flush", () =>
        {
            using var store = sample.Open();
            return Flush(store, StartMs, static view => view.SetString("key032\0"u8, "1"u8));
        }));
    }

    [Fact]
    public void AFlushFreesNoPagesOfAnotherValue()
    {
        var data = _sound.ToArray();
        data.AsSpan(Find("d pointer to own pages", "key004").At, sizeof(ulong)).CopyTo(data.AsSpan(Find("d pointer to own pages", "key002").At));
        var sample = Load(data);
        Assert.Equal(Reported, sample.Ask("flush", () =>
        {
            using var store = sample.Open();
            return Flush(store, StartMs, static view => view.Discard("key002"u8));
        }));
    }

    [Theory]
    [InlineData(40)]
    [InlineData((2 << 20) + 21)]
    public void TheWrongBitIsFound(int valueBytes)
    {
        var bytes = new byte[10 + valueBytes + RecordChecksum.Bytes];
        new Random(1).NextBytes(bytes);
        RecordChecksum.Write(bytes.AsSpan(^RecordChecksum.Bytes), bytes.AsSpan(0, 10), bytes.AsSpan(10, valueBytes));
        var bits = valueBytes < 100 ? Enumerable.Range(0, 8 * bytes.Length) : [0, 79, 80, (8 * bytes.Length) - 1];
        Assert.All(bits, bit => Assert.Equal(bit, Find(WrongBit.Flip(bytes, bit))));
        Assert.Null(Find(WrongBit.Flip(WrongBit.Flip(bytes, 3), 100)));

        static long? Find(byte[] both) => WrongBit.Find(both.AsSpan(0, 10), both.AsSpan(10));
    }

    /// <summary>The records of the <see cref="TimedIndex"/> belong to no key. The start misses a system record beside the last one, and so fails if that is rotten.</summary>
    private static bool IsValueOfKey(FilePlace place) =>
        place.Kind.Split(' ', 2) is [not ("e" or "sys" or "free" or "main") and var tree, "value" or "head on own pages" or "value on own pages"]
        && (tree != "c" || Layout.ReadId(place.Key) != TimedIndex.Id || FurtherKeys.IsOne(place.Key))
        && (tree != "r" || !place.Key.AsSpan().SequenceEqual("key012"u8));

    private static byte[] Scramble(byte[] data, FilePlace place)
    {
        data = [.. data];
        new Random(place.At).NextBytes(data.AsSpan(place.At, place.Bytes));
        return data;
    }

    private static void Write(WriteView view, byte[] key, Cure cure)
    {
        if (cure == Cure.Set)
        {
            view.SetString(key, "healed"u8);
        }
        else if (cure == Cure.Delete || view.Database == KeyspaceView.SystemDatabase)
        {
            view.Discard(key);
        }
        else
        {
            // As for a large database, whose old table the flush empties.
            var first = Tables.IsFurther(view.Table) ? Tables.FirstFurther : 0;
            view.GiveTable(view.Database, first + (int)BigInteger.TrailingZeroCount((view.TablesTaken >> first) + 1));
        }
    }

    private static string Exists(SampleStore sample, Store store, string key) => sample.Ask(key, () =>
    {
        using var view = store.OpenView();
        return $"{view.Exists(Bytes(key))}";
    });

    private static void AwaitSizes(Store store) => Assert.True(SpinWait.SpinUntil(() => store.Size.IsExact, TimeSpan.FromMinutes(1)));

    private FilePlace Find(string kind, string key) => _places.Single(place => place.Kind == kind && place.Key.AsSpan().SequenceEqual(Bytes(key)));

    private byte[] Flip(int at, int bit) => WrongBit.Flip(_sound, (8L * at) + bit);

    private SampleStore Load(byte[] data)
    {
        File.WriteAllBytes(DataFile, data);
        return new SampleStore(_directory.Path, PageScope.Branches);
    }

    /// <summary>Writes over the keys that cannot be read, and does the same to the sound store.</summary>
    private void ExpectHealing(byte[] data, Cure cure, string damage)
    {
        List<(int Database, byte[] Key)> keys;
        var sample = Load(data);
        using (var store = sample.Open())
        {
            keys = sample.FindUnreadable(store);
        }

        Assert.True(keys.Count > 0, $"{damage}: all keys can be read");
        var healed = Cured(data, keys, cure, damage);
        Assert.Equal(Cured(_sound, keys, cure, damage), healed);
    }

    private Dictionary<string, string> Cured(byte[] data, List<(int Database, byte[] Key)> keys, Cure cure, string damage)
    {
        var sample = Load(data);
        using (var store = sample.Open())
        {
            var flush = sample.Ask("flush", () => Flush(store, StartMs, view => keys.ForEach(key =>
            {
                view.Database = key.Database;
                Write(view, key.Key, cure);
            })));
            Assert.True(flush == "flushed", $"{damage}, {cure}: {flush}");
            AwaitSizes(store);
            sample.Answers["bytes"] = $"{store.Size.Bytes}";
            sample.ReadAll(store, "cured");
        }

        Assert.All(Store.Verify(_directory.Path, Layouts).Findings, finding => Assert.Fail($"{damage}, {cure}: {finding}"));
        return sample.Answers;
    }
}
