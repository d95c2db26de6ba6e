using System.Diagnostics;
using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.OperatorDay;

/// <summary>The machines of one seed under their load, the ordinary steps on them, and the record of all steps.</summary>
internal sealed class Day : IDisposable
{
    private const int LogLinesMax = 80;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(90);

    private readonly TempDirectory _folder = new("day");
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly StringBuilder _steps = new();
    private readonly string[] _flags;
    private readonly DayLoad _load;
    private int _paths;

    public Day(Random random, int size)
    {
        Random = random;
        Names = new Names(_folder.Sub("names")) { LookupSeconds = random.Next(5) == 0 ? 1 : 0 };
        var variant = random.Next(4);
        _flags =
        [
            "--wal-segment-size", "1mb", "--write-buffer", "1mb", "--log-keep", "16mb", "--scrub-interval", variant % 2 == 0 ? "0" : "3600",
            ClusterOptions.ElectionTimeoutFlag, "400", ClusterOptions.LeaderWaitFlag, "1000", "--rejoin", variant < 2 ? "true" : "false",
        ];
        var port = Ports.Free();
        Machines = [.. "ABCDE"[..size].Select(letter => new Machine(letter, port) { Host = Names.NewHost(letter), Address = Names.NewAddress(), Data = NewPath($"{letter}") })];
        Array.ForEach(Machines, machine => Names.Publish(machine.Host, machine.Address));
        _load = new DayLoad(Machines, Ledger);
        Say($"{size} machines, lookups of {Names.LookupSeconds} s, {string.Join(' ', _flags)}");
    }

    /// <summary>Only the plan draws from it, and never by what a node does. So a seed has the same steps each time, except for who leads.</summary>
    public Random Random { get; }

    public Names Names { get; }

    public Ledger Ledger { get; } = new();

    public Machine[] Machines { get; }

    public Machine[] Started => Array.FindAll(Machines, static machine => machine.IsStarted);

    public int Majority => (Machines.Length / 2) + 1;

    public string Folder => _folder.Path;

    public static string ListOf(IEnumerable<Machine> machines) => string.Join(", ", machines);

    public static void Require([System.Diagnostics.CodeAnalysis.DoesNotReturnIf(false)] bool condition, string otherwise)
    {
        if (!condition)
        {
            throw new ClusterFailureException(otherwise);
        }
    }

    public string NewPath(string label) => _folder.Sub($"{label}-{++_paths}");

    public void Say(string step) => _steps.Append($"{DateTime.UtcNow:HH:mm:ss.fff} {_clock.Elapsed.TotalSeconds,5:f1} s  {step}\n");

    /// <summary>For a node and for the operator's commands, as in a container.</summary>
    public Dictionary<string, string> VariablesOf(Machine machine) => new(Names.Variables, StringComparer.Ordinal)
    {
        [ClusterOptions.SecretVariable] = $"the secret of {Folder}",
        ["KVNODE_ADVERTISE"] = machine.Advertised,
    };

    public void Start(params IEnumerable<Machine> machines)
    {
        foreach (var machine in machines.Where(static machine => !machine.IsStarted))
        {
            Say($"start {machine}");
            machine.Start([ClusterOptions.JoinFlag, string.Join(',', Machines.Select(static other => other.Advertised)), .. _flags], VariablesOf(machine));
        }
    }

    /// <summary>Kills them, or stops them cleanly.</summary>
    public void Stop(params IEnumerable<Machine> machines) => Stop(isClean: Random.Next(3) == 0, machines);

    public void Stop(bool isClean, params IEnumerable<Machine> machines)
    {
        foreach (var machine in machines.Where(static machine => machine.IsStarted))
        {
            Require(!machine.HasExited, $"{machine} has exited");
            Say($"{(isClean ? "stop" : "kill")} {machine}");
            machine.Stop(isClean);
        }
    }

    /// <summary>Waits for so many acknowledged writes, and until each running node has them.</summary>
    /// <returns>Their numbers.</returns>
    public int[] Write(int count = 20, int bytes = DayLoad.SmallValueBytes)
    {
        _load.ValueBytes = bytes;
        var written = WaitForWrites(count);
        _load.ValueBytes = DayLoad.SmallValueBytes;
        _ = Level();
        Say($"{ListOf(Started)} have {written.Length} more writes of {bytes} bytes, up to {Ledger.KeyOf(written[^1])}");
        return written;
    }

    /// <summary>Writes until each running node has stored that the others are beyond all snapshots so far. That takes up to two seconds.</summary>
    public void WriteUntilKnown()
    {
        var tick = Ledger.Tick();
        _ = WaitForWrites(30);
        var index = Level();
        var ids = Started.ToDictionary(static machine => machine, machine => InfoOf(machine).NodeId);
        foreach (var machine in Started)
        {
            var others = Array.FindAll(Started, other => other != machine);
            Until(() => Array.TrueForAll(others, other => machine.HeldOf(ids[other], Machines.Length - 1) >= index), $"{machine} does not store the others' progress");
            machine.Volume = machine.Volume with { Knows = machine.Volume.Knows.SetItems(others.Select(other => KeyValuePair.Create(other.Letter, tick))) };
        }

        _ = Level();
        Say($"{ListOf(Started)} have stored that each of them had entry {index}");
    }

    /// <summary>The clients only read until the next <see cref="Write"/>.</summary>
    public void PauseWrites()
    {
        _load.ValueBytes = 0;
        Until(() => Started.Select(InfoOf).SelectMany(static info => new[] { info.LastLog, info.Applied }).Distinct().Count() == 1, "the logs do not come to rest");
        Say("the writes pause");
    }

