using System.Buffers.Binary;
using KvNode.Storage.Lmdb;
using Xunit;

namespace KvNode.Storage.Tests;

[Collection(nameof(WholeProcess))]
public sealed class LargeTransactionTests
{
    // LMDB holds 131,071 changed pages in memory, and writes the others before the commit.
    private const int Pages = 150_000;
    private const uint NoSync = 0x10000;

    [Fact]
    public void LargeTransactionsLoseNoMemory()
    {
        using var directory = new DiskTestDirectory();
        using var environment = LmdbEnvironment.Open(directory.Path, LmdbNative.MDB_NOTLS | NoSync, 4L << 30, 4L << 30, 8);
        Fill(environment);
        Fill(environment);
        var before = StoreInstallMemoryTests.AnonymousBytes();
        for (var i = 0; i < 5; i++)
        {
            Fill(environment);
        }

        Assert.InRange(StoreInstallMemoryTests.AnonymousBytes() - before, long.MinValue, 7 << 20);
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
                var before = StoreInstallMemoryTests.AnonymousBytes();
                using var writer = disk.BeginWrite();
                for (var i = 0L; i < Keys; i++)
                {
                    BinaryPrimitives.WriteInt32BigEndian(key, (int)(i * stride % Keys));
                    BinaryPrimitives.WriteInt32BigEndian(value, stride);
                    writer.Put(0, key, value);
                }

                Assert.InRange(StoreInstallMemoryTests.AnonymousBytes() - before, long.MinValue, 32 << 20);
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
        Assert.True(PageCheck.Run(Path.Combine(directory.Path, "data.mdb"), findings, CancellationToken.None), string.Join('\n', findings.Lines));
    }

    private static void Fill(LmdbEnvironment environment)
    {
        using var transaction = environment.BeginWrite();
        var database = transaction.OpenMainDatabase();
        Span<byte> key = stackalloc byte[4];
        Span<byte> value = stackalloc byte[1900];
        for (var i = 0; i < 2 * Pages; i++)
        {
            BinaryPrimitives.WriteInt32BigEndian(key, i);
            Assert.Equal(LmdbNative.MDB_SUCCESS, transaction.Put(database, key, value));
        }

        Assert.Equal(LmdbNative.MDB_SUCCESS, transaction.Commit());
    }
}
