using KvNode.Testing;

namespace KvNode.Conformance;

public sealed class SharedBackupTests : IDisposable
{
    private readonly TempDirectory _directory = new("shared");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ARestoredNodeHasTheNamespacesWithTheirCountsAndTheUsersWithTheirLimits()
    {
        var value = new string('x', 1000);
        using (var node = NodeProcess.Start(_directory.Sub("data")))
        {
            using var admin = node.Connect();
            Assert.All(Enumerable.Range(0, 50), i => Assert.Equal("+OK", admin.Text("SET", $"jobs:{i}", value)));
            Assert.Equal("+OK", admin.Text("SET", "other", value));
            Assert.Equal("+OK", admin.Text("CONFIG", "SET", "namespace-jobs", "jobs:* maxmemory=20kb"));
            Assert.Equal("+OK", admin.Text("ACL", "SETUSER", "worker", "on", ">w", "db=0", "~jobs:*", "+@all", "maxclients=1"));
            Assert.Equal("+OK", admin.Text("SAVE"));
        }

        _ = Tool.RunOk(Repository.NodeBinary, ["restore", _directory.Sub("data/dump.kvnode"), "--data", _directory.Sub("restored")]);
        using var restored = NodeProcess.Start(_directory.Sub("restored"));
        using var worker = restored.Connect();
        using var second = restored.Connect();
        Assert.Equal("+OK", worker.Text("AUTH", "worker", "w"));
        Assert.StartsWith("-ERR max number of clients", second.Text("AUTH", "worker", "w"), StringComparison.Ordinal);
        Assert.StartsWith("-NOPERM", worker.Text("SELECT", 1), StringComparison.Ordinal);
        Assert.Equal(50, worker.Call("KEYS", "*").Texts().Length);
        RedisServers.Until(() => !worker.Call("INFO", "namespaces").Text.Contains("counting=1", StringComparison.Ordinal));
        Assert.StartsWith("-OOM command not allowed when namespace 'jobs'", worker.Text("SET", "jobs:new", value), StringComparison.Ordinal);
        Assert.Contains("namespace_jobs:keys=50,", worker.Call("INFO", "namespaces").Text, StringComparison.Ordinal);
    }
}
