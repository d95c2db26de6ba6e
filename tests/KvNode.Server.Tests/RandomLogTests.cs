using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Types;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using KvNode.Transfer.Codis;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>
/// One random log of all write commands of the table, in several databases, with a clock that moves. Nodes that take it in
/// other portions, flush it at other times, restart or begin with a snapshot give the same replies and hold the same. They send their replicas
/// the same bytes.
/// </summary>
public sealed class RandomLogTests : IDisposable
{
    private const int Rounds = 12;
    private const int EntriesPerRound = 60;

    private readonly TempDirectory _directory = new("random-log");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void OneLogGivesOneStateOnEveryNode() => Seeds.Run(nameof(OneLogGivesOneStateOnEveryNode), random =>
    {
        var log = new RandomLog(random);
        List<Replica> replicas = [Open("steady"), Open("restarting")];
        try
        {
            for (var round = 0; round < Rounds; round++)
            {
                log.Add(EntriesPerRound);
                replicas.ForEach(replica => replica.Apply(log, log.Count));
                replicas.ForEach(static replica => replica.CheckSlots());
                if (round % 4 == 1)
                {
                    // Nothing stays of what it had before the snapshot.
                    replicas.Add(Open($"late{round}"));
                    replicas[^1].Apply(log, EntriesPerRound / 2);
                    replicas[^1].Install(replicas[0]);
                }

                var digest = replicas[0].Digest;
                replicas.ForEach(replica => Assert.True(replica.Digest == digest, $"{replica} holds {replica.Digest}, the first {digest}"));
                replicas.ForEach(replica => CheckStream(replicas[0].Stream, replica));
                replicas[1].Restart();
            }
        }
        finally
        {
            replicas.ForEach(static replica => replica.Dispose());
        }

        Console.WriteLine($"{log.Count} entries; only errors from: {string.Join(' ', log.Failing)}");
        Assert.True(log.Failing.Length <= log.Rows / 3, $"too few commands do anything, not even {string.Join(' ', log.Failing)}");

        Replica Open(string name) => new(_directory.Sub(name), new Random(random.Next()));
    });

    /// <summary>A node that began later has only the end of the stream.</summary>
    private static void CheckStream(ReplicaBacklog? expected, Replica replica)
    {
        var actual = replica.Stream;
        Assert.Equal((expected?.History, expected?.End), (actual?.History, actual?.End));
        if (expected is not null && actual is not null)
        {
            var first = Math.Max(expected.First, actual.First);
            Assert.True(MachineNode.Read(expected, first).AsSpan().SequenceEqual(MachineNode.Read(actual, first)), $"{replica} sends other bytes");
        }
    }

    private sealed record LogCommand(CommandSpec Row, byte[][] Words, int Database);

    private sealed class RandomLog(Random random)
    {
        private const int Databases = 3;

        private readonly CommandFuzz _fuzz = new(random, static row => row is WriteCommand) { IsSmall = true };
        private readonly List<(LogCommand[] Commands, long ClockMs)> _entries = [];
        private readonly Dictionary<int, string[]> _replies = [];
        private readonly HashSet<string> _working = new(StringComparer.Ordinal);

        // The number of a batch of moving keys.
        private string _batch = "0";

        public int Count => _entries.Count;

        public int Rows => _fuzz.Rows.Length;

        /// <summary>Commands that never did anything but fail.</summary>
        public string[] Failing => [.. _fuzz.Rows.ToArray().Select(static row => row.Name).Except(_working)];

        public void Add(int entries)
        {
            var clockMs = _entries.Count > 0 ? _entries[^1].ClockMs : 0;
            for (; entries > 0; entries--)
            {
                var commands = new LogCommand[random.Next(1, 12)];
                for (var i = 0; i < commands.Length; i++)
                {
                    commands[i] = Next();
                }

                _entries.Add((commands, clockMs += random.Next(200)));
            }
        }

        /// <summary>An entry as the engine gives it to the node that proposed it.</summary>
        public CommittedEntry Entry(int number, Replies replies)
        {
            var batch = new CommandBatch(new Proposer(null!, new FailureReplies(CommandTable.Default, moved: false)));
            foreach (var command in _entries[number].Commands)
            {
                replies.Select(command.Database);
                batch.AddWrite(replies, Wire.Encode(command.Words).Raw);
            }

            return new CommittedEntry(
                new EntryId(1, (ulong)number + 1), EntryKind.Normal, batch.Close(), batch,
                new EntryStamp(ClusterLevel.OfThisProgram, _entries[number].ClockMs));
        }

