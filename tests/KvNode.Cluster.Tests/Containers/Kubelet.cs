using System.Collections.Concurrent;
using System.Net;
using System.Text.Json.Nodes;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>Plays the kubelets of all machines, and DNS, for one namespace. It runs each scheduled pod as the API server describes it.</summary>
internal sealed class Kubelet : IDisposable
{
    private readonly ContainerNetwork _network;
    private readonly TempDirectory _directory = new("kubelet");
    private readonly ConcurrentDictionary<string, PodWorker> _workers = new(StringComparer.Ordinal);
    private readonly Task _loop;
    private volatile bool _stops;
    private volatile JsonNode[] _slices = [];

    public Kubelet(ControlPlane api, ContainerNetwork network, string space)
    {
        (Api, _network, Space) = (api, network, space);
        _loop = Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    public ControlPlane Api { get; }

    public string Space { get; }

    /// <summary>The path of the namespace in the core API.</summary>
    public string Core => $"/api/v1/namespaces/{Space}";

    /// <summary>The program in each image.</summary>
    public ConcurrentDictionary<string, string> Images { get; } = new(StringComparer.Ordinal);

    /// <summary>Runs when a pod has ended by itself, before the API server hears of it.</summary>
    public Action<PodWorker> BeforeCompletion { get; set; } = static _ => { };

    /// <summary>All pods that have ever run, the first one first.</summary>
    public IEnumerable<PodWorker> History => _workers.Values.OrderBy(static worker => worker.Created);

    public PodWorker this[string pod] => History.Last(worker => worker.Name == pod);

    /// <summary>The pods to which a Service sends connections.</summary>
    public IPAddress[] EndpointsOf(string service) =>
        [.. Endpoints().Where(pair => pair.Service == service).Select(static pair => IPAddress.Parse(pair.Endpoint.Texts("addresses")[0]))];

    /// <summary>Throws what has gone wrong in the model itself.</summary>
    public void Check() => Task.WaitAll(_workers.Values.Select(static worker => worker.Work).Append(_loop).Where(static task => task.IsFaulted));

    public void Dispose()
    {
        _stops = true;
        _ = Task.WaitAny(_loop);
        foreach (var worker in _workers.Values)
        {
            worker.Kill();
        }

        _directory.Dispose();
    }

    private void Run()
    {
        for (; !_stops; Thread.Sleep(100))
        {
            var pods = Api.List($"{Core}/pods").Where(static pod => pod.Text("spec.nodeName") != "").ToDictionary(static pod => pod.Text("metadata.uid"));
            foreach (var (_, worker) in _workers.Where(pair => !pods.ContainsKey(pair.Key)))
            {
                worker.Kill();
            }

            foreach (var (uid, pod) in pods)
            {
                var worker = _workers.GetOrAdd(uid, _ => new PodWorker(this, _network, pod, _directory.Path));
                worker.IsDeleted = pod.At("metadata.deletionTimestamp") is not null;
            }

            _slices = Api.List($"/apis/discovery.k8s.io/v1/namespaces/{Space}/endpointslices");
            _network.Publish([
                "10.214.0.1 kubernetes.default.svc.cluster.local",
                .. from pair in Endpoints()
                   where pair.Endpoint.Text("hostname") != ""
                   let name = $"{pair.Endpoint.Text("hostname")}.{pair.Service}"
                   orderby name
                   select $"{pair.Endpoint.Texts("addresses")[0]} {name}.{Space}.svc.cluster.local {name}"]);
        }
    }

    private IEnumerable<(string Service, JsonNode Endpoint)> Endpoints() =>
        from slice in _slices
        from endpoint in slice.List("endpoints")
        where endpoint.Text("conditions.ready") == "true"
        select (slice.At("metadata.labels")!["kubernetes.io/service-name"]!.ToString(), endpoint);
}
