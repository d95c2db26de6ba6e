using System.Text;
using KvNode.Storage.Lmdb;
using LightningDB;
using Xunit;

namespace KvNode.Storage.Tests;

public sealed class DiskKeyspaceTests
{
    private static void Commit(DiskKeyspace disk, in DiskState state, ReadOnlySpan<byte> engineState)
    {
        using var writer = disk.BeginWrite();
        writer.SetState(state, engineState);
        writer.Commit();
    }

    private static byte[] EngineStateOf(DiskKeyspace disk)
    {
        var reader = disk.RentReader();
        var bytes = reader.EngineState.ToArray();
        disk.ReturnReader(reader);
        return bytes;
    }

    private static readonly DiskOptions Tiny = new()
    {
        MapBytes = 256 << 10,
        MapBytesFloor = 256 << 10,
        GrowWaitMax = TimeSpan.FromSeconds(20),
    };

    [Fact]
    public void MapGrowsWhileReadersAreBusyAndEveryWriteArrives()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, Tiny);
        using var stop = new CancellationTokenSource();
        var threads = new List<Thread>();
        var failures = new List<Exception>();
        for (var i = 0; i < 3; i++)
        {
            var thread = new Thread(() => ReadUntilStopped(disk, failures, stop.Token));
            thread.Start();
            threads.Add(thread);
        }

        var grown = 0;
        const int Batches = 40;
        for (var batch = 1; batch <= Batches; batch++)
        {
            grown += WriteGrowing(disk, batch);
        }

        stop.Cancel();
        threads.ForEach(thread => thread.Join());
        Assert.Empty(failures);
        Assert.True(grown >= 4, $"the map grew only {grown} times");
        Assert.Equal(256L << 10 << grown, disk.Statistics().MapBytes);
        var reader = disk.RentReader();
        Assert.Equal(Batches * 100, reader.State.Revision);
        disk.ReturnReader(reader);
        disk.Dispose();
        Assert.Empty(DiskVerifier.Verify(directory.Path, TestLayouts.All).Findings);
    }

    /// <summary>On a full copy-on-write file system, a store into a mapped file ends the process.</summary>
    [Fact]
    public void NoFileIsMappedForWriting()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, Tiny);
        disk.GrowMap();
        var rights = File.ReadLines("/proc/self/maps").Where(line => line.Contains(directory.Path + "/", StringComparison.Ordinal)).Select(static line => line.Split(' ')[1]);
        Assert.Equal(["r--s"], rights);
    }

    [Fact]
    public void MapThatCannotGrowBecauseOfAHeldReaderGrowsLater()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, Tiny with { GrowWaitMax = TimeSpan.FromMilliseconds(10) });
        _ = WriteGrowing(disk, 1);
        var reader = disk.RentReader();
        var before = disk.Statistics().MapBytes;
        Assert.Throws<DiskFullException>(disk.GrowMap);
        Assert.True(reader.TryGet("1/0"u8, out _));
        disk.ReturnReader(disk.RentReader());
        disk.ReturnReader(reader);
        disk.GrowMap();
        Assert.Equal(before * 2, disk.Statistics().MapBytes);
    }

    [Fact]
    public void MapIsHalvedUntilItFitsAndStaysWhenItCannotGrow()
    {
        // No 64-bit Linux gives a process 2^48 bytes of addresses without being asked by address.
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, new DiskOptions { MapBytes = 1L << 48 });
        var map = disk.Statistics().MapBytes;
        Assert.InRange(map, 16L << 30, (1L << 48) - 1);
        _ = WriteGrowing(disk, 1);
        while (true)
        {
            try
            {
                disk.GrowMap();
                map *= 2;
            }
            catch (DiskFullException)
            {
                break;
            }
        }

        Assert.Equal(map, disk.Statistics().MapBytes);
        _ = WriteGrowing(disk, 2);
        Assert.Throws<LmdbException>(() => DiskKeyspace.Open(
            Path.Combine(directory.Path, "other"), new DiskOptions { MapBytesFloor = 1L << 48 }));
    }

    [Fact]
    public void FileLargerThanTheMapOpensWithRoomToGrow()
    {
        using var directory = new DiskTestDirectory();
        using (var disk = DiskKeyspace.Open(directory.Path, Tiny))
        {
            for (var batch = 1; batch <= 10; batch++)
            {
                _ = WriteGrowing(disk, batch);
            }
        }

        using var again = DiskKeyspace.Open(directory.Path, Tiny);
        var statistics = again.Statistics();
        Assert.True(statistics.FileBytes > Tiny.MapBytes);
        Assert.True(statistics.MapBytes >= statistics.FileBytes * 2);
        Assert.True(statistics.UsedBytes <= statistics.FileBytes);
        Assert.Equal(1000, statistics.Records);
    }

    [Fact]
    public void AbortedWorkLeavesNothing()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, Tiny);
        using (var writer = disk.BeginWrite())
        {
            writer.Put("k"u8, "\0v"u8);
            writer.Put(LayoutTests.Filled((byte)'l', 1500), "\0v"u8);
            writer.SetState(new DiskState { AppliedIndex = 9, Revision = 2 });
        }

        Assert.Equal(0, disk.Statistics().Records);
        var reader = disk.RentReader();
        Assert.Equal(new DiskState { NextCollectionId = Layout.FirstId }, reader.State);
        disk.ReturnReader(reader);
    }

    [Fact]
    public void StateNotSetStaysAndValuesInTwoPiecesAreJoined()
    {
        using var directory = new DiskTestDirectory();
        using (var disk = DiskKeyspace.Open(directory.Path, Tiny))
        {
            using var writer = disk.BeginWrite();
            writer.SetState(new DiskState { AppliedIndex = 3, AppliedTerm = 2, Revision = 1, ClockMs = 8, NextCollectionId = 4 });
            writer.Commit();
        }

        using (var disk = DiskKeyspace.Open(directory.Path, Tiny))
        {
            using var writer = disk.BeginWrite();
            writer.Put("k"u8, "\0he"u8, "ad"u8);
            writer.Put("e"u8, "\0"u8, default);
            writer.Commit();
            var reader = disk.RentReader();
            Assert.Equal(
                new DiskState { AppliedIndex = 3, AppliedTerm = 2, Revision = 1, ClockMs = 8, NextCollectionId = 4 }, reader.State);
            Assert.True(reader.TryGet("k"u8, out var value));
            Assert.True(value.SequenceEqual("\0head"u8));
            Assert.True(reader.TryGet("e"u8, out value));
            Assert.True(value.SequenceEqual("\0"u8));
            disk.ReturnReader(reader);
        }
    }

    [Fact]
    public void KeyBeyondTheLimitIsRefusedAndNeverFound()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, Tiny);
        var key = new byte[Layout.TableKeyBytesMax + 1];
        using var writer = disk.BeginWrite();
        Assert.Throws<InvariantException>(() => writer.Put(key, "\0v"u8));
        writer.Put(key.AsSpan(1), "\0v"u8);
        Assert.False(writer.Delete(key));
        writer.Commit();
        var reader = disk.RentReader();
        Assert.True(reader.TryGet(key.AsSpan(1), out _));
        Assert.False(reader.TryGet(key, out _));
        using (var cursor = reader.OpenCursor())
        {
            Assert.False(cursor.SeekAtOrAfter(key));
            Assert.True(cursor.SeekBefore(key));
            Assert.Equal(Layout.TableKeyBytesMax, cursor.Key.Length);
        }

        disk.ReturnReader(reader);
    }

    [Fact]
    public void WriterRefusesASecondBeginAnotherThreadAndUseAfterTheEnd()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, Tiny);
        var writer = disk.BeginWrite();
        Assert.Throws<InvalidOperationException>(() => disk.BeginWrite());
        Assert.Throws<InvalidOperationException>(disk.GrowMap);
        Exception? elsewhere = null;
        var thread = new Thread(() => elsewhere = Record.Exception(writer.Commit));
        thread.Start();
        thread.Join();
        Assert.IsType<InvalidOperationException>(elsewhere);
        writer.Put("k"u8, "\0v"u8);
        writer.Commit();
        Assert.Throws<InvalidOperationException>(() => writer.Put("k"u8, "\0v"u8));
        Assert.Throws<InvalidOperationException>(writer.Commit);
        writer.Abort();
        Assert.Equal(1, disk.Statistics().Records);
    }

    [Fact]
    public void EngineStateIsCommittedWithTheState()
    {
        using var directory = new DiskTestDirectory();
        var state = new DiskState { AppliedIndex = 3, AppliedTerm = 1 };
        using (var disk = DiskKeyspace.Open(directory.Path, Tiny))
        {
            Commit(disk, state, []);
            Commit(disk, state, "first, and longer"u8);
            Commit(disk, state, "second"u8);
            using (var writer = disk.BeginWrite())
            {
                writer.SetState(state, "never committed"u8);
            }

            using (var writer = disk.BeginWrite())
            {
                // A transaction that does not speak of the state leaves it as it was.
                writer.Put("k"u8, "\0v"u8);
                writer.Commit();
            }
        }

        using (var disk = DiskKeyspace.Open(directory.Path, Tiny))
        {
            Assert.Equal("second"u8.ToArray(), EngineStateOf(disk));
            Commit(disk, state, []);
            Assert.Equal([], EngineStateOf(disk));
        }
    }

    [Fact]
    public void TheVerifierTellsWhereASnapshotWasInstalled()
    {
        using var directory = new DiskTestDirectory();
        using (var disk = DiskKeyspace.Open(directory.Path, Tiny))
        {
            Commit(disk, new DiskState { AppliedIndex = 3, AppliedTerm = 1, InstalledIndex = 3, InstalledTerm = 1 }, []);
        }

        var report = DiskVerifier.Verify(directory.Path, TestLayouts.All);
        Assert.Empty(report.Findings);
        Assert.Equal((3ul, 1ul), (report.InstalledIndex, report.InstalledTerm));
    }

    [Theory]
    [InlineData("format", new byte[] { (byte)'K', (byte)'V', (byte)'N', (byte)'D', 0, 0, 0, 4 }, "format 4")]
    [InlineData("format", new byte[] { (byte)'K', (byte)'V', (byte)'N', (byte)'D', 0, 0, 0, 6 }, "format 6")]
    [InlineData("level", new byte[] { 0, 0, 0, 5 }, "cluster level")]
    public void AnotherFormatAndANewerLevelAreRefusedInOneSentence(string name, byte[] record, string expected)
    {
        using var directory = new DiskTestDirectory();
        DiskKeyspace.Open(directory.Path, Tiny).Dispose();
        Raw(directory.Path, "sys"u8, Encoding.ASCII.GetBytes(name), record);
        var refused = Assert.Throws<DiskFormatException>(() => DiskKeyspace.Open(directory.Path, Tiny));
        Assert.Contains(expected, refused.Message, StringComparison.Ordinal);
        Assert.Contains(directory.Path, refused.Message, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', refused.Message);
    }

    [Fact]
    public void DatabaseOfAnotherProgramIsRefusedAndLeftAlone()
    {
        using var directory = new DiskTestDirectory();
        Raw(directory.Path, "theirs"u8, "k"u8, "v"u8);
        Assert.Throws<DiskFormatException>(() => DiskKeyspace.Open(directory.Path, Tiny));
        using var garbage = new DiskTestDirectory();
        File.WriteAllBytes(Path.Combine(garbage.Path, "data.mdb"), LayoutTests.Filled(0x55, 8192));
        var refused = Assert.Throws<LmdbException>(() => DiskKeyspace.Open(garbage.Path, Tiny));
        Assert.Equal(MDBResultCode.Invalid, (MDBResultCode)refused.Code);
    }

    [Fact]
    public void OnlyAFullDiskMayBeTriedAgain()
    {
        using var directory = new DiskTestDirectory();
        using var disk = DiskKeyspace.Open(directory.Path, Tiny);
        const MDBResultCode InputOutput = (MDBResultCode)5, NoSpace = (MDBResultCode)28, QuotaExceeded = (MDBResultCode)122;
        Assert.Throws<DiskFullException>(() => disk.ThrowCommitFailed(NoSpace));
        Assert.Throws<DiskFullException>(() => disk.ThrowCommitFailed(QuotaExceeded));
        Assert.Throws<DiskFullException>(() => disk.ThrowWriteFailed(NoSpace, "put"));
        Assert.Throws<MapFullException>(() => disk.ThrowCommitFailed(MDBResultCode.MapFull));
        Assert.Equal(typeof(LmdbException), Record.Exception(() => disk.ThrowCommitFailed(MDBResultCode.Panic))!.GetType());
        for (var batch = 1; batch <= 2; batch++)
        {
            // The disk may have had no space until just now.
            Assert.Throws<DiskFullException>(() => disk.ThrowCommitFailed(InputOutput));
            Assert.Equal(typeof(LmdbException), Record.Exception(() => disk.ThrowCommitFailed(InputOutput))!.GetType());
            _ = WriteGrowing(disk, batch);
        }
    }

    [Fact]
    public void MissingLibraryIsNamedWithItsPackage()
    {
        NativeLibraries.Require();
        var missing = Assert.Throws<NativeLibraryMissingException>(
            () => NativeLibraries.Require(() => throw new DllNotFoundException()));
        Assert.Contains("liblmdb.so.0", missing.Message, StringComparison.Ordinal);
        Assert.Contains("apt-get install liblmdb0", missing.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, 9, 23, false)]
    [InlineData(0, 9, 24, true)]
    [InlineData(0, 9, 33, true)]
    [InlineData(1, 0, 0, false)]
    public void OnlyVersionsOfTheKnownFileFormatAreTaken(int major, int minor, int patch, bool isTaken)
    {
        var refusal = Record.Exception(() => NativeLibraries.Require(() => new Version(major, minor, patch)));
        Assert.Equal(isTaken, refusal is null);
        Assert.True(isTaken || refusal is NativeLibraryMissingException { Message: var message }
            && message.Contains($"{major}.{minor}.{patch} is there", StringComparison.Ordinal));
    }

    /// <summary>Puts one record past the store, as damage or as another program would.</summary>
    internal static void Raw(string directory, ReadOnlySpan<byte> database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        using var environment = LmdbEnvironment.Open(directory, EnvironmentOpenFlags.NoThreadLocalStorage, 64 << 20, 64 << 20, 8);
        using var transaction = environment.BeginWrite();
        Assert.True(transaction.TryOpenDatabase(database, create: true, out var handle));
        Assert.Equal(MDBResultCode.Success, transaction.Put(handle, key, value));
        Assert.Equal(MDBResultCode.Success, transaction.Commit());
    }

    /// <summary>One batch of 100 keys, flushed as the store does: on a full map abort, grow, repeat.</summary>
    private static int WriteGrowing(DiskKeyspace disk, int batch)
    {
        var value = new byte[500];
        for (var grown = 0; ; grown++)
        {
            using var writer = disk.BeginWrite();
            try
            {
                for (var i = 0; i < 100; i++)
                {
                    var key = Encoding.ASCII.GetBytes($"{batch}/{i}");
                    writer.Put(key, TableZero.Record(key, value));
                }

                writer.SetCount(batch * 100);

                writer.SetState(new DiskState { AppliedIndex = (ulong)batch, Revision = batch * 100 });
                writer.Commit();
                return grown;
            }
            catch (MapFullException)
            {
                writer.Abort();
                disk.GrowMap();
            }
        }
    }

    private static void ReadUntilStopped(DiskKeyspace disk, List<Exception> failures, CancellationToken stop)
    {
        try
        {
            while (!stop.IsCancellationRequested)
            {
                var reader = disk.RentReader();
                try
                {
                    var count = 0L;
                    using var cursor = reader.OpenCursor();
                    for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
                    {
                        count++;
                    }

                    Assert.Equal(reader.State.Revision, count);
                }
                finally
                {
                    disk.ReturnReader(reader);
                }
            }
        }
        catch (Exception e)
        {
            lock (failures)
            {
                failures.Add(e);
            }
        }
    }
}
