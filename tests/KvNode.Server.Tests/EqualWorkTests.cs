using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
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

/// <summary>The meter decides what an entry does. So it must count the same on nodes that differ in all but their log.</summary>
public sealed class EqualWorkTests : IDisposable
{
    private const int Rounds = 8;
    private const int EntriesPerRound = 400;
    private const int LargeItems = 4500;

    // So many bytes of BITCOUNT use up the least budget.
    private const int PaddingBytes = 1_000_000 * WorkMeter.BytesPerUnit;

    private static readonly string[] Keys = ["hash", "set", "zset", "list", "stream", "text", "small", "few", "a", "b"];

    private static readonly byte[] Index = Words("SEARCH.CHANGE *1\r\n$1\r\ns\r\n FT.CREATE i PREFIX 1 s SCHEMA 1 TEXT 2 NUMERIC a TAG");

    private readonly TempDirectory _directory = new("equal-work");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void NodesCountTheSameWork() => Seeds.Run(nameof(NodesCountTheSameWork), random =>
    {
        // The first has the client, events, tracking and cached ranks. The second flushes, restarts and installs snapshots. The third has watchers.
        Node[] nodes = [Open("serving", 64 << 20), Open("flushing", 64 << 10), Open("watched", 4 << 20)];
        var fuzz = new CommandFuzz(random, IsAboutData) { IsSmall = true, Keys = Keys };
        try
        {
            nodes[0].Serve();
            foreach (var step in (string[])["REPLICAS", "SLOTS.INDEX"])
            {
                Array.ForEach(nodes, node => node.Apply([Words(node == nodes[2] ? step : "PUBLISH c m")]));
            }

            for (var round = 0; round < Rounds; round++)
            {
                Array.ForEach(nodes, node => node.Apply([Words($"CONFIG SET collection-order {(round % 3 == 2 ? "bytes" : "redis")}")]));
                byte[][] fill = [.. Fill(), Index, Words($"FEED {(round % 4 < 2 ? "DROP feed" : "CREATE feed  VALUES MAXLEN 50")}"), Words($"CONFIG SET work-budget {(round % 2 == 0 ? 100 : 1)}")];
                Array.ForEach(nodes, node => node.Apply(fill));
                Assert.True(nodes[0].Machine.State.HasIndexes);
                nodes[0].CountRanks();
                RunRound(nodes, fuzz, random);
                Assert.Equal(nodes[0].Digest, nodes[1].Digest);
                nodes[1].Renew(round % 3 == 0 ? nodes[0] : null);
            }

            using var view = nodes[2].Machine.Store.OpenView();
            Assert.Null(SlotCheck.Find(view, TestContext.Current.CancellationToken));
            Assert.InRange(nodes[0].Refusals, 1, int.MaxValue);
        }
        finally
        {
            Array.ForEach(nodes, static node => node.Machine.Dispose());
        }

        Node Open(string name, int bufferBytes) => new(_directory.Sub(name), bufferBytes);
    });

    /// <summary>The first node publishes each entry, so it reuses no value of another entry. The others apply many in one batch.</summary>
    [Fact]
    public void LargeValuesAndAdministrationGiveTheSameLoadsAndStates() => Seeds.Run(nameof(LargeValuesAndAdministrationGiveTheSameLoadsAndStates), random =>
    {
        Node[] nodes = [new(_directory.Sub("serving"), 64 << 20), new(_directory.Sub("flushing"), 64 << 10), new(_directory.Sub("batching"), 64 << 20)];
        try
        {
            nodes[0].Serve();
            Array.ForEach(nodes, static node => node.Apply([Words("CONFIG SET work-budget 5")]));
            for (var round = 0; round < (Soak.IsOn ? 1000 : 12); round++)
            {
                byte[][] entries = [Words("REPLICAS"), .. Enumerable.Range(0, 100).Select(_ => random.Next(12) == 0 ? Administration(random) : LargeStep(random))];
                Array.ForEach(nodes, static node => node.LoadBefore = node.Machine.Executor.Load);
                Array.ForEach(entries, entry => nodes[0].Apply([entry]));
                foreach (var node in nodes[1..])
                {
                    node.Apply(entries);
                    Assert.Equal((nodes[0].Counted.Load, nodes[0].Digest), (node.Counted.Load, node.Digest));
                }

                if (round % 5 == 0)
                {
                    nodes[1].Renew(round % 2 == 0 ? nodes[0] : null);
                }
            }

            Assert.InRange(nodes[0].Refusals, 1, int.MaxValue);
        }
        finally
        {
            Array.ForEach(nodes, static node => node.Machine.Dispose());
        }
    });

