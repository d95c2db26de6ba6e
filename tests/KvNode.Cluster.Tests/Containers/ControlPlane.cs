using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The real etcd, API server, controllers and scheduler of Kubernetes, on loopback. Six machines in three zones are registered.</summary>
internal sealed class ControlPlane : IDisposable
{
    private const string Token = "token-of-the-test";

    private readonly string _server = Tool.OfVariable("KUBE_APISERVER", "Kubernetes");
    private readonly string _etcd = Tool.OfVariable("ETCD", "etcd");
    private readonly TempDirectory _directory = new("kubernetes");
    private readonly CertificateChain _chain = new();
    private readonly List<ChildProcess> _processes = [];
    private readonly int _port = Ports.Free();
    private readonly HttpClient _http;

    public ControlPlane()
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.ImportFromPemFile(_chain.RootFile);
        _http = new HttpClient(new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = policy } })
        {
            BaseAddress = new Uri($"https://127.0.0.1:{_port}"),
            DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Bearer", Token) },
            Timeout = Patience.Limit,
        };
        try
        {
            StartServer();
            StartControllers();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public string KubeConfig => _directory.Sub("kubeconfig");

    public JsonNode Get(string path) => Require(HttpMethod.Get, path);

    public JsonNode[] List(string path) => Get(path).List("items");

    public void Create(string path, string yaml) => _ = Require(HttpMethod.Post, path + "?fieldValidation=Strict", yaml);

    public void Delete(string path) => _ = Require(HttpMethod.Delete, path);

    /// <summary>Each zone has two numbers.</summary>
    public void AddMachine(int number, bool isCordoned = false) => Create("/api/v1/nodes", $$"""
        spec: { unschedulable: {{(isCordoned ? "true" : "false")}} }
        metadata: { name: machine-{{number}}, labels: { kubernetes.io/hostname: machine-{{number}}, topology.kubernetes.io/zone: zone-{{number / 2}} } }
        status: { capacity: { cpu: "64", memory: 256Gi, pods: "100" }, conditions: [{ type: Ready, status: "True" }] }
        """);

    /// <summary>The API server takes a pod's zone from its cache of the machines, and gives none if that lacks the machine. A real machine is ready only
    /// seconds after it has registered. So this one takes no pod before a dry run shows that the cache has it.</summary>
    /// <param name="pods">The path of a namespace's pods.</param>
    public void AddMachineForWaitingPod(int number, string pods)
    {
        AddMachine(number, isCordoned: true);
        var probe = $$"""
            metadata: { name: probe }
            spec:
              nodeName: machine-{{number}}
              securityContext: { runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
              containers: [{ name: probe, image: probe, securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } } }]
            """;
        Patience.Until("the API server knows the machine's zone", () => Require(HttpMethod.Post, $"{pods}?dryRun=All", probe)["metadata"]!["labels"] is not null);
        _ = Require(HttpMethod.Patch, $"/api/v1/nodes/machine-{number}", """{"spec":{"unschedulable":false}}""");
    }

    public (HttpStatusCode Status, string Text) Send(HttpMethod method, string path, string? body = null)
    {
        using var request = new HttpRequestMessage(method, path);
        request.Content = body is null ? null : new StringContent(body, Encoding.UTF8, method == HttpMethod.Patch ? "application/merge-patch+json" : "application/yaml");
        using var response = _http.Send(request);
        using var reader = new StreamReader(response.Content.ReadAsStream());
        return (response.StatusCode, reader.ReadToEnd());
    }

    public void Dispose()
    {
        foreach (var process in _processes.AsEnumerable().Reverse())
        {
            process.Dispose();
        }

        _http.Dispose();
        _chain.Dispose();
        _directory.Dispose();
    }

    private JsonNode Require(HttpMethod method, string path, string? body = null)
    {
        var (status, text) = Send(method, path, body);
        return (int)status < 300 ? JsonNode.Parse(text)! : throw new InvalidOperationException($"{method} {path}: {text}");
    }

    private void StartServer()
    {
        var (clients, peers) = ($"http://127.0.0.1:{Ports.Free()}", $"http://127.0.0.1:{Ports.Free()}");
        Start(
            _etcd, $"--data-dir={_directory.Sub("etcd")}", "--unsafe-no-fsync", $"--listen-client-urls={clients}", $"--advertise-client-urls={clients}",
            $"--listen-peer-urls={peers}", $"--initial-advertise-peer-urls={peers}", $"--initial-cluster=default={peers}");
        File.WriteAllText(_directory.Sub("tokens"), $"{Token},test,test,system:masters\n");
        Start(
            _server, $"--etcd-servers={clients}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", $"--secure-port={_port}",
            "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.214.0.0/24", $"--token-auth-file={_directory.Sub("tokens")}",
            $"--tls-cert-file={_chain.LeafFile}", $"--tls-private-key-file={_chain.KeyFile}", "--service-account-issuer=test",
            $"--service-account-key-file={_chain.LeafFile}", $"--service-account-signing-key-file={_chain.KeyFile}", "--enable-priority-and-fairness=false",
            "--feature-gates=PodTopologyLabelsAdmission=true", "--disable-admission-plugins=TaintNodesByCondition,StorageObjectInUseProtection");
        Patience.Until("the API server is ready", IsReady);
    }

    private void StartControllers()
    {
        File.WriteAllText(KubeConfig, $$"""
            apiVersion: v1
            kind: Config
            current-context: test
            contexts: [{ name: test, context: { cluster: test, user: test } }]
            users: [{ name: test, user: { token: {{Token}} } }]
            clusters: [{ name: test, cluster: { server: "https://127.0.0.1:{{_port}}", certificate-authority: "{{_chain.RootFile}}" } }]
            """);

        // The kubelet of the tests gives each claim a directory, so no claim is ever bound.
        File.WriteAllText(_directory.Sub("scheduler"), $$"""
            apiVersion: kubescheduler.config.k8s.io/v1
            kind: KubeSchedulerConfiguration
            clientConnection: { kubeconfig: "{{KubeConfig}}" }
            leaderElection: { leaderElect: false }
            profiles: [{ plugins: { multiPoint: { disabled: [{ name: VolumeBinding }, { name: VolumeZone }] } } }]
            """);
        var folder = Path.GetDirectoryName(_server)!;
        Start(Path.Combine(folder, "kube-scheduler"), $"--config={_directory.Sub("scheduler")}", "--secure-port=0");
        Start(
            Path.Combine(folder, "kube-controller-manager"), $"--kubeconfig={KubeConfig}", "--secure-port=0", "--leader-elect=false",
            "--controllers=statefulset,job,serviceaccount,endpointslice,disruption,garbagecollector");
        for (var i = 0; i < 6; i++)
        {
            AddMachine(i);
        }
    }

    private void Start(string program, params string[] arguments) => _processes.Add(new ChildProcess(new ChildStart { Program = program, Arguments = arguments }));

    private bool IsReady()
    {
        Assert.All(_processes, static process => Assert.False(process.HasExited, process.ErrorText));
        try
        {
            return Send(HttpMethod.Get, "/readyz").Status == HttpStatusCode.OK;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
