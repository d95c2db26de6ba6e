using System.Collections.Concurrent;
using System.IO.Hashing;
using Amazon.S3;
using KvNode.Archive;
using KvNode.Archive.Stores;
using KvNode.Archive.Writing;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace KvNode.Server.Tests.Archive;

/// <summary>The rules and the faults of the services that speak S3.</summary>
public sealed class S3ServiceTests : IDisposable
{
    private readonly S3Mock _s3 = new();

    public void Dispose() => _s3.Dispose();

    [Theory]
    [InlineData(0)]
    [InlineData(ArchiveLimits.PartBytesMin)]
    [InlineData(ArchiveLimits.PartBytesMin + 1)]
    [InlineData((2 * ArchiveLimits.PartBytesMin) + 1)]
    public void ABucketWithObjectLockTakesObjectsAndParts(int bytes)
    {
        using var store = Connect();
        var content = Put(store, "a", bytes);
        Assert.True(Get(store, "a").AsSpan().SequenceEqual(content));
    }

    [Fact]
    public void ReplacingAndDeletingLeaveTheVersionsToTheBucket()
    {
        var queries = new ConcurrentQueue<string>();
        _s3.Intercept = request =>
        {
            queries.Enqueue($"{request.Query}");
            return null;
        };
        using var store = Connect();
        _ = Put(store, "a", 1);
        _ = Put(store, "a", 2);
        store.Delete("a");
        Assert.Equal(["a", "a"], _s3.Noncurrent);
        Assert.Equal(["x-id=PutObject", "x-id=PutObject", "x-id=DeleteObject"], queries);
        _ = Assert.Throws<FileNotFoundException>(() => store.Open("a"));
    }

    [Fact]
    public void AnUploadThatEndsAfterTheListingDoesNotStopTheCleanUp()
    {
        using var store = Connect(S3Parts.Default with { Bytes = 16 });
        using var first = store.Create("a/1");
        using var second = store.Create("a/2");
        first.Write(new byte[17]);
        second.Write(new byte[17]);
        Assert.Equal(2, _s3.OpenUploads);
        _s3.Intercept = request =>
        {
            // The writer's own abort arrives first.
            _ = request.Method == "DELETE" ? _s3.Answer(request) : null;
            return null;
        };
        store.DeleteDrafts("a/");
        Assert.Equal(0, _s3.OpenUploads);
    }

    [Fact]
    public void APartOfADeletedUploadIsNotSentAgain()
    {
        using var store = Connect(S3Parts.Default with { Bytes = 16 });
        using var draft = store.Create("a/1");
        draft.Write(new byte[17]);
        store.DeleteDrafts("a/");
        var parts = 0;
        _s3.Intercept = request =>
        {
            parts += request.Method == "PUT" ? 1 : 0;
            return null;
        };
        _ = Assert.Throws<FileNotFoundException>(() => draft.Write(new byte[16]));
        Assert.Equal(1, parts);
    }

    [Fact]
    public void MoreThanAThousandPartsHaveOneSize()
    {
        _s3.PartBytesMin = 16;
        using var store = Connect(S3Parts.Default with { Bytes = 16 });
        Assert.Equal(Put(store, "a", (1010 * 16) + 1), Get(store, "a"));
    }

    [Fact]
    public void AnExpectedSizeKeepsThePartsEqualAndAFarLargerObjectGetsLargerOnes()
    {
        _s3.PartBytesMin = 16;
        using var store = Connect(new S3Parts(16, CountMax: 20));
        Assert.Equal(Put(store, "a", 5000, expected: 4500), Get(store, "a"));
        Assert.Contains("one size", Assert.Throws<IOException>(() => Put(store, "b", 1000)).Message);

        const int BytesMax = (18 * 16) + 32 + 1024;
        _s3.NeedsEqualParts = false;
        Assert.Equal(Put(store, "b", BytesMax), Get(store, "b"));
        Assert.Contains("takes only 20 parts", Assert.Throws<IOException>(() => Put(store, "c", BytesMax + 1)).Message);
        Assert.Equal((2, 0), (_s3.Objects.Count, _s3.OpenUploads));
    }

    [Theory]
    [InlineData(0, 8)]
    [InlineData(67_000_000_000, 8)]
    [InlineData(100_000_000_000, 12)]
    [InlineData(1_000_000_000_000, 120)]
    [InlineData(5_000_000_000_000, 597)]
    public void TenThousandPartsHoldATenthMoreThanExpectedInEqualSizes(long expected, int mebibytesMax)
    {
        var sizes = Enumerable.Range(0, ArchiveLimits.PartsMax).Select(S3Parts.Default.For(expected).BytesAfter).ToList();
        Assert.InRange(sizes[0], 5 << 20, mebibytesMax << 20);
        Assert.True(sizes.TakeWhile(bytes => bytes == sizes[0]).Sum(static bytes => (long)bytes) > expected * 1.1);
        Assert.True(sizes.Sum(static bytes => (long)bytes) > 500_000_000_000);
        Assert.InRange(sizes.Max(), 0, ArchiveLimits.PartBytesMax);
    }