        public void CheckReplies(int number, string[] replies)
        {
            var commands = _entries[number].Commands;
            if (_replies.TryAdd(number, replies))
            {
                _working.UnionWith(commands.Where((_, i) => !replies[i].StartsWith('-')).Select(static command => command.Row.Name));
            }

            for (var i = 0; i < commands.Length; i++)
            {
                if (commands[i].Row.Name == "SLOTS.BEGIN" && replies[i].StartsWith("*2\r\n:", StringComparison.Ordinal))
                {
                    _batch = replies[i].Split("\r\n")[1][1..];
                }

                Assert.True(
                    replies[i] == _replies[number][i],
                    $"entry {number + 1}: {CommandFuzz.Describe(commands[i].Words)} answers {replies[i]} and {_replies[number][i]}");
            }
        }

        /// <summary>A step of a slot command. Nodes give these to each other.</summary>
        private LogCommand NextOfNodes()
        {
            string[] steps =
            [
                "SLOTS.INDEX", "SLOTS.INDEX", "SLOTS.BEGIN 300 1 KEYS a b {a} x{a}", "SLOTS.BEGIN 300 0 SLOTS 0 1023 3",
                "REPLICAS", "REPLICAS", "EXPIRED a", $"SLOTS.HOLD {_batch} 300", $"SLOTS.END {_batch} {random.Next(2)}", $"SLOTS.DEL {SlotSortKey.Of("b"u8).Slot}",
                .. NextOfMirrors(),
            ];
            return OneOf(steps, random.Next(Databases));
        }

        /// <summary>Random words are hardly ever a sample or a rule. Other commands meet the key <c>a</c> too.</summary>
        private LogCommand NextOfModules()
        {
            var (series, time) = (random.Next(4) == 0 ? "a" : "series", random.Next(1000));
            string[] steps =
            [
                $"TS.ADD {series} {time} {random.NextDouble()} ON_DUPLICATE SUM LABELS kind raw", $"TS.INCRBY {series} 0.1", $"TS.DECRBY {series} 0.3", "TS.CREATE means",
                $"TS.CREATERULE {series} means AGGREGATION twa 70", $"TS.DELETERULE {series} means", $"TS.DEL {series} {time} {time + 200}", $"TS.ALTER {series} LABELS n {time}",
                $"TS.ADD {series} {time} nan ON_DUPLICATE LAST",
                $"BF.RESERVE filter{time % 3} 0.1 2", $"BF.INSERT filter{time % 3} CAPACITY 2 ITEMS {time} x{time}",
            ];
            return OneOf(steps, database: 0);
        }

        private LogCommand OneOf(string[] steps, int database)
        {
            byte[][] words = [.. steps[random.Next(steps.Length)].Split(' ').Select(static word => Wire.Bytes(word.Replace('\t', ' ')))];
            var (raw, ranges) = Wire.Encode(words);
            _ = CommandTable.Default.TryFindRow(new CommandArgs(raw, ranges), out var row);
            return new LogCommand(row!, words, database);
        }

        /// <summary>All keys are mirrored, or those that begin with one letter.</summary>
        private string[] NextOfMirrors()
        {
            var prefix = random.Next(3) == 0 ? "" : "a";
            var (from, to) = (random.Next(4), random.Next(4, 6));
            var header = $"0 pair there 0 0 0 {from} {to} {random.Next(2)} {random.Next(200)} {random.Next(2) * to} {random.Next(100)} 0 0 0 1000 0";
            return
            [
                $"MIRROR.BEGIN {prefix} http://x {random.Next(3)} {random.Next(3)} here pair {(random.Next(2) == 0 ? "redis" : "")}",
                $"MIRROR.AGREE {prefix} a {random.Next(1, 9)} state{random.Next(2)} b 1 !", $"MIRROR.ADOPT {prefix} a {(random.Next(2) == 0 ? "" : "state1")} state1 {(random.Next(2) == 0 ? "" : " BACK")}", $"MIRROR.WALK {prefix}", $"MIRROR.WALK {prefix}",
                $"MIRROR.TAKE {prefix} {header.Replace(' ', '\t')}", random.Next(10) == 0 ? $"MIRROR.REMOVE {prefix}" : $"MIRROR.WALK {prefix}",
            ];
        }

