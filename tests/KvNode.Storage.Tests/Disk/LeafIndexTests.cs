using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Reads that know where the record stands.</summary>
public sealed class LeafIndexTests
{
    private const int Keys = 5000;
    private const int Rounds = 60;
    private const int LongValueBytes = 3000;
    private const int LongKeyBytes = 511;

    // In each round a part of the keys gets new values, and a part goes.
    private const int Parts = 7;

    private static readonly byte[] KeyTables = [0, 5, Tables.Items];

    /// <summary>A place that one reader has found may hold another value, or another key, in the next state.</summary>
    [Fact]
    public void EachReaderFindsTheRecordsOfItsOwnState()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions());
        Write(disk, round: 0);
        using var stop = new CancellationTokenSource();
        var failures = new ConcurrentQueue<string>();
        var threads = Enumerable.Range(1, 3).Select(seed => new Thread(() => ReadUntilStopped(disk, new Random(seed), failures, stop.Token))).ToArray();
        foreach (var thread in threads)
        {
            thread.Start();
        }

        for (var round = 1; round <= Rounds; round++)
        {
            Write(disk, round);
        }

        // The newest state stays, and its index fills.
        var isUsed = SpinWait.SpinUntil(() => !failures.IsEmpty || IsInUse(disk), TimeSpan.FromSeconds(30));
        stop.Cancel();
        foreach (var thread in threads)
        {
            thread.Join();
        }

        Assert.Empty(failures);
        Assert.True(isUsed, "no reader has found a place in the index");
    }

    [Fact]
    public void AReadNotesTheOtherRecordsOfItsLeaf()
    {
        const int Stride = 10;
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions());
        Write(disk, round: 0);
        var isUsed = SpinWait.SpinUntil(
            () =>
            {
                var reader = disk.RentReader();
                for (var number = 2; number < Keys; number += Stride)
                {
                    Assert.Equal(Value(0, number, 0), Find(reader, 0, Key(number)));
                }

                disk.ReturnReader(reader);
                return IsInUse(disk);
            },
            TimeSpan.FromSeconds(30));
        Assert.True(isUsed, "the index has only the tenth of the records that was read");
    }

    [Theory]
    [InlineData(1900, true)]
    [InlineData(LongValueBytes, false)]
    public void ItTakesEachRecordThatLiesInALeaf(int valueBytes, bool isTaken)
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions());
        Commit(disk, 0, [(Key(2), valueBytes), (Key(3), 1)]);
        var reader = disk.RentReader();
        bool IsFoundAfterRead(byte[] key) => Find(reader, 0, key) is not null && reader.Leaves!.TryGet(0, key, KeyHash.Of(0, key), out _);
        Assert.True(SpinWait.SpinUntil(() => IsFoundAfterRead(Key(3)), TimeSpan.FromSeconds(30)));
        Assert.Equal(isTaken, IsFoundAfterRead(Key(2)));
        Assert.Equal(valueBytes, Find(reader, 0, Key(2))!.Length);
        disk.ReturnReader(reader);
    }

    /// <summary>Such a seek knows no branch, and the walk must still find the next leaf in both directions.</summary>
    [Fact]
    public void AWalkFromTheHintOfAFirstItemFindsAllOthers()
    {
        const int Collections = 40;
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions());
        var names = Enumerable.Range(1, Collections).SelectMany(static id => Enumerable.Range(1, id).Select(item => Item(id, (byte)(2 * item)))).ToList();
        Commit(disk, Tables.Items, names.Select(static name => (name, 100)));
        var reader = disk.RentReader();
        using (var cursor = reader.OpenCursor(Tables.Items))
        {
            bool HasHint(int id) => cursor.SeekAtOrAfter(Item(id)) && reader.Leaves!.FindHint(Tables.Items, KeyHash.Of(Tables.Items, Item(id))).Exists;
            Assert.True(SpinWait.SpinUntil(() => Enumerable.Range(1, Collections).Count(HasHint) > Collections / 2, TimeSpan.FromSeconds(30)));
            foreach (var start in Enumerable.Range(1, Collections).SelectMany(static id => new[] { Item(id), Item(id, 1), Item(id, 2), Item(id, 3) }))
            {
                var before = names.Count(name => name.AsSpan().SequenceCompareTo(start) < 0);
                Assert.Equal(names.Skip(before), Walk(cursor, cursor.SeekAtOrAfter(start), cursor.MoveNext));
                Assert.Equal(names.Take(before).Reverse(), Walk(cursor, cursor.SeekBefore(start), cursor.MovePrevious));
            }
        }

        disk.ReturnReader(reader);
    }

    /// <summary>The seeks of a queue follow each other through its leaves. A commit copies a leaf, so the leaf of the last seek then has old records.</summary>
    [Fact]
    public void ASeekInTheLeafOfTheSeekBeforeFindsTheRecordsOfItsOwnState()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions());
        var names = Enumerable.Range(0, 60).Select(static item => Item(1, (byte)(4 * item))).ToList();
        Commit(disk, Tables.Items, names.Select(static name => (name, 300)));
        for (var item = 0; item < 60; item++)
        {
            var start = Item(1, (byte)((4 * item) + 1));
            var reader = disk.RentReader();
            using (var cursor = reader.OpenCursor(Tables.Items))
            {
                Assert.Equal(names.Where(name => name.AsSpan().SequenceCompareTo(start) >= 0), Walk(cursor, cursor.SeekAtOrAfter(start), cursor.MoveNext));
                Assert.Equal(names.Where(name => name.AsSpan().SequenceCompareTo(start) < 0).Reverse(), Walk(cursor, cursor.SeekBefore(start), cursor.MovePrevious));
            }

            disk.ReturnReader(reader);
            var next = Item(1, (byte)((4 * item) + 6));
            Commit(disk, Tables.Items, [(next, 300)]);
            names.Add(next);
            names.Sort(KeyComparer.Instance);
        }
    }

    private static byte[] Item(int id, params byte[] member) => Collection.NameItem(new byte[16], (ulong)id, Collection.Member, member).ToArray();

    private static List<byte[]> Walk(DiskCursor cursor, bool isOnKey, Func<bool> move)
    {
        var names = new List<byte[]>();
        for (; isOnKey; isOnKey = move())
        {
            names.Add(cursor.Key.ToArray());
        }

        return names;
    }

    private static void Commit(DiskKeyspace disk, int table, IEnumerable<(byte[] Key, int ValueBytes)> records)
    {
        using var writer = disk.BeginWrite();
        foreach (var (key, valueBytes) in records)
        {
            writer.PutStored(table, key, new byte[valueBytes]);
        }

        writer.SetState(new DiskState { AppliedIndex = 1, AppliedTerm = 1 });
        writer.Commit();
    }

    private static void ReadUntilStopped(DiskKeyspace disk, Random random, ConcurrentQueue<string> failures, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested && failures.IsEmpty)
        {
            var reader = disk.RentReader();
            var round = (int)reader.State.Revision;
            for (var i = random.Next(1, 5000); i > 0; i--)
            {
                var (table, number) = (KeyTables[random.Next(KeyTables.Length)], random.Next(Keys));
                var key = Key(number);
                var found = Find(reader, table, key);
                if (found != Value(table, number, round))
                {
                    failures.Enqueue($"round {round}, table {table}, key {number}: {found ?? "nothing"}");
                    break;
                }
            }

            disk.ReturnReader(reader);
        }
    }

    private static string? Find(DiskReader reader, byte table, byte[] key)
    {
        try
        {
            return reader.TryGetStored(table, key, KeyHash.Of(table, key), out var stored) ? Encoding.Latin1.GetString(stored) : null;
        }
        catch (Exception e) when (e is ArgumentException or DiskFormatException)
        {
            return e.Message;
        }
    }

    private static bool IsInUse(DiskKeyspace disk)
    {
        var reader = disk.RentReader();
        var leaves = disk.LeavesOf(disk.NewestTransaction);
        var found = Enumerable.Range(0, Keys).Count(number => leaves!.TryGet(0, Key(number), KeyHash.Of(0, Key(number)), out _));
        disk.ReturnReader(reader);
        return found > Keys / 2;
    }

    private static void Write(DiskKeyspace disk, int round)
    {
        using var writer = disk.BeginWrite();
        foreach (var table in KeyTables)
        {
            for (var number = 0; number < Keys; number++)
            {
                if (round == 0 || IsWritten(number, round))
                {
                    writer.PutStored(table, Key(number), Encoding.Latin1.GetBytes(Value(table, number, round)!));
                }
                else if (IsDeleted(number, round))
                {
                    _ = writer.Delete(table, Key(number));
                }
            }
        }

        writer.SetState(new DiskState { AppliedIndex = (ulong)round + 1, AppliedTerm = 1, Revision = round });
        writer.Commit();
    }

    private static bool IsWritten(int number, int round) => (number + round) % Parts == 0;

    private static bool IsDeleted(int number, int round) => (number + round) % Parts == 3 && number % 2 == 0;

    /// <summary>What the key holds after that round.</summary>
    private static string? Value(int table, int number, int round)
    {
        while (round > 0 && !IsWritten(number, round))
        {
            if (IsDeleted(number, round))
            {
                return null;
            }

            round--;
        }

        var value = string.Create(CultureInfo.InvariantCulture, $"{table} {number} {round}");
        return number % 50 == 0 ? value.PadRight(LongValueBytes) : IsLongKey(number) ? value.PadRight(300, '\xFF') : value;
    }

    /// <summary>LMDB has them under other names.</summary>
    private static bool IsLongKey(int number) => number % 50 == 1;

    private static byte[] Key(int number) =>
        Encoding.Latin1.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{(IsLongKey(number) ? new string('k', LongKeyBytes) : "key:")}{number}"));
}
