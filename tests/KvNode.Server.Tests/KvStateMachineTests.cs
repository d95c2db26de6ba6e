using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The state machine as an engine of a cluster uses it: entries in parts, engine state, snapshots from node to
/// node.</summary>
public sealed class KvStateMachineTests : IDisposable
{
    private readonly TempDirectory _directory = new("machine");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AnEntryOfSeveralPartsIsAppliedWholeAndMovesTheClock()
    {
        using var node = new MachineNode(_directory.Sub("a"));
        node.Machine.Apply(
            [
                Part(1, 1, 5000, ["SET", "a", "1"], ["SET", "b", "1"]),
                Part(1, 1, 5000, ["SET", "a", "2"]),
                new CommittedEntry(new EntryId(1, 2), EntryKind.Empty, default, null, new EntryStamp(1, 5000)),
                new CommittedEntry(new EntryId(1, 3), EntryKind.Configuration, new byte[] { 1, 2, 3 }, null, new EntryStamp(1, 5000)),
            ],
            "as of 3"u8);
        Assert.Equal((3ul, 5000L), (node.Store.AppliedIndex, node.Store.ClockMs));
        Assert.Equal("a=2 b=1", node.Text());

        node.Machine.Apply([Part(2, 4, 5000, ["DEL", "b"])], "as of 4"u8);
        Assert.Equal(5000, node.Store.ClockMs);
        node.Machine.Apply([Part(2, 5, 6000, ["SET", "c", "3"])], "as of 5"u8);
        Assert.Equal(6000, node.Store.ClockMs);
        Assert.Equal("a=2 c=3", node.Text());
    }

    /// <summary>A defect ends all nodes at the same entry, again and again. The message says how to go on.</summary>
    [Fact]
    public void AnEntryThatNoNodeCanExecuteIsNamedAndCanBeLeftOut()
    {
        CommittedEntry[] entries = [Part(7, 1, 5000, ["SET", "a", "1"]), Part(7, 2, 5000, ["SET", "b", "1"], ["SLOTS.DEL", "99999"]), Part(7, 3, 5000, ["SET", "c", "1"])];
        using var stuck = new MachineNode(_directory.Sub("stuck"));
        var failure = Failure.Of(Assert.Throws<EntryFailedException>(() => stuck.Machine.Apply(entries, "as of 3"u8)));
        Assert.Equal(KvNode.Commands.ExitCodes.Internal, failure.ExitCode);
        Assert.Contains("--skip-entry 2@7:", failure.Message, StringComparison.Ordinal);
        Assert.Null(ValueParsers.Entry("2@7", out var skipped));
        using var node = new MachineNode(_directory.Sub("node"), skippedEntry: skipped);
        node.Machine.Apply(entries, "as of 3"u8);
        Assert.Equal("a=1 c=1", node.Text());
    }

    [Fact]
    public void HowEntriesAreGroupedIntoCallsDoesNotMatter()
    {
        CommittedEntry[] entries =
        [
            .. Enumerable.Range(1, 40).Select(i => Part(1, (ulong)i, 1000 + (i / 7), ["SET", $"k{i % 9}", $"{i}"])),
        ];
        var digests = new HashSet<StoreDigest>();
        foreach (var size in (int[])[1, 3, 40])
        {
            using var node = new MachineNode(_directory.Sub($"by{size}"));
            foreach (var group in entries.Chunk(size))
            {
                node.Machine.Apply(group, Encoding.ASCII.GetBytes($"as of {group[^1].Id}"));
            }

            _ = digests.Add(node.Store.ComputeDigest(TestContext.Current.CancellationToken));
        }

        _ = Assert.Single(digests);
    }