        private LogCommand Next()
        {
            if (random.Next(20) == 0)
            {
                return NextOfNodes();
            }

            if (random.Next(15) == 0)
            {
                return NextOfModules();
            }

            var row = _fuzz.Rows[random.Next(Rows)];
            while (row.Flags.HasFlag(CommandFlags.AnyKey) && row.KeyRules.CountAt == 0 && random.Next(20) > 0)
            {
                // Else there would hardly ever be a key.
                row = _fuzz.Rows[random.Next(Rows)];
            }

            using var refusal = new RespWriter();
            byte[][] words;
            do
            {
                words = _fuzz.Next(row);
            }
            while (!IsAdmitted(words, refusal));
            return new LogCommand(row, words, random.Next(4) == 0 ? random.Next(Databases) : 0);
        }

        /// <summary>The gate lets nothing else into the log.</summary>
        private static bool IsAdmitted(byte[][] words, RespWriter refusal)
        {
            refusal.Reset();
            var (raw, ranges) = Wire.Encode(words);
            return CommandTable.Default.Admit(new CommandArgs(raw, ranges), refusal, valueBytesMax: 1 << 20) is not null;
        }
    }

    private sealed class Replica(string directory, Random random) : IDisposable
    {
        private MachineNode _node = Open(directory, random);

        public ReplicaBacklog? Stream => _node.State.Replicas.Backlog;

        public StoreDigest Digest => _node.Store.ComputeDigest(TestContext.Current.CancellationToken);

        /// <summary>Applies what it lacks up to an entry.</summary>
        public void Apply(RandomLog log, int end)
        {
            for (var next = (int)_node.Store.AppliedIndex; next < end;)
            {
                var first = next;
                var replies = new Replies[Math.Min(random.Next(1, 9), end - first)];
                var entries = new CommittedEntry[replies.Length];
                for (; next < first + entries.Length; next++)
                {
                    entries[next - first] = log.Entry(next, replies[next - first] = new Replies());
                }

                _node.Machine.Apply(entries, Encoding.ASCII.GetBytes($"as of {next}"));
                for (var i = 0; i < entries.Length; i++)
                {
                    entries[i].Proposal!.Complete(new ProposalOutcome(ProposalStatus.Committed));
                    log.CheckReplies(first + i, [.. replies[i].Texts]);
                }

                if (random.Next(8) == 0)
                {
                    _node.Machine.Checkpoint();
                }
            }
        }

        /// <summary>Each database that has an index of slots has the right one.</summary>
        public void CheckSlots()
        {
            using var view = _node.Store.OpenView();
            for (var database = 0; database < StoreLimits.Databases; database++)
            {
                view.Database = database;
                bool isIndexed;
                using (var index = new SlotIndex(view))
                {
                    isIndexed = index.IsComplete;
                }

                Assert.Null(isIndexed && SlotCheck.Find(view, TestContext.Current.CancellationToken) is { } problem ? $"{this}, {database}: {Wire.Text(problem)}" : null);
            }
        }

        public void Install(Replica source) => _node.Install(source._node);

        public void Restart()
        {
            _node.Dispose();
            _node = Open(directory, random);
        }

        public override string ToString() => Path.GetFileName(directory);

        public void Dispose() => _node.Dispose();

        private static MachineNode Open(string directory, Random random) => new(directory, new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            WriteBufferBytes = random.Next(2) == 0 ? 64 * 1024 : 4 * 1024 * 1024,
            FlushInterval = TimeSpan.FromMilliseconds(random.Next(5, 200)),
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
    }

    /// <summary>A client that keeps each reply.</summary>
    private sealed class Replies : ReplyReceiver
    {
        public List<string> Texts { get; } = [];

        public override int Protocol => 3;

        /// <summary>Each reply is delivered by itself.</summary>
        public override bool HasKept => true;

        public void Select(int database) => Database = database;

        public override void CutOff(string reason) => Assert.Fail(reason);

        public override bool Hold(int bytes) => true;

        public override void Release(ReadOnlySpan<byte> replies) => Assert.Fail("these replies are short");

        public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart) => Texts.Add(Wire.Text(replies));
    }
}
