using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The release "kvnode" of the chart, in a namespace that enforces the Pod Security Standard "restricted", with all that runs it.</summary>
internal sealed class Release : IDisposable
{
    public const string Space = "shop";

    private readonly Stopwatch _clock = Stopwatch.StartNew();

    public Release()
    {
        Network = new ContainerNetwork();
        try
        {
            Api = new ControlPlane();
        }
        catch
        {
            Network.Dispose();
            throw;
        }

        Api.Create("/api/v1/namespaces", $"metadata: {{ name: {Space}, labels: {{ pod-security.kubernetes.io/enforce: restricted, pod-security.kubernetes.io/warn: restricted }} }}");
        Kubelet = new Kubelet(Api, Network, Space);
        Kubelet.Images["kvnode:" + Tool.RunOk(Repository.NodeBinary, ["--version"]).Text.Split(' ')[1].Trim()] = Repository.NodeBinary;
        Note("the control plane runs");
    }

    public ContainerNetwork Network { get; }

    public ControlPlane Api { get; }

    public Kubelet Kubelet { get; }

    public static string AddressOf(int pod) => $"kvnode-{pod}.kvnode.{Space}.svc.cluster.local:4920";

    public PodWorker Pod(int number) => Kubelet[$"kvnode-{number}"];

    public void Note(string text) => Console.WriteLine($"{_clock.Elapsed.TotalSeconds,6:F1} s  {text}");

    public ToolResult TryHelm(params string[] arguments)
    {
        var result = Helm.Run(Api.KubeConfig, [.. arguments, "--namespace", Space]);
        Kubelet.Check();
        Note($"helm {string.Join(' ', arguments).Replace(Helm.Chart, "chart", StringComparison.Ordinal)}");
        return result;
    }

    /// <summary>A warning fails it too, such as one about an unknown field or Pod Security.</summary>
    public void RunHelm(params string[] arguments)
    {
        var result = TryHelm(arguments);

        // Helm cancels its own watch of a finished hook, and its client library sometimes logs that.
        var isQuiet = result.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .All(static line => line.Contains("watch stream: context canceled", StringComparison.Ordinal));
        Assert.True(result.ExitCode == 0 && isQuiet, result.Errors);
    }

    public void Install(string values, params string[] flags) => RunHelm(["install", "kvnode", Helm.Chart, "--wait", "--set", values, .. flags]);

    public void Upgrade(string values) => RunHelm("upgrade", "kvnode", Helm.Chart, "--wait", "--reuse-values", "--set", values);

    public void Until(string what, Func<bool> condition) => Patience.Until(what, () =>
    {
        Kubelet.Check();
        return condition();
    });

    /// <summary>The resources of cert-manager and of the Prometheus Operator get no schema here.</summary>
    public void DefineOperatorKinds()
    {
        foreach (var (group, kind) in ((string, string)[])[("cert-manager.io", "Certificate"), ("monitoring.coreos.com", "ServiceMonitor"), ("monitoring.coreos.com", "PrometheusRule")])
        {
            var plural = kind.ToLowerInvariant() + "s";
            Api.Create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", $$"""
                metadata: { name: {{plural}}.{{group}} }
                spec:
                  group: {{group}}
                  scope: Namespaced
                  names: { kind: {{kind}}, plural: {{plural}} }
                  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }]
                """);
            Until($"{kind} is known", () => Api.Send(HttpMethod.Get, $"/apis/{group}/v1").Text.Contains(kind, StringComparison.Ordinal));
        }
    }

    /// <returns>Null if there is no such Secret.</returns>
    public string? Secret(string name, string key) => Api.List($"{Kubelet.Core}/secrets").Where(secret => secret.Text("metadata.name") == name)
        .Select(secret => Encoding.UTF8.GetString(Convert.FromBase64String($"{secret["data"]![key]}"))).SingleOrDefault();

    /// <summary>Connects as an application does: by the Service's name, with the release's password and authority.</summary>
    public Func<IPAddress, RespClient> Connector(string service = "kvnode-clients", int podPort = 4920)
    {
        var (password, authority) = (Secret("kvnode", "password")!, Secret("kvnode-tls", "ca.crt"));
        if (authority is null)
        {
            return address => ServiceLoad.Connect(new IPEndPoint(address, podPort), password, tls: null);
        }

        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.ImportFromPem(authority);
        return address => ServiceLoad.Connect(
            new IPEndPoint(address, podPort), password, new SslClientAuthenticationOptions { TargetHost = $"{service}.{Space}", CertificateChainPolicy = policy });
    }

    public ServiceLoad StartLoad() => new(() => Kubelet.EndpointsOf("kvnode-clients"), Connector());

    /// <summary>As <c>kubectl exec POD -- kvnode cli</c>.</summary>
    public string Cli(int pod, params string[] command)
    {
        var (code, text) = Pod(pod).Container!.Run(["kvnode", "cli", .. command]);
        Assert.True(code == 0, text);
        return text.Trim();
    }

    /// <summary>The members by the list of one pod, ordered by address.</summary>
    public (string Id, string Address, bool IsVoter)[] Members(int pod = 0) =>
        [.. Cli(pod, "RAFT", "SERVER", "LIST").Split("\nid\n").Select(static member => member.Replace("id\n", "", StringComparison.Ordinal).Split('\n'))
            .Select(static lines => (lines[0], lines[2], lines[4] == "voter"))];

    /// <summary>Waits until the first pods are the only ones, and each of them names exactly these as the members and voters.</summary>
    /// <returns>Their ids.</returns>
    public string[] ExpectVoters(int count)
    {
        var pods = Enumerable.Range(0, count).ToArray();
        Until($"{count} pods serve, and no other runs", () =>
            Kubelet.EndpointsOf("kvnode").Length == count && Kubelet.EndpointsOf("kvnode-clients").Length == count && pods.All(pod => Pod(pod).IsReady));
        Until($"each knows {count} voters", () => pods.All(pod =>
            Members(pod).Select(static member => (member.Address, member.IsVoter)).SequenceEqual(pods.Select(static other => (AddressOf(other), true)))));
        var ids = Members().Select(static member => member.Id).ToArray();
        Assert.All(pods, pod => Assert.Contains($"raft_node_id:{ids[pod]}", Cli(pod, "INFO", "raft"), StringComparison.Ordinal));
        return ids;
    }

    /// <summary>Kills a pod without warning, and waits until its successor is ready.</summary>
    public void Lose(int pod, bool withVolume)
    {
        var old = Pod(pod);
        old.Kill();
        if (withVolume)
        {
            Api.Delete($"{Kubelet.Core}/persistentvolumeclaims/data-{old.Name}");
        }

        Api.Delete($"{Kubelet.Core}/pods/{old.Name}?gracePeriodSeconds=0");
        Until($"{old.Name} is ready again", () => Pod(pod) != old && Pod(pod).IsReady);
        Assert.NotEqual(old.Sandbox.Address, Pod(pod).Sandbox.Address);
        Note($"{old.Name} is back");
    }

    public void Dispose()
    {
        Kubelet.Dispose();
        foreach (var pod in Kubelet.History)
        {
            Console.WriteLine($"--- {pod.Name} at {pod.Sandbox.Address}\n{string.Join('\n', pod.Log.Split('\n').TakeLast(40))}");
        }

        Api.Dispose();
        Network.Dispose();
    }
}
