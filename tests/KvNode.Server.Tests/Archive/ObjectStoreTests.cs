using System.Text;
using Amazon.S3;
using KvNode.Archive;
using KvNode.Archive.Stores;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests.Archive;

public sealed class ObjectStoreTests
{
    [Fact]
    public void ADirectoryKeepsTheContractAndIsPrivate()
    {
        using var directory = new TempDirectory();
        using var store = ObjectStore.Open(directory.Sub("new/archive"));
        KeepsTheContract(store, () => Directory.GetFiles(directory.Path, "*.draft", SearchOption.AllDirectories).Length);
        Assert.All(
            new DirectoryInfo(directory.Path).EnumerateFileSystemInfos("*", SearchOption.AllDirectories),
            static item => Assert.Equal(0, (int)item.UnixFileMode & 0b000_111_111));
    }

    [Fact]
    public void S3KeepsTheContractAndNamesItsErrors()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        using var server = S3Server.Start();
        using var store = Connect(S3Server.Bucket, S3Server.Secret);
        KeepsTheContract(store, () => server.Request("GET", "?uploads=").Text.Split("<UploadId>").Length - 1);

        using var stranger = Connect(S3Server.Bucket, "wrong");
        Assert.Contains("signature", Assert.Throws<IOException>(() => stranger.List("")).Message);
        using var lost = Connect("missing", S3Server.Secret);
        Assert.Contains("bucket does not exist", Assert.Throws<IOException>(() => lost.List("")).Message);

        S3Store Connect(string bucket, string secret) => new(bucket, "some/prefix/", config =>
        {
            (config.ServiceURL, config.ForcePathStyle) = (server.Endpoint, true);
            return new AmazonS3Client(S3Server.Key, secret, config);
        })
        {
            PageSize = 2,
        };
    }

    private static void KeepsTheContract(IObjectStore store, Func<int> countDrafts)
    {
        Assert.Empty(store.List(""));
        store.DeleteDrafts("a/");
        _ = Assert.Throws<FileNotFoundException>(() => store.Open("a/1"));
        foreach (var name in new[] { "a/2", "a/10", "a/1", "a/b/3", "ab", "a/1" })
        {
            Put(store, name, Encoding.ASCII.GetBytes(name));
        }

        Assert.Equal([new("a/", 0), new("ab", 2)], store.List(""));
        Assert.Equal([new("a/1", 3), new("a/10", 4), new("a/2", 3), new("a/b/", 0)], store.List("a/"));
        Assert.Equal(["a/2", "a/b/"], store.List("a/", after: "a/10").Select(static item => item.Name));
        store.Delete("a/2");
        store.Delete("a/2");
        Assert.Equal(3, store.List("a/").Count);

        var large = new byte[(2 * ArchiveLimits.PartBytesMin) + 1];
        new Random(1).NextBytes(large);
        foreach (var bytes in new[] { ArchiveLimits.PartBytesMin, ArchiveLimits.PartBytesMin + 1, large.Length })
        {
            Put(store, "large", large.AsSpan(0, bytes));
            using var read = new MemoryStream();
            using var source = store.Open("large");
            source.CopyTo(read);
            Assert.True(read.ToArray().AsSpan().SequenceEqual(large.AsSpan(0, bytes)));
        }

        using var killed = store.Create("c/killed");
        killed.Write(large);
        using (var abandoned = store.Create("c/abandoned"))
        {
            abandoned.Write(large);
            Assert.Empty(store.List("c/"));
            store.DeleteDrafts("a/");
            Assert.Equal(2, countDrafts());
        }

        Assert.Equal(1, countDrafts());
        store.DeleteDrafts("c/");
        Assert.Equal(0, countDrafts());
        _ = Assert.Throws<FileNotFoundException>(killed.Commit);
        Assert.Empty(store.List("c/"));
    }

    private static void Put(IObjectStore store, string name, ReadOnlySpan<byte> bytes)
    {
        using var writer = store.Create(name);
        writer.Write(bytes[..1]);
        writer.Write(bytes[1..]);
        writer.Commit();
    }
}
