using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary><c>kvnode sync</c> deletes no keys of others, and reports no success for a target that may be wrong.</summary>
public sealed class SyncLossTests : IDisposable
{
    private readonly RedisServers _servers = new();
    private readonly RedisProcess _target;

    public SyncLossTests() => _target = _servers.Start();

    public void Dispose() => _servers.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AMasterDeletesOnlyTheKeysOfItsSlots(bool isTargetCluster)
    {
        var cluster = _servers.StartCluster(masters: 2);
        var target = isTargetCluster ? _servers.StartCluster(masters: 1)[0] : _target;
        _ = Do(cluster[0], "MSET " + string.Join(' ', Enumerable.Range(0, 1500).Select(static i => $"{{b}}{i} 5")));
        _ = Do(cluster[1], "SET {a}1 1");
        Array.ForEach(cluster, master => SyncOnce(master, target));
        _ = Do(cluster[0], "SET {b}late 1", "FLUSHALL", "INCR {b}1", "INCR {b}2");
        _ = SyncOnce(cluster[0], target);
        Assert.Equal("{a}1 {b}1 {b}2", KeysOf(target));
        Assert.Equal("\"1\"", Do(target, "GET {b}1"));

        _ = Do(cluster[0], "DEL {b}2");
        LoseBacklog(cluster[0]);
        Assert.Contains("such as \"{b}2\"", SyncOnce(cluster[0], target, 74), StringComparison.Ordinal);
        _ = SyncOnce(cluster[0], target, 0, "--delete-extra");
        Assert.Equal("{a}1 {b}1", KeysOf(target));
    }

    [Fact]
    public void AFlushIsRefusedIfTheTargetHasKeysOfOthers()
    {
        var (first, second) = (_servers.Start(), _servers.Start());
        _ = Do(first, "SET old 1");
        _ = SyncOnce(first, _target);
        _ = Do(first, "FLUSHALL", "SET a 1");
        _ = SyncOnce(first, _target);
        _ = Do(second, "SET b 1");
        _ = SyncOnce(second, _target);
        Array.ForEach([first, second], static source => Do(source, "FLUSHDB"));
        Assert.Contains("FLUSHDB: the target has the keys of another sync", SyncOnce(first, _target, 74), StringComparison.Ordinal);
        Assert.Contains("FLUSHDB: the target has keys that the source never had", SyncOnce(second, _target, 74), StringComparison.Ordinal);
        Assert.Equal("a b", KeysOf(_target));
        _ = SyncOnce(first, _target, 0, "--delete-extra");
        Assert.Equal("", KeysOf(_target));
    }

    [Fact]
    public void AKeyThatTheSourceDeletedBeforeAnotherFullSyncIsNoSuccess()
    {
        var source = _servers.Start();
        _ = Do(source, "MSET gone 1 stays 1");
        _ = SyncOnce(source, _target);
        _ = Do(source, "DEL gone");
        LoseBacklog(source);
        Assert.Contains("such as \"gone\"", SyncOnce(source, _target, 74), StringComparison.Ordinal);

        var sync = _servers.StartSync(source, _target);
        _ = Do(source, "INCR stays");
        Until(_target, "GET stays", "\"2\"", sync);
        Until(() => sync.OutputText.Contains("not ready for cutover", StringComparison.Ordinal));
        Assert.DoesNotContain("behind", sync.OutputText, StringComparison.Ordinal);
        sync.Kill9();

        _ = SyncOnce(source, _target, 0, "--keep-extra");
        Assert.Equal("gone stays", KeysOf(_target));
        _ = SyncOnce(source, _target, 0, "--delete-extra");
        Assert.Equal("stays", KeysOf(_target));
    }

    [Theory]
    [InlineData("--once")]
    [InlineData("--scan")]
    public void OnlyKeysThatTheRulesCoverAreExtra(string mode)
    {
        var source = _servers.Start();
        _ = Do(source, "SELECT 1", "MSET " + string.Join(' ', Enumerable.Range(0, 1000).Select(static i => $"user:{i} 1")));
        _ = Do(_target, "MSET u:gone 1 user:mine 1 other 1", "SELECT 1", "SET u:mine 1");
        var text = SyncOnce(source, _target, 0, mode, "--delete-extra", "--only", "user:", "--rename", "user:=u:", "--database", "1=0");
        Assert.Contains("\n1 keys that the source lacks were deleted", "\n" + text, StringComparison.Ordinal);
        Assert.Equal("[nil, \"1\", \"1\", \"1\"]", Do(_target, "MGET u:gone u:999 user:mine other"));
    }

    [Fact]
    public void AClusterWhoseMovesCannotBeFollowedIsRefused()
    {
        var master = _servers.StartCluster(masters: 1)[0];
        foreach (var right in (string[])["-info", "-dump"])
        {
            _ = Do(master, "SET k 1", $"ACL SETUSER default +@all {right}");
            Assert.Contains("would lose the keys of a slot that moves", SyncOnce(master, _target, 74), StringComparison.Ordinal);
            Assert.Equal("", KeysOf(_target));
        }

        _ = SyncOnce(master, _target, 0, "--skip-unknown");
        Assert.Equal("k", KeysOf(_target));
    }

