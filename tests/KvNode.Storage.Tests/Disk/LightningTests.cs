using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Storage.Lmdb;
using LightningDB;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The store's rules hold although LightningDB has other ones. A finalizer that throws fails these tests by ending their process.</summary>
[Collection(nameof(WholeProcess))]
public sealed class LightningTests : IDisposable
{
    // The lock table has a few slots more than it was asked for.
    private const int MoreThanAllSlots = 20;

    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void NoNativeFileOfThePackageIsCopied() => Assert.Empty(Directory.GetFiles(AppContext.BaseDirectory, "liblmdb.so", SearchOption.AllDirectories));

    [Fact]
    public void AResetReaderFreesItsSlot()
    {
        using var environment = Open();
        for (var i = 0; i < MoreThanAllSlots; i++)
        {
            using var reader = environment.BeginRead();
            reader.Reset();
        }

        Assert.Equal(1u, MostSlotsInUse(environment));
    }

    [Fact]
    public void AReaderThatCouldNotRenewTriesAgainOrFreesItsSlot()
    {
        using var environment = Open();
        for (var i = 0; i < 3; i++)
        {
            using var reader = environment.BeginRead();
            reader.Reset();
            FlipFatalError(environment);
            Assert.Equal((int)MDBResultCode.Panic, Assert.Throws<LmdbException>(reader.Renew).Code);
            FlipFatalError(environment);
            if (i == 0)
            {
                reader.Renew();
            }
        }

        Assert.Equal(1u, MostSlotsInUse(environment));
    }

    /// <summary>LMDB has its own descriptor for meta pages, and gets that of <c>/dev/full</c> for one commit.</summary>
    [Fact]
    public void AMetaPageWithoutSpaceLosesOnlyItsTransaction()
    {
        const int MetaDescriptorAt = 8;
        using var environment = Open();
        using var full = File.OpenHandle("/dev/full", FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        var descriptor = Marshal.ReadInt32(environment.Handle, MetaDescriptorAt);
        Marshal.WriteInt32(environment.Handle, MetaDescriptorAt, (int)full.DangerousGetHandle());
        var result = Commit(environment, "lost"u8);
        Marshal.WriteInt32(environment.Handle, MetaDescriptorAt, descriptor);

        Assert.Equal(Native.Linux.ENOSPC, (int)result);
        Assert.Equal(MDBResultCode.Success, Commit(environment, "kept"u8));
        using var reader = environment.BeginRead();
        Assert.False(reader.TryGet(reader.MainDatabase, "lost"u8, out _));
        Assert.True(reader.TryGet(reader.MainDatabase, "kept"u8, out _));
    }

    [Fact]
    public void NoFinalizerEndsAForgottenWriteTransaction()
    {
        using var environment = Open();
        var forgotten = ForgetWriter(environment);
        RunFinalizers();
        Assert.Equal(MDBResultCode.Success, LightningDB.Native.Lmdb.mdb_txn_commit(forgotten));
    }

    [Fact]
    public void FailedAndForgottenCallsLeaveNoFinalizer()
    {
        FailAndForget();
        RunFinalizers();
    }

    [Fact]
    public void ReadsWritesAndMovesAllocateNothing()
    {
        using var environment = Open();
        using var reader = environment.BeginRead();
        using var writer = environment.BeginWrite();
        using var cursor = writer.OpenCursor(writer.MainDatabase);
        Span<byte> key = stackalloc byte[sizeof(int)];
        var (before, isRight) = (0L, true);
        for (var i = 0; i < 100; i++)
        {
            before = i == 1 ? Testing.Allocations.OfThread : before;
            BinaryPrimitives.WriteInt32BigEndian(key, i);
            isRight &= cursor.Put(key, "he"u8, "ad"u8) == MDBResultCode.Success && cursor.SeekExact(key) && cursor.Value.SequenceEqual("head"u8);
            isRight &= cursor.MoveFirst() && cursor.MoveLast() && !cursor.MoveNext() && cursor.SeekAtOrAfter(key) && cursor.Delete() == MDBResultCode.Success;
            isRight &= writer.Put(writer.MainDatabase, key, key) == MDBResultCode.Success && writer.TryGet(writer.MainDatabase, key, out _);
            reader.Reset();
            reader.Renew();
            isRight &= reader.Number == 0 && reader.Statistics(reader.MainDatabase).Entries == 0;
        }

        Assert.Equal(before, Testing.Allocations.OfThread);
        Assert.True(isRight);
    }

    private static MDBResultCode Commit(LmdbEnvironment environment, ReadOnlySpan<byte> key)
    {
        using var writer = environment.BeginWrite();
        Assert.Equal(MDBResultCode.Success, writer.Put(writer.MainDatabase, key, key));
        return writer.Commit();
    }

    private static uint MostSlotsInUse(LmdbEnvironment environment)
    {
        Assert.Equal(MDBResultCode.Success, LightningDB.Native.Lmdb.mdb_env_info(environment.Handle, out var info));
        return info.me_numreaders;
    }

    private static void FlipFatalError(LmdbEnvironment environment)
    {
        const int FlagsAt = 12;
        Marshal.WriteInt32(environment.Handle, FlagsAt, Marshal.ReadInt32(environment.Handle, FlagsAt) ^ int.MinValue);
    }

    private static void RunFinalizers()
    {
        GC.Collect();
        GC.WaitForPendingFinalizers();
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static nint ForgetWriter(LmdbEnvironment environment)
    {
        var writer = environment.BeginWrite();
        Assert.Equal(MDBResultCode.Success, writer.OpenCursor(writer.MainDatabase).Put("key"u8, "value"u8));
        return writer.Handle;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void FailAndForget()
    {
        Assert.Equal(Native.Linux.ENOMEM, Assert.Throws<LmdbException>(() => Open(1L << 60)).Code);
        using (var environment = Open())
        {
            var reader = environment.BeginRead();
            Assert.False(reader.TryOpenDatabase("absent"u8, create: false, out _));
            _ = reader.OpenCursor(reader.MainDatabase);
            reader.Reset();
            Assert.Equal((int)MDBResultCode.BadTxn, Assert.Throws<LmdbException>(() => reader.TryOpenDatabase("any"u8, create: false, out _)).Code);
            Assert.Throws<LmdbException>(() => reader.OpenCursor(reader.MainDatabase));
            var refusal = Assert.Throws<LmdbException>(() => Enumerable.Range(0, MoreThanAllSlots).Select(_ => environment.BeginRead()).ToArray());
            Assert.Equal((int)MDBResultCode.ReadersFull, refusal.Code);
        }

        _ = Open();
    }

    private LmdbEnvironment Open(long mapBytes = 1 << 20) => LmdbEnvironment.Open(_directory.Path, EnvironmentOpenFlags.NoThreadLocalStorage, mapBytes, mapBytes, readersMax: 2);
}