    [Fact]
    public void AFullBackupTellsTheStoreItsSize()
    {
        using var store = new ModelStore();
        var source = new ModelSource();
        var losses = new ArchiveLosses(NullLogger.Instance);
        var uploader = new LogUploader(store, source, losses, NullLogger.Instance);
        Assert.True(uploader.Upload());
        _ = new BackupKeeper(store, source, new ArchiveOptions(), () => uploader.Run, static () => null, losses, NullLogger.Instance).Step();
        Assert.Equal(ModelSource.StateOf(source.Log).Length, store.ExpectedBytes);
    }

    [Fact]
    public void AWriteThatCameTooSoonIsSentAgain()
    {
        // More often than the SDK tries by itself.
        var refusals = 3;
        _s3.Intercept = _ => refusals-- > 0 ? S3Mock.Error(429, "TooManyRequests", "One write a second.") : null;
        using var store = Connect();
        Assert.Equal(Put(store, "end", 10), _s3.Objects["end"]);
    }

    [Fact]
    public void AToolOutlastsMinutesOfSlowDownButNoRefusal()
    {
        using var notes = new StringWriter();
        var (time, pauses) = (new FakeTimeProvider(), 0);
        using var store = Connect(retry: new S3Retry(notes, time, _ =>
        {
            time.Advance(TimeSpan.FromMinutes(10));
            _s3.Intercept = ++pauses <= 2 ? static _ => null : _s3.Intercept;
        }));
        var content = Put(store, "a", 10);
        Fail(503, "SlowDown");
        _ = Assert.Single(store.List(""));
        Fail(503, "SlowDown");
        Assert.Equal(content, Get(store, "a"));
        Assert.Contains("retrying for up to 900 s", notes.ToString());

        Fail(403, "AccessDenied");
        _ = Assert.Throws<IOException>(() => store.List(""));
        Assert.Equal(2, pauses);
        Fail(500, "InternalError");
        _ = Assert.Throws<IOException>(() => store.List(""));
        Assert.Equal(4, pauses);

        void Fail(int status, string code) => _s3.Intercept = _ => S3Mock.Error(status, code, "Not now.");
    }

    [Fact]
    public void AListingGoesOnThroughEmptyAndLatePages()
    {
        (_s3.PageSize, _s3.HasEmptyPages, _s3.Server.BeforePiece) = (2, true, static _ => Thread.Sleep(5));
        string[] names = ["f/1", "f/2", "f/3", "f/4/a", "f/4/b", "f/5", "g"];
        Array.ForEach(names, name => _s3.Objects[name] = [1]);
        using var store = Connect();
        Assert.Equal(["f/1", "f/2", "f/3", "f/4/", "f/5"], store.List("f/").Select(static item => item.Name));
        Assert.Equal(["f/3", "f/4/", "f/5"], store.List("f/", after: "f/2").Select(static item => item.Name));
        Assert.Empty(store.List("h/"));

        _s3.Intercept = static request =>
        {
            request.Query.Remove("start-after");
            return null;
        };
        Assert.Equal(["f/5"], store.List("f/", after: "f/4/").Select(static item => item.Name));
    }

    [Theory]
    [InlineData("<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>", "names no next page")]
    [InlineData("<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>same</NextContinuationToken></ListBucketResult>", "names no next page")]
    [InlineData("<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>a", "s3://bucket/")]
    [InlineData("<html><body>Welcome</body></html>", "no listing")]
    [InlineData("", "s3://bucket/")]
    public void AListingThatIsNotWholeIsAnErrorAndNoEmptyFolder(string answer, string error)
    {
        _s3.Intercept = _ => MockAnswer.Xml(answer);
        using var store = Connect();
        Assert.Contains(error, Assert.Throws<IOException>(() => store.List("")).Message);
    }

