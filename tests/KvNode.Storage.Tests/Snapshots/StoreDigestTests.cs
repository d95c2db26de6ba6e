using System.IO.Hashing;
using KvNode.Storage.Snapshots;
using Xunit;

namespace KvNode.Storage.Tests;

public sealed class StoreDigestTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void TheDigestIsThatOfTheRecordsInASnapshotFile()
    {
        using var store = NamedState.Open(_directory.Path);
        NamedState.Apply(store, 7);
        var content = SnapshotSupport.Decompress(NamedState.File(7));
        var header = BitConverter.ToInt32(content, 12);
        var digest = store.ComputeDigest(TestContext.Current.CancellationToken);
        Assert.Equal(XxHash64.HashToUInt64(content.AsSpan(header, content.Length - header - SnapshotFormat.FooterBytes)), digest.Content);
        Assert.Equal(XxHash64.HashToUInt64(NamedState.Engine(7)), digest.Engine);
        Assert.Equal(
            (7ul, NamedState.Term(7), 7L, (long)NamedState.Count(7)), (digest.Index, digest.Term, digest.ClockMs, digest.Count));
        Assert.Equal("7@1 57 7 52bef2bc9954a250-3e28091a36ac75c0", digest.ToString());
    }

    [Fact]
    public void LayersAndHistoryDoNotMatterButEveryPartOfTheStateDoes()
    {
        using var store = NamedState.Open(Path.Combine(_directory.Path, "a"));
        NamedState.Apply(store, 7);
        var digest = store.ComputeDigest(TestContext.Current.CancellationToken);
        store.Checkpoint();
        Assert.Equal(digest, store.ComputeDigest(TestContext.Current.CancellationToken));
        using (var installed = NamedState.Open(Path.Combine(_directory.Path, "b")))
        {
            NamedState.Apply(installed, 3);
            NamedState.Install(installed, 7);
            Assert.Equal(digest, installed.ComputeDigest(TestContext.Current.CancellationToken));
        }

        var seen = new HashSet<ulong> { digest.Content };
        Action<WriteView>[] changes =
        [
            w => w.SetString("key:000003"u8, "value of 8"u8),
            w => w.Remove("key:000003"u8),
            w => w.SetString("key:00000"u8, "3value of 7"u8),
            w => w.SetString(""u8, ""u8),
            w => w.Clear(),
        ];
        for (var i = 0; i < changes.Length; i++)
        {
            changes[i](store.BeginBatch());
            store.Publish(8 + (ulong)i, 1, 7, NamedState.Engine(7));
            Assert.True(seen.Add(store.ComputeDigest(TestContext.Current.CancellationToken).Content), $"change {i} was not seen");
        }

        _ = store.BeginBatch();
        store.Publish(20, 1, 7, NamedState.Engine(8));
        Assert.NotEqual(digest.Engine, store.ComputeDigest(TestContext.Current.CancellationToken).Engine);
    }

    [Fact]
    public void ALongDigestCanBeStopped()
    {
        using var store = NamedState.Open(_directory.Path);
        var view = store.BeginBatch();
        for (var i = 0; i < 2000; i++)
        {
            view.SetString(NamedState.Key(i), []);
        }

        store.Publish(1, 1, 0);
        Assert.Throws<OperationCanceledException>(() => store.ComputeDigest(new CancellationToken(canceled: true)));
    }
}
