using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary><c>kvnode sync</c> while the source or the target gets a new master.</summary>
public sealed class SyncFailoverTests : IDisposable
{
    private readonly RedisServers _servers = new();
    private readonly RedisProcess _source;
    private readonly RedisProcess _target;

    // No PING of the source makes the program write to the target.
    public SyncFailoverTests() => (_source, _target) = (_servers.Start("--repl-ping-replica-period", "3600"), _servers.Start());

    public void Dispose() => _servers.Dispose();

    [Fact]
    public void MessagesArriveExceptThoseOfSentinels()
    {
        _ = SyncOnce(_source, _target);
        using var listener = _target.Connect(Patience);
        _ = listener.Call("PSUBSCRIBE", "*");
        _ = Do(_source, "PUBLISH __sentinel__:hello master", "PUBLISH news 1");
        _ = SyncOnce(_source, _target);
        Assert.Equal("[\"pmessage\", \"*\", \"news\", \"1\"]", listener.Read().ToString());
    }

    [Fact]
    public void FailoverAtTheSourceChoosesARealReplicaAndWaitCountsTheProgram()
    {
        var sync = _servers.StartSync(_source, _target);
        _ = Do(_source, "SET k 1");
        Until(_target, "GET k", "\"1\"", sync);
        Assert.Equal(":1", Do(_source, "SET k 2", $"WAIT 1 {Patience.TotalMilliseconds}"));
        Assert.Equal("\"2\"", Do(_target, "GET k"));

        // The program confirms once a second. Nobody is chosen in this time.
        _ = Do(_source, "FAILOVER TIMEOUT 2500");
        Until(() => !Info(_source).Contains("waiting-for-sync", StringComparison.Ordinal));
        Assert.Contains("role:master", Info(_source), StringComparison.Ordinal);

        var replica = _servers.StartReplica(_source);
        _ = Do(_source, "FAILOVER");
        Until(() => Info(replica).Contains("role:master", StringComparison.Ordinal));
        _ = Do(replica, "INCR k");
        Until(_target, "GET k", "\"3\"", sync);
    }

    [Fact]
    public void ABatchThatTheTargetLosesComesAgainThoughTheSourceIsIdle()
    {
        var replica = _servers.StartReplica(_target);
        var sync = _servers.StartSync(_source, _target);
        _ = Do(_source, "INCR k");
        Until(_target, "GET k", "\"1\"", sync);
        _ = Do(_source, "INCR k");
        Until(_target, "GET k", "\"2\"", sync);
        CutOff(replica, _target);
        _ = Do(_source, "INCR k");
        Until(_target, "GET k", "\"3\"", sync);
        Promote(replica);
        Until(replica, "GET k", "\"3\"", sync);
        _ = Do(_source, "INCR k");
        Until(replica, "GET k", "\"4\"", sync);
        Assert.Contains("sync_full:1\r\n", Info(_source), StringComparison.Ordinal);
    }

    [Fact]
    public void TheSameArgumentsWorkAfterAFailoverOfTheTarget()
    {
        var replica = _servers.StartReplica(_target);
        _ = Do(_source, "INCR k");
        _ = SyncOnce(_source, _target);
        CutOff(replica, _target);
        _ = Do(_source, "INCR k");
        _ = SyncOnce(_source, _target);
        Promote(replica);
        _ = Do(_source, "INCR k");
        _ = SyncOnce(_source, _target);
        Assert.Equal("\"3\"", Do(replica, "GET k"));
    }

    [Fact]
    public void AMasterThatIsNoHeirOfTheTargetGetsNoWrites()
    {
        var stranger = _servers.Start();
        _ = Do(_source, "INCR k");
        _ = Do(_target, $"REPLICAOF 127.0.0.1 {stranger.Port}");
        Assert.Contains($"read only replica of {Address(stranger)}", SyncOnce(_source, _target, exitCode: 74), StringComparison.Ordinal);
        Assert.Equal(":0", Do(stranger, "DBSIZE"));

        _ = Do(_target, "REPLICAOF NO ONE", "FLUSHALL");
        var sync = _servers.StartSync(_source, _target);
        Until(_target, "GET k", "\"1\"", sync);
        _ = Do(_source, "INCR k");
        Until(_target, "GET k", "\"2\"", sync);
        _ = Do(_target, $"REPLICAOF 127.0.0.1 {_source.Port}");

        // The batch for this has nothing but the checkpoint.
        _ = Do(_source, "PUBLISH __sentinel__:hello master");
        Assert.Equal(74, sync.WaitForExit(Patience));
        Assert.Contains("is a replica of the source", sync.OutputText + sync.ErrorText, StringComparison.Ordinal);
        Assert.Equal(("\"2\"", ":1"), (Do(_source, "GET k"), Do(_source, "DBSIZE")));
    }

    [Fact]
    public void ACopyThatIsStalledSaysSo()
    {
        var sync = _servers.StartSync(_source, _target);
        _ = Do(_source, "INCR k");
        Until(_target, "GET k", "\"1\"", sync);
        _ = Do(_source, "INCR k");
        Until(_target, "GET k", "\"2\"", sync);
        _ = Do(_target, "CONFIG SET min-replicas-to-write 1");
        _ = Do(_source, "INCR k");
        Until(() => sync.OutputText.Split("NOREPLICAS", 2) is [_, var later] && later.Contains("follow:", StringComparison.Ordinal), () => sync.OutputText);
        Assert.Matches("^[^\n]* stalled for ", sync.OutputText.Split("NOREPLICAS", 2)[1].Split("follow:")[1]);
        _ = Do(_target, "CONFIG SET min-replicas-to-write 0");
        Until(_target, "GET k", "\"3\"", sync);
    }

    /// <summary>HSET makes a new key at the target, so the new time finds one there.</summary>
    [Fact]
    public void AKeyThatHasExpiredOnlyAtTheTargetAndWasWrittenSinceIsWhole()
    {
        _ = Do(_source, "SELECT 3", "HSET session user ada", "EXPIRE session 1000", "XADD events 1-1 a 1", "EXPIRE events 1000");
        _ = SyncOnce(_source, _target);
        _ = Do(_source, "SELECT 3", "HINCRBY session visits 1", "EXPIRE session 2000", "HINCRBY session visits 1", "XADD events 2-1 a 2", "EXPIRE events 2000");
        _ = Do(_target, "SELECT 3", "DEL session events");
        _ = SyncOnce(_source, _target);
        _ = Tool.RunOk(Repository.NodeBinary, ["compare", Address(_source), Address(_target)]);
        Assert.Equal(":1", Do(_target, "DBSIZE"));
        Assert.Contains("sync_full:1\r\n", Info(_source), StringComparison.Ordinal);
    }

    private void Promote(RedisProcess replica)
    {
        _ = Do(replica, "REPLICAOF NO ONE");
        _ = Do(_target, $"REPLICAOF 127.0.0.1 {replica.Port}");
    }
}
