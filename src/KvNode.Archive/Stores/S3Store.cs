using System.Net;
using System.Security.Authentication;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.Credentials;
using Amazon.S3;
using Amazon.S3.Model;
using Amazon.SecurityToken;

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

    /// <summary>Tests have fewer and smaller ones.</summary>
    public S3Parts Parts { get; init; } = S3Parts.Default;

    /// <summary>Null for a node: it reports each failure, and its jobs retry.</summary>
    public S3Retry? Retry { get; init; }

    /// <summary><c>--backup-addressing</c>.</summary>
    public S3Addressing Addressing { get; init; }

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
            var page = Read(folder, (client, token) => client.ListObjectsV2Async(request, token));
            found.AddRange((page.S3Objects ?? []).Select(item => new StoredObject(item.Key[prefix.Length..], item.Size ?? 0)));
            found.AddRange((page.CommonPrefixes ?? []).Select(name => new StoredObject(name[prefix.Length..], 0)));
            request.ContinuationToken = NextToken(folder, page, request.ContinuationToken);
        }
        while (request.ContinuationToken is not null);

        // Some servers ignore the start, or name a folder again on the next page.
        var wanted = found.Where(item => item.Name != folder && string.CompareOrdinal(item.Name, after) > 0).DistinctBy(static item => item.Name, StringComparer.Ordinal);
        return [.. wanted.OrderBy(static item => item.Name, StringComparer.Ordinal)];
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
                Abort(upload.Key[prefix.Length..], upload.UploadId);
            }
        }
    }

    public void Abort(string name, string uploadId)
    {
        try
        {
            _ = Call(name, (client, token) => client.AbortMultipartUploadAsync(bucket, KeyOf(name), uploadId, token));
        }
        catch (FileNotFoundException)
        {
            // Another node has completed or aborted it.
        }
    }

    public void Dispose() => _client?.Dispose();

    public string KeyOf(string name) => prefix + name;

    /// <summary>As <see cref="Call"/>, for a request that may be repeated.</summary>
    public T Read<T>(string name, Func<AmazonS3Client, CancellationToken, Task<T>> request) => Retry is null ? Call(name, request) : Retry.Run(() => Call(name, request));

    /// <summary>Waits for one request, within its timeout.</summary>
    /// <param name="name">Of the object, for the error.</param>
    /// <param name="extraSeconds">For a request that moves many bytes.</param>
    /// <exception cref="IOException">Any failure.</exception>
    public T Call<T>(string name, Func<AmazonS3Client, CancellationToken, Task<T>> request, long extraSeconds = 0)
    {
        var patience = ArchiveLimits.RequestTimeout + TimeSpan.FromSeconds(extraSeconds);
        using var timeout = new CancellationTokenSource(patience);
        try
        {
            return request(Client, timeout.Token).GetAwaiter().GetResult();
        }
        catch (AmazonS3Exception e) when (e.StatusCode == HttpStatusCode.NotFound && e.ErrorCode == "NoSuchKey")
        {
            throw new FileNotFoundException($"{Location}/{name} does not exist", e);
        }
        catch (AmazonS3Exception e) when (e.ErrorCode == "NoSuchUpload")
        {
            throw new FileNotFoundException($"{Location}/{name}: the multipart upload does not exist any more", e);
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            // The SDK has no common type for its errors, and passes on those of HTTP, XML and its sources of credentials.
            var reason = timeout.IsCancellationRequested ? $"no answer within {patience.TotalSeconds} s" : CauseOf(e).Message.ReplaceLineEndings(" ").Trim();
            throw new IOException($"{Location}/{name}: {reason}", e);
        }
    }

    /// <summary>Of a failed TLS handshake, only the innermost error says what is wrong with the certificate.</summary>
    private static Exception CauseOf(Exception error) =>
        error is AuthenticationException or HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } ? error.GetBaseException() : error;

    /// <summary>A page without names is not the end: it may cover only deleted ones. A listing that is cut must not pass for a shorter archive.</summary>
    /// <returns>Null after the last page.</returns>
    private string? NextToken(string folder, ListObjectsV2Response page, string? token) => page switch
    {
        { IsTruncated: null, Name: null, KeyCount: null, S3Objects: null or [], CommonPrefixes: null or [] } =>
            throw new IOException($"{Location}/{folder}: the answer is no listing of S3; check the endpoint"),
        { IsTruncated: not true } => null,
        { NextContinuationToken: { Length: > 0 } next } when next != token => next,
        _ => throw new IOException($"{Location}/{folder}: the listing breaks off, and the server names no next page; it must support ListObjectsV2"),
    };

    private AmazonS3Client Connect(AmazonS3Config config)
    {
        var endpoint = KeepEndpoint(config);
        var addressing = Addressing == S3Addressing.Auto ? S3Profile.ReadAddressing(Environment.GetEnvironmentVariable) : Addressing;

        // Another server than Amazon's seldom has a host name for each bucket.
        config.ForcePathStyle = addressing == S3Addressing.Path || (addressing == S3Addressing.Auto && endpoint is not null);
        var client = DefaultAWSCredentialsIdentityResolver.GetCredentials(config) is AssumeRoleWithWebIdentityCredentials found
            ? new AmazonS3Client(new S3WebIdentity(found, ConfigOfSts(config)) { PreemptExpiryTime = found.PreemptExpiryTime }, config)
            : new AmazonS3Client(config);
        Invariant.Check(endpoint is null || client.Config.RegionEndpoint is null, "the endpoint wins over the region");
        Invariant.Check(endpoint is null || client.Config.ServiceURL == endpoint, "the client keeps its endpoint");
        return client;
    }

    private static AmazonSecurityTokenServiceConfig ConfigOfSts(AmazonS3Config s3)
    {
        var config = new AmazonSecurityTokenServiceConfig { HttpClientFactory = s3.HttpClientFactory, MaxErrorRetry = s3.MaxErrorRetry };
        if (KeepEndpoint(config) is null)
        {
            config.RegionEndpoint = s3.RegionEndpoint ?? NamedRegion();
        }

        return config;
    }

    /// <summary>The SDK forgets an endpoint from the environment when it looks for the region, unless the endpoint was set by hand.</summary>
    /// <returns>Null: the service is Amazon's.</returns>
    private static string? KeepEndpoint(ClientConfig config)
    {
        if (config.ServiceURL is not { Length: > 0 } endpoint)
        {
            return null;
        }

        config.ServiceURL = endpoint;
        config.AuthenticationRegion = NamedRegion().SystemName;
        return endpoint;
    }

    private static RegionEndpoint NamedRegion() => FallbackRegionFactory.GetRegionEndpoint(includeInstanceMetadata: false) ?? RegionEndpoint.USEast1;
}
