using System.Collections.Concurrent;
using System.Diagnostics;
using System.Security.Cryptography;
using KvNode.Rehearsal.Harness;
using KvNode.Testing;

namespace KvNode.Rehearsal;

/// <summary>The life of a cluster of three machines, from its first start to the loss of all disks. Each step builds on those before it.</summary>
[Collection<Timing>]
public sealed class FirstDayTests : IDisposable
{
    private const int LoadEntries = 1100;
    private const string EndlessScript = "local v=string.rep('x',10000) while true do redis.call('RPUSH','l',v) end";

    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(2);

    /// <summary>A node warns from this lag on.</summary>
    private static readonly TimeSpan ArchiveLagMax = TimeSpan.FromSeconds(15);

    private readonly Stage _stage = new();
    private readonly ConcurrentDictionary<string, byte[]> _acknowledged = new(StringComparer.Ordinal);

    private string KeyFile => Path.Combine(_stage.Shared, "backup.key");

    public void Dispose() => _stage.Dispose();

    [Fact]
    public void EveryKeyIsThereAndNoClientWaitsTwoSeconds()
    {
        var bucket = new Bucket(_stage);
        var key = RandomNumberGenerator.GetBytes(32);
        File.WriteAllText(KeyFile, Convert.ToHexString(key));
        var first = AddMachine().Start();
        WaitUntilArchived(first);
        Load(first);
        WaitUntilArchived(first);
        first.Stop();
        Assert.InRange(bucket.SpreadLog(key), 1001, int.MaxValue);
        _stage.Note("the archive has more than 1,000 objects");

        var machines = JoinTwo(first.Start());
        WaitUntilArchived(machines);
        BusyMachine.RequireInTime(() =>
        {
            var known = Array.ConvertAll(machines, static machine => ArchiveWarnings(machine).Length);
            using var application = new Application(machines, _acknowledged);
            RunTheLargestWrites(machines);
            Array.ForEach(machines, RestartCold);
            WaitUntilArchived(machines);
            var (wait, story) = application.Stop();
            _stage.Note($"the longest wait was {wait.TotalMilliseconds:F0} ms, {story}");
            var lag = machines.SelectMany((machine, i) => ArchiveWarnings(machine).Skip(known[i])).Select(LagIn).DefaultIfEmpty().Max();
            return [new("the longest wait of a client", wait, WaitMax), new("the lag of the archive", lag, ArchiveLagMax)];
        });

        RequireEveryKey(machines[1]);
        RestoreFromAFile(machines[2]);
        WaitUntilArchived(machines);
        Array.ForEach(machines, static machine => machine.Stop());
        RestoreFromTheArchive();
    }

    private static bool HasNoLeader(string reply) => reply.Split(' ')[0] is "-CLUSTERDOWN" or "-LOADING" or "-UNKNOWN";

    private static string[] ArchiveWarnings(Machine machine) =>
        Array.FindAll(machine.Log.Split('\n'), static line => line.Contains("The archive is not up to date", StringComparison.Ordinal));

    /// <summary>Load can delay the archive. Any other warning fails the test.</summary>
    private static TimeSpan LagIn(string warning)
    {
        var end = warning.IndexOf(" s behind", StringComparison.Ordinal);
        Assert.True(end > 0, warning);
        return TimeSpan.FromSeconds(long.Parse(warning[..end].Split(' ')[^1]));
    }

    /// <summary>A restored feed has the entries of the load, a reset, and the next change.</summary>
    private static void RequireFeedGoesOn(Machine restored)
    {
        using var client = restored.Connect();
        Assert.Equal("+OK", client.Text("SET", "load:restored", 1));
        var initials = client.Call("XRANGE", "changes", "-", "+").Items!.Select(static entry => entry[1].Field("op")!.Text[0]);
        Assert.Matches($"^rp{{{4 * LoadEntries}}}rp$", string.Concat(initials));
    }

    /// <summary>A restored index finds an old document and a new one, by their stems and in the order of their vectors.</summary>
    private static void RequireIndexGoesOn(Machine restored)
    {
        using var client = restored.Connect();
        Assert.Equal("+OK", client.Text("JSON.SET", "item:2", "$", """{"name":"it runs","v":[90,90]}"""));
        var found = client.Call("FT.SEARCH", "shop", "run=>[KNN 5 @v $q]", "NOCONTENT", "PARAMS", 2, "q", "ZZ", "DIALECT", 2);
        Assert.Equal(["item:2", "item:1"], found.Items!.Skip(1).Select(static key => key.Text));
    }

    private Machine AddMachine()
    {
        var machine = _stage.AddMachine();
        machine.Settings["KVNODE_BACKUP_TO"] = Bucket.Location;
        machine.Settings["KVNODE_BACKUP_KEY_FILE"] = KeyFile;
        machine.Settings["KVNODE_WAL_SEGMENT_SIZE"] = "8mb";

        // A slow election shows as a long wait, and not as an error.
        machine.Settings["KVNODE_LEADER_WAIT"] = "60000";
        return machine;
    }

