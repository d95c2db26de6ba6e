using System.Net;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace KvNode.Archive.Stores;

/// <summary>Objects under a prefix of a bucket. The AWS SDK finds endpoint, region and credentials, at the first request.</summary>
/// <param name="prefix">Empty, or it ends with a slash.</param>
/// <param name="connect">For tests: makes the client in the place of the environment.</param>
internal sealed class S3Store(string bucket, string prefix, Func<AmazonS3Config, AmazonS3Client>? connect = null) : IObjectStore
{
    private readonly Lock _gate = new();
    private AmazonS3Client? _client;

    public string Location { get; } = $"s3://{bucket}/{prefix}".TrimEnd('/');

    public string Bucket => bucket;

    /// <summary>For tests: the names on one page of a listing. Null: as many as the server gives.</summary>
    public int? PageSize { get; init; }

    private AmazonS3Client Client
    {
        get
        {
            lock (_gate)
            {
                return _client ??= (connect ?? Connect)(new AmazonS3Config
                {
                    HttpClientFactory = new S3Http(),
                    MaxErrorRetry = 2,

                    // Many other servers refuse the SDK's trailing checksums. The signature covers the bytes, and each object has its own checksum.
                    RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
                    ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
                });
            }
        }
    }

    public List<StoredObject> List(string folder, string after = "")
    {
        var found = new List<StoredObject>();
        var request = new ListObjectsV2Request
        {
            BucketName = bucket,
            Prefix = KeyOf(folder),
            Delimiter = "/",
            StartAfter = after == "" ? null : KeyOf(after),
            MaxKeys = PageSize,
        };
        do
        {
            var page = Call(folder, (client, token) => client.ListObjectsV2Async(request, token));
            found.AddRange((page.S3Objects ?? []).Select(item => new StoredObject(item.Key[prefix.Length..], item.Size ?? 0)));
            found.AddRange((page.CommonPrefixes ?? []).Select(name => new StoredObject(name[prefix.Length..], 0)));
            request.ContinuationToken = page.IsTruncated == true ? page.NextContinuationToken : null;
        }
        while (request.ContinuationToken is not null);

        return [.. found.Where(item => item.Name != folder).OrderBy(static item => item.Name, StringComparer.Ordinal)];
    }

    public Stream Open(string name) => new S3Download(this, name);

    public IObjectWriter Create(string name, double urgency = 0) => new S3Upload(this, name);

    public void Delete(string name) => _ = Call(name, (client, token) => client.DeleteObjectAsync(bucket, KeyOf(name), token));

    public void DeleteDrafts(string folder)
    {
        // One page has a thousand. The next call takes the rest.
        var request = new ListMultipartUploadsRequest { BucketName = bucket, Prefix = KeyOf(folder) };
        foreach (var upload in Call(folder, (client, token) => client.ListMultipartUploadsAsync(request, token)).MultipartUploads ?? [])
        {
            if (upload.Key.StartsWith(request.Prefix, StringComparison.Ordinal))
            {
                _ = Call(folder, (client, token) => client.AbortMultipartUploadAsync(bucket, upload.Key, upload.UploadId, token));
            }
        }
    }

    public void Dispose() => _client?.Dispose();

    public string KeyOf(string name) => prefix + name;

    /// <summary>Waits for one request, within its timeout.</summary>
    /// <param name="name">Of the object, for the error.</param>
    /// <exception cref="IOException">Any failure.</exception>
    public T Call<T>(string name, Func<AmazonS3Client, CancellationToken, Task<T>> request, int sentBytes = 0)
    {
        var patience = ArchiveLimits.RequestTimeout + TimeSpan.FromSeconds(sentBytes / ArchiveLimits.UploadBytesPerSecondMin);
        using var timeout = new CancellationTokenSource(patience);
        try
        {
            return request(Client, timeout.Token).GetAwaiter().GetResult();
        }
        catch (AmazonS3Exception e) when (e.StatusCode == HttpStatusCode.NotFound && e.ErrorCode == "NoSuchKey")
        {
            throw new FileNotFoundException($"{Location}/{name} does not exist", e);
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            // The SDK has no common type for its errors, and passes on those of HTTP, XML and its sources of credentials.
            var reason = timeout.IsCancellationRequested ? $"no answer within {patience.TotalSeconds} s" : e.Message.ReplaceLineEndings(" ").Trim();
            throw new IOException($"{Location}/{name}: {reason}", e);
        }
    }

    private static AmazonS3Client Connect(AmazonS3Config config)
    {
        if (config.ServiceURL is not { Length: > 0 } endpoint)
        {
            return new AmazonS3Client(config);
        }

        // The SDK forgets an endpoint from the environment when it looks for the region, unless the endpoint was set by hand.
        config.ServiceURL = endpoint;
        config.AuthenticationRegion = FallbackRegionFactory.GetRegionEndpoint(includeInstanceMetadata: false)?.SystemName ?? "us-east-1";

        // Such a server seldom has a host name for each bucket.
        config.ForcePathStyle = true;
        var client = new AmazonS3Client(config);
        Invariant.Check(client.Config.RegionEndpoint is null, "the endpoint wins over the region");
        Invariant.Check(client.Config.ServiceURL == endpoint, "the client keeps its endpoint");
        return client;
    }
}