    /// <summary>Each node lets go of deleted keys when it writes to its disk. A script must not notice.</summary>
    [Fact]
    public void WhatAScriptSeesDoesNotDependOnTheDisk()
    {
        const string Script = "local c = redis.call('SCAN', '0', 'COUNT', '10')[1] redis.call('SET', 'more', c == '0' and 'no' or 'yes')";
        var digests = new HashSet<StoreDigest>();
        foreach (var flushes in (bool[])[false, true])
        {
            using var node = new MachineNode(_directory.Sub($"{flushes}"));
            node.Machine.Apply([Part(1, 1, 1, [.. Enumerable.Range(0, 11).Select(static i => (string[])["SET", $"k{i + 10}", "1"])])], "as of 1"u8);
            node.Machine.Apply([Part(1, 2, 1, ["DEL", "k20"])], "as of 2"u8);
            if (flushes)
            {
                node.Machine.Checkpoint();
            }

            node.Machine.Apply([Part(1, 3, 1, ["EVAL", Script, "0"])], "as of 3"u8);
            Assert.Contains("more=", node.Text(), StringComparison.Ordinal);
            _ = digests.Add(node.Store.ComputeDigest(TestContext.Current.CancellationToken));
        }

        _ = Assert.Single(digests);
    }

    /// <summary>A source has done the write, so the cluster lacks it. The leader that knows may be gone a moment later.</summary>
    [Theory]
    [InlineData(true, "Follow 9")]
    [InlineData(false, "Connect 9")]
    public void TheEntryWithARefusedWriteOfASourceSaysThatAllMustBeCopiedAgain(bool skips, string place)
    {
        using var node = new MachineNode(_directory.Sub("a"));
        var following = Encoding.ASCII.GetString(new Source("source", 6379) { Phase = SourcePhase.Follow, Offset = 9 }.Text);
        string[] source = skips ? ["SOURCE", following, "SKIP"] : ["SOURCE", following];
        node.Machine.Apply([Transaction([], source, ["SET", "a", "1"], ["LPUSH", "a", "2"], ["SET", "b", "1"])], "as of 1"u8);
        Assert.Equal(place, $"{node.State.Source.Current!.Phase} {node.State.Source.Current!.Offset}");
        Assert.Equal("a=1 b=1", node.Text());
        Assert.False(node.State.IsReplaying);
    }

    /// <summary>At level 1 a client's next command goes on with the rest. A source has done it all, and may send no further one.</summary>
    [Theory]
    [InlineData("XTRIM s MAXLEN 0", 100_001)]
    [InlineData("XADD s MAXLEN 0 * f v", 10_001)]
    [InlineData("XTRIM s MAXLEN 0", 100, true)]
    [InlineData("XTRIM s MAXLEN 0", 100, true, 2)]
    public void ASourceTrimsAStreamAtOnce(string command, int entries, bool isTooLong = false, int level = 1)
    {
        using var node = new MachineNode(_directory.Sub("a"));
        var stream = node.Store.BeginBatch().Stream("s"u8);
        for (var i = 1; i <= entries; i++)
        {
            stream.Add(new StreamId((ulong)i, 0), [2, 1, (byte)'f', 1, (byte)'v']);
        }

        stream.Dispose();
        node.Store.Publish(1, 1, 5);
        node.State.Level1ReplayTrimMax = isTooLong ? entries : node.State.Level1ReplayTrimMax;
        var following = Encoding.ASCII.GetString(new Source("source", 6379) { Phase = SourcePhase.Follow }.Text);
        var trim = Transaction([], ["SOURCE", following], command.Split(' '));
        node.Machine.Apply([trim with { Id = new EntryId(1, 2), Stamp = new EntryStamp(level, 5) }], "as of 2"u8);
        using var view = node.Store.OpenView();
        Assert.Equal(0, view.Stream("s"u8).Length);
        Assert.Equal(isTooLong && level == 1 ? SourcePhase.Connect : SourcePhase.Follow, node.State.Source.Current!.Phase);
    }

    /// <summary>The remains of a copy count for maxmemory, and no client could delete them.</summary>
    [Theory]
    [InlineData("RAFT UNFOLLOW")]
    [InlineData("RAFT FOLLOW other 1")]
    public void NothingStaysOfACopyThatDidNotEnd(string command)
    {
        using var node = new MachineNode(_directory.Sub("a"));
        var copying = Encoding.ASCII.GetString(new Source("source", 6379) { Phase = SourcePhase.Copy }.Text);
        node.Machine.Apply([Transaction([], ["SOURCE", copying], ["LOAD", "a", "0", "\u0000\u00011"])], "as of 1"u8);
        Assert.True(IsAside());
        node.Machine.Apply([Part(1, 2, 5, command.Split(' '))], "as of 2"u8);
        Assert.False(IsAside());

        bool IsAside()
        {
            using var view = node.Store.OpenView();
            view.Database = KeyspaceView.AsideOf(0);
            return view.Exists("a"u8);
        }
    }

