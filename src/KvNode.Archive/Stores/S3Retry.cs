using System.Net;
using System.Net.Sockets;
using Amazon.S3;

namespace KvNode.Archive.Stores;

/// <summary>Repeats the reads of a tool. S3 answers 503 until it has scaled to a new request rate, and asks for retries with exponential backoff.</summary>
/// <remarks>Any thread.</remarks>
/// <param name="notes">Gets a line now and then while the tool waits.</param>
internal sealed class S3Retry(TextWriter notes, TimeProvider time, Action<TimeSpan> sleep)
{
    private readonly Lock _gate = new();
    private bool _hasServed;
    private long? _failingSince;
    private long? _notedAt;

    public T Run<T>(Func<T> read)
    {
        var pauses = new Backoff(ArchiveLimits.ReadRetryPauseMin, ArchiveLimits.ReadRetryPauseMax);
        while (true)
        {
            try
            {
                var answer = read();
                lock (_gate)
                {
                    (_hasServed, _failingSince) = (true, null);
                }

                return answer;
            }
            catch (IOException e) when (TryNote(e))
            {
                // The jitter keeps the requests of a read-ahead apart.
                sleep(pauses.Next() * (1 - (Random.Shared.NextDouble() / 2)));
            }
        }
    }

    /// <returns>False: the failure is final.</returns>
    private bool TryNote(IOException failure)
    {
        lock (_gate)
        {
            if (!IsTransient(failure.InnerException))
            {
                return false;
            }

            _failingSince ??= time.GetTimestamp();
            var left = ArchiveLimits.ReadRetryTimeout - time.GetElapsedTime(_failingSince.Value);
            if (left <= TimeSpan.Zero)
            {
                return false;
            }

            if (_notedAt is not { } notedAt || time.GetElapsedTime(notedAt) >= ArchiveLimits.ReadRetryPauseMax)
            {
                _notedAt = time.GetTimestamp();
                notes.WriteLine($"retrying for up to {(long)left.TotalSeconds} s: {failure.Message}");
            }

            return true;
        }
    }

    private bool IsTransient(Exception? cause) => cause switch
    {
        AmazonS3Exception { StatusCode: var status and not default(HttpStatusCode) } => status is HttpStatusCode.TooManyRequests or HttpStatusCode.InternalServerError
            or HttpStatusCode.BadGateway or HttpStatusCode.ServiceUnavailable or HttpStatusCode.GatewayTimeout,

        // An endpoint that has never answered is probably a wrong one.
        HttpRequestException or IOException or SocketException or OperationCanceledException => _hasServed,
        null => false,
        _ => IsTransient(cause.InnerException),
    };
}