    [Fact]
    public void ReplicasGetNothingOfARefusedWrite()
    {
        var node = new Node(_directory.Sub("node"), 4 << 20);
        using var machine = node.Machine;
        node.Apply([Words("REPLICAS"), .. Fill(), Words("CONFIG SET work-budget 1")]);
        var stream = machine.State.Replicas.Backlog!;
        var end = stream.End;
        node.Apply([Transaction([Words("SET a 1"), Words("PUBLISH c m"), Words("SWAPDB 1 2"), Words("COPY zset b")]), Words("SET b 2")]);
        Assert.Equal("*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$1\r\n2\r\n", Wire.Text(MachineNode.Read(stream, end)));
    }

    /// <summary>A followed Redis has done these writes already.</summary>
    [Fact]
    public void ATransactionOfTheNodeHasNoBudget()
    {
        var node = new Node(_directory.Sub("node"), 4 << 20);
        using var machine = node.Machine;
        node.Apply([.. Fill(), Words("CONFIG SET work-budget 1"), Transaction([Words("COPY zset a")]), Transaction([Words("REPLICAS"), Words("COPY zset b")])]);
        using var view = machine.Store.OpenView();
        Assert.Equal((false, true), (view.Exists("a"u8), view.Exists("b"u8)));
    }

    /// <summary>Replicas would copy everything again, for a write that has not happened.</summary>
    [Fact]
    public void AStreamThatARefusedWriteBrokeGoesOn()
    {
        using var changes = new ChangeWriter();
        changes.Remove(0, "a"u8);
        var mark = changes.Mark();
        changes.Replace();
        changes.Mend();
        changes.UndoTo(mark);
        Assert.Equal((false, "*2\r\n$3\r\nDEL\r\n$1\r\na\r\n"), (changes.IsBroken, Wire.Text(changes.Written)));
    }

    private static void RunRound(Node[] nodes, CommandFuzz fuzz, Random random)
    {
        for (var done = 0; done < EntriesPerRound;)
        {
            // The nodes put the entries into other batches, and a meter shows only the last of a batch.
            var commands = Enumerable.Range(0, random.Next(1, 4)).Select(_ => Next(fuzz, random)).ToArray();
            byte[][] entries = [.. commands.Select(step => Transaction([.. Padding(random), .. step.Select(static words => Wire.Encode(words).Raw)]))];

            // A write without a budget has a load too.
            entries = [.. Next(fuzz, random).Select(static words => Wire.Encode(words).Raw).Where(IsWrite), .. entries];
            Array.ForEach(nodes, static node => node.LoadBefore = node.Machine.Executor.Load);
            Array.ForEach(entries, entry => nodes[0].Apply([entry]));
            foreach (var node in nodes[1..])
            {
                node.Apply(entries);
                Assert.True(
                    nodes[0].Counted == node.Counted,
                    $"{nodes[0].Counted} and {node.Counted} at {node}: {string.Join("; ", entries.Select(static raw => Wire.Text(raw).ReplaceLineEndings(" ")))}");
            }

            done += entries.Length;
            if (random.Next(40) == 0)
            {
                nodes[1].Machine.Machine.Checkpoint();
            }
        }
    }

    /// <summary>Often a write that leaves little of the least budget. So the meter also throws in the middle of small commands.</summary>
    private static byte[][] Padding(Random random) => random.Next(2) == 0 ? []
        : [Words($"EVAL redis.call('BITCOUNT','padding',0,ARGV[1]) 0 {PaddingBytes - random.Next(4000, 24_000)}")];

    private static bool IsWrite(byte[] raw) => CommandTable.Default.TryFindRow(CommandReader.Parse(raw), out var row) && row is WriteCommand;

    private static bool IsAboutData(CommandSpec row) =>
        row is WriteCommand or ReadCommand or ChunkedCommand && !row.Flags.HasFlag(CommandFlags.Admin) && row.Group.Name is not ("server" or "codis")
        && (row is WriteCommand || !row.Flags.HasFlag(CommandFlags.NoScript));

    /// <summary>The commands of a transaction. Scripts call half of them, so all nodes run these reads too.</summary>
    private static byte[][][] Next(CommandFuzz fuzz, Random random) => [.. Enumerable.Range(0, random.Next(1, 3)).Select(_ =>
    {
        using var refusal = new RespWriter();
        var words = random.Next(8) == 0 ? [.. Ranked(random).Split(' ').Select(Wire.Bytes)] : fuzz.Next();
        var (raw, ranges) = Wire.Encode(words);
        return random.Next(2) == 0 && CommandTable.Default.Admit(new CommandArgs(raw, ranges), refusal, 1 << 20) is not null
            ? words
            : [Wire.Bytes("EVAL"), Wire.Bytes("return redis.pcall(unpack(ARGV))"), Wire.Bytes("0"), .. words];
    })];

