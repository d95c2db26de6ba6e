using System.Diagnostics;
using System.Text.Json.Nodes;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The life of one pod: its address, its init containers, its one container with restarts and probes, and its end.</summary>
internal sealed class PodWorker
{
    private readonly Kubelet _kubelet;
    private readonly JsonNode _pod;
    private readonly string _uid;
    private readonly PodContainers _containers;
    private readonly Lock _gate = new();
    private volatile bool _isDeleted;
    private volatile bool _isKilled;
    private volatile bool _isHeld;
    private ChildProcess? _process;
    private string _earlierLog = "";

    public PodWorker(Kubelet kubelet, ContainerNetwork network, JsonNode pod, string directory)
    {
        (_kubelet, _pod, Sandbox) = (kubelet, pod, network.Attach());
        (_uid, Name, Machine) = (pod.Text("metadata.uid"), pod.Text("metadata.name"), pod.Text("spec.nodeName"));
        _containers = new PodContainers(kubelet, pod, Sandbox, directory);
        Work = Task.Factory.StartNew(() => Live(network), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    public long Created { get; } = Stopwatch.GetTimestamp();

    public string Name { get; }

    public string Machine { get; }

    public Sandbox Sandbox { get; }

    public Task Work { get; }

    /// <summary>The container that runs, or ran last.</summary>
    public Container? Container { get; private set; }

    public bool IsReady { get; private set; }

    public bool IsDeleted { get => _isDeleted; set => _isDeleted = value; }

    /// <summary>A container that ends does not start again meanwhile, as in a long back-off.</summary>
    public bool IsHeld { get => _isHeld; set => _isHeld = value; }

    public string Log
    {
        get
        {
            lock (_gate)
            {
                return _earlierLog + _process?.OutputText + _process?.ErrorText;
            }
        }
    }

    private bool IsEnding => _isDeleted || _isKilled;

    /// <summary>Ends the container by SIGKILL. The pod stays.</summary>
    public void Crash()
    {
        lock (_gate)
        {
            _process?.Kill9();
        }
    }

    /// <summary>Ends the pod and its address at once, and tells nobody.</summary>
    public void Kill()
    {
        _isKilled = true;
        Crash();
        _ = Task.WaitAny(Work);
    }

    private void Live(ContainerNetwork network)
    {
        int? code;
        try
        {
            Report("Pending", isReady: false);
            code = RunContainers();
        }
        finally
        {
            Replace(process: null);
            network.Detach(Sandbox);
        }

        if (!IsEnding)
        {
            _kubelet.BeforeCompletion(this);
        }

        if (!_isKilled)
        {
            Report(code == 0 ? "Succeeded" : "Failed", isReady: false);
            while (!IsEnding)
            {
                Thread.Sleep(50);
            }

            _ = _kubelet.Api.Send(HttpMethod.Delete, $"{_kubelet.Core}/pods/{Name}", $$"""
                { apiVersion: v1, kind: DeleteOptions, gracePeriodSeconds: 0, preconditions: { uid: "{{_uid}}" } }
                """);
        }
    }

    private int? RunContainers()
    {
        foreach (var init in _pod.List("spec.initContainers"))
        {
            while (Run(init, "Pending") != 0 && !IsEnding)
            {
                Thread.Sleep(1000);
            }
        }

        var main = Assert.Single(_pod.List("spec.containers"));
        int? code;
        while (((code = Run(main, "Running")) is null || _pod.Text("spec.restartPolicy") == "Always") && !IsEnding)
        {
            Report("Running", isReady: false);
            Thread.Sleep(500);
        }

        return code;
    }

    /// <returns>The exit code; null if the container has not started.</returns>
    private int? Run(JsonNode spec, string phase)
    {
        if (IsEnding || _isHeld || _containers.TryMake(spec) is not { } container)
        {
            return null;
        }

        Container = container;
        var process = container.Start(PodContainers.CommandOf(spec, container));
        Replace(process);
        Report(phase, isReady: false);
        Probe startup = new(spec, "startupProbe", Sandbox.Address), readiness = new(spec, "readinessProbe", Sandbox.Address), liveness = new(spec, "livenessProbe", Sandbox.Address);
        for (; !process.HasExited && !IsEnding && !startup.HasFailed && !liveness.HasFailed; Thread.Sleep(20))
        {
            if (!startup.Passes)
            {
                startup.AskIfDue();
                continue;
            }

            readiness.AskIfDue();
            liveness.AskIfDue();
            if (phase == "Running" && readiness.Passes != IsReady)
            {
                Report(phase, readiness.Passes);
            }
        }

        return Stop(spec, container, process);
    }

    private int Stop(JsonNode spec, Container container, ChildProcess process)
    {
        if (!process.HasExited && !_isKilled)
        {
            if (spec.Texts("lifecycle.preStop.exec.command") is [_, ..] command)
            {
                Assert.Equal((0, ""), container.Run(command));
            }

            process.Signal(Posix.SignalTerminate);
            _ = SpinWait.SpinUntil(() => process.HasExited, TimeSpan.FromSeconds(_pod.Number("spec.terminationGracePeriodSeconds")));
        }

        process.Kill9();
        return process.WaitForExit(Patience.Limit);
    }

    private void Replace(ChildProcess? process)
    {
        lock (_gate)
        {
            _earlierLog = Log;
            _process?.Dispose();
            _process = process;
        }
    }

    /// <summary>The API server refuses the status of a pod that is gone or replaced, and that is no fault.</summary>
    private void Report(string phase, bool isReady)
    {
        _ = _kubelet.Api.Send(HttpMethod.Patch, $"{_kubelet.Core}/pods/{Name}/status", $$"""
            {
              "metadata": { "uid": "{{_uid}}" },
              "status": {
                "phase": "{{phase}}", "podIP": "{{Sandbox.Address}}", "podIPs": [{ "ip": "{{Sandbox.Address}}" }],
                "conditions": [{ "type": "Ready", "status": "{{isReady}}", "lastTransitionTime": "{{DateTime.UtcNow:s}}Z" }]
              }
            }
            """);
        IsReady = isReady;
    }
}
