using KvNode.Testing;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary>A KvNode source sends its newer types as commands after its file. The copy counts them as keys all the same.</summary>
public sealed class CopiedKeyCountTests : IDisposable
{
    // The file has three keys. The source sends the order of the set and the TTL of the field as commands too, and so the rule between the series.
    private const string Writes = "CONFIG SET collection-order redis; SET a:string 1; SADD a:set z y x; HSET a:hash f 1; HEXPIRE a:hash 1000 FIELDS 1 f; "
        + "TS.ADD a:series 1 1; TS.CREATE a:sums; TS.CREATERULE a:series a:sums AGGREGATION sum 10; BF.ADD a:filter x; EXPIRE a:filter 1000; "
        + "JSON.SET a:json $ 1; XADD a:stream 1-1 f v; XGROUP CREATE a:empty g 0 MKSTREAM; TS.ADD b:series 1 1; SELECT 1; BF.ADD a:filter x";

    private readonly TempDirectory _directory = new("copied-keys");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void SyncAndReplicaOfCountEachKeyOnce()
    {
        using var source = NodeProcess.Start(_directory.Sub("source"));
        using var target = NodeProcess.Start(_directory.Sub("target"));
        Run(source.Port, Writes);
        string[] sync = ["sync", $"127.0.0.1:{source.Port}", $"127.0.0.1:{target.Port}", "--once"];
        Assert.Contains("follow: 10 keys copied, 0 commands since", Program(0, [.. sync, "--only", "a:"]), StringComparison.Ordinal);
        Assert.Contains("follow: 11 keys copied, 0 commands since", Program(0, [.. sync, "--flush"]), StringComparison.Ordinal);

        Run(target.Port, $"REPLICAOF 127.0.0.1 {source.Port}");
        Assert.Contains("Copied 11 keys", target.LogWith("and following its writes"), StringComparison.Ordinal);
    }
}