    [Fact]
    public void AKeyThatExpiredOnlyAtTheTargetIsWholeThoughTheUserCannotReadIt()
    {
        var source = _servers.Start();
        _ = Do(source, "ACL SETUSER default -dump");
        Assert.Contains("copied anew", ExpireAtTargetOnly(source.Port), StringComparison.Ordinal);
    }

    [Fact]
    public void AKeyThatExpiredOnlyAtTheTargetIsRereadFromKvNode()
    {
        using var directory = new TempDirectory("sync-loss");
        using var node = NodeProcess.Start(directory.Sub("data"));
        Assert.DoesNotContain("all keys are copied anew", ExpireAtTargetOnly(node.Port), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("+dump")]
    [InlineData("-dump")]
    public void NoResultLacksAKeyThatExpiredOnlyAtTheTarget(string right)
    {
        var source = _servers.Start();
        _ = Do(source, $"ACL SETUSER default {right}", "SADD set a", "RPUSH list a b");
        _ = SyncOnce(source, _target);
        _ = Do(source, "SUNIONSTORE union set");
        Assert.DoesNotContain("all keys are copied anew", SyncOnce(source, _target), StringComparison.Ordinal);

        _ = Do(source, "SUNIONSTORE union set", "LMOVE list moved LEFT LEFT", "COPY union far DB 2", "SORT list ALPHA STORE sorted", "MOVE sorted 3");
        _ = Do(_target, "PEXPIRE set 1", "PEXPIRE list 1");
        Until(_target, "EXISTS set list", ":0");
        _ = Do(source, "DEL set list");
        _ = SyncOnce(source, _target);
        _ = Program(0, "compare", Address(source), Address(_target));
    }

    [Fact]
    public void ATtlThatChangedDuringAPauseIsNoticedWithoutInfo()
    {
        var source = _servers.Start();
        _ = Do(source, "HSET session user ada", "EXPIRE session 1000");
        _ = SyncOnce(source, _target);
        _ = Do(source, "HSET session visits 1", "EXPIRE session 2000", "ACL SETUSER default -info");
        _ = Do(_target, "DEL session");
        _ = _servers.StartSync(source, _target);
        Until(_target, "HGET session visits", "\"1\"");
        Until(() => Do(_target, "TTL session") != ":-1");
        Assert.Contains(" expired", Do(_target, $"GET kvnode-sync:{Address(source)}"), StringComparison.Ordinal);
    }

    [Fact]
    public void ADeletionInALostBacklogIsNoticedThoughItsSlotHasMoved()
    {
        var cluster = _servers.StartCluster(masters: 2);
        _ = Do(cluster[0], "SET {b}gone 1");
        _ = Do(cluster[1], "SET {a}lags 1");
        Array.ForEach(cluster, master => SyncOnce(master, _target));
        _ = Do(cluster[0], "DEL {b}gone");
        _ = Do(cluster[1], "DEL {a}lags", $"CLUSTER SETSLOT 3300 IMPORTING {IdOf(cluster[0])}", $"CLUSTER SETSLOT 3300 NODE {IdOf(cluster[1])}");
        _ = Do(cluster[0], $"CLUSTER SETSLOT 3300 NODE {IdOf(cluster[1])}");
        LoseBacklog(cluster[0]);
        Assert.Contains("such as \"{b}gone\"", SyncOnce(cluster[0], _target, 74), StringComparison.Ordinal);
        _ = SyncOnce(cluster[0], _target, 0, "--delete-extra");
        Assert.Equal("{a}lags", KeysOf(_target));
    }

    private static void LoseBacklog(RedisProcess source)
    {
        _ = Do(source, "CONFIG SET repl-backlog-ttl 1");
        Until(() => Info(source).Contains("repl_backlog_active:0", StringComparison.Ordinal));
        _ = Do(source, "CONFIG SET repl-backlog-ttl 3600");
    }

    private static string KeysOf(RedisProcess server)
    {
        using var client = server.Connect(Patience);
        var keys = client.Call("KEYS", "*").Items!.Select(static key => key.Text);
        return string.Join(' ', keys.Where(static key => !key.StartsWith("kvnode-sync:", StringComparison.Ordinal)).Order(StringComparer.Ordinal));
    }

    /// <returns>The output of the run that finds it so.</returns>
    private string ExpireAtTargetOnly(int port)
    {
        string[] sync = ["sync", $"127.0.0.1:{port}", Address(_target), "--once"];
        Run(port, "SELECT 3; HSET session user ada; EXPIRE session 1000");
        _ = Program(0, sync);
        Run(port, "SELECT 3; HSET session visits 1; EXPIRE session 2000");
        _ = Do(_target, "SELECT 3", "DEL session");
        var text = Program(0, sync);
        Assert.Equal("[\"ada\", \"1\"]", Do(_target, "SELECT 3", "HMGET session user visits"));
        return text;
    }
}