    /// <summary>Random words would hardly ever reach into a large collection.</summary>
    private static string Ranked(Random random)
    {
        var at = random.Next(LargeItems);
        string[] commands =
        [
            $"ZREMRANGEBYRANK zset {at} {at + 40}", $"ZREVRANGE zset {at} {at + 3}", $"ZRANK zset {at}", $"ZCOUNT zset {at} +inf", "ZRANDMEMBER zset 3",
            "SPOP set 5", "SPOP set 50", "HRANDFIELD hash -4", $"ZINCRBY zset 7 {at}", $"SET k{at} v PX 20", "KEYS k*", "SCAN 0 COUNT 20",
            "COPY zset a REPLACE", "SUNIONSTORE b set", $"SETBIT text {at * 100} 1", "APPEND text x", $"HSET small {at % 200} v", $"HDEL small {at % 200}",
            "HGETALL small", $"ZADD few {at} {at % 200}", "ZPOPMIN few", "ZRANK few 7", $"HSETEX small PX {at % 50} FIELDS 1 {at % 200} v",
            $"HPEXPIRE hash {at % 50} FIELDS 2 {at} {at + 1}", "HLEN hash", "RANDOMKEY", $"SADD a {at} {at:x}", "SDIFFSTORE b a set",
            $"JSON.SET json $ [{at},[0.5]]", $"JSON.ARRAPPEND json $..* {at}", "JSON.NUMINCRBY json ..* 1", "JSON.GET json $..[?@>9]", "RENAME json a",
        ];
        return commands[random.Next(commands.Length)];
    }

    private static byte[] Administration(Random random)
    {
        const string Search = "SEARCH.CHANGE *1\r\n$1\r\ns\r\n";
        string[] commands =
        [
            $"{Search} FT.CREATE i PREFIX 1 s SCHEMA 1 TEXT 2 TAG", $"{Search} FT.CREATE j ON JSON PREFIX 1 s SCHEMA $[0] AS t TEXT", $"{Search} FT.DROPINDEX i",
            $"{Search} FT.DROPINDEX j DD", $"{Search} FT.ALTER i SCHEMA ADD 0 TEXT", "FEED CREATE s0 s VALUES MAXLEN 5", "FEED CREATE feed s VALUES", "FEED DROP feed",
            "FEED DROP s0", "FLUSHDB", "SWAPDB 0 1", "PDEL s[12]", "SCRIPT FLUSH", "AS default CONFIG SET work-budget 5", $"AS default ACL SETUSER u ~{random.Next(9)}",
            "AS default ACL DELUSER u", "EVAL redis.call('INFO')redis.call('DBSIZE')redis.call('RANDOMKEY') 0",
        ];
        return Words(commands[random.Next(commands.Length)]);
    }

    /// <summary>A write, or a transaction that its budget may take back at its end.</summary>
    private static byte[] LargeStep(Random random)
    {
        if (random.Next(10) > 0)
        {
            return LargeWrite(random);
        }

        var last = Words($"EVAL redis.call('SETBIT','z',ARGV[1],1)redis.call('BITCOUNT','z')redis.call('DEL','z') 0 {random.Next(2) * 200_000_000}");
        return Transaction([.. Enumerable.Range(0, 12).Select(_ => LargeWrite(random)), last]);
    }

    private static byte[] LargeWrite(Random random)
    {
        var (key, other, field) = ($"s{random.Next(6)}", $"s{random.Next(6)}", random.Next(3));
        var text = new string((char)('a' + random.Next(26)), random.Next(3) == 0 ? 5 : random.Next(1000, 70_000));
        string[] commands =
        [
            $"SET {key} {text}", $"APPEND {key} {text}", $"SETRANGE {key} {field} {text}", $"HSET {key} {field} {text}", $"HDEL {key} {field}",
            $"HSETEX {key} PX 9 FIELDS 1 {field} {text}", $"JSON.SET {key} $ [\"{text}\"]", $"JSON.ARRAPPEND {key} $ {field}", $"RPUSH {key} {text}",
            $"LMOVE {key} {other} LEFT RIGHT", $"XADD {key} MAXLEN 2 * f {text}", $"RENAME {key} {other}", $"COPY {key} {other} REPLACE", $"MOVE {key} 1",
            $"DEL {key}", $"UNLINK {key} {other}", $"PEXPIRE {key} 9", $"GETDEL {key}",
        ];
        return Words((random.Next(4) == 0 ? "EVAL redis.pcall(unpack(ARGV))redis.pcall(unpack(ARGV)) 0 " : "") + commands[random.Next(commands.Length)]);
    }

