using KvNode.Conformance.Front;
using KvNode.Testing;

namespace KvNode.Conformance.PutBack;

/// <summary><c>kvnode restore --into</c> with three shards, which spread the keys of <c>shop:cart:</c>. The other keys of the shop are anchored.</summary>
public sealed class ShardPutBackTests : IDisposable
{
    private const int Carts = 300;
    private const string Check = "DBSIZE; MGET shop:cart:{a} shop:cart:{b} shop:cart:{c} shop:name; STRLEN shop:cart:long; STRLEN shop:long; SELECT 1; GET shop:one; SELECT 0";

    private static readonly string Whole = $":{Carts + 6} ['a', 'b', 'c', 'n'] :700001 :700001 +OK '1' +OK";

    private readonly PutBackRig _rig = new();
    private readonly ShardSet _shards;
    private readonly RespClient _front;

    public ShardPutBackTests()
    {
        _shards = new ShardSet(3, _ => ["--backup-to", _rig.Archive, "--spread-keys", "shop:cart:*", "--loose-keys", "shop:*"]);
        _front = _shards.Front();
    }

    public void Dispose()
    {
        _shards.Dispose();
        _rig.Dispose();
    }

    [Fact]
    public void KeysComeBackThroughAnyPortAlthoughTheirSlotsHaveMoved()
    {
        AwaitArchive();
        Fill();
        _shards.Move("shop:cart:{b}", source: 0, target: 1);
        var before = PutBackRig.Now(_front);
        _shards.Move("shop:cart:{a}", source: 2, target: 0);

        // The deletion reaches the shards one after the other.
        _shards.Data(0).ExpectMatch("PDEL shop:cart:*", "^:[1-9]");
        _ = PutBackRig.Now(_front);
        Empty();
        AwaitArchive();
        var lines = Tool.RunOk(Repository.NodeBinary, ["log", _rig.Archive, "--command", "PDEL"]).Text.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        var torn = lines.Select(static line => line.Split('\t')[1]).Min(StringComparer.Ordinal)!;
        Assert.Contains("has reached only some shards", Run(ExitCodes.NoInput, _shards.FrontPort(1), torn), StringComparison.Ordinal);
        _front.Expect("DBSIZE", ":0");

        // Two of the keys have gone by a DEL and not by the PDEL, so the tool wants them checked.
        foreach (var port in (int[])[_shards.FrontPort(1), _shards.Nodes[2].Port])
        {
            Assert.Contains($"{Carts + 7} keys were put back, 0 exist", Run(ExitCodes.Stale, port, before), StringComparison.Ordinal);
            _front.Expect(Check, Whole);
            Empty();
        }
    }

    [Fact]
    public void AWrongTimeOrAnEntryLeadsToTheTimeThatHasTheWritesOfAllShards()
    {
        AwaitArchive();
        _front.Expect("SET shop:cart:first 1", "+OK");
        var early = PutBackRig.Now(_front);
        FillCarts();
        _ = PutBackRig.Now(_front);
        _front.Expect("PDEL shop:cart:*; DEL shop:cart:7 shop:cart:8 shop:cart:9", $":{Carts + 1} :0");
        AwaitArchive();
        var port = _shards.FrontPort(0);
        var log = Tool.RunOk(Repository.NodeBinary, ["log", _rig.Archive, "--command", "PDEL"]);
        Assert.Contains("sort -s -k 2,2", log.Errors, StringComparison.Ordinal);
        var refusal = _rig.Run(ExitCodes.Usage, _rig.Archive, port, "--only", "shop:", "--before-entry", log.Text.Split('\t')[0]);
        Assert.Contains("Give --to-time instead", refusal, StringComparison.Ordinal);

        var warned = Run(ExitCodes.NoInput, port, early);
        Assert.Contains($"it leaves out {Carts} writes", warned, StringComparison.Ordinal);
        var output = Run(0, port, warned.Split("use --to-time ")[1].Split('\n')[0]);
        Assert.DoesNotContain("too early", output, StringComparison.Ordinal);
        Assert.Matches($"only --replace .*'shop:cart:8'.*\n{Carts - 2} keys were put back, 0 exist.* 3 stay deleted", output);
    }

    [Fact]
    public void TheFileOfOneShardDoesNotPassForAll()
    {
        Fill();
        var files = Directory.CreateDirectory(_rig.Folder.Sub("files")).FullName;
        _ = SampleKeys.Program(0, "backup", $"127.0.0.1:{_shards.Nodes[0].Port}", files, "--all-shards");
        Empty();
        var one = Directory.GetFiles(files, "shard-*.bin")[0];
        Assert.Contains("only a part of the keys", _rig.Run(ExitCodes.OneShard, one, _shards.FrontPort(0), "--only", "shop:"), StringComparison.Ordinal);
        _front.Expect("DBSIZE", ":0");
        _ = _rig.Run(0, one, _shards.FrontPort(0), "--only", "shop:", "--one-shard");
        Assert.InRange(_front.Call("DBSIZE").Integer, 1, Carts / 2);
        _ = _rig.Run(0, files, _shards.FrontPort(0), "--only", "shop:");
        _front.Expect(Check, Whole);
    }

    private string Run(int exitCode, int port, string time) => _rig.Run(exitCode, _rig.Archive, port, "--only", "shop:", "--to-time", time);

    private void AwaitArchive() => PutBackRig.AwaitArchive(_shards.Data(0), _shards.Data(1), _shards.Data(2));

    private void FillCarts() => SampleKeys.Run(_shards.FrontPort(0), string.Join(';', Enumerable.Range(0, Carts).Select(static i => $"SET shop:cart:{i} {i}")));

    private void Fill()
    {
        FillCarts();
        SampleKeys.Run(_shards.FrontPort(0), """
            SET shop:cart:{a} a; SET shop:cart:{b} b; SET shop:cart:{c} c; SET shop:name n
            SETRANGE shop:cart:long 700000 e; SETRANGE shop:long 700000 e; SELECT 1; SET shop:one 1
            """);
    }

    private void Empty() => _front.ExpectMatch("PDEL shop:cart:*; DEL shop:name shop:long; SELECT 1; DEL shop:one; SELECT 0; DBSIZE", @"^:\d+ :\d \+OK :1 \+OK :0$");
}