    [Fact]
    public void TheLongestMemberOfASortedSetIsInASnapshot()
    {
        using var node = new MachineNode(_directory.Sub("a"));
        node.Machine.Apply([Part(1, 1, 1, ["ZADD", "z", "1", new string('m', StoreLimits.KeyBytesMax)])], "as of 1"u8);
        using var other = new MachineNode(_directory.Sub("b"));
        other.Install(node);
        Assert.Equal(
            node.Store.ComputeDigest(TestContext.Current.CancellationToken), other.Store.ComputeDigest(TestContext.Current.CancellationToken));
    }

    [Fact]
    public void ANewMachineHasNothingOfAnEngineAndWhatIsDurableComesBackTogether()
    {
        using (var node = new MachineNode(_directory.Sub("a")))
        {
            Assert.Equal(default, node.Machine.Durable);
            Assert.Equal(default, node.Machine.InstalledAt);
            Assert.Equal(0, node.Machine.EngineState.Length);
            node.Machine.Apply([Part(3, 1, 1, ["SET", "a", "1"])], "as of 1"u8);
            Assert.Equal(0, node.Machine.EngineState.Length);
            node.Machine.Checkpoint();
            Assert.Equal(new EntryId(3, 1), node.Machine.Durable);
            Assert.Equal("as of 1"u8.ToArray(), node.Machine.EngineState.ToArray());
        }

        using var again = new MachineNode(_directory.Sub("a"));
        Assert.Equal(new EntryId(3, 1), again.Machine.Durable);
        Assert.Equal("as of 1"u8.ToArray(), again.Machine.EngineState.ToArray());
    }

    [Fact]
    public void ASnapshotMovesTheWholeStateToAnotherNode()
    {
        using var source = new MachineNode(_directory.Sub("source"));
        for (var i = 1; i <= 500; i++)
        {
            source.Machine.Apply([Part(2, (ulong)i, 10 * i, ["SET", $"k{i}", new string('v', i)])], Encoding.ASCII.GetBytes($"as of {i}"));
        }

        using var snapshot = source.Machine.OpenSnapshot();
        source.Machine.Apply([Part(2, 501, 5010, ["SET", "later", "1"])], "as of 501"u8);
        Assert.Equal(new EntryId(2, 500), snapshot.Meta.Position);
        Assert.Equal(["members as of 500"], snapshot.Meta.Members);
        Assert.Equal("as of 500"u8.ToArray(), snapshot.Meta.EngineState.ToArray());

        using var target = new MachineNode(_directory.Sub("target"));
        target.Machine.Apply([Part(1, 1, 1, ["SET", "stale", "1"])], "stale"u8);
        using (var restore = target.Machine.CreateRestore(snapshot.Meta))
        {
            var chunk = new byte[700];
            for (int count; (count = snapshot.Read(chunk)) > 0;)
            {
                restore.Write(chunk.AsSpan(0, count));
            }

            restore.Complete();
            Assert.Equal(500, snapshot.Meta.Count);
            Assert.Equal("stale=1", target.Text());
            restore.Commit();
        }

        Assert.Equal(new EntryId(2, 500), target.Machine.Durable);
        Assert.Equal(new EntryId(2, 500), target.Machine.InstalledAt);
        Assert.Equal("as of 500"u8.ToArray(), target.Machine.EngineState.ToArray());
        target.Machine.Apply([Part(2, 501, 5010, ["SET", "later", "1"])], "as of 501"u8);
        Assert.Equal(
            source.Store.ComputeDigest(TestContext.Current.CancellationToken),
            target.Store.ComputeDigest(TestContext.Current.CancellationToken));
        target.Machine.Checkpoint();
        Assert.Equal(new EntryId(2, 501), target.Machine.Durable);
        Assert.Equal(new EntryId(2, 500), target.Machine.InstalledAt);
    }