    private static byte[][] Fill()
    {
        var numbers = string.Join(' ', Enumerable.Range(0, LargeItems));
        var pairs = string.Join(' ', Enumerable.Range(0, LargeItems).Select(static number => $"{number} {number}"));
        return
        [
            Words($"DEL {string.Join(' ', Keys)}"), Words($"HSET hash {pairs}"), Words($"SADD set {numbers}"), Words($"ZADD zset {pairs}"),
            Words($"RPUSH list {numbers}"), Words("XADD stream 1-1 f v"), Words("XGROUP CREATE stream a 0"), Words($"SET text {new string('t', 100_000)}"),
            Words("HSET small 1 1 2 2 a b"), Words("ZADD few 1 1 2 2 3 a"), Words($"SETRANGE padding {PaddingBytes} x"),
        ];
    }

    private static byte[] Words(string line) => Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]).Raw;

    private static byte[] Transaction(byte[][] commands)
    {
        var count = new byte[4];
        TransactionHeader.WriteCount(count, commands.Length);
        return [.. Wire.Encode(Wire.Bytes("EXEC"), count).Raw, .. commands.SelectMany(static command => command)];
    }

    private sealed class Node(string directory, int bufferBytes) : ReplyReceiver, ITrackingOutput
    {
        private bool _hasClient;

        public MachineNode Machine { get; private set; } = Open(directory, bufferBytes);

        public int Refusals { get; private set; }

        public long LoadBefore { get; set; }

        public (long Work, long Bytes, long Revision, long Load) Counted
        {
            get
            {
                var view = Machine.Writer;
                return (view.Meter.Work, view.Meter.WrittenBytes, view.Revision, Machine.Executor.Load - LoadBefore);
            }
        }

        /// <summary>With the digests of the scrub, whose difference would replace a node's store.</summary>
        public (StoreDigest, string) Digest => (Machine.Store.ComputeDigest(TestContext.Current.CancellationToken), string.Join(' ', RangeHasherTests.DigestsOf(Machine.Store)));

        public override int Protocol => 3;

        public override int Database => 0;

        public override bool HasKept => false;

        public bool IsSubscriber => false;

        public void Serve()
        {
            _hasClient = true;

            // Only a node that knows of a subscriber looks for events.
            Machine.Executor.Channels.AddElsewhere([(byte)TopicKind.Channel, (byte)'c'], subscribers: 1);
            new TrackingClient(Machine.Executor.Channels.Tracking, this).TurnOn(new TrackingOptions(TrackingModes.None, 0, []));
        }

        public void CountRanks()
        {
            using var view = Machine.Store.OpenView();
            using var reply = new RespWriter();
            Machine.Executor.ReadTransaction(Transaction([Words("ZRANK zset 7"), Words("SRANDMEMBER set"), Words("HRANDFIELD hash")]), view, reply);
        }

        /// <summary>Applies one entry for each write, in one batch.</summary>
        public void Apply(byte[][] writes)
        {
            if (_hasClient)
            {
                // Settings would switch these on for all nodes.
                Machine.Executor.Channels.Events.Kinds = KeyEventText.Parse("KEAn")!.Value;
                Machine.Executor.Stats.Apply(ClusterSettings.Find("maxmemory-policy"u8)!.Change(ClusterSettings.Default, "allkeys-lfu").Changed!);
            }

            var index = Machine.Store.AppliedIndex;
            CommittedEntry[] entries = [.. writes.Select(write =>
            {
                var batch = new CommandBatch(new Proposer(null!, new FailureReplies(CommandTable.Default, moved: false)));
                batch.AddWrite(this, write);
                var stamp = new EntryStamp(ClusterLevel.OfThisProgram, (long)++index);
                return new CommittedEntry(new EntryId(1, index), EntryKind.Normal, batch.Close(), _hasClient ? batch : null, stamp);
            })];
            Machine.Machine.Apply(entries, "state"u8);
            Array.ForEach(entries, static entry => entry.Proposal?.Complete(new ProposalOutcome(ProposalStatus.Committed)));
        }

        /// <param name="source">Its snapshot replaces the state; null: the node restarts.</param>
        public void Renew(Node? source)
        {
            if (source is not null)
            {
                Machine.Install(source.Machine);
                return;
            }

            Machine.Machine.Checkpoint();
            Machine.Dispose();
            Machine = Open(directory, bufferBytes);
        }

        public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart) => Refusals += replies.StartsWith("-EXECABORT"u8) ? 1 : 0;

        public override bool Hold(int bytes) => true;

        public override void Release(ReadOnlySpan<byte> replies)
        {
            // Only refusals are of interest.
        }

        public void Push(ReadOnlySpan<byte> message)
        {
            // The client has read nothing.
        }

        public void Dismiss(string reason) => CutOff(reason);

        public override void CutOff(string reason)
        {
            // A random count can ask for a reply of any length.
        }

        public override string ToString() => Path.GetFileName(directory);

        private static MachineNode Open(string directory, int bufferBytes) => new(directory, new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            WriteBufferBytes = bufferBytes,
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
    }
}
