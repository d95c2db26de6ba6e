using System.Collections.Concurrent;
using System.Net;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The place of one pod or container in a <see cref="ContainerNetwork"/>.</summary>
internal sealed record Sandbox(int Index, IPAddress Address, string[] Launcher, string DnsDirectory, string EmptyDirectory);

/// <summary>Each new pod gets another address, and packets to a former address are lost. One hosts file stands for DNS.</summary>
internal sealed class ContainerNetwork : IDisposable
{
    private const int Addresses = 12;

    private readonly NetworkNamespaces _namespaces = NetworkNamespaces.Require(Addresses);
    private readonly TempDirectory _directory = new("network");
    private readonly ConcurrentQueue<int> _free = new(Enumerable.Range(0, Addresses));
    private string? _hosts;

    public ContainerNetwork()
    {
        foreach (var folder in (string[])["dns", "empty", "empty-data"])
        {
            _ = Directory.CreateDirectory(_directory.Sub(folder));
        }

        Publish([]);
    }

    /// <summary>The address at which containers reach servers of the test.</summary>
    public IPAddress TestAddress => _namespaces.BridgeAddress;

    public Sandbox Attach()
    {
        Assert.True(_free.TryDequeue(out var index), "all addresses are in use");
        _namespaces.Plug(index);
        return new Sandbox(index, _namespaces.AddressOf(index), _namespaces.LauncherOf(index), _directory.Sub("dns"), _directory.Sub("empty"));
    }

    public void Detach(Sandbox sandbox)
    {
        _namespaces.Cut(sandbox.Index);
        _free.Enqueue(sandbox.Index);
    }

    /// <summary>Replaces all names at once.</summary>
    /// <param name="lines">Each has an address and its names.</param>
    public void Publish(IEnumerable<string> lines)
    {
        var hosts = string.Join('\n', ["127.0.0.1 localhost", .. lines, ""]);
        if (hosts != _hosts)
        {
            File.WriteAllText(_directory.Sub("hosts"), _hosts = hosts);
            File.Move(_directory.Sub("hosts"), _directory.Sub("dns/hosts"), overwrite: true);
        }
    }

    public void Dispose()
    {
        _namespaces.Dispose();
        _directory.Dispose();
    }
}
