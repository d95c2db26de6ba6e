using System.Net.Security;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Shards of one node each, with balancer ports. Of three, the tag <c>{b}</c> is at the first, <c>{c}</c> at the second and <c>{a}</c> at the third.</summary>
public sealed class ShardSet : IDisposable
{
    private const int Slots = 16_384;

    private readonly TempDirectory _directory = new("front");
    private readonly List<NodeProcess> _nodes = [];
    private readonly List<RespClient> _clients = [];
    private readonly int[] _fronts;
    private readonly SslClientAuthenticationOptions? _tls;

    /// <param name="count">With 1, the node meets nobody.</param>
    /// <param name="flagsOf">The further flags of each shard.</param>
    /// <param name="mebibytes">The memory of each node. Unlike <c>--memory</c>, it also raises the limit of a confined program.</param>
    public ShardSet(int count, Func<int, string[]>? flagsOf = null, SslClientAuthenticationOptions? tls = null, int? mebibytes = null)
    {
        _tls = tls;
        _fronts = [.. Enumerable.Range(0, count).Select(static _ => Ports.Free())];
        try
        {
            for (var shard = 0; shard < count; shard++)
            {
                string[] flags = ["--cluster-mode", "--balancer-addr", $"127.0.0.1:{_fronts[shard]}", .. flagsOf?.Invoke(shard) ?? []];
                var options = new NodeOptions { DataDirectory = _directory.Sub($"{shard}"), Arguments = flags, Tls = tls };
                _nodes.Add(NodeProcess.Spawn(mebibytes is { } memory ? options.WithMemory(memory) : options, Ports.Free()));
            }

            _nodes.ForEach(static node => node.WaitUntilReady(RedisServers.Patience));
            if (count > 1)
            {
                Meet();
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public IReadOnlyList<NodeProcess> Nodes => _nodes;

    public int FrontPort(int shard) => _fronts[shard];

    /// <summary>A client of the balancer port, until <see cref="CloseClients"/>. The second shard has neither slot 0 nor the tags <c>{a}</c> and <c>{b}</c>.</summary>
    public RespClient Front(int shard = 1, int protocol = 2) => Connect(_fronts[shard], protocol);

    /// <summary>A client of the data port, until <see cref="CloseClients"/>.</summary>
    public RespClient Data(int shard) => Connect(_nodes[shard].Port, protocol: 2);

    /// <summary>A client of any port of the test, until <see cref="CloseClients"/>.</summary>
    public RespClient Connect(int port, int protocol)
    {
        var client = new RespClient(port, RedisServers.Patience);
        _clients.Add(client);
        if (_tls is not null)
        {
            client.UseTls(_tls);
        }

        if (protocol == 3)
        {
            Assert.Equal('%', client.Call("HELLO", "3").Type);
        }

        return client;
    }

    public void CloseClients()
    {
        _clients.ForEach(static client => client.Dispose());
        _clients.Clear();
    }

    /// <summary>Starts a shard's node again at its ports, after its end.</summary>
    /// <param name="change">Gives each argument its new form.</param>
    public void Restart(int shard, Converter<string, string>? change = null)
    {
        var ended = _nodes[shard];
        ended.Dispose();
        _nodes[shard] = NodeProcess.Spawn(ended.Options with { Arguments = Array.ConvertAll(ended.Options.Arguments, change ?? (static word => word)) }, ended.Port);
        _nodes[shard].WaitUntilReady(RedisServers.Patience);
    }

    /// <summary>Moves the slot of a key, and waits until the move has ended.</summary>
    public void Move(string key, int source, int target)
    {
        var (from, to) = (Data(source), Data(target));
        var slot = from.Call("CLUSTER", "KEYSLOT", key).Text;
        var id = to.Call("CLUSTER", "MYID").Text;
        RedisServers.Until(() => from.Ask($"CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {id}") == "+OK");
        RedisServers.Until(() => !to.Call("EXISTS", key).IsError && from.Call("EXISTS", key).Text.StartsWith("MOVED", StringComparison.Ordinal));
        RedisServers.Until(() => Array.TrueForAll([from, to], static node => node.Call("CLUSTER", "GETSLOTMIGRATIONS").Items!.All(static job => job.Field("state")!.Text == "success")));
    }

    public void Dispose()
    {
        CloseClients();
        _nodes.ForEach(static node => node.Dispose());
        _directory.Dispose();
    }

    private void Meet()
    {
        RespClient[] nodes = [.. _nodes.Select((_, shard) => Data(shard))];
        foreach (var (shard, node) in nodes.Index())
        {
            node.Until("DBSIZE", ":0");
            node.Expect($"CLUSTER ADDSLOTSRANGE {Slots * shard / nodes.Length} {(Slots * (shard + 1) / nodes.Length) - 1}", "+OK");
        }

        foreach (var node in nodes[1..])
        {
            if (node.Ask($"CLUSTER MEET 127.0.0.1 {_nodes[0].Port}") is not "+OK" and var refusal)
            {
                Assert.Fail(string.Join('\n', [refusal, nodes[0].Ask("CLUSTER GETSLOTMIGRATIONS"), .. _nodes.Select(static one => one.ErrorText)]));
            }
        }

        foreach (var node in nodes)
        {
            RedisServers.Until(
                () => node.Call("CLUSTER", "SLOTS").Count == nodes.Length && node.Call("INFO", "shards").Text.Contains("without_owner:0", StringComparison.Ordinal),
                () => node.Ask("CLUSTER NODES"));
        }

        CloseClients();
    }
}
