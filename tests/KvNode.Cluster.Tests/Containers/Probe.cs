using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Text.Json.Nodes;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>One HTTP probe of one run of a container, with its period, timeout and threshold.</summary>
internal sealed class Probe(JsonNode container, string kind, IPAddress address)
{
    [SuppressMessage("Security", "CA5359", Justification = "A kubelet verifies no certificate.")]
    [SuppressMessage("Security", "MA0039", Justification = "A kubelet verifies no certificate.")]
    private static readonly HttpClient Http = new(new SocketsHttpHandler
    {
        UseProxy = false,
        PooledConnectionLifetime = TimeSpan.Zero,
        SslOptions = { RemoteCertificateValidationCallback = static (_, _, _, _) => true },
    });

    private readonly JsonNode? _spec = container[kind];
    private long _askedAt;
    private int _failures;

    /// <summary>It has succeeded, and has not failed since. A container without this probe passes.</summary>
    public bool Passes { get; private set; } = container[kind] is null;

    public bool HasFailed => _spec is not null && _failures >= _spec.Number("failureThreshold");

    /// <returns>The status and the text of the answer; 0 if there is none.</returns>
    public static (int Status, string Text) Get(Uri url, TimeSpan timeout, string? token = null)
    {
        using var cancellation = new CancellationTokenSource(timeout);
        using var request = new HttpRequestMessage(HttpMethod.Get, url) { Headers = { Authorization = token is null ? null : new("Bearer", token) } };
        try
        {
            using var response = Http.Send(request, cancellation.Token);
            using var reader = new StreamReader(response.Content.ReadAsStream());
            return ((int)response.StatusCode, reader.ReadToEnd());
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or IOException)
        {
            return (0, e.Message);
        }
    }

    public void AskIfDue()
    {
        if (_spec is null || (_askedAt != 0 && Stopwatch.GetElapsedTime(_askedAt).TotalSeconds < _spec.Number("periodSeconds")))
        {
            return;
        }

        _askedAt = Stopwatch.GetTimestamp();
        var port = container.List("ports").Single(port => port.Text("name") == _spec.Text("httpGet.port")).Number("containerPort");
        var url = new Uri($"{_spec.Text("httpGet.scheme")}://{address}:{port}{_spec.Text("httpGet.path")}");
        _failures = Get(url, TimeSpan.FromSeconds(_spec.Number("timeoutSeconds"))).Status is >= 200 and < 400 ? 0 : _failures + 1;
        Passes = _failures == 0 || (Passes && !HasFailed);
    }
}
