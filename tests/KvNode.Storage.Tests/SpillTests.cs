using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>A batch that is far larger than the write buffer.</summary>
public sealed class SpillTests : IDisposable
{
    private const int Items = 600_000;

    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void MostOfItIsInAFileWithoutAName()
    {
        using var store = Store.Open(_directory.Path, new StoreOptions
        {
            Layouts = TestLayouts.All,
            WriteBufferBytes = 1 << 20,
            BatchBytesInMemory = 8 << 20,
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
        var files = Directory.GetFiles(_directory.Path);
        using (var batch = new TestBatch(store, 1))
        {
            var items = new Collection(batch.View, "m"u8, TestLayouts.OfMaps.Tag);
            using (batch.View.Fill())
            {
                // A fill of so many indexes them in two parts, which interleave.
                for (var i = 0; i < Items; i++)
                {
                    items.Put(Collection.Member, NameOf((int)(i * 7L % Items)), "value"u8, isNew: true);
                }
            }

            items.Save();
            var buffer = batch.View.Layers.Top;
            Assert.InRange(buffer.SpilledBytes, 40 << 20, long.MaxValue);
            Assert.InRange(buffer.Bytes - buffer.SpilledBytes, long.MinValue, 10 << 20);
            Assert.Equal(files, Directory.GetFiles(_directory.Path));
            RequireAll(batch.View);
        }

        store.Checkpoint();
        Assert.Equal(0, store.Status.SpilledBytes);
        using var view = store.OpenView();
        RequireAll(view);
    }

    private static byte[] NameOf(int item) => Encoding.ASCII.GetBytes($"{item:d7}");

    private static void RequireAll(KeyspaceView view)
    {
        var map = view.Map("m"u8);
        using var items = map.Scan();
        var count = 0;
        while (items.MoveNext() && items.Name.SequenceEqual(NameOf(count)))
        {
            count++;
        }

        Assert.Equal(Items, count);
        Assert.True(map.TryGet(NameOf(Items - 7), out _));
    }
}