    [Fact]
    public void ACutDownloadGoesOnOnlyWithTheRestOfTheSameVersion()
    {
        using var store = Connect();
        var content = Put(store, "a", 1000);
        _s3.Intercept = request => _s3.Answer(request) with { CutAfter = 300 };
        Assert.Equal(content, Get(store, "a"));

        using var begun = store.Open("a");
        _s3.Objects["a"] = new byte[1000];
        Assert.Contains("has changed", Assert.Throws<IOException>(() => begun.CopyTo(Stream.Null)).Message);

        _s3.Intercept = request => _s3.Answer(request with { Headers = [] }) with { CutAfter = 300 };
        Assert.Contains("does not send the rest", Assert.Throws<IOException>(() => Get(store, "a")).Message);
    }

    [Theory]
    [InlineData("\"#\"")]
    [InlineData("\"CJ#EAE=\"")]
    [InlineData("0x#")]
    [InlineData("W/\"#\"")]
    public void AnETagOnlyNamesAVersion(string form)
    {
        _s3.TagOf = bytes => form.Replace("#", Convert.ToHexStringLower(XxHash128.Hash(bytes)), StringComparison.Ordinal);
        _s3.PartBytesMin = 1000;
        using var store = Connect(new S3Parts(1000, 100));
        Assert.Equal(Put(store, "parts", 2500), Get(store, "parts"));
        var content = Put(store, "a", 1000);
        Assert.Equal(content, Get(store, "a"));

        _s3.Intercept = request => _s3.Answer(request) with { CutAfter = 300 };
        Assert.Equal(content, Get(store, "a"));
        using var begun = store.Open("a");
        _s3.Objects["a"] = new byte[1000];
        Assert.Contains("has changed", Assert.Throws<IOException>(() => begun.CopyTo(Stream.Null)).Message);
    }

    [Theory]
    [InlineData("[default]\ns3 =\n  addressing_style = virtual", "", "Virtual")]
    [InlineData("\uFEFF[ profile  a ] ; ours\r\ns3=\r\n\taddressing_style=Path # note\r\n", "a", "Path")]
    [InlineData("[default]\ns3 =\n  addressing_style = path\n[profile \"a b\"]\ns3 =\n  addressing_style = virtual", "a b", "Virtual")]
    [InlineData("[default]\ns3 =\n  # addressing_style = path\n[profile a]\ns3 =\n  addressing_style = virtual", "", "Auto")]
    [InlineData("[default]\ns3 =\n  addressing_style = host", "", "config:3: addressing_style must be auto, path or virtual")]
    public void TheAddressingStyleIsThatOfTheChosenProfile(string text, string profile, string result)
    {
        using var home = new TempDirectory("home");
        File.WriteAllText(Path.Join(Directory.CreateDirectory(home.Sub(".aws")).FullName, "config"), text);
        var variables = new Dictionary<string, string>(StringComparer.Ordinal) { ["HOME"] = home.Path, ["AWS_PROFILE"] = profile };
        var style = "";
        var failure = Record.Exception(() => style = S3Profile.ReadAddressing(variables.GetValueOrDefault).ToString());
        Assert.EndsWith(result, failure?.Message ?? style, StringComparison.Ordinal);
    }

    [Fact(Explicit = true)]
    public void ARealServerTakesAndGivesNineGibibytes()
    {
        using var server = S3Server.Start();
        using var store = Connect(endpoint: server.Endpoint);
        var (piece, written, read) = (new byte[1 << 20], new XxHash3(), new XxHash3());
        using (var writer = store.Create("large"))
        {
            for (var i = 0; i < 9 << 10; i++)
            {
                _ = BitConverter.TryWriteBytes(piece, i);
                writer.Write(piece);
                written.Append(piece);
            }

            writer.Commit();
        }

        using var source = store.Open("large");
        read.Append(source);
        Assert.Equal([new("large", 9L << 30)], store.List(""));
        Assert.Equal(written.GetCurrentHashAsUInt64(), read.GetCurrentHashAsUInt64());
    }

    private static byte[] Put(S3Store store, string name, int bytes, long expected = 0)
    {
        var content = new byte[bytes];
        new Random(bytes).NextBytes(content);
        using var writer = store.Create(name);
        writer.Expect(expected);
        writer.Write(content);
        writer.Commit();
        return content;
    }

    private static byte[] Get(S3Store store, string name)
    {
        using var read = new MemoryStream();
        using var source = store.Open(name);
        source.CopyTo(read);
        return read.ToArray();
    }

    private S3Store Connect(S3Parts? parts = null, string? endpoint = null, S3Retry? retry = null)
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        return new(S3Server.Bucket, "", config =>
        {
            (config.ServiceURL, config.ForcePathStyle) = (endpoint ?? _s3.Server.Endpoint, true);
            return new AmazonS3Client(S3Server.Key, S3Server.Secret, config);
        })
        {
            Parts = parts ?? S3Parts.Default,
            Retry = retry,
        };
    }
}
