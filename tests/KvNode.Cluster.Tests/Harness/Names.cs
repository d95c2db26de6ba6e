using System.Net;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>The DNS of one test, for <c>tests/faults/resolver.c</c>. All its addresses are on loopback.</summary>
internal sealed class Names(string folder)
{
    private readonly Dictionary<string, (string Record, long DueMs)> _pending = new(StringComparer.Ordinal);
    private readonly Dictionary<string, IPAddress> _published = new(StringComparer.Ordinal);
    private int _hosts;
    private int _addresses;

    public int LookupSeconds { get; set; }

    public bool IsStale => _pending.Count > 0;

    public Dictionary<string, string> Variables => new(StringComparer.Ordinal) { ["LD_PRELOAD"] = Shim.Resolver, ["KVRESOLVER_NAMES"] = folder };

    public string NewHost(char machine) => $"{char.ToLowerInvariant(machine)}{++_hosts}.listed.test";

    public IPAddress NewAddress() => new([127, 0, 1, (byte)++_addresses]);

    /// <summary>The name keeps its former address, or stays unknown, for this time.</summary>
    public void Publish(string host, IPAddress address, int staleMs = 0)
    {
        _published[host] = address;
        _pending[host] = ($"{LookupSeconds} {address}", Environment.TickCount64 + staleMs);
        Poll();
    }

    /// <summary>From now on each lookup takes so long.</summary>
    public void Delay(int seconds)
    {
        LookupSeconds = seconds;
        foreach (var (host, address) in _published.ToArray())
        {
            Publish(host, address);
        }
    }

    /// <summary>From now on the name server says SERVFAIL at once.</summary>
    /// <param name="isHalf">It still says that the name has no IPv6 address.</param>
    public void Fail(string host, bool isHalf)
    {
        _pending[host] = (isHalf ? "0 half" : "0", DueMs: 0);
        Poll();
    }

    public void Withdraw(string host)
    {
        _ = _published.Remove(host);
        _ = _pending.Remove(host);
        File.Delete(Path.Combine(folder, host));
    }

    public void Poll()
    {
        foreach (var (host, change) in _pending.Where(static pair => pair.Value.DueMs <= Environment.TickCount64).ToArray())
        {
            var draft = Path.Combine(Directory.CreateDirectory(folder).FullName, "draft");
            File.WriteAllText(draft, change.Record);
            File.Move(draft, Path.Combine(folder, host), overwrite: true);
            _ = _pending.Remove(host);
        }
    }
}
