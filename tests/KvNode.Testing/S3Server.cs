using System.Diagnostics;

namespace KvNode.Testing;

/// <summary>A real S3 server on loopback, SeaweedFS, with one bucket. tests/tools.sh installs it.</summary>
public sealed class S3Server : IDisposable
{
    public const string Bucket = "bucket";
    public const string Key = "test-key";
    public const string Secret = "test-secret";

    private static readonly string[] PortFlags = ["master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc", "s3.port"];

    private readonly TempDirectory _directory = new("s3");
    private readonly int[] _ports = [.. PortFlags.Select(static _ => Ports.Free())];

    private S3Server(string program, (string Certificate, string Key)? tls)
    {
        File.WriteAllText(
            _directory.Sub("s3.json"),
            $$"""{"identities":[{"name":"test","credentials":[{"accessKey":"{{Key}}","secretKey":"{{Secret}}"}],"actions":["Admin","Read","Write","List"]}]}""");
        Process = new ChildProcess(new ChildStart
        {
            Program = program,
            WorkingDirectory = _directory.Path,
            Environment = EnvironmentFor(Endpoint),
            Arguments =
            [
                "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=256",
                "-volume.max=100", "-volume.minFreeSpace=0", "-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
                .. PortFlags.Zip(_ports, static (flag, port) => $"-{flag}={port}"),
                .. tls is var (certificate, key) ? (string[])[$"-s3.port.https={TlsPort}", $"-s3.cert.file={certificate}", $"-s3.key.file={key}"] : [],
            ],
        });
    }

    public ChildProcess Process { get; }

    public int Port => _ports[^1];

    /// <summary>Serves HTTPS if the server has a certificate.</summary>
    public int TlsPort { get; } = Ports.Free();

    public string Endpoint => $"http://127.0.0.1:{Port}";

    /// <summary>The variables with which a process reaches this endpoint and no other host, whatever the machine's own settings are.</summary>
    public static Dictionary<string, string> EnvironmentFor(string endpoint) => new(StringComparer.Ordinal)
    {
        ["AWS_ENDPOINT_URL"] = endpoint,
        ["AWS_ENDPOINT_URL_S3"] = endpoint,
        ["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"] = "false",
        ["AWS_ACCESS_KEY_ID"] = Key,
        ["AWS_SECRET_ACCESS_KEY"] = Secret,
        ["AWS_SESSION_TOKEN"] = "",
        ["AWS_EC2_METADATA_DISABLED"] = "true",
        ["no_proxy"] = "127.0.0.1",
    };

    /// <summary>Skips the test where the server is not installed.</summary>
    /// <param name="tls">PEM files for <see cref="TlsPort"/>.</param>
    public static S3Server Start((string Certificate, string Key)? tls = null)
    {
        var program = Tool.OfVariable("SEAWEEDFS", "SeaweedFS");
        _ = Tool.Require("curl");
        for (var attempt = 0; ; attempt++)
        {
            var server = new S3Server(program, tls);
            if (server.TryMakeBucket())
            {
                return server;
            }

            // Another process may have taken a port.
            var log = server.Process.ErrorText;
            server.Dispose();
            if (attempt == 2)
            {
                throw new IOException($"SeaweedFS does not start:\n{log}");
            }
        }
    }

    /// <summary>One request by curl, which shares no code with the server under test.</summary>
    public ToolResult Request(string method, string path) => Tool.Run(
        "curl",
        [
            "--silent", "--fail", "--noproxy", "*", "--max-time", "30", "--request", method, "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", $"{Key}:{Secret}",
            "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", $"{Endpoint}/{Bucket}{path}",
        ]);

    public void Dispose()
    {
        Process.Dispose();
        _directory.Dispose();

        // The server has no flag for the place of these sockets.
        foreach (var (flag, port) in PortFlags.Zip(_ports).Where(static pair => pair.First.EndsWith(".grpc", StringComparison.Ordinal)))
        {
            File.Delete($"/tmp/seaweedfs-{flag.Split('.')[0]}-grpc-{port}.sock");
        }
    }

    private bool TryMakeBucket()
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < TimeSpan.FromSeconds(60) && !Process.HasExited; Thread.Sleep(100))
        {
            if (Request("PUT", "").ExitCode == 0)
            {
                return true;
            }
        }

        return false;
    }
}
