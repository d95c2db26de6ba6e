using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary><c>kvnode sync</c> deletes keys only in the databases and namespaces to which it copies.</summary>
public sealed class SyncPlacesTests : IDisposable
{
    private const int Databases = 7;

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("sync-places");
    private readonly RedisProcess _source;
    private readonly NodeProcess _target;

    public SyncPlacesTests()
    {
        _source = _servers.Start("--enable-debug-command", "yes");
        _target = NodeProcess.Start(_directory.Sub("data"));
        Run(_target.Port, "CONFIG SET namespace-shop shop:* namespace-cache cache:*");
    }

    public void Dispose()
    {
        _target.Dispose();
        _servers.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("--once")]
    [InlineData("--scan")]
    public void ACopyIntoOneDatabaseDeletesOnlyThere(string mode)
    {
        Run(_source.Port, "SET new 1");
        Run(_target.Port, "MSET shop:1 1 theirs 1; SELECT 2; SET theirs 1; SELECT 6; SET stale 1");
        var text = Sync(0, mode, "--database", "0=6", "--delete-extra");
        Assert.Equal("0/shop:1 0/theirs 2/theirs 6/new", KeysOf(_target.Port));
        Assert.Contains("has never copied: database 2; --whole-target", text, StringComparison.Ordinal);

        Assert.Contains("--whole-target needs --delete-extra or --flush", Sync(64, "--whole-target"), StringComparison.Ordinal);
        _ = Sync(0, mode, "--database", "0=6", "--delete-extra", "--whole-target");
        Assert.Equal("0/shop:1 0/theirs 6/new", KeysOf(_target.Port));
    }

    [Theory]
    [InlineData("--once")]
    [InlineData("--scan")]
    public void ACopyIntoOneNamespaceDeletesOnlyThere(string mode)
    {
        Run(_source.Port, "MSET shop:new 1 cache:omitted 1");
        Run(_target.Port, "MSET shop:stale 1 cache:1 1 theirs 1");
        var text = Sync(0, mode, "--except", "cache:o", "--delete-extra");
        Assert.Equal("0/cache:1 0/shop:new 0/theirs", KeysOf(_target.Port));
        Assert.Contains("has never copied: database 0 outside its namespaces, namespace 'cache'; --whole-target", text, StringComparison.Ordinal);

        _ = Sync(0, mode, "--except", "cache:o", "--delete-extra", "--whole-target");
        Assert.Equal("0/shop:new", KeysOf(_target.Port));
    }

    [Fact]
    public void KeysOfOtherPlacesAreNoReasonForDoubtOrForAnotherFullSync()
    {
        Run(_source.Port, "SET mine 1");
        Run(_target.Port, "SET shop:1 1; SELECT 2; SET theirs 1");
        Assert.DoesNotContain("--delete-extra", Sync(0), StringComparison.Ordinal);
        LoseHistory();
        Assert.DoesNotContain("--delete-extra", Sync(0), StringComparison.Ordinal);
        _ = Sync(0, "--delete-extra");
        Assert.Contains("sync_full:2\r", Info(_source), StringComparison.Ordinal);
    }

    [Fact]
    public void AFlushOrSwapSparesApplicationsThatCameAfterTheFullSync()
    {
        Run(_source.Port, "SET mine 1; SELECT 1; SET mine 1");
        _ = Sync(0);
        Run(_target.Port, "CONFIG SET namespace-late late:*; SET late:1 1; SELECT 2; SET theirs 1");
        Run(_source.Port, "MULTI; SET gone 1; FLUSHALL; INCR after; EXEC");
        Assert.Contains("FLUSHALL: the target has keys in namespace 'late'", Sync(74), StringComparison.Ordinal);
        Assert.Contains("has never copied: database 2, namespace 'late'", Sync(0, "--delete-extra"), StringComparison.Ordinal);
        Assert.Equal("0/after 0/late:1 2/theirs", KeysOf(_target.Port));

        Run(_source.Port, "SWAPDB 1 2");
        Assert.Contains("SWAPDB: it would move the keys in database 2", Sync(74, "--delete-extra"), StringComparison.Ordinal);
        Assert.Equal("0/after 0/late:1 2/theirs", KeysOf(_target.Port));
        _ = Sync(0, "--delete-extra", "--whole-target");
        Assert.Equal("0/after", KeysOf(_target.Port));
    }

    [Fact]
    public void AMasterFlushesOnlyItsOwnPlaces()
    {
        var cluster = _servers.StartCluster(masters: 2);
        Run(cluster[0].Port, "SET shop:{b} 1");
        Run(cluster[1].Port, "SET cache:{a} 1");
        Run(_target.Port, "MSET {b}theirs 1 shop:{b}stale 1");
        Array.ForEach(cluster, master => Program(0, "sync", Address(master), $"127.0.0.1:{_target.Port}", "--once", "--delete-extra"));
        Assert.Equal("0/cache:{a} 0/shop:{b} 0/{b}theirs", KeysOf(_target.Port));
        Run(cluster[0].Port, "FLUSHALL");
        _ = Program(0, "sync", Address(cluster[0]), $"127.0.0.1:{_target.Port}", "--once", "--delete-extra");
        Assert.Equal("0/cache:{a} 0/{b}theirs", KeysOf(_target.Port));
    }

