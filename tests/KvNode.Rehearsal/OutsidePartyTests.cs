using KvNode.Rehearsal.Harness;
using KvNode.Testing;

namespace KvNode.Rehearsal;

/// <summary>Each feature that talks to another server, with that server behind the proxy.</summary>
public sealed class OutsidePartyTests : IDisposable
{
    private const int Keys = 2000;

    private readonly Stage _stage = new();

    public void Dispose() => _stage.Dispose();

    [Fact]
    public void ANodeFollowsARedisAndMovesAKeyBack()
    {
        var (source, port) = StartRedis();
        Fill(source, "");
        var machine = _stage.AddMachine();
        machine.Settings["KVNODE_ANNOUNCE"] = "kvnode.invalid:7";
        Assert.Equal("+OK", machine.Start().Ask("CONFIG", "SET", "tls-replication", "no"));
        Assert.Equal("+OK", machine.Ask("REPLICAOF", "localhost", port));
        _stage.Until("the full sync is there", () => machine.Ask("DBSIZE") == $":{Keys}");
        _stage.Until("the source lists the node", () => source.Text("INFO", "replication").Contains("ip=kvnode.invalid,port=7,", StringComparison.Ordinal));
        Assert.Equal("+OK", source.Text("SET", "later", "1"));
        _stage.Until("a later write is there", () => machine.Ask("GET", "later") == "\"1\"");
        _ = _stage.Run("kvnode", "compare", $"localhost:{port}", machine.Url);
        Assert.Equal("+OK", machine.Ask("REPLICAOF", "NO", "ONE"));
        Assert.Equal("+OK", machine.Ask("MIGRATE", "localhost", port, "later", 1, 60_000));
        Assert.Equal((":0", "+OK", "\"1\""), (machine.Ask("EXISTS", "later"), source.Text("SELECT", 1), source.Text("GET", "later")));
    }

    [Fact]
    public void TheToolCopiesARedisAndAPlainReplicaFollows()
    {
        var (source, port) = StartRedis();
        Fill(source, "");
        var machine = _stage.AddMachine().Start();
        _ = _stage.Run("kvnode", "sync", $"localhost:{port}", machine.Url, "--once");

        var tls = _stage.Certificates;
        var (replica, replicaPort) = StartRedis(
            "--tls-replication", "yes", "--tls-cert-file", tls.Certificate, "--tls-key-file", tls.Key, "--tls-ca-cert-file", tls.Authority,
            "--masterauth", Stage.Password, "--replicaof", "127.0.0.1", $"{machine.ProxyPort}");
        _stage.Until("the replica has all keys", () => replica.Call("KEYS", "key:*").Count == Keys);
        _ = _stage.Run("kvnode", "compare", $"localhost:{port}", $"localhost:{replicaPort}");
    }

    [Fact]
    public void TheLeaderCopiesOneRedisToAnother()
    {
        var (source, sourcePort) = StartRedis();
        var (target, targetPort) = StartRedis();
        Fill(source, "");
        var machine = _stage.AddMachine().Start();
        Assert.Equal("+OK", machine.Ask("CONFIG", "SET", "sync-pairs", $"localhost:{sourcePort} localhost:{targetPort}"));
        _stage.Until("the target has all keys", () => target.Call("KEYS", "key:*").Count == Keys);
    }

    [Fact]
    public void TwoSitesMirrorAPrefix()
    {
        var (here, there, http) = (_stage.AddMachine().Start(), _stage.AddMachine(), Ports.Free());
        there.Settings["KVNODE_HTTP"] = $"127.0.0.1:{http}";
        using var near = here.Connect();
        using var far = there.Start().Connect();
        Fill(near, "plant:here:");
        Fill(far, "plant:there:");
        Assert.Equal("+OK", near.Text("RAFT", "MIRROR", "ADD", $"https://default:{Stage.Password}@localhost:{_stage.Behind(http)}", "plant:", "BOTH"));
        _stage.Until("both sites have all keys", () => near.Text("DBSIZE") == $":{2 * Keys}" && far.Text("DBSIZE") == $":{2 * Keys}");
        _ = _stage.Run("kvnode", "compare", here.Url, there.Url);
    }

    private static void Fill(RespClient client, string prefix) => Assert.Equal(
        "+OK", client.Text(["MSET", .. Enumerable.Range(0, Keys).SelectMany(i => (RespArgument[])[$"{prefix}key:{i}", $"{Guid.NewGuid()}".PadRight(500)])]));

    /// <returns>A client of the test's, and the port of the proxy.</returns>
    private (RespClient Client, int Port) StartRedis(params string[] arguments)
    {
        var redis = _stage.Keep(RedisProcess.Start(Oracle.Redis8, arguments));
        return (_stage.Keep(redis.Connect()), _stage.Behind(redis.Port));
    }
}
