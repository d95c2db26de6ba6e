using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Large commands on slow links. The leader stays, and the small commands of other clients are answered meanwhile.</summary>
[Collection<Timing>]
public sealed class LargeValueTests
{
    private const int MiB = 1 << 20;

    /// <summary>Small commands take a few hundred milliseconds here. A busy machine may take longer; waiting for the large
    /// command takes longer still.</summary>
    private static readonly TimeSpan SmallMax = TimeSpan.FromSeconds(3);

    /// <summary>All three nodes write the 100 MB to one disk, and small writes behind it wait for that: 2 s on a quiet machine.</summary>
    private static readonly TimeSpan WhileDisksWrite = TimeSpan.FromSeconds(12);

    /// <summary>The default election timeout. The nodes have a longer one, so that load causes no election.</summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(1);

    private static readonly ClusterOptions Options = new ClusterOptions { Arguments = [] }.WithElectionTimeout(ClusterOptions.MediumElectionMs);

    /// <summary>A 10 Mbit/s link needs 5 s for the two copies that leave the node, and 13 s in a soak.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ALargeValueOnASlowLinkKeepsNobodyWaiting(bool throughFollower) =>
        Run(10, throughFollower, SmallMax, static client => client.Call("SET", "large", new byte[(Soak.IsOn ? 8 : 3) * MiB]));

    [Fact]
    public void ALargeValueAtAHundredMegabitsCausesNoElection() =>
        Run(100, throughFollower: false, SmallMax, static client => client.Call("SET", "large", new byte[16 * MiB]));

    [Fact]
    public void AnMsetOfAHundredMegabytesAtAGigabitCausesNoElection() =>
        Run(1000, throughFollower: false, WhileDisksWrite, static client =>
        {
            var words = new RespArgument[1 + (2 * 100)];
            words[0] = "MSET";
            for (var i = 0; i < 100; i++)
            {
                words[1 + (2 * i)] = $"large{i}";
                words[2 + (2 * i)] = new byte[1_000_000];
            }

            return client.Call(words);
        });

    /// <summary>On loopback, without any limit: many large values at once wait for their turn, and each is acknowledged.</summary>
    [Fact]
    public void ManyLargeValuesAtOnceAreAllAcknowledged() => BusyMachine.RequireInTime(() =>
    {
        var (clients, bytes) = Soak.IsOn ? (20, 64 * MiB) : (6, 16 * MiB);
        using var cluster = Harness.Cluster.Start(3, Options);
        var leader = cluster.WaitForLeader();
        var term = leader.TryInfo()!.Term;
        using var heartbeats = new HeartbeatWatch(cluster, leader);
        var clock = Stopwatch.StartNew();
        var replies = new string[clients];
        var threads = Enumerable.Range(0, clients).Select(i => new Thread(() =>
        {
            using var client = Harness.Cluster.Connect(cluster.Nodes[i % 3], TimeSpan.FromMinutes(10));
            replies[i] = client.Text("SET", $"large{i}", new byte[bytes]);
        })).ToArray();
        Array.ForEach(threads, static thread => thread.Start());
        Array.ForEach(threads, static thread => thread.Join());
        Console.WriteLine($"{clients} values of {bytes / MiB} MiB: {clock.ElapsedMilliseconds} ms");
        var silence = heartbeats.Stop();
        cluster.Require(leader.TryInfo()?.Term == term, $"there was an election after term {term}");
        cluster.Require(Array.TrueForAll(replies, static reply => reply == "+OK"), $"the clients hear {string.Join(", ", replies)}");
        cluster.RequireEqualStates();
        return [new("the leader's silence", silence, SilenceMax)];
    });

    private static void Run(int megabits, bool throughFollower, TimeSpan smallMax, Func<RespClient, RespValue> large, [CallerMemberName] string test = "") =>
        BusyMachine.RequireInTime(() => RunOnce(megabits, throughFollower, smallMax, large), test);

    private static MeasuredTime[] RunOnce(int megabits, bool throughFollower, TimeSpan smallMax, Func<RespClient, RespValue> large)
    {
        using var network = NetworkNamespaces.Require(3);
        using var cluster = Harness.Cluster.Start(3, Options with
        {
            Network = network,
            Environment = new Dictionary<string, string>(StringComparer.Ordinal) { [ClusterOptions.SecretVariable] = "known to these three nodes only" },
        });
        network.LimitSending(megabits);
        var leader = cluster.WaitForLeader();
        var term = leader.TryInfo()!.Term;
        using var heartbeats = new HeartbeatWatch(cluster, leader);
        using var small = new SmallCommands(cluster);
        using var client = Harness.Cluster.Connect(throughFollower ? cluster.SomeFollower(leader) : leader, TimeSpan.FromMinutes(5));
        var clock = Stopwatch.StartNew();
        var reply = large(client).ToString();
        Console.WriteLine($"{megabits} Mbit/s: the large command took {clock.ElapsedMilliseconds} ms");
        small.Stop();
        var silence = heartbeats.Stop();

        var info = leader.TryInfo();
        cluster.Require(info is { IsLeader: true } && info.Term == term, $"node {leader.Index} does not lead any more, or not in term {term}");
        cluster.Require(reply == "+OK", $"the large command answers {reply}");
        cluster.Require(small.Failure is null, $"a small command answers {small.Failure}");
        cluster.RequireEqualStates();
        return [new("the slowest small command", small.Slowest, smallMax), new("the leader's silence", silence, SilenceMax)];
    }

    /// <summary>One client for each node, which writes and reads all the time.</summary>
    private sealed class SmallCommands : IDisposable
    {
        private readonly Thread[] _threads;
        private readonly string?[] _failures;
        private readonly TimeSpan[] _slowest;
        private volatile bool _isOver;

        public SmallCommands(Harness.Cluster cluster)
        {
            _failures = new string?[cluster.Nodes.Count];
            _slowest = new TimeSpan[cluster.Nodes.Count];
            _threads = [.. cluster.Nodes.Select((node, i) => new Thread(() => Work(node, i)))];
            Array.ForEach(_threads, static thread => thread.Start());
        }

        public TimeSpan Slowest => _slowest.Max();

        /// <summary>The first answer that was not as it should be.</summary>
        public string? Failure => Array.Find(_failures, static failure => failure is not null);

        public void Stop()
        {
            Dispose();
            Console.WriteLine($"slowest small commands: {string.Join(", ", _slowest.Select(static time => $"{time.TotalMilliseconds:f0} ms"))}");
        }

        public void Dispose()
        {
            _isOver = true;
            Array.ForEach(_threads, static thread => thread.Join());
        }

        private void Work(ClusterNode node, int index)
        {
            try
            {
                using var client = Harness.Cluster.Connect(node, TimeSpan.FromMinutes(5));
                for (var i = 0; !_isOver; i++)
                {
                    Measure(index, "+OK", () => client.Text("SET", $"small{index}", $"{i}"));
                    Measure(index, $"\"{i}\"", () => client.Text("GET", $"small{index}"));
                    Thread.Sleep(5);
                }
            }
            catch (Exception failure) when (failure is IOException or TimeoutException)
            {
                _failures[index] = failure.ToString();
            }
        }

        private void Measure(int index, string expected, Func<string> call)
        {
            var began = Stalls.Clock;
            var answer = call();
            var waited = Stalls.Clock - began;
            _slowest[index] = waited > _slowest[index] ? waited : _slowest[index];
            _failures[index] ??= answer == expected ? null : answer;
        }
    }
}
