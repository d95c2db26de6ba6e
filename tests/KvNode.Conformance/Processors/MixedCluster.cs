using System.Diagnostics;
using System.Net.Sockets;
using System.Security.Cryptography;
using KvNode.Testing;

namespace KvNode.Conformance.Processors;

/// <summary>One member on each machine, and three comparisons of their states.</summary>
/// <remarks>Each member must apply each entry itself. A snapshot or a repair would copy another member's results, and hide a difference.</remarks>
internal sealed class MixedCluster : IDisposable
{
    private const int DifferencesShownMax = 10;

    private readonly TempDirectory _directory = new("mixed");

    public MixedCluster(Machine[] machines)
    {
        Members = [.. machines.Select((machine, i) => new Member(machine, _directory.Sub($"member{i}")))];
        Leader = Members[0];
        try
        {
            foreach (var (i, member) in Members.Index())
            {
                member.Start(i == 0 ? [] : ["--join", Leader.Address]);
                WaitUntil(() => Leader.Ask("INFO", "raft").Text.Split("voter=1").Length == i + 2, $"{member} does not vote");
                Assert.Equal(member.Machine.PageBytes, member.StorePageBytes);
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public Member[] Members { get; }

    /// <summary>The first member, until <see cref="Lead"/> names another one.</summary>
    public Member Leader { get; private set; }

    public void Lead(Member member)
    {
        WaitUntil(() => member.IsLeader || (!member.Ask("RAFT", "TRANSFER", member.Address).IsError && member.IsLeader), $"{member} does not lead");
        Leader = member;
    }

    /// <summary>Starts a member's directory on another machine.</summary>
    public void Move(Member member, Machine target, bool isKilled)
    {
        if (member == Leader)
        {
            Lead(Members.First(other => other != member));
        }

        WaitUntilLevel();
        member.Stop(isKilled);
        Console.WriteLine($"a store with pages of {member.StorePageBytes} bytes moves from {member} to {target.Name}, after {(isKilled ? "kill -9" : "a shutdown")}");
        member.Machine = target;
        member.Start();
    }

    /// <summary>Compares the replies that each member has recorded for itself, and names the first commands that differ.</summary>
    public void RequireEqualResults(MixedLoad load)
    {
        WaitUntilLevel();
        var results = Array.ConvertAll(Members, ResultsOf);
        Assert.True(2 * results[0].Count > load.Steps.Count, $"only {results[0].Count} of {load.Steps.Count} steps have a result");
        var differences = Enumerable.Range(0, load.Steps.Count).Where(step => results.DistinctBy(own => own.GetValueOrDefault(step), StringComparer.Ordinal).Count() > 1).ToList();
        if (differences.Count > 0)
        {
            Assert.Fail($"{differences.Count} results differ:\n{string.Join('\n', differences.Take(DifferencesShownMax).Select(Describe))}");
        }

        Console.WriteLine($"{Leader} leads: {results[0].Count} results are equal after {load.Commands} commands");

        string Describe(int step) => load.Steps[step] + string.Concat(Members.Select((member, i) => $"\n    {member}: {results[i].GetValueOrDefault(step)}"));
    }

    /// <summary>A backup has all that a member stores, also the records of its indexes.</summary>
    public void RequireEqualBackups()
    {
        // The leader's steps for an index may come between two backups.
        (string Index, string Hash)[] backups = [];
        WaitUntil(HaveOneIndex, "the backups are never of the same entry");
        if (backups.Distinct().Count() > 1)
        {
            Assert.Fail($"the backups differ: {string.Join(", ", Members.Zip(backups))}");
        }

        bool HaveOneIndex()
        {
            WaitUntilLevel();
            backups = Array.ConvertAll(Members, BackupOf);
            return backups.DistinctBy(static backup => backup.Index, StringComparer.Ordinal).Count() == 1;
        }
    }

    public void RequireCleanScrub()
    {
        var passes = Array.ConvertAll(Members, static member => member.Field("scrub_passes"));
        Assert.False(Leader.Ask("RAFT", "SCRUB", 100).IsError);
        WaitUntil(() => HasFinding() || HaveAllFinished(), "the scrub does not end");
        Require(!HasFinding(), "the scrub has found a difference");
        foreach (var member in Members)
        {
            Assert.Equal(("ok", "ok", $"{Members.Length}"), (member.Field("store_health"), member.Field("scrub_last_pass_status"), member.Field("scrub_last_pass_members")));
            Require(!member.Log.Contains("took over a snapshot", StringComparison.Ordinal), $"{member} has not applied the log itself");
        }

        Console.WriteLine($"the scrub finds {Leader.Field("scrub_last_pass_records")} records equal at {Members.Length} members");

        bool HasFinding() => Members.Any(static member => member.Log.Contains("The scrub has found", StringComparison.Ordinal));

        bool HaveAllFinished() => Members.Zip(passes).All(static pair => pair.First.Field("scrub_passes") != pair.Second);
    }

    /// <summary>Each machine checks each directory.</summary>
    public void StopAndCheck()
    {
        Array.ForEach(Members, static member => member.Stop(isKilled: false));
        foreach (var checker in Members)
        {
            Array.ForEach(Members, member => Tool.RunOk(checker.Machine.Program, ["check", member.Data], timeout: Member.Patience));
        }
    }

    public void Dispose()
    {
        Array.ForEach(Members, static member => member.Dispose());
        _directory.Dispose();
    }

    private static Dictionary<int, string> ResultsOf(Member member)
    {
        using var client = member.Node.Connect(Member.Patience);
        Assert.Equal("+OK", client.Text("READONLY"));
        Assert.Equal("+OK", client.Text("SELECT", MixedLoad.ResultsDatabase));
        return client.Call("HGETALL", MixedLoad.ResultsKey).Items!.Chunk(2).ToDictionary(static pair => (int)pair[0].Integer, static pair => pair[1].ToString());
    }

    /// <summary>The name of a backup is <c>TERM-INDEX-TIME</c>.</summary>
    private static (string Index, string Hash) BackupOf(Member member)
    {
        Assert.Equal("+OK", member.Ask("RAFTSNAPSHOT").ToString());
        var newest = Directory.GetDirectories(Path.Combine(member.Data, "snapshots")).MaxBy(static path => long.Parse(path.Split('-')[^1]))!;
        return (newest.Split('-')[^2], Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(Path.Combine(newest, "state.bin")))));
    }

    private void WaitUntilLevel()
    {
        var last = long.Parse(Leader.Field("raft_last_log_index")!);
        WaitUntil(() => Members.All(member => long.Parse(member.Field("raft_applied_index") ?? "0") >= last), "a member stays behind");
    }

    private void WaitUntil(Func<bool> isSo, string otherwise)
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < Member.Patience; Thread.Sleep(100))
        {
            try
            {
                if (isSo())
                {
                    return;
                }
            }
            catch (Exception failure) when (failure is IOException or SocketException)
            {
                // A member closes its connections when it begins a repair.
            }
        }

        Require(condition: false, otherwise);
    }

    private void Require(bool condition, string otherwise)
    {
        if (!condition)
        {
            Assert.Fail(otherwise + string.Concat(Members.Select(static member => $"\n--- {member}:\n{string.Join('\n', member.Log.Split('\n').TakeLast(10))}")));
        }
    }
}
