using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>The alert rules and the dashboard in <c>docs</c>, by Prometheus's promtool and by the metrics of real nodes.</summary>
public sealed partial class AlertTests : IDisposable
{
    private static readonly string Rules = Path.Combine(Repository.Root, "docs", "alerts.yml");
    private static readonly string Dashboard = Path.Combine(Repository.Root, "docs", "grafana.json");
    private static readonly string Cases = Path.Combine(Repository.Root, "tests", "KvNode.Clients.Tests", "alerts.test.yml");

    private readonly TempDirectory _directory = new("alerts");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void EachRuleIsValidAndFiresOnlyBeyondItsThreshold()
    {
        Promtool(input: null, "check", "rules", Rules);
        Promtool(input: null, "test", "rules", Cases);
        Assert.All(AlertName().Matches(File.ReadAllText(Rules)), static name => Assert.Contains($"alertname=\"{name.Value}\"", File.ReadAllText(Cases), StringComparison.Ordinal));
    }

    [Fact]
    public async Task EachMetricOfTheRulesAndTheDashboardExists()
    {
        Libraries.RequireInstalled();
        var port = Ports.Free();
        using var node = Nodes.Start(_directory.Sub("one"), "--cluster-mode", "--http", $"127.0.0.1:{port}", "--backup-to", _directory.Sub("archive"));
        using var shard = Nodes.Start(_directory.Sub("two"), "--cluster-mode");
        using RespClient client = node.Connect(), other = shard.Connect();
        Assert.Equal(("+OK", "+OK"), (client.Text("SET", "a", "1"), client.Text("SAVE")));
        Assert.Equal("+OK", other.Text("CLUSTER", "MEET", "127.0.0.1", $"{node.Port}"));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "namespace-jobs", "jobs:* maxmemory=1mb"));
        var secure = await MetricsWithTlsAsync();
        Assert.InRange(double.Parse(secure.Split("\nkvnode_tls_certificate_days_left ")[1].Split('\n')[0], CultureInfo.InvariantCulture), 29, 30);

        var named = MetricName().Matches(File.ReadAllText(Rules) + File.ReadAllText(Dashboard)).Select(static name => name.Value).ToHashSet(StringComparer.Ordinal);
        Assert.Contains("kvnode_request_stage_seconds_bucket", named);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var until = DateTime.UtcNow + Nodes.Patience;
        while (true)
        {
            var metrics = await http.GetStringAsync(new Uri($"http://127.0.0.1:{port}/metrics"), TestContext.Current.CancellationToken);
            var missing = named.Except(NamesIn(metrics + secure), StringComparer.Ordinal).ToList();
            if (missing.Count == 0)
            {
                Promtool(Encoding.UTF8.GetBytes(metrics), "check", "metrics");
                return;
            }

            // The first backup and the other shard need a moment.
            Assert.True(DateTime.UtcNow < until, $"no node has {string.Join(", ", missing)}");
            await Task.Delay(200, TestContext.Current.CancellationToken);
        }
    }

    private static IEnumerable<string> NamesIn(string metrics) =>
        from line in metrics.Split('\n')
        where line.StartsWith("# TYPE ", StringComparison.Ordinal)
        let words = line.Split(' ')
        from suffix in (string[])(words[3] == "histogram" ? ["_bucket", "_sum", "_count"] : words[3] == "summary" ? ["_sum", "_count"] : [""])
        select words[2] + suffix;

    private static void Promtool(byte[]? input, params string[] arguments)
    {
        Libraries.RequireInstalled();
        var program = Path.Combine(Libraries.Installed, "prometheus", "usr", "bin", "promtool");
        Assert.True(File.Exists(program), "tests/clients.sh has not unpacked promtool");
        _ = Tool.RunOk(program, arguments, input, TimeSpan.FromMinutes(20));
    }

    private async Task<string> MetricsWithTlsAsync()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=127.0.0.1", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(30));
        var (file, port) = (_directory.Sub("node.pem"), Ports.Free());
        await File.WriteAllTextAsync(file, certificate.ExportCertificatePem());
        await File.WriteAllTextAsync(file + ".key", key.ExportPkcs8PrivateKeyPem());
        string[] arguments = ["--http", $"127.0.0.1:{port}", "--tls-cert", file, "--tls-key", file + ".key", "--tls-ca", file];
        using var node = NodeProcess.Spawn(
            new NodeOptions { DataDirectory = _directory.Sub("secure"), Arguments = arguments },
            Ports.Free());
        _ = node.LogWith("Listening for HTTP");
        using var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.GetCertHashString() == certificate.GetCertHashString();
        using var http = new HttpClient(handler);
        return await http.GetStringAsync(new Uri($"https://127.0.0.1:{port}/metrics"));
    }

    [GeneratedRegex(@"(?<=- alert: )\w+")]
    private static partial Regex AlertName();

    [GeneratedRegex(@"\b(kvnode|process)_\w+", RegexOptions.ExplicitCapture)]
    private static partial Regex MetricName();
}
