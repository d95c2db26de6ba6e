using KvNode.Commands;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A node in the place of <c>redis-server</c> is killed, or loses power, while its export replaces Redis's files.</summary>
public sealed class ExportCrashTests : IDisposable
{
    private static readonly string[] Flags = ["--appendonly", "yes", "--hold-cluster-level", $"{ClusterLevel.Minimum}"];

    private readonly TempDirectory _directory = new("export-crash");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AfterEachStepRedisLoadsOneStateAndANodeStarts(bool isRolledBack) => Seeds.Run(nameof(ExportCrashTests), random =>
    {
        var program = isRolledBack ? RecordedRelease.ProgramOf(RecordedRelease.Last) : Repository.UnconfinedNodeBinary;
        var journal = Export(out var begin);
        var image = new CrashImage(journal);
        var cuts = Enumerable.Range(begin + 1, journal.Records.Count - begin).Where(cut => IsStep(journal.Records[cut - 1])).ToArray();
        Assert.InRange(cuts.Length, 15, 50);
        foreach (var cut in cuts)
        {
            // The first mode is a kill, and the second one a power failure.
            var mode = random.Next(2) == 0 ? LossMode.NothingLost : LossMode.Prefix;
            var volume = _directory.Sub($"cut-{cut}");
            image.Build(volume, cut, mode, random);

            // A start takes long, so it follows only the steps that change a file of Redis.
            if (journal.Records[cut - 1] is { Kind: JournalKind.Rename } step && !step.Second.Contains("/redis-", StringComparison.Ordinal))
            {
                using var node = NodeProcess.Start(OptionsOf(program, volume));
                using var client = node.Connect();
                Assert.Matches("^\"(old|first|second)\"$", client.Text("GET", "k"));
                if (!isRolledBack)
                {
                    Assert.Equal("+OK", client.Text("SAVE"));
                    Rewrite(client);
                    Assert.Equal("\"old\"", ValueInRedis(Directory.GetDirectories(volume, "redis-before-*").Min(StringComparer.Ordinal)!, "yes"));
                    Assert.Equal(3, Directory.GetFiles(Path.Combine(volume, "appendonlydir")).Length);
                }

                node.Kill9();
                Directory.Delete(volume, recursive: true);
                image.Build(volume, cut, mode, random);
            }

            Assert.All(["no", "yes"], appendOnly => Assert.Matches(cut == cuts[^1] ? "second" : "old|first|second", ValueInRedis(volume, appendOnly)));
            Directory.Delete(volume, recursive: true);
        }
    });

    private static bool IsStep(JournalRecord record) => record.Kind switch
    {
        JournalKind.Rename => record.Path.Contains("/temp-export.", StringComparison.Ordinal) || record.Path.Contains("/redis-", StringComparison.Ordinal),
        JournalKind.Unlink => record.Path.Contains("/appendonly.aof.", StringComparison.Ordinal),
        _ => false,
    };

    private static void Rewrite(RespClient client)
    {
        Assert.Equal("+Background append only file rewriting started", client.Text("BGREWRITEAOF"));
        Assert.True(SpinWait.SpinUntil(() => client.Call("INFO", "persistence").Text.Contains("aof_rewrite_in_progress:0", StringComparison.Ordinal), TimeSpan.FromMinutes(1)));
    }

    private static string ValueInRedis(string volume, string appendOnly)
    {
        using var redis = RedisProcess.Start(Oracle.Redis7, "--dir", volume, "--appendonly", appendOnly);
        using var client = redis.Connect();
        return client.Text("GET", "k");
    }

    /// <summary>The name of the link stands for the word <c>redis-server</c>.</summary>
    private NodeOptions OptionsOf(string program, string volume)
    {
        var link = Path.Combine(Directory.CreateDirectory(_directory.Sub("bin")).FullName, "redis-server");
        File.Delete(link);
        return new NodeOptions { Program = File.CreateSymbolicLink(link, program).FullName, DataDirectory = volume, Arguments = Flags };
    }

    /// <param name="begin">The number of records before the first export.</param>
    private PowerLossJournal Export(out int begin)
    {
        var (volume, path) = (Directory.CreateDirectory(_directory.Sub("volume")).FullName, _directory.Sub("journal"));
        using (var redis = RedisProcess.Start(Oracle.Redis7, "--dir", volume, "--appendonly", "yes", "--appendfsync", "always"))
        using (var client = redis.Connect())
        {
            Assert.Equal(("+OK", "+OK"), (client.Text("SET", "k", "old"), client.Text("SAVE")));
        }

        _ = PowerLossJournal.NoteExisting(path, volume);
        var shim = new Dictionary<string, string>(StringComparer.Ordinal) { ["LD_PRELOAD"] = Shim.PowerLoss, ["POWERLOSS_DIR"] = volume, ["POWERLOSS_JOURNAL"] = path };
        using (var node = NodeProcess.Start(OptionsOf(Repository.UnconfinedNodeBinary, volume) with { Environment = shim }))
        using (var client = node.Connect())
        {
            Assert.All(["first", "second"], value => Assert.Equal(("+OK", "+OK"), (client.Text("SET", "k", value), client.Text("SAVE"))));
            Rewrite(client);
            node.FreezeAndKill9();
        }

        // The steps of the first load have their own tests.
        var journal = PowerLossJournal.Read(path);
        begin = journal.Records.Index().First(static pair => pair.Item.Path.Contains("/temp-export.", StringComparison.Ordinal)).Index;
        return journal;
    }
}
