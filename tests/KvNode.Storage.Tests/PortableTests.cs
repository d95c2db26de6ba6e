using KvNode.Native;
using KvNode.Storage.Lmdb;
using Xunit;
using static KvNode.Storage.Tests.CompactionSupport;

namespace KvNode.Storage.Tests;

/// <summary>The parts of the portable path that no other test reaches. "./test.sh portable" runs these tests on that path too.</summary>
public sealed class PortableTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();

    private string Root => Store.FolderIn(_directory.Path);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AStoreOfTheOtherLmdbIsRefusedAndLeftAsItIs()
    {
        var meta = new byte[8192];
        BitConverter.GetBytes(PageFile.Magic).CopyTo(meta, Platform.IsPortable ? 16 : 24);
        var file = Path.Combine(Directory.CreateDirectory(Root).FullName, "data.mdb");
        File.WriteAllBytes(file, meta);
        Assert.Contains("'kvnode restore' of a snapshot", Assert.Throws<DiskFormatException>(Open).Message, StringComparison.Ordinal);
        _ = Assert.Throws<DiskFormatException>(() => Store.Verify(_directory.Path, TestLayouts.All));
        Assert.Equal(["data.mdb"], NamedState.Names(Root));
        Assert.Equal(meta, File.ReadAllBytes(file));
    }

    [Fact]
    public void AFileCurrentThatNamesNoStoreGivesNoEmptyOne()
    {
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(Root).FullName, "current"), "store-00000000\n");
        _ = Assert.Throws<DiskFormatException>(Open);
        Assert.Equal(["current"], NamedState.Names(Root));
    }

    [Fact(Explicit = true)]
    public void AStoreWhoseFileCurrentIsLostIsRefusedUntilSomebodyNamesIt()
    {
        using (var store = Open())
        {
            store.Fill(0, 100, valueBytes: 10);
            store.Compact();
        }

        var current = Path.Combine(Root, "current");
        File.Delete(current);
        Assert.Contains("is missing", Assert.Throws<DiskFormatException>(Open).Message, StringComparison.Ordinal);
        File.WriteAllText(current, Assert.Single(NamedState.Names(Root)));
        using var again = Open();
        using var view = again.OpenView();
        Assert.Equal(100, view.Count);
    }

    /// <summary>A crash during the deletion of a store leaves such a folder.</summary>
    [Fact]
    public void AFolderWithoutAStoreNeedsNoFileCurrent()
    {
        _ = Directory.CreateDirectory(Path.Combine(Root, "store-00000000"));
        using var store = Open();
        Assert.False(store.HasKeys());
    }

    /// <summary>A backup holds such a view, and so does a member that sends a snapshot.</summary>
    [Fact]
    public void FlushesGrowTheFileBesideAnOldViewAndBothStatesAreWhole()
    {
        const int Rounds = 4;
        const int Keys = 10_000;
        using var store = Open();
        store.Fill(0, 100, valueBytes: 10);
        store.Checkpoint();
        using var old = store.OpenView();
        for (var round = 0; round < Rounds; round++)
        {
            store.Fill(100 + (round * Keys), Keys, valueBytes: 1000);
            store.Checkpoint();
            Assert.Equal(store.AppliedIndex, store.DurableIndex);
        }

        Assert.Equal(100, old.Count);
        Assert.True(old.Exists(Key(99)));
        using var view = store.OpenView();
        Assert.Equal(100 + (Rounds * Keys), view.Count);
        Assert.InRange(store.Status.FileBytes, 32 << 20, 128 << 20);
        Assert.Equal(store.Status.FileBytes, new FileInfo(Path.Combine(Root, "data.mdb")).Length);
    }

    [Fact]
    public void TheLinearSearchFindsWhatAPlainOneFinds() => Testing.Seeds.Run(nameof(TheLinearSearchFindsWhatAPlainOneFinds), static random =>
    {
        for (var round = 0; round < 20_000; round++)
        {
            var bytes = random.GetItems<byte>([0, 255], random.Next(40));
            var wanted = random.GetItems<byte>([0, 255], random.Next(1, 8));
            Assert.Equal(bytes.AsSpan().IndexOf(wanted) >= 0, LinearSearch.Contains(bytes, wanted));
        }
    });

    [Theory]
    [InlineData(5, Linux.EACCES)]
    [InlineData(112, Linux.ENOSPC)]
    [InlineData(unchecked((int)0x8007_0070), Linux.ENOSPC)]
    [InlineData(unchecked((int)0x8007_0020), Linux.EAGAIN)]
    [InlineData(Linux.ENOSPC, Linux.ENOSPC)]
    [InlineData(-30792, -30792)]
    public void AnErrorOfWindowsGetsTheNumberOfLinux(int code, int expected) => Assert.Equal(expected, SystemError.OfWindows(code));

    private Store Open() => Store.Open(_directory.Path, new StoreOptions { Layouts = TestLayouts.All, FlushInterval = TimeSpan.FromHours(1), Fatal = static _ => { } });
}
