using System.Text;
using KvNode.Storage.Lmdb;
using KvNode.Storage.Snapshots;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Files that were damaged while the node was stopped. The store never answers from them.</summary>
public sealed class StoreDamageTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();
    private readonly List<Exception> _fatal = [];

    private string DataFile => Path.Combine(_directory.Path, "lmdb", "data.mdb");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AShortenedFileIsRefusedAndLeftAsItIs()
    {
        Fill();
        var length = new FileInfo(DataFile).Length / 2;
        Truncate(length);
        var refused = Assert.Throws<DiskFormatException>(Open);
        Assert.Contains($"data.mdb is cut short: {length} bytes of ", refused.Message, StringComparison.Ordinal);
        Assert.Equal(length, new FileInfo(DataFile).Length);
        Truncate(0);
        Assert.Contains("data.mdb is empty", Assert.Throws<DiskFormatException>(Open).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(10)]
    [InlineData(2000)]
    public void AFileMayLackFreePagesAndNothingElse(int values)
    {
        var options = new DiskOptions { MapBytes = 64L << 20, MapBytesFloor = 1L << 20 };
        var path = Path.Combine(_directory.Path, "data.mdb");
        using (var disk = DiskKeyspace.Open(_directory.Path, options))
        {
            Commit(disk, writer => writer.PutStored(0, "kept"u8, new byte[100]));
            Commit(disk, writer => ForEach(values, key => writer.PutStored(0, key, new byte[5000])));
            Commit(disk, writer => ForEach(values, key => writer.Delete(0, key)));
            Commit(disk, writer => writer.PutStored(0, "kept too"u8, new byte[100]));
        }

        // Page by page, as long as the file is called whole: everything in it must be there.
        var whole = new FileInfo(path).Length;
        var length = whole;
        while (CutFile.Find(path) is null)
        {
            using (var disk = DiskKeyspace.Open(_directory.Path, options))
            {
                var reader = disk.RentReader();
                Assert.True(reader.TryGetStored(0, "kept"u8, KeyHash.Of(0, "kept"u8), out var kept) && kept.Length == 100);
                Assert.True(reader.TryGetStored(0, "kept too"u8, KeyHash.Of(0, "kept too"u8), out _));
                disk.ReturnReader(reader);
            }

            length -= 4096 * Math.Max(1, values / 100);
            using var file = File.OpenWrite(path);
            file.SetLength(length);
        }

        Assert.True(length < whole - 4096, "no page was free at the end of the file");
    }

    [Theory]
    [InlineData("string 77")]
    [InlineData("long 77")]
    public void ADamagedStringStopsEveryReader(string value)
    {
        Fill();
        Damage(value);
        var key = value.Replace(" 77", "", StringComparison.Ordinal);
        using var store = Open();
        using var view = store.OpenView();
        Fails(key, () => view.TryGet(Encoding.ASCII.GetBytes(key), out _));
        Fails(key, () => view.Exists(Encoding.ASCII.GetBytes(key)));
        Fails(key, () => ReadAll(view));
        Fails(key, () => store.ComputeDigest());
    }

    [Theory]
    [InlineData("hash 77", "hash")]
    [InlineData("list 77", "list")]
    [InlineData("member 77", "set")]
    public void ADamagedItemStopsEveryReaderAndNamesItsKey(string item, string key)
    {
        Fill();
        Damage(item);
        Assert.Contains(
            Store.Verify(_directory.Path, TestLayouts.All).Findings,
            finding => finding.Contains($"of key \"{key}\" does not match its checksum", StringComparison.Ordinal));
        using var store = Open();
        using var view = store.OpenView();
        Fails(key, () => ReadItems(view));
        Fails(key, () => store.ComputeDigest());
    }

    [Fact]
    public void ADamagedKeyIsNeitherAbsentNorTheEndOfARange()
    {
        Fill();
        Damage("string");
        Damage("list");
        using var store = Open();
        using var view = store.OpenView();
        Fails("strinf", () => view.Exists("string"u8));
        Fails("strinf", () => Walk("string"u8, "z"u8));
        Fails("list", () => Walk("hash"u8, "listz"u8));

        void Walk(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
        {
            using var keys = view.Scan(new KeyRange { Start = start, End = end, HasEnd = true });
            while (keys.MoveNext())
            {
                _ = keys.Key;
            }
        }
    }

    [Fact]
    public void AnItemAtAnotherItemsPlaceIsFound()
    {
        // Both have the same length, so each record is well formed where the other one was.
        Fill();
        var data = File.ReadAllBytes(DataFile);
        var first = data.AsSpan().IndexOf("hash 77"u8);
        var second = data.AsSpan().IndexOf("hash 78"u8);
        var length = "hash 77".Length + RecordChecksum.Bytes;
        var moved = data[first..(first + length)];
        data.AsSpan(second, length).CopyTo(data.AsSpan(first));
        moved.CopyTo(data.AsSpan(second));
        File.WriteAllBytes(DataFile, data);
        using var store = Open();
        using var view = store.OpenView();
        Fails("hash", () => view.Map("hash"u8).TryGet("f1"u8, out _));
    }

    [Fact]
    public void ADamagedPositionIsRefused()
    {
        // The applied index stands first in the record. A wrong one would apply entries twice, or leave some out.
        Fill();
        var data = File.ReadAllBytes(DataFile);
        byte[] state = [.. "state"u8, .. new byte[PageFile.RoomOfKey(5) - 5], 0, 0, 0, 0, 0, 0, 0, 1];
        var at = data.AsSpan().LastIndexOf(state);
        Assert.True(at > 0);
        for (at = data.AsSpan().IndexOf(state); at >= 0 && data[at + state.Length - 1] == 1; at = data.AsSpan().IndexOf(state))
        {
            data[at + state.Length - 1] = 2;
        }

        File.WriteAllBytes(DataFile, data);
        Assert.Contains("the state record", Assert.Throws<DiskFormatException>(Open).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void ALongStringIsVerifiedOnceAndThenReadInPieces()
    {
        Fill();
        using var store = Open();
        using var view = store.OpenView();
        Assert.True(view.TryGet("long"u8, out var value));
        Assert.True(view.TryGet("long"u8, out var again));
        Assert.True(value == again);
        Assert.Empty(_fatal);
    }

    private static void Commit(DiskKeyspace disk, Action<DiskWriter> write)
    {
        using var writer = disk.BeginWrite();
        write(writer);
        writer.Commit();
    }

    private static void ForEach(int count, Action<byte[]> use)
    {
        for (var i = 0; i < count; i++)
        {
            use(Encoding.ASCII.GetBytes($"value {i:D6}"));
        }
    }

    private static void ReadAll(StoreReadView view)
    {
        using var keys = view.Scan();
        while (keys.MoveNext())
        {
            _ = keys.Value.Length;
        }
    }

    private static void ReadItems(StoreReadView view)
    {
        _ = view.Map("hash"u8).TryGet("f1"u8, out _);
        _ = view.Map("list"u8).TryGet("0"u8, out _);
        using var members = view.Map("set"u8).Scan();
        while (members.MoveNext())
        {
            _ = members.Name.Length;
        }
    }

    private void Fill()
    {
        using var store = Open();
        using var batch = new TestBatch(store, 1);
        var view = batch.View;
        view.SetString("string"u8, "string 77"u8);
        view.SetString("long"u8, [.. new byte[10_000], .. "long 77"u8]);
        using (var hash = view.Map("hash"u8))
        {
            _ = hash.Set("f1"u8, "hash 77"u8);
            _ = hash.Set("f2"u8, "hash 78"u8);
        }

        using (var list = view.Map("list"u8))
        {
            _ = list.Set("0"u8, "list 77"u8);
        }

        using var set = view.Map("set"u8);
        _ = set.Set("member 77"u8, default);
    }

    private Store Open() => Store.Open(_directory.Path, new StoreOptions { Layouts = TestLayouts.All, MapBytes = 64 << 20, Fatal = _fatal.Add });

    private void Truncate(long length)
    {
        using var file = File.OpenWrite(DataFile);
        file.SetLength(length);
    }

    /// <summary>Changes one bit of the last character, wherever it stands.</summary>
    private void Damage(string text)
    {
        var bytes = Encoding.ASCII.GetBytes(text);
        var data = File.ReadAllBytes(DataFile);
        var found = 0;
        for (var at = 0; data.AsSpan(at).IndexOf(bytes) is var next && next >= 0; at += next + bytes.Length, found++)
        {
            data[at + next + bytes.Length - 1] ^= 1;
        }

        Assert.NotEqual(0, found);
        File.WriteAllBytes(DataFile, data);
    }

    private void Fails(string key, Action read)
    {
        _fatal.Clear();
        var thrown = Assert.Throws<DiskFormatException>(read);
        Assert.Contains($"key \"{key}\"", thrown.Message, StringComparison.Ordinal);
        Assert.Same(thrown, Assert.Single(_fatal));
    }
}