    public Machine Leader()
    {
        Machine? leader = null;
        Until(() => (leader = Array.Find(Started, static machine => machine.TryInfo()?.IsLeader == true)) is not null, "no node leads");
        return leader!;
    }

    /// <summary>Hands the leadership to this node.</summary>
    public void Elect(Machine heir)
    {
        Until(() => heir.TryInfo()?.IsLeader == true || heir.TryAsk("RAFT", "TRANSFER", heir.Advertised) is { IsError: false }, $"{heir} does not become the leader");
        Say($"{heir} leads, in term {InfoOf(heir).Term}");
    }

    public void ElectOthers(int elections)
    {
        for (var election = 0; election < elections; election++)
        {
            var leader = Leader();
            var followers = Array.FindAll(Started, machine => machine != leader);
            Elect(followers[Random.Next(12) % followers.Length]);
            _ = Write(5);
        }
    }

    public RaftInfo InfoOf(Machine machine)
    {
        RaftInfo? info = null;
        Until(() => (info = machine.TryInfo()) is not null, $"{machine} does not answer");
        return info!;
    }

    /// <summary>All nodes are the voters of one cluster, take writes, answer for every key as the ledger says, and have the same keys.</summary>
    public void RequireOneSoundCluster()
    {
        _ = Write(10);
        Require(Machines.DistinctBy(machine => InfoOf(machine).ClusterId, StringComparer.Ordinal).Count() == 1, "the nodes are in several clusters");
        _load.ValueBytes = 0;
        foreach (var machine in Machines)
        {
            Until(() => TryReadAll(machine), $"{machine} does not answer for all keys");
        }

        Until(() => Array.ConvertAll(Machines, TryDigest) is [not null, ..] digests && digests.Distinct(StringComparer.Ordinal).Count() == 1, "the nodes have different keys");
        _load.ValueBytes = DayLoad.SmallValueBytes;
        Say($"all nodes agree on {Ledger.Count} writes");
    }

    /// <summary>No node may exit meanwhile.</summary>
    public void Until(Func<bool> isSo, string otherwise) => UntilDespiteExits(
        () =>
        {
            var exited = Array.Find(Machines, static machine => machine.HasExited);
            Require(exited is null, $"{exited} has exited");
            return isSo();
        },
        () => otherwise);

    public void UntilDespiteExits(Func<bool> isSo, Func<string> otherwise)
    {
        var began = Stalls.Clock;
        while (true)
        {
            Names.Poll();
            var isDone = isSo();
            Require(Ledger.FirstWrongReply is null, $"a wrong reply: {Ledger.FirstWrongReply}");
            if (isDone)
            {
                return;
            }

            Require(Stalls.Clock - began < Patience, otherwise());
            Thread.Sleep(40);
        }
    }

    public string Describe()
    {
        var text = new StringBuilder().Append(_steps);
        string[] shown = ["raft_cluster_id", "raft_node_id", "raft_role", "raft_leader", "raft_term", "raft_commit_index", "raft_last_log_", "raft_member"];
        foreach (var machine in Machines)
        {
            var fields = machine.TryInfo()?.Fields.Where(field => Array.Exists(shown, name => field.Key.StartsWith(name, StringComparison.Ordinal)));
            text.Append($"=== {machine}: ").AppendJoin(' ', fields?.Select(static field => $"{field.Key}={field.Value}") ?? ["no answer"]).Append('\n');
            text.AppendJoin('\n', machine.AllLog.Split('\n').TakeLast(LogLinesMax)).Append('\n');
        }

        return text.ToString();
    }

    public void Dispose()
    {
        Array.ForEach(Machines, static machine => machine.Dispose());
        _load.Dispose();
        _folder.Dispose();
    }

    private static string? TryDigest(Machine machine) => machine.TryTalk(Patience, static client =>
        client.Call("KEYS", "*", "WITHVALUES") is { IsError: false } keys ? string.Join(' ', keys.Texts()) : null);

    private int[] WaitForWrites(int count)
    {
        var tick = Ledger.Tick();
        Until(() => Ledger.AcknowledgedSince(tick).Length >= count, $"{ListOf(Started)} take no writes");
        return Ledger.AcknowledgedSince(tick);
    }

    /// <summary>Waits until each running node has all writes so far in its log.</summary>
    /// <returns>An entry that is not before any of them.</returns>
    private ulong Level()
    {
        var tick = Ledger.Tick();
        _ = WaitForWrites(1);
        var index = Started.Max(machine => InfoOf(machine).Commit);
        foreach (var machine in Started)
        {
            Until(() => machine.TryInfo() is { } info && Math.Min(info.Commit, ulong.Parse(info.Fields["raft_durable_index"])) >= index, $"{machine} does not catch up");
            machine.Volume = machine.Volume with { CompleteUntil = tick };
        }

        return index;
    }

    private bool TryReadAll(Machine machine)
    {
        foreach (var numbers in Enumerable.Range(0, Ledger.Count).Chunk(200))
        {
            var sentAt = Ledger.Tick();
            if (machine.TryAsk(["MGET", .. numbers.Select(static number => (RespArgument)Ledger.KeyOf(number))])?.Items is not { } values)
            {
                return false;
            }

            foreach (var (number, value) in numbers.Zip(values))
            {
                Ledger.EndRead(number, sentAt, value, machine.ToString());
            }
        }

        return true;
    }
}
