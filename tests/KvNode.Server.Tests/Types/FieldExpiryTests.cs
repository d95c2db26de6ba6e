using System.Runtime.CompilerServices;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types;
using KvNode.Commands.Types.Hashes;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using KvNode.Transfer.Codis;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Fields of hashes expire by the clock of the log, which these tests set.</summary>
public sealed class FieldExpiryTests : IDisposable
{
    private const long StartMs = 1000;

    private readonly TempDirectory _directory = new("field-expiry");

    public void Dispose() => _directory.Dispose();

    /// <summary>One node keeps all in its buffer. The other flushes, restarts and installs snapshots.</summary>
    [Fact]
    public void NodesAgreeWithAModelAndWithEachOther() => Seeds.Run(nameof(NodesAgreeWithAModelAndWithEachOther), random =>
    {
        using var first = new Node(_directory.Sub("first"));
        using var second = new Node(_directory.Sub("second"));
        var model = new FieldModel();
        string Apply(string line)
        {
            _ = second.Run(line, model.NowMs);
            return first.Run(line, model.NowMs);
        }

        _ = Apply("REPLICAS") + Apply("SLOTS.INDEX");
        for (var step = 1; step <= 3000; step++)
        {
            model.NowMs += random.Next(3);
            var (line, reply) = model.Write(random);
            Assert.Equal((line, reply), (line, Apply(line) is var answer && reply is null ? null : answer));
            Assert.Equal(first.Due(), second.Due());
            if (random.Next(30) == 0 && first.Due() is [_, ..] due)
            {
                Assert.Equal(":0\r\n", Apply($"FIELDS.EXPIRE {due}"));
                Assert.Equal("", second.Due());
            }

            foreach (var (read, expected) in model.Reads(random))
            {
                Assert.Equal((line, read, expected, expected), (line, read, first.Read(read), second.Read(read)));
            }

            second.CheckCounts();
            if (step % 60 == 0)
            {
                second.Machine.Machine.Checkpoint();
            }

            if (step % 500 == 0)
            {
                Assert.Equal(first.Digest, second.Digest);
                second.Renew(step % 1000 == 0 ? null : first);
            }
        }
    });

    [Theory]
    [InlineData("HSET h keep 1", ":1\r\n")]
    [InlineData("PING", ":0\r\n")]
    public void AMillionFieldsThatExpireTogetherCostEachCommandLittle(string other, string length)
    {
        const int Fields = 1_000_000;

        // About 20 ms.
        const long WorkMax = 20_000_000;
        using var node = new Node(_directory.Sub("node"), bufferBytes: 1 << 30);
        var fields = other == "PING" ? Fields / 10 : Fields;
        node.Fill(fields, expireAtMs: StartMs + 10);
        _ = node.Run($"EVAL return(redis.call(unpack(ARGV))) 0 {other}", StartMs);
        foreach (var line in (string[])["HLEN h", "HSET h 7 v", "HDEL h 7", "HGET h 8", "EXISTS h", "HLEN h"])
        {
            var reply = node.Run($"EVAL return(redis.call(unpack(ARGV))) 0 {line}", StartMs + 10);
            Assert.InRange(node.Work, 1, WorkMax / 100);
            Assert.True(line is not ("HLEN h" or "EXISTS h") || reply == length, $"{line}: {reply}");
        }

        // A hash without a further field has gone as a key does, and needs no steps.
        Assert.Equal(other == "PING" ? "" : "0 h", node.Due());
        for (var step = 0; step < 3 && node.Due() is [_, ..] due; step++)
        {
            var before = node.StoredFields;
            Assert.Equal(":1\r\n", node.Run($"FIELDS.EXPIRE {due}", StartMs + 10));
            Assert.Equal(CommandLimits.DueFieldsMax, before - node.StoredFields);
        }
    }

    [Fact]
    public void AWatchedHashChangesWhenEachOfItsFieldsExpires()
    {
        using var node = new Node(_directory.Sub("node"));
        _ = node.Run("HSET h keep 1", StartMs) + node.Run("HSETEX h PX 10 FIELDS 1 a 1", StartMs) + node.Run("HSETEX h PX 20 FIELDS 1 b 1", StartMs);
        long[] versions = [.. ((int[])[0, 9, 10, 19, 20, 30]).Select(passedMs =>
        {
            _ = node.Run("SET other 1", StartMs + passedMs);
            using var view = node.Machine.Store.OpenView();
            var version = view.VersionOf("h"u8);
            Assert.Equal(passedMs < 10 ? StartMs + 10 : passedMs < 20 ? StartMs + 20 : long.MaxValue, view.EarliestExpiryMs);
            Assert.True(passedMs >= 20 || view.ExpiresUntil(view.EarliestExpiryMs));
            return version;
        })];
        Assert.Equal([0, 0, 2, 2, 4, 4], versions.Select(version => Array.IndexOf(versions, version)));
    }

