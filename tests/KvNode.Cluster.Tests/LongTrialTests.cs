using System.Diagnostics;
using KvNode.Cluster.Tests.Harness;
using KvNode.Cluster.Tests.Trial;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>The events of a year of operation, for as long as tests/soak.sh asks. One cluster of the last release is upgraded under load, grows to three shards,
/// and shrinks again. Its <see cref="Application"/> keeps one address, and <see cref="Faults"/> come all the time.</summary>
public sealed class LongTrialTests : IDisposable
{
    private const int CalmChaptersMin = 4;
    private const int ChapterSecondsMax = 40;

    private readonly Deployment _deployment = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly TimeSpan _time = Soak.Time(TimeSpan.Zero);
    private Application _application = null!;
    private Faults _faults = null!;

    public void Dispose()
    {
        _application?.Dispose();
        _deployment.Dispose();
    }

    [Fact(Explicit = true)]
    public void NoWriteIsLostNoReplyIsWrongAndNothingGrows() => Seeds.Run(nameof(NoWriteIsLostNoReplyIsWrongAndNothingGrows), random =>
    {
        try
        {
            Run(random);
        }
        finally
        {
            SaveLogs();
        }
    });

    private void Run(Random random)
    {
        var release = Tool.OfVariable("KVNODE_RELEASE_1_6_0", "release 1.6.0");
        Assert.Equal("kvnode 1.6.0", Tool.RunOk(release, ["--version"]).Text.TrimEnd());
        _deployment.StartFirst(release);
        _application = new Application(_deployment, random);
        _faults = new Faults(_deployment.Sharded, random);
        var resharding = new Resharding(_deployment, _faults, random);

        RunChapter("the upgrade", Upgrade);
        RunChapter("an edit of the ACL file", RemoveGuest);
        RunFaultsUntil(() => HasPassed(0.25));
        RunChapter("the growth", load =>
        {
            resharding.Prepare(load);
            _faults.Cause("snapshot volume", load);
            resharding.Grow(load);
        });
        RunChapter("an edit of the ACL file at all shards", RemoveGuest);
        RunFaultsUntil(() => HasPassed(0.55) && _faults.HasCausedEach);
        RequireLevelUsageUntil(0.8);
        RunChapter("the way back", resharding.Shrink);
        RequireLevelUsageUntil(1);
        RequireRestore();
        Console.WriteLine($"{_clock.Elapsed.TotalSeconds:f0} s, {_application}\n{_faults}");
    }

    /// <param name="share">Of the trial's time.</param>
    private bool HasPassed(double share) => _clock.Elapsed >= _time * share;

    private void Upgrade(HistoryLoad load)
    {
        var cluster = _deployment.First;
        foreach (var node in cluster.Nodes)
        {
            _faults.Cause("kill leader", load);
            node.Program = Repository.NodeBinary;
            node.RestartWith();
            load.WaitForProgress();
        }

        cluster.WaitUntil(() => cluster.WaitForLeader().TryInfo()?.Fields is { } info && info["raft_cluster_level"] == info["raft_program_level"], "the level does not rise");
        _application.DefineNamespaces();
    }

    private void RemoveGuest(HistoryLoad load) => _deployment.Users.RemoveGuest(_deployment.Sharded, load);

    private void RunFaultsUntil(Func<bool> isOver)
    {
        while (!isOver())
        {
            RunChapter("faults", load => Repeat(() => _faults.CauseNext(load), isOver));
        }
    }

    private void RequireLevelUsageUntil(double share)
    {
        var usage = _deployment.Sharded.Nodes.ToDictionary(static node => node, static _ => new List<NodeUsage>());
        var processes = usage.Keys.Select(static node => node.Pid).ToList();
        for (var chapters = 0; chapters < CalmChaptersMin || !HasPassed(share); chapters++)
        {
            RunChapter("calm faults", load => Repeat(() => _faults.CauseCalm(load), () => HasPassed(share)));
            foreach (var (node, samples) in usage)
            {
                samples.Add(NodeUsage.Of(_deployment.First, node));
                Console.WriteLine($"node {node.Index}: {samples[^1]}");
            }
        }

        _deployment.Sharded.Require(processes.SequenceEqual(usage.Keys.Select(static node => node.Pid)), "a node has ended without a fault that ends nodes");
        foreach (var (node, samples) in usage)
        {
            NodeUsage.RequireLevel(node, samples);
        }
    }

    /// <summary>Causes at least one fault, and more for the time of a chapter.</summary>
    private static void Repeat(Action fault, Func<bool> isOver)
    {
        var chapter = Stopwatch.StartNew();
        do
        {
            fault();
        }
        while (chapter.Elapsed.TotalSeconds < ChapterSecondsMax && !isOver());
    }

    private void RunChapter(string name, Action<HistoryLoad> events)
    {
        _application.RunChapter(events);
        Console.WriteLine($"{_clock.Elapsed.TotalSeconds:f0} s, after {name}: {_application}");
    }

    /// <summary>After a clean shutdown the archive must have every acknowledged write.</summary>
    private void RequireRestore()
    {
        var (archive, data) = (_deployment.Archive, _deployment.NewPath("restored"));
        var history = _deployment.First.WaitForLeader().TryInfo()!.ClusterId + "-1";
        _deployment.First.RequireEqualAndSound();
        RequireSoundArchive();
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", archive, "--history", history, "--data", data], timeout: TimeSpan.FromMinutes(10));
        using var restored = NodeProcess.Start(data);
        using var client = restored.Connect(TimeSpan.FromMinutes(1));
        _application.RequireAll(words => client.Call(words));
        _deployment.Users.RequireAll(user => !AclFiles.IsRefusal(AclFiles.LogIn(client, user)), "the restored node");
    }

    /// <summary>The archive may have a gap only where all disks of a shard were full.</summary>
    private void RequireSoundArchive()
    {
        var check = Tool.Run(Repository.NodeBinary, ["check", _deployment.Archive], timeout: TimeSpan.FromMinutes(10));
        var damage = Array.FindAll(check.Text.Split('\n'), static line => line.StartsWith("DAMAGE:", StringComparison.Ordinal));
        Assert.True(check.ExitCode == (damage.Length == 0 ? ExitCodes.Success : ExitCodes.BadData), check.Text + check.Errors);
        Assert.All(damage, line => Assert.True(IsGapOnFullDisks(line), line));

        bool IsGapOnFullDisks(string line) => line.Split(' ') is [_, var history, "has", "a", "gap", "from", "entry", var word, ..] && ulong.Parse(word) is var index
            && _faults.EntriesOnFullDisks.Any(range => history.StartsWith(range.ClusterId, StringComparison.Ordinal) && range.First <= index && index <= range.Last);
    }

    /// <summary>A failure prints only the ends of the logs, and its cause may be many faults earlier.</summary>
    private void SaveLogs()
    {
        var folder = Directory.CreateDirectory(Path.Combine(Repository.Root, "artifacts", "soak"));
        File.WriteAllLines(Path.Combine(folder.FullName, "LongTrialTests.nodes.log"), _deployment.Sharded.Nodes.Select(static node => node.AllLog()));
    }
}