    /// <summary>One entry for each command, and more than a write buffer in all.</summary>
    private void Load(Machine machine)
    {
        Assert.Equal($"{256 << 20}", machine.Info("memory", "memory_limit"));
        using var client = machine.Connect();
        Assert.Equal("+OK", client.Text("FEED", "CREATE", "changes", "load:"));
        Assert.Equal("+OK", client.Text("JSON.SET", "item:1", "$", """{"name":"running shoes","v":[1,2]}"""));
        const string Index = "FT.CREATE shop ON JSON PREFIX 1 item: SCHEMA $.name TEXT $.v AS v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2";
        Assert.Equal("+OK", client.Text([.. Index.Split(' ').Select(static word => (RespArgument)word)]));
        for (var i = 0; i < LoadEntries; i++)
        {
            var pairs = Enumerable.Range(0, 4).Select(part => (Key: $"load:{i}:{part}", Value: RandomNumberGenerator.GetBytes(5000))).ToList();
            Assert.Equal("+OK", client.Text(["MSET", .. pairs.SelectMany(static pair => (RespArgument[])[pair.Key, pair.Value])]));
            pairs.ForEach(pair => _acknowledged[pair.Key] = pair.Value);
        }

        _stage.Until("a flush has reached the store", () => long.Parse(machine.Info("persistence", "store_live_bytes") ?? "0") > 8 << 20);
    }

    /// <summary>The log is cut first, so both get a snapshot.</summary>
    private Machine[] JoinTwo(Machine first)
    {
        WaitUntilArchived(first);
        Assert.Equal("+OK", first.Ask("RAFTSHRINKLOG"));
        Machine[] machines = [first, AddMachine(), AddMachine()];
        foreach (var machine in machines[1..])
        {
            machine.Settings["KVNODE_JOIN"] = first.Address;
            _ = machine.Start();
        }

        _stage.Until("three nodes vote", () => first.Ask("INFO", "raft").Split("voter=1").Length == 4);
        Assert.All(machines[1..], static machine => machine.Process.LogWith("took over a snapshot"));
        return machines;
    }

    /// <summary>Each would take more memory than a node has.</summary>
    private void RunTheLargestWrites(Machine[] machines)
    {
        using var client = machines[1].Connect();
        Assert.StartsWith("-ERR", Call("EVAL", EndlessScript, 0), StringComparison.Ordinal);
        Assert.StartsWith(":", Call("SETBIT", "a", 4294967295, 1), StringComparison.Ordinal);
        Assert.StartsWith("-ERR", Call("BITOP", "NOT", "b", "a"), StringComparison.Ordinal);
        Assert.Equal(":1", Call("DEL", "a", "b", "l"));

        string Call(params RespArgument[] words)
        {
            var reply = client.Text(words);
            _stage.Note(reply);
            return reply;
        }
    }

    private void RestartCold(Machine machine)
    {
        machine.Stop();
        _stage.Note($"{machine} has stopped");
        machine.DropPageCache();
        RequireEveryKey(machine.Start());
    }

    private void RestoreFromAFile(Machine source)
    {
        var file = Path.Combine(_stage.Shared, "state.bin");
        _ = _stage.Run("kvnode", "backup", source.Url, file);
        var machine = _stage.AddMachine();
        _ = machine.Run("kvnode", "restore", file, "--data", Machine.Data, "--advertise", machine.Address);
        RequireEveryKey(machine.Start());
        RequireFeedGoesOn(machine);
        RequireIndexGoesOn(machine);
        machine.Stop();
    }

    private void RestoreFromTheArchive()
    {
        var machine = AddMachine();
        _stage.Note(_stage.Run("kvnode", "check", Bucket.Location, "--backup-key-file", KeyFile));
        var report = machine.Run("kvnode", "restore", Bucket.Location, "--backup-key-file", KeyFile, "--data", Machine.Data, "--advertise", machine.Address);
        _stage.Note(report);

        // A later full backup would spare the restore the small segments.
        Assert.Matches(@"and [1-9],?\d{3} later entries", report);
        machine.DropPageCache();
        RequireEveryKey(machine.Start());
        RequireFeedGoesOn(machine);
        RequireIndexGoesOn(machine);

        // Its first full backup has several parts.
        WaitUntilArchived(machine);
    }

    private void WaitUntilArchived(params Machine[] machines)
    {
        var index = machines.Max(static machine => long.Parse(machine.Info("raft", "raft_applied_index")!));
        _stage.Until($"the archive has entry {index}", () => Array.TrueForAll(machines, machine =>
            long.Parse(machine.Info("persistence", "archive_index") ?? "0") >= index
            && machine.Info("persistence", "archive_last_backup_time") != "0"
            && machine.Info("persistence", "archive_error") is ""));
    }

    private void RequireEveryKey(Machine machine)
    {
        var keys = _acknowledged.Keys.ToArray();
        using var client = machine.Connect();
        foreach (var some in keys.Chunk(500))
        {
            RespValue values;
            var clock = Stopwatch.StartNew();
            do
            {
                values = client.Call(["MGET", .. some.Select(static key => (RespArgument)key)]);
            }
            while (values.IsError && HasNoLeader($"{values}") && clock.Elapsed < Stage.Patience);

            Assert.False(values.IsError, values.Text);
            Assert.DoesNotContain(some.Index(), pair => !_acknowledged[pair.Item].AsSpan().SequenceEqual(values[pair.Index].Bytes));
        }

        _stage.Note($"{machine} has all {keys.Length} keys");
    }
}