    [Fact]
    public void ABatchWithACommandThatWalksManyKeysSaysSoOnEveryNode()
    {
        using var node = new MachineNode(_directory.Sub("long"));
        var batch = new CommandBatch(new Proposer(
            null!, new FailureReplies(CommandTable.Default, moved: false)));
        var sink = new NoSink();
        batch.AddWrite(sink, Wire.Encode(Wire.Bytes("PDEL"), Wire.Bytes("*")).Raw, WriteCost.Of(0, isLong: true));
        batch.AddWrite(sink, Wire.Encode(Wire.Bytes("SET"), Wire.Bytes("a"), Wire.Bytes("1")).Raw);
        var payload = batch.Close();
        Assert.True(node.Machine.IsLong(payload.Span));
        node.Machine.Apply([new CommittedEntry(new EntryId(1, 1), EntryKind.Normal, payload, null)], []);
        Assert.Equal("a=1", node.Text());

        batch.Reset();
        batch.AddWrite(sink, Wire.Encode(Wire.Bytes("DEL"), Wire.Bytes("a")).Raw);
        Assert.False(node.Machine.IsLong(batch.Close().Span));
        Assert.False(node.Machine.IsLong([]));
    }

    /// <summary>Entries from before the gate had these limits: each kept a node from starting for minutes.</summary>
    [Fact]
    public void WhatTheLogHoldsIsAppliedWhateverItCosts()
    {
        using var node = new MachineNode(_directory.Sub("old"));
        var value = string.Concat(Enumerable.Repeat("ab", 2 << 20));
        var needle = value[..(2 << 20)];
        var keys = Enumerable.Range(0, 4).Select(i => new string('a', 60_000) + i).ToArray();
        string[][] commands =
        [
            ["SET", "v", value],
            ["DELIF", needle[..^9] + 'x' + needle[^9..], .. Enumerable.Repeat("v", 2000)],
            ["SET", "w", value],
            ["DELIF", needle, .. Enumerable.Repeat("w", 2000)],
            .. keys.Select(key => (string[])["SET", key, "1"]),
            ["PDEL", string.Concat(Enumerable.Repeat("*a", 12_000)) + "b"],
            ["PDEL", string.Concat(Enumerable.Repeat("*a", 12_000)) + "3"],
        ];
        var index = 0ul;
        foreach (var command in commands)
        {
            node.Machine.Apply([Part(1, ++index, 1, command)], []);
        }

        using var view = node.Store.OpenView();
        Assert.Equal(4, view.Count);
        Assert.True(view.Exists("v"u8));
        Assert.True(view.Exists(Wire.Bytes(keys[2])));
        Assert.False(view.Exists(Wire.Bytes(keys[3])));
    }

    /// <summary>Once in the log it would end every node that applies it, at every start.</summary>
    [Fact]
    public void WhatAnotherNodeGivesIsCheckedBeforeItBecomesAnEntry()
    {
        using var node = new MachineNode(_directory.Sub("check"));
        var good = Part(1, 1, 5, ["SET", "a", "1"], ["DEL", "b"]).Payload;
        Assert.Null(node.Machine.Check(good.Span));
        foreach (var bad in (byte[][])
            [
                "garbage"u8.ToArray(),
                [],
                [.. good.Span[..^1]],
                [.. good.Span, (byte)'*'],
                [.. Part(1, 1, 5, ["GET", "a"]).Payload.Span],
                [.. Part(1, 1, 5, ["SET", "a"]).Payload.Span],
                [.. Part(1, 1, 5, ["NOSUCH", "a"]).Payload.Span],
                [1, 0, 0, 0, 255, 255, 255, 255, .. good.Span[8..]],
                [9, .. good.Span[1..]],
            ])
        {
            Assert.NotNull(node.Machine.Check(bad));
        }
    }