    [Fact]
    public void AScriptOfTheFirstLevelKnowsNoTimesOfFields()
    {
        using var runner = new CommandRunner { Level = ClusterLevel.First };
        _ = runner.Run("HSET h a 1");
        foreach (var words in (string[])["HEXPIRE h 9 FIELDS 1 a", "HTTL h FIELDS 1 a"])
        {
            Assert.Contains("Unknown Redis command", runner.Run($"EVAL return(redis.call(unpack(ARGV))) 0 {words}"), StringComparison.Ordinal);
        }
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_writer")]
    private static extern ref WriteView WriterOf(Store store);

    private static byte[] Words(string line) => Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]).Raw;

    private sealed class Node(string directory, int bufferBytes = 64 << 20) : ReplyReceiver, IDisposable
    {
        private string _reply = "";

        public MachineNode Machine { get; private set; } = Open(directory, bufferBytes);

        public StoreDigest Digest => Machine.Store.ComputeDigest(TestContext.Current.CancellationToken);

        /// <summary>Of the last script.</summary>
        public long Work => WriterOf(Machine.Store).Meter.Work;

        public long StoredFields
        {
            get
            {
                using var view = Machine.Store.OpenView();
                return view.ItemsOf("h"u8).CountWithoutTimes;
            }
        }

        public override int Protocol => 2;

        public override int Database => 0;

        public override bool HasKept => false;

        public void Dispose() => Machine.Dispose();

        public string Run(string line, long timeMs)
        {
            var batch = new CommandBatch(new Proposer(null!, new FailureReplies(CommandTable.Default, moved: false)));
            batch.AddWrite(this, Words(line));
            var id = new EntryId(1, Machine.Store.AppliedIndex + 1);
            Machine.Machine.Apply([new CommittedEntry(id, EntryKind.Normal, batch.Close(), batch, new EntryStamp(ClusterLevel.OfThisProgram, timeMs))], "state"u8);
            batch.Complete(new ProposalOutcome(ProposalStatus.Committed));
            return _reply;
        }

        public string Read(string line)
        {
            var count = new byte[4];
            TransactionHeader.WriteCount(count, 1);
            using var view = Machine.Store.OpenView();
            using var reply = new RespWriter();
            Machine.Executor.ReadTransaction([.. Wire.Encode(Wire.Bytes("EXEC"), count).Raw, .. Words(line)], view, reply);
            return Wire.Text(reply.Written)["*1\r\n".Length..];
        }

        public void Fill(int fields, long expireAtMs)
        {
            var view = Machine.Store.BeginBatch();
            view.BeginCommand();
            using (var hash = view.Hash("h"u8))
            {
                for (var i = 0; i < fields; i++)
                {
                    var field = Wire.Bytes($"{i:d7}");
                    _ = hash.Set(field, "v"u8);
                    hash.ExpireAt(field, expireAtMs);
                }
            }

            Machine.Store.Publish(index: 1, term: 1, StartMs);
        }

        /// <summary>The arguments that this node would give to the next step. All hashes with due fields are among them.</summary>
        public string Due()
        {
            using var view = Machine.Store.OpenView();
            string[] found = [.. view.FindDueItems(null, view.ClockMs, most: 100).Keys.Select(static key => $"{key.Database} {Wire.Text(key.Key)}").Order(StringComparer.Ordinal)];
            Assert.Equal(KeysWhere(view, (key, _) => view.Hash(key).HasDueFields), found);
            return string.Join(' ', found);
        }

        public void CheckCounts()
        {
            using var view = Machine.Store.OpenView();
            var timed = view.TimedCounts;
            Assert.Equal(
                (Count(static info => info.Kind == ItemTimes.Tag), Count(static info => info.ExpireAtMs != 0)), (timed.Keys, view.Counts.Expiring - timed.Expiring));

            long Count(Func<KeyInfo, bool> isSo) => KeysWhere(view, (_, info) => view.Database == 0 && isSo(info)).Count;
        }

        /// <param name="source">Its snapshot replaces the state first; null: the node only restarts.</param>
        public void Renew(Node? source)
        {
            if (source is not null)
            {
                Machine.Install(source.Machine);
            }

            using (var view = Machine.Store.OpenView())
            {
                // SWAPDB takes the index of slots along.
                view.Database = new SlotIndex(view).Exists ? 0 : 1;
                Assert.Null(SlotCheck.Find(view, TestContext.Current.CancellationToken));
            }

            Machine.Machine.Checkpoint();
            Machine.Dispose();
            Assert.Empty(Store.Verify(directory, DataTypes.Layouts).Findings);
            Machine = Open(directory, bufferBytes);
        }

        public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart) => _reply = Wire.Text(replies);

        public override bool Hold(int bytes) => true;

        public override void Release(ReadOnlySpan<byte> replies) => _reply = Wire.Text(replies);

        public override void CutOff(string reason) => Assert.Fail(reason);

        private static List<string> KeysWhere(KeyspaceView view, Func<byte[], KeyInfo, bool> isSo)
        {
            var found = new List<string>();
            for (view.Database = 0; view.Database < 2; view.Database++)
            {
                using var keys = view.Scan();
                while (keys.MoveNext())
                {
                    found.AddRange(isSo(keys.Key.ToArray(), keys.Info) ? [$"{view.Database} {Wire.Text(keys.Key)}"] : []);
                }
            }

            view.Database = 0;
            return found;
        }

        private static MachineNode Open(string directory, int bufferBytes) => new(directory, new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            WriteBufferBytes = bufferBytes,
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
    }
}
