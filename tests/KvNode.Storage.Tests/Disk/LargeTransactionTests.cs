using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Storage.Lmdb;
using LightningDB;
using Xunit;

namespace KvNode.Storage.Tests;

[Collection(nameof(WholeProcess))]
public sealed partial class LargeTransactionTests
{
    // LMDB holds 131,071 changed pages in memory, and writes the others before the commit.
    private const int Pages = 150_000;

    [Fact]
    public void LargeTransactionsLoseNoMemory()
    {
        using var directory = new DiskTestDirectory();
        using var environment = LmdbEnvironment.Open(directory.Path, EnvironmentOpenFlags.NoThreadLocalStorage | EnvironmentOpenFlags.NoSync, 4L << 30, 4L << 30, 8);
        Fill(environment);
        Fill(environment);
        var growth = new long[5];
        for (var i = 0; i < growth.Length; i++)
        {
            var before = AllocatedBytes();
            Fill(environment);
            growth[i] = AllocatedBytes() - before;
        }

        // The median: a leak shows in each transaction, and the runtime's own use of malloc in few.
        Assert.InRange(growth.Order().ElementAt(growth.Length / 2), long.MinValue, 512 << 10);
    }

    /// <summary>The second transaction copies 120 MB of pages, in an order that meets many of them again after LMDB has forgotten their spill.</summary>
    [Fact]
    public void AWriterHoldsFewOfThePagesThatItChanges()
    {
        const int Keys = 60_000;
        using var directory = new DiskTestDirectory();
        using (var disk = DiskKeyspace.Open(directory.Path, new DiskOptions()))
        {
            var key = new byte[4];
            var value = new byte[1900];
            foreach (var stride in (int[])[1, 7919])
            {
                var before = AllocatedBytes();
                using var writer = disk.BeginWrite();
                for (var i = 0L; i < Keys; i++)
                {
                    BinaryPrimitives.WriteInt32BigEndian(key, (int)(i * stride % Keys));
                    BinaryPrimitives.WriteInt32BigEndian(value, stride);
                    writer.Put(0, key, value);
                }

                Assert.InRange(AllocatedBytes() - before, long.MinValue, 32 << 20);
                writer.Commit();
            }

            var reader = disk.RentReader();
            var found = 0;
            using (var cursor = reader.OpenCursor(0))
            {
                for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
                {
                    Assert.Equal((found++, 7919), (BinaryPrimitives.ReadInt32BigEndian(cursor.Key), BinaryPrimitives.ReadInt32BigEndian(cursor.Value)));
                }
            }

            disk.ReturnReader(reader);
            Assert.Equal(Keys, found);
        }

        var findings = new Findings();
        Assert.True(PageCheck.Run(Path.Combine(directory.Path, "data.mdb"), findings, out var lostPages, CancellationToken.None), string.Join('\n', findings.Lines));
        Assert.Equal(0, lostPages);
    }

    /// <summary>LMDB takes the size of its pages from the kernel that created the file. Many arm64 kernels have large ones.</summary>
    [Fact]
    public void AWriterCountsLargePagesInFull()
    {
        const int PageBytes = 32 << 10;
        const int Keys = 16_000;
        using var directory = new DiskTestDirectory();
        EmptyFile.Create(directory.Path, PageBytes);
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions { StepBytes = 4 << 20 });
        Assert.Equal(PageBytes, disk.Map.PageBytes);
        var key = new byte[4];
        foreach (var (stride, valueBytes) in ((int, int)[])[(1, 2000), (16, 1)])
        {
            var before = AllocatedBytes();
            using var writer = disk.BeginWrite();
            for (var i = 0; i < Keys; i += stride)
            {
                BinaryPrimitives.WriteInt32BigEndian(key, i);
                writer.Put(0, key, new byte[valueBytes]);
            }

            Assert.InRange(AllocatedBytes() - before, long.MinValue, stride == 1 ? long.MaxValue : 12 << 20);
            writer.Commit();
        }
    }

    /// <summary>Eight values of 8 MB stand behind the changed key. A copy of them, or a child that holds them, would take 64 MB.</summary>
    [Fact]
    public void AGuardMovesLongValuesOneAtATime()
    {
        const int ValueBytes = 8 << 20;
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions { Guard = GuardMode.AlwaysMoving, StepBytes = 1 << 20 });
        var value = new byte[ValueBytes];
        for (byte key = 1; key <= 8; key++)
        {
            using var first = disk.BeginWrite();
            value.AsSpan(1).Fill(key);
            first.Put([key], value);
            first.Commit();
        }

        using var writer = disk.BeginWrite();
        var (before, managedBefore, steps) = (AllocatedBytes(), Testing.Allocations.OfThread, new List<long>());
        writer.Urgency = () =>
        {
            steps.Add(AllocatedBytes() - before);
            return DiskShare.UrgencyMax;
        };

        // The second change moves values that this transaction has written.
        writer.Put([0], [0]);
        Assert.True(writer.Delete([0]));
        Assert.InRange(Testing.Allocations.OfThread - managedBefore, 0, ValueBytes / 2);
        Assert.Equal(16, steps.Count);
        Assert.InRange(steps.Max(), long.MinValue, 2 * ValueBytes);
        writer.Commit();
        var reader = disk.RentReader();
        var whole = Enumerable.Range(1, 8).Count(key => reader.TryGet([(byte)key], out var found) && found.Length == ValueBytes && !found[1..].ContainsAnyExcept((byte)key));
        disk.ReturnReader(reader);
        Assert.Equal(8, whole);
    }

    /// <summary>The deletes empty 32 MB of pages, which LMDB by itself would keep in memory until the commit.</summary>
    [Fact]
    public void AGuardedWriterHoldsFewOfThePagesThatItEmpties()
    {
        const int Keys = 16_000;
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions { Guard = GuardMode.Always, StepBytes = 1 << 20 });
        var (key, value) = (new byte[4], new byte[1900]);
        foreach (var deletes in (bool[])[false, true])
        {
            var before = AllocatedBytes();
            using var writer = disk.BeginWrite();
            for (var i = 0; i < Keys; i++)
            {
                BinaryPrimitives.WriteInt32BigEndian(key, deletes ? Keys - 1 - i : i);
                if (deletes)
                {
                    Assert.True(writer.Delete(key));
                }
                else
                {
                    writer.Put(key, value);
                }
            }

            Assert.InRange(AllocatedBytes() - before, long.MinValue, 8 << 20);
            writer.Commit();
        }
    }

    /// <summary>What malloc has handed out. The size of the process would also count the garbage collector's heap.</summary>
    private static long AllocatedBytes()
    {
        const int InMappings = 4;
        const int InArenas = 7;
        var counters = ReadMallocCounters();
        return counters[InMappings] + counters[InArenas];
    }

    [LibraryImport("libc", EntryPoint = "mallinfo2")]
    private static partial MallocCounters ReadMallocCounters();

    private static void Fill(LmdbEnvironment environment)
    {
        using var transaction = environment.BeginWrite();
        var database = transaction.MainDatabase;
        Span<byte> key = stackalloc byte[4];
        Span<byte> value = stackalloc byte[1900];
        for (var i = 0; i < 2 * Pages; i++)
        {
            BinaryPrimitives.WriteInt32BigEndian(key, i);
            Assert.Equal(MDBResultCode.Success, transaction.Put(database, key, value));
        }

        Assert.Equal(MDBResultCode.Success, transaction.Commit());
    }

    [InlineArray(10)]
    private struct MallocCounters
    {
        private long _first;
    }
}
