using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>All nodes decide alike about a transaction that watches an absent key.</summary>
public sealed class WriteHistoryTests : IDisposable
{
    private readonly TempDirectory _directory = new("history");
    private readonly MachineNode _node;
    private ulong _index;

    public WriteHistoryTests()
    {
        _node = new MachineNode(_directory.Sub("first"));
        _ = Apply(WatchTracker.StartOfHistory());
    }

    private long Offset => _node.Executor.Watches.Keys.MayHaveChanged([], out var offset) ? -1 : offset;

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    /// <summary>The other node applies larger batches, has a client that watches, restarts, and gets snapshots.</summary>
    [Fact]
    public void EachNodeAbortsExactlyTheTransactionsWhoseKeysWereWritten() => Seeds.Run(nameof(EachNodeAbortsExactlyTheTransactionsWhoseKeysWereWritten), random =>
    {
        string[] writes = ["SET # 1", "SETRANGE # 0 ab|SET other 1|SETRANGE # 1 c", "SETBIT # 100000 1|SETBIT # 7 1", "HSET # a 1|HSET # b 2", "ZADD # 1 a"];
        var past = new List<(long Offset, string Key)>();
        var path = _directory.Sub($"other{_index}");
        Fill(WriteHistory.Capacity - 200);
        for (var life = 0; life < 6; life++)
        {
            using var other = new MachineNode(path);
            _ = other.Executor.Watches.Keys.Add([0, 1]);
            if (life % 2 == 0)
            {
                Fill(3);
                other.Install(_node);
            }

            var batch = new List<CommittedEntry>();
            for (var step = 0; step < 40; step++)
            {
                past.Add((Offset, $"k{random.Next(50)}"));
                var commands = $"{writes[random.Next(writes.Length)]}|DEL #".Replace("#", past[^1].Key, StringComparison.Ordinal);
                batch.AddRange(Shorthand.Pipeline(commands).Select(Apply));
                var (since, key) = (random.Next(Math.Max(0, past.Count - 60), past.Count), $"k{random.Next(50)}");
                batch.Add(Apply(Transaction(key, past[since].Offset)));
                Assert.Equal(past.FindIndex(since, write => write.Key == key) < 0, HasRun());
            }

            other.Machine.Apply([.. batch], []);
            Assert.Equal(_node.Store.ComputeDigest(TestContext.Current.CancellationToken), other.Store.ComputeDigest(TestContext.Current.CancellationToken));
        }
    });

    [Theory]
    [InlineData(WriteHistory.Capacity - 2, 2, true)]
    [InlineData(WriteHistory.Capacity - 2, 3, false)]
    [InlineData(WriteHistory.Capacity + 1, 0, false)]
    public void ATransactionIsAbortedWhereHistoryIsMissing(int first, int second, bool runs)
    {
        var offset = Offset;
        Fill(first);
        Fill(second);
        _ = Apply(Transaction("k", offset));
        Assert.Equal(runs, HasRun());
    }

    [Fact]
    public void AnUnusedHistoryStopsAndLeavesOneRecord()
    {
        for (var writes = 0; writes < WriteHistory.IdleWritesMax; writes += WriteHistory.Capacity)
        {
            Fill(WriteHistory.Capacity);
        }

        using (var view = _node.Store.OpenView())
        {
            _ = Assert.Single(SystemDatabase.ReadAll(view, "W"u8));
        }

        Assert.False(_node.Executor.Watches.Keys.IsHistoryReady);
        _ = Apply(Transaction("k", Offset));
        Assert.False(HasRun());
        _ = Apply(Transaction("k", Offset));
        Assert.True(HasRun());
    }

    [Fact]
    public void ASnapshotAbortsOnlyTheWatchesOfAbsentKeys()
    {
        using var other = new MachineNode(_directory.Sub("other"));
        var keys = other.Executor.Watches.Keys;
        var watch = new KeyWatch([0, 1], keys.Add([0, 1]));
        Assert.False(keys.MayHaveChanged([watch], out _));
        other.Install(_node);
        Assert.True(keys.MayHaveChanged([watch], out _));
        Assert.False(keys.MayHaveChanged([watch with { Version = 7 }], out _));
    }

    private byte[] Transaction(string key, long offset)
    {
        using var writer = new RespWriter();
        var countAt = TransactionHeader.Write(writer, watchedKeys: 1, watches: default, offset);
        TransactionHeader.WriteWatch(writer, 0, Wire.Bytes(key), 0);
        byte[] transaction = [.. writer.Written, .. Shorthand.Pipeline($"SET done{_index + 1} 1")[0]];
        TransactionHeader.WriteCount(transaction.AsSpan(countAt), 1);
        return transaction;
    }

    private bool HasRun()
    {
        using var view = _node.Store.OpenView();
        return view.Exists(Wire.Bytes($"done{_index}"));
    }

    private void Fill(int writes)
    {
        if (writes > 0)
        {
            _ = Apply(Shorthand.Pipeline("MSET" + string.Concat(Enumerable.Range(0, writes).Select(static i => i % 2 == 0 ? " a 1" : " b 1")))[0]);
        }
    }

    private CommittedEntry Apply(byte[] command)
    {
        byte[] payload = [.. new byte[EntryHeader.Bytes], .. command];
        new EntryHeader(1, IsLong: false).Write(payload);
        var entry = new CommittedEntry(new EntryId(1, ++_index), EntryKind.Normal, payload, null, new EntryStamp(ClusterLevel.Fourth, 1));
        _node.Machine.Apply([entry], []);
        return entry;
    }
}