    [Theory]
    [InlineData("--once")]
    [InlineData("--scan")]
    [InlineData("file")]
    public void TheFlagFlushIsRefusedBeforeItEmptiesOtherApplications(string mode)
    {
        Run(_source.Port, "SET new 1");
        Run(_target.Port, "SET shop:1 1");
        var dump = Path.Combine(_directory.Path, "dump.rdb");
        _ = Tool.RunOk("redis-cli", ["-p", $"{_source.Port}", "--rdb", dump]);
        string[] sync = ["sync", .. mode == "file" ? [dump] : (string[])[Address(_source), mode], $"127.0.0.1:{_target.Port}", "--flush", "--database", "0=6"];
        Assert.Contains("--flush would delete the keys in database 0", Program(74, sync), StringComparison.Ordinal);
        Assert.Equal("0/shop:1", KeysOf(_target.Port));
        _ = Program(0, [.. sync, "--whole-target"]);
        Assert.Equal("6/new", KeysOf(_target.Port));
    }

    [Theory]
    [InlineData("-config")]
    [InlineData("-@dangerous +restore")]
    public void AUserWhoCannotSeeTheNamespacesCopiesAndDeletesNothing(string rights)
    {
        Run(_source.Port, "SET mine 1");
        Run(_target.Port, $"MSET shop:1 1 stale 1; ACL SETUSER app on >secret ~* +@all {rights}");
        string[] sync = ["sync", Address(_source), $"redis://app:secret@127.0.0.1:{_target.Port}", "--once"];
        _ = Program(0, sync);
        Assert.Contains("allow CONFIG GET", Program(74, [.. sync, "--delete-extra"]), StringComparison.Ordinal);
        Assert.Equal("0/mine 0/shop:1 0/stale", KeysOf(_target.Port));
        Run(_target.Port, "ACL SETUSER app +config|get");
        _ = Program(0, [.. sync, "--delete-extra"]);
        Assert.Equal("0/mine 0/shop:1", KeysOf(_target.Port));
    }

    /// <summary>The seed deals the places to the source and to a neighbor. After each run, the target must have exactly the keys of both.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void TheTargetIsTheSourceBesideAnUntouchedNeighbor(int seed)
    {
        var random = new Random(seed);
        (int Database, string Prefix)[] shared = [(0, ""), (0, "shop:"), (0, "cache:"), (1, ""), (2, "")];
        random.Shuffle(shared);
        var theirs = shared[..2];
        (int Database, string Prefix)[] own = [.. shared[2..], (3, ""), (4, "")];
        var neighbor = new List<string>();
        for (var run = 0; run < 10; run++)
        {
            var place = theirs[run % 2];
            Run(_target.Port, $"SELECT {place.Database}; SET {place.Prefix}n{run} 1");
            neighbor.Add($"{place.Database}/{place.Prefix}n{run}");
            var story = string.Join("; ", Enumerable.Range(0, 8).Select(_ => RandomWrite(random, own)));
            Run(_source.Port, story);
            if (random.Next(3) == 0)
            {
                LoseHistory();
            }

            var text = Sync(0, "--delete-extra");
            var expected = string.Join(' ', KeysOf(_source.Port).Split(' ', StringSplitOptions.RemoveEmptyEntries).Concat(neighbor).Order(StringComparer.Ordinal));
            Assert.True(expected == KeysOf(_target.Port), $"seed {seed}, run {run}: {story}\nexpected {expected}\nfound {KeysOf(_target.Port)}\n{text}");
        }
    }

    private static string RandomWrite(Random random, (int Database, string Prefix)[] places)
    {
        var (database, prefix) = places[random.Next(places.Length)];
        var key = $"{prefix}k{random.Next(3)}";
        return $"SELECT {database}; " + random.Next(14) switch
        {
            0 => "FLUSHALL",
            1 or 2 => "FLUSHDB",
            3 => $"SWAPDB 3 {random.Next(4, 6)}",
            4 or 5 => $"SET {key} 1; MOVE {key} 6",
            6 or 7 => $"DEL {key}",
            _ => $"SET {key} 1",
        };
    }

    private static string KeysOf(int port)
    {
        using var client = new RespClient(port, Patience);
        var keys = new List<string>();
        for (var database = 0; database < Databases; database++)
        {
            Assert.Equal("+OK", client.Text("SELECT", database));
            var names = client.Call("KEYS", "*").Items!.Select(static key => key.Text);
            keys.AddRange(names.Where(static name => !name.StartsWith("kvnode-sync:", StringComparison.Ordinal)).Select(name => $"{database}/{name}"));
        }

        return string.Join(' ', keys.Order(StringComparer.Ordinal));
    }

    private void LoseHistory() => Run(_source.Port, "DEBUG CHANGE-REPL-ID");

    private string Sync(int exitCode, params string[] flags) => Program(exitCode, ["sync", Address(_source), $"127.0.0.1:{_target.Port}", "--once", .. flags]);
}