    [Fact]
    public void AMalformedTransactionIsCheckedBeforeItBecomesAnEntry()
    {
        using var node = new MachineNode(_directory.Sub("check"));
        using var discard = new RespWriter();
        var executor = new Executor(CommandTable.Default, new ServerStats());
        var index = 0ul;
        Assert.Null(node.Machine.Check(Transaction([Watch("a", 0)], ["SET", "a", "1"], ["GET", "a"], ["SELECT", "3"], ["DEL", "a"]).Payload.Span));
        Assert.Null(node.Machine.Check(Transaction([]).Payload.Span));
        foreach (var bad in (CommittedEntry[])
            [
                Transaction([], ["SET", "a"]),
                Transaction([], ["NOSUCH", "a"]),
                Transaction([], ["PING"]),
                Transaction([], ["SELECT", "16384"], ["SET", "a", "1"]),
                Transaction([], ["GET", "a"], ["SELECT", "1"]),
                Transaction([], ["EXEC", "\u0000\u0000\u0000\u0000"]),
                Transaction([], ["MULTI"]),
                Transaction([["short", "a"]], ["SET", "a", "1"]),
                Transaction([["\u0021\u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0000", "a"]], ["SET", "a", "1"]),
                Part(1, 1, 5, ["EXEC"]),
                Part(1, 1, 5, ["EXEC", "\u0001\u0000\u0000\u0000"]),
                Part(1, 1, 5, ["EXEC", "\u0000\u0000\u0000"]),
            ])
        {
            Assert.NotNull(node.Machine.Check(bad.Payload.Span));

            // From a log it ends a node.
            var view = node.Store.BeginBatch();
            _ = Assert.ThrowsAny<Exception>(() => executor.Apply(bad.Payload.Span, batch: null, view, discard, bad.Stamp));
            node.Store.Publish(++index, 1, 5, []);
        }
    }

    /// <summary>The node of the client runs the reads of a transaction too, the others need not.</summary>
    [Fact]
    public void ATransactionRunsWholeOrNotAtAll()
    {
        using var node = new MachineNode(_directory.Sub("node"));
        node.Machine.Apply(
            [
                Part(1, 1, 1000, ["SET", "a", "1", "PX", "500"], ["SET", "b", "1"]),

                // Revision 1 is that of a, and 2 of b. Then a expires.
                Transaction([Watch("a", 1), Watch("b", 2), Watch("c", 0)], 1499, ["SET", "b", "2"], ["KEYS", "*"], ["SET", "c", "2"], ["INCR", "c"]),
                Transaction([Watch("a", 1)], 1500, ["SET", "b", "never"]),
                Transaction([Watch("a", 0)], 1500, ["SELECT", "3"], ["SET", "b", "elsewhere"]),
                Transaction([Watch("c", 4)], 1500, ["SET", "b", "never"]),
                Transaction([Watch("c", 5)], 1500, ["SET", "d", "4"]),
            ],
            []);
        Assert.Equal("b=2 c=3 d=4", node.Text());
    }

    private static string[] Watch(string key, byte revision) => [$"\u0000{(char)revision}\u0000\u0000\u0000\u0000\u0000\u0000\u0000", key];

    private static CommittedEntry Transaction(string[][] watches, params string[][] commands) => Transaction(watches, 5, commands);

    private static CommittedEntry Transaction(string[][] watches, long clockMs, params string[][] commands)
    {
        var count = commands.Count(static command => command[0] != "SELECT");
        string[] header = ["EXEC", $"{(char)count}\u0000\u0000\u0000", .. watches.SelectMany(static watch => watch)];
        var entry = Part(1, 1, clockMs, [header, .. commands]);
        var payload = entry.Payload.ToArray();
        new EntryHeader(Count: 1, IsLong: false).Write(payload);
        return entry with { Payload = payload };
    }

    private static CommittedEntry Part(ulong term, ulong index, long clockMs, params string[][] commands)
    {
        var header = new byte[EntryHeader.Bytes];
        new EntryHeader(commands.Length, IsLong: false).Write(header);
        var payload = commands.Aggregate(
            header, (bytes, command) => [.. bytes, .. Wire.Encode([.. command.Select(Wire.Bytes)]).Raw]);
        return new CommittedEntry(new EntryId(term, index), EntryKind.Normal, payload, null, new EntryStamp(1, clockMs));
    }

    private sealed class NoSink : ReplyReceiver
    {
        public override bool HasKept => false;

        public override int Database => 0;

        public override int Protocol => 2;

        public override void CutOff(string reason)
        {
        }

        public override bool Hold(int bytes) => true;

        public override void Release(ReadOnlySpan<byte> replies)
        {
        }

        public override void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart)
        {
        }
    }
}
