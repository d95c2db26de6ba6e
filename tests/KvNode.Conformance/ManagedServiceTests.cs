using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary><c>kvnode sync</c> and <c>kvnode compare</c> with servers whose INFO, SELECT and refusals are not those of Redis.</summary>
public sealed class ManagedServiceTests : IDisposable
{
    private readonly RedisServers _servers = new();
    private readonly RedisProcess _source;
    private readonly RedisProcess _target;

    public ManagedServiceTests()
    {
        (_source, _target) = (_servers.Start(), _servers.Start());
        Run(_source.Port, $"HSET hash a 1; PEXPIREAT hash {Far}; " + string.Join(';', Enumerable.Range(1, 99).Select(static i => $"SET k{i} {i}")));
    }

    public void Dispose() => _servers.Dispose();

    [Theory]
    [InlineData("ElastiCache Serverless", "ERR unknown command 'PSYNC'\n")]
    [InlineData("Upstash", "Command is not available")]
    [InlineData("Alibaba", "not support for your account")]
    [InlineData("Kvrocks", "not an unsigned long long")]
    [InlineData("a proxy", "it hangs up at REPLCONF or PSYNC")]
    public void AllKeysAreFoundCopiedAndCompared(string name, string refusal)
    {
        using var service = ImitatedService.Of(name, _source.Port);
        Assert.Matches("(?m)^100 keys compared in .*, 100 differ$", Program(1, "compare", service.Address, Address(_target)));
        Assert.Contains("add --once", Program(74, "sync", service.Address, Address(_target)), StringComparison.Ordinal);

        var text = Program(0, "sync", service.Address, Address(_target), "--once");
        Assert.Contains(refusal, text, StringComparison.Ordinal);
        Assert.Contains("copy: 100 keys", text, StringComparison.Ordinal);
        Assert.Matches("# Keyspace\r\ndb0:keys=100,expires=1,[^\n]*\n$", Info(_target));
        Assert.Matches("^100 keys compared in .*, 0 differ\n$", Program(0, "compare", Address(_target), service.Address));

        Run(_target.Port, "SELECT 3; SET k1 1");
        Assert.Matches("^database 3: .*\n100 keys compared in .*, 1 differ\n$", Program(1, "compare", service.Address, Address(_target)));
    }

    [Fact]
    public void DatabasesOfWhichInfoSaysNothingAreCopied()
    {
        Run(_source.Port, "SELECT 15; SET last 1");
        using var service = new ImitatedService(_source.Port, static (_, words) => words[0] == "INFO" ? "$12\r\n# Keyspace\r\n" : null);
        Assert.Contains("copy: 101 keys", Program(0, "sync", service.Address, Address(_target), "--scan"), StringComparison.Ordinal);
        Assert.Equal("\"1\"", Do(_target, "SELECT 15", "GET last"));
        Assert.DoesNotContain(service.Commands, static words => words[0] is "PSYNC" or "REPLCONF");
    }

    [Fact]
    public void AUserWhoMayNotSelectCannotVouchForOtherDatabases()
    {
        Run(_source.Port, "ACL SETUSER app on >secret ~* +@all -select");
        string[] sync = ["sync", $"redis://app:secret@{Address(_source)}", Address(_target), "--scan"];
        _ = Program(0, sync);
        Run(_source.Port, "SELECT 2; SET far 1");
        Assert.Contains("it has keys in database 2, and refuses SELECT", Program(74, sync), StringComparison.Ordinal);
        Run(_source.Port, "ACL SETUSER app -info");
        Assert.Contains("nobody knows its databases", Program(74, sync), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("-LOADING Redis is loading the dataset in memory")]
    [InlineData("-NOMASTERLINK Can't SYNC while not connected with my master")]
    [InlineData("-BUSY Redis is busy running a script.")]
    public void APassingStateLeadsToNoScan(string error)
    {
        using var service = new ImitatedService(_source.Port, (_, words) => words[0] == "PSYNC" ? error : null);
        Assert.Contains($"does not accept a replica now: {error}", Program(74, "sync", service.Address, Address(_target), "--once"), StringComparison.Ordinal);
        Assert.DoesNotContain(service.Commands, static words => words[0] == "SCAN");
    }

    /// <summary>A copy holds TTLs in a far future, and finds the keys again by a scan of the target.</summary>
    [Fact]
    public void ATargetThatCountsNoKeysGetsItsTtlsAndNoOtherDatabase()
    {
        using var service = ImitatedService.Of("Kvrocks", _target.Port);
        _ = Program(0, "sync", Address(_source), service.Address, "--once");
        Assert.Equal($":{Far}", Do(_target, "PEXPIRETIME hash"));

        Run(_source.Port, "SELECT 3; SET k1 other");
        Assert.Contains("the target has no database 3", Program(74, "sync", Address(_source), service.Address, "--once"), StringComparison.Ordinal);
        Assert.Equal("\"1\"", Do(_target, "GET k1"));
    }

    [Fact]
    public void AFileReplacesTheKeysOfATargetThatCountsNone()
    {
        using var service = new ImitatedService(_source.Port, static (_, words) => words[0] == "INFO" ? "$12\r\n# Keyspace\r\n" : null);
        _ = Tool.RunOk(Repository.NodeBinary, ["sync", "-", service.Address], "*2\r\n$4\r\nINCR\r\n$2\r\nk7\r\n"u8.ToArray());
        Assert.Equal("\"1\"", Do(_source, "GET k7"));
    }
}
