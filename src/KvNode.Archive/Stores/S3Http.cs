using Amazon.Runtime;
using KvNode.Sockets;

namespace KvNode.Archive.Stores;

/// <summary>
/// The HTTP client of the AWS SDK. The SDK parses listings and errors with blocking reads, on a thread of the pool and past its timeout.
/// So it gets such an answer only when all of it is in memory.
/// </summary>
internal sealed class S3Http : HttpClientFactory
{
    /// <summary>The metadata under which the ETag of an object arrives. The SDK would take it for an MD5, and fail where it is none.</summary>
    public const string VersionHeader = "x-amz-meta-kvnode-etag";

    /// <summary>A page of a listing has a thousand names, each of 1 KiB at most.</summary>
    private const int AnswerBytesMax = 16 << 20;

    /// <summary>The SDK names the operation in the query. A request for an object has nothing else there.</summary>
    private const string ObjectQuery = "?x-id=GetObject";

    private static readonly HttpClient Client =
        new(new WholeAnswers(MutedMeters.Mute(HttpDialer.NewHandler(ArchiveLimits.RequestTimeout)))) { Timeout = Timeout.InfiniteTimeSpan };

    public override HttpClient CreateHttpClient(IClientConfig clientConfig) => Client;

    public override bool UseSDKHttpClientCaching(IClientConfig clientConfig) => false;

    public override bool DisposeHttpClientsAfterUse(IClientConfig clientConfig) => false;

    private sealed class WholeAnswers(HttpMessageHandler inner) : DelegatingHandler(inner)
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            var response = await base.SendAsync(request, cancellationToken);
            if (response.IsSuccessStatusCode && request.Method == HttpMethod.Get && request.RequestUri is { Query: ObjectQuery })
            {
                // An object. The SDK passes its bytes on unread, and the archive's own checksums cover them.
                if (response.Headers.NonValidated.TryGetValues("ETag", out var tag))
                {
                    _ = response.Headers.TryAddWithoutValidation(VersionHeader, tag.ToString());
                    _ = response.Headers.Remove("ETag");
                }

                return response;
            }

            try
            {
                await response.Content.LoadIntoBufferAsync(AnswerBytesMax, cancellationToken);
                return response;
            }
            catch
            {
                response.Dispose();
                throw;
            }
        }
    }
}
