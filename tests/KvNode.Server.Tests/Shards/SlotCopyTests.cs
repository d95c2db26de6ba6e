using KvNode.Commands.PubSub;
using KvNode.Commands.Table.Shards;
using KvNode.Raft.Snapshots;
using KvNode.Server.Execution;
using KvNode.Shards;
using KvNode.Shards.Copy;
using KvNode.Storage.Tests;
using KvNode.Testing;
using KvNode.Transfer;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Single rules of a copy of slots. <see cref="RandomCopyTests"/> mixes them.</summary>
public sealed class SlotCopyTests : IDisposable
{
    private readonly TempDirectory _directory = new("copy");
    private readonly List<byte[]> _pieces = [];
    private readonly CopyNode _source;
    private readonly CopyNode _target;
    private readonly ChangeQueue _queue;
    private readonly CopyWalk _walk;

    public SlotCopyTests()
    {
        (_source, _target) = (new CopyNode(_directory.Sub("source")), new CopyNode(_directory.Sub("target")));
        _queue = _source.Follow(SlotSet.All);
        _walk = new CopyWalk(_queue, _pieces.Add);
    }

    public void Dispose()
    {
        _walk.Dispose();
        _queue.Dispose();
        _source.Dispose();
        _target.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void ARevisionStillMatchesAndLaterOnesAreGreater()
    {
        _ = _source.Run([.. Enumerable.Repeat("SET lock me", 500)]);
        CopyAll();
        _target.Take(_source);
        Assert.Equal("+OK\r\n", _target.Run("SET lock you IFREV 500"));
        Assert.Contains("revision 501 ", Assert.Single(_target.Describe(SlotSet.All)), StringComparison.Ordinal);
    }

    [Fact]
    public void AKeyThatHasExpiredAtTheSourceDoesNotReturn()
    {
        _ = _source.Run("SET lock me PX 100");
        CopyAll();
        _source.ClockMs += 900;
        _ = _source.Run("DEL none");
        _target.Take(_source);
        _target.ClockMs++;
        Assert.Equal("+OK\r\n", _target.Run("SET lock you NX"));
        Assert.Equal(_source.ClockMs, _target.Store.ClockMs);
    }

    [Theory]
    [InlineData("flush")]
    [InlineData("restart")]
    [InlineData("snapshot")]
    public void ALifeThatIsExtendedOutlastsTheTargetsClock(string between)
    {
        _ = _source.Run("SET s v PX 100", "HSET h f v", "HPEXPIRE h 100 FIELDS 1 f", "HSET h2 f v g v", "HPEXPIRE h2 100 FIELDS 1 f", "XADD x 1-1 f v", "PEXPIRE x 100");
        CopyAll();
        _target.ClockMs += 60_000;
        _ = _target.Run("DEL none");
        _target.Store.Checkpoint();
        Assert.Equal(1, _target.Store.CountKeys());
        if (between == "restart")
        {
            _target.Restart();
            _ = _target.Run("DEL none");
            _target.Store.Checkpoint();
        }
        else if (between == "snapshot")
        {
            using var other = new CopyNode(_directory.Sub("other"));
            other.Node.Install(_target.Node);
            _ = _target.Run("FLUSHALL");
            _ = other.Run("DEL none");
            _ = other.Run("DEL none");
            _target.Node.Install(other.Node);
        }

        _ = _source.Run("PERSIST s", "HPEXPIRE h 900000 FIELDS 1 f", "HPEXPIRE h2 900000 FIELDS 1 f", "PEXPIRE x 900000");
        CopyAll();
        Assert.Equal(4, _target.Store.CountKeys());
        AssertEqual();
    }

    [Fact]
    public void TheFlushRemovesExpiredKeysAgainAfterTheImport()
    {
        _ = _source.Run("SET s v PX 100");
        CopyAll();
        _target.ClockMs += 1000;
        _ = _target.Run("DEL none");
        _target.Store.Checkpoint();
        Assert.Equal(0, _target.Store.Status.ExpiredKeys);
        _target.Drop();
        _target.Store.Checkpoint();
        Assert.Equal(1, _target.Store.Status.ExpiredKeys);
    }

    [Fact]
    public void AStreamKeepsWhatCommandsCannotSayAndReplicasGetTheRest()
    {
        _ = _target.Run("REPLICAS");
        _ = _source.Run("XADD x 1-1 f v", "XADD x 1-2 f v", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >", "XDEL x 1-1", "XNACK x g FAIL IDS 1 1-2");
        CopyAll();
        _source.ClockMs += 50;
        _ = _source.Run("XREADGROUP GROUP g c STREAMS x >");
        CopyAll();
        AssertEqual();
        _ = _source.Run("XADD x 1-3 f w");
        CopyAll();
        AssertEqual();
        Assert.StartsWith("MULTI|DEL x|XADD x 1-2 f v|XSETID x 1-2 ENTRIESADDED 2 MAXDELETEDID 1-1|XGROUP CREATE x g", _target.ReplicaText, StringComparison.Ordinal);
        Assert.EndsWith("EXEC|XADD x 1-3 f w", _target.ReplicaText, StringComparison.Ordinal);
        Assert.Equal(":1\r\n", _target.Run("XACK x g 1-1"));
    }

    [Fact]
    public void ReplicasOfTheTargetGetAKeyAgainThatHadExpiredThere()
    {
        _ = _target.Run("REPLICAS");
        _ = _source.Run("SADD s a", "PEXPIRE s 100");
        CopyAll();
        _target.ClockMs += 500;
        _ = _target.Run("EXPIRED s");
        _ = _source.Run("SADD s b", "PERSIST s");
        CopyAll();
        Assert.EndsWith("EXEC|DEL s|MULTI|DEL s|SADD s a b|EXEC", _target.ReplicaText, StringComparison.Ordinal);
    }

    /// <summary>The mark is behind <c>b</c>.</summary>
    [Theory]
    [InlineData("RENAME a b", false)]
    [InlineData("RENAME a z", false)]
    [InlineData("RENAME y b", true)]
    [InlineData("COPY a b REPLACE", true)]
    [InlineData("COPY a z", false)]
    public void AKeyBeforeTheMarkIsOwedIfTheTargetLacksItsValue(string command, bool isOwed)
    {
        _ = _source.Run("RPUSH a 1", "RPUSH b 2", "RPUSH c 3", "RPUSH y 4");
        _source.Step(_walk, keysMax: 2);
        Deliver();
        _ = _source.Run(command, "RPUSH b 5", "RPUSH y 6");
        _source.Step(_walk, keysMax: 1);
        Assert.Equal(isOwed, _pieces.Exists(static piece => piece.AsSpan().IndexOf("DEL\r\n$1\r\nb"u8) >= 0));
        CopyAll();
        AssertEqual();
    }

    [Fact]
    public void AWriteThatChangesOnlyTheRevisionArrives()
    {
        var set = $"SET long {new string('x', 2000)}";
        _ = _source.Run(set, "HSET h f v g v", "HPEXPIRE h 10 FIELDS 1 f");
        _source.ClockMs += 20;
        _ = _source.Run("DEL none");
        CopyAll();
        _ = _source.Run(set, "FIELDS.EXPIRE 0 h");
        CopyAll();
        AssertEqual();
    }

    [Fact]
    public void LargeValuesComeInBoundedPiecesWhateverTheTargetsBudget()
    {
        var (name, text) = (new string('k', 65_536), new string('x', 3 << 20));
        _ = _target.Run("CONFIG SET work-budget 1");
        _ = _source.Run($"SET {name} {text}", $"SET whole {text[..(1 << 20)]}", "SETBIT sparse 4000000000 1", $"HSET h {text} {text}", $"HPEXPIRE h 99999 FIELDS 1 {text}");
        _ = _source.Apply(CopyNode.Encode(["EVAL", "for i = 1, 30000 do redis.call('ZADD', 'z', i, i) end", "0"]));
        _source.Step(_walk);
        _ = _source.Run($"HSET h {text}2 v", $"SADD a {text}", "DEL sparse", "SETBIT sparse 80000000 1");
        while (!_walk.IsDone)
        {
            _source.Step(_walk);
        }

        foreach (var piece in _pieces)
        {
            _target.Import(piece, SlotSet.All);
            if (piece == _pieces[3])
            {
                _target.Restart();
            }
        }

        AssertEqual();
    }

    [Fact]
    public void ARefusedPieceChangesNothing()
    {
        _ = _target.Run("REPLICAS");
        _ = _source.Run("SET a 1", "SADD b 1", "SET c 1");
        _source.Step(_walk);
        var piece = Assert.Single(_pieces);
        var slot = ClusterSlots.Of("c"u8);
        Assert.Equal("+the command PUT of a piece failed: its key is in no imported slot\r\n", _target.TryImport(piece, SlotSet.All.Except(SlotSet.Of(slot, slot))));
        Assert.Equal("+a piece is malformed\r\n", _target.TryImport(piece[..^1], SlotSet.All));
        Assert.Equal("+a piece has an unknown form\r\n", _target.TryImport([9, .. piece], SlotSet.All));
        Assert.Contains("WRONGTYPE", _target.TryImport([.. piece, .. CopyNode.Encode(["SADD", "a", "1"])], SlotSet.All), StringComparison.Ordinal);
        Assert.Contains("no write of one key", _target.TryImport([.. piece, .. CopyNode.Encode(["FLUSHALL", "a"])], SlotSet.All), StringComparison.Ordinal);
        Assert.Empty(_target.Describe(SlotSet.All));
        Assert.Empty(_target.ReplicaText);
    }

    [Fact]
    public void ImportedAndTrimmedKeysWakeNobody()
    {
        var waiting = new Waiting();
        _target.Node.Executor.AppliedKeys = waiting;
        _ = _source.Run("RPUSH list a", "SET s v");
        CopyAll();
        _ = _target.Trim(SlotSet.All);
        Assert.Equal(0, waiting.Notes);
        _ = _target.Run("RPUSH list a");
        Assert.NotEqual(0, waiting.Notes);
    }

    [Fact]
    public async Task ImportedAndTrimmedKeysRaiseNoEvents()
    {
        var listener = new Listener();
        Assert.True(new Subscriptions(_target.Node.Executor.Channels, listener).TryAdd(TopicKind.Pattern, "*"u8));
        _ = _target.Run("CONFIG SET notify-keyspace-events KEAn");
        _target.Hide(SlotSet.All);
        _ = _source.Run("RPUSH list a", "SET s v PX 10", "HSET h f v g v", "HPEXPIRE h 10 FIELDS 1 f");
        CopyAll();
        _target.ClockMs += 1000;
        _ = _target.Run("FIELDS.EXPIRE 0 h");
        _ = _target.Trim(SlotSet.All);
        _ = _target.Run("PUBLISH news first");
        Assert.EndsWith("first\r\n", await listener.First.Task.WaitAsync(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken), StringComparison.Ordinal);
    }

    [Fact]
    public async Task APatternThatSparesHiddenKeysPublishesEachRemovalAtOnce()
    {
        var (listener, channels) = (new Listener(), _target.Node.Executor.Channels);
        _ = _target.Run("MSET a{in} 1 b{own} 1", "CONFIG SET notify-keyspace-events Eg");
        _target.Hide(SlotSet.Of(ClusterSlots.Of("in"u8), ClusterSlots.Of("in"u8)));
        Assert.True(new Subscriptions(channels, listener).TryAdd(TopicKind.Pattern, "*"u8));
        Assert.Equal(":1\r\n", _target.Run("PDEL *"));
        Assert.Empty(channels.Events.Changed);
        Assert.EndsWith(":del\r\n$6\r\nb{own}\r\n", await listener.First.Task.WaitAsync(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken), StringComparison.Ordinal);
    }

    [Fact]
    public void ARemovalOfSeveralPiecesReachesTheTarget()
    {
        _ = _source.Run([.. Enumerable.Range(0, 400).Select(static i => $"SET k{i}{new string('n', 20_000)} v"), "SET stays 1"]);
        CopyAll();
        _ = _source.Run("SET before 1", "PDEL k*", "SET k1 again");
        CopyAll();
        AssertEqual();
    }

    [Fact]
    public void TheTargetsOwnDeletionsLeaveImportedKeysThatAreDueThere()
    {
        var slots = SlotSet.Of(ClusterSlots.Of("in"u8), ClusterSlots.Of("in"u8));
        _ = _target.Run([.. Enumerable.Range(0, 3000).Select(static i => $"SET k{{own}}{i} v")]);
        _target.Hide(slots);
        _ = _source.Run("SET k{in} v PX 100", "HSET {in}h f v g v", "HPEXPIRE {in}h 100 FIELDS 1 f");
        CopyAll();
        _target.ClockMs += 500;
        Assert.Equal(":3000\r\n:0\r\n", _target.Run("PDEL k*", "FIELDS.EXPIRE 0 {in}h"));
        _target.Store.Checkpoint();
        _ = _source.Run("PERSIST k{in}", "HPEXPIRE {in}h 9000 FIELDS 1 f");
        CopyAll();
        AssertEqual();
    }

    [Fact]
    public void AColdWalkReadsTheItemsOfManyKeysTogether()
    {
        const int Keys = 400;
        _ = _source.Run([.. Enumerable.Range(0, Keys).Select(static i => $"HSET h{i * 7919 % Keys} a {new string('v', 1500)} b {new string('v', 1500)}")]);
        _source.Store.Checkpoint();
        var disk = new ColdDisk(_source.Store);
        _walk.IsCold = true;
        CopyAll();

        // They are 85, and 164 without the warmer.
        Assert.InRange(disk.RoundTrips, 1, 120);
        AssertEqual();
    }

    [Fact]
    public void TheSpoolLeavesTheDisksReserve()
    {
        _queue.Room = new DiskRoom(static () => (FreeBytes: 1 << 20, TotalBytes: 1 << 30));
        var changes = new byte[1 << 20];
        for (var i = 0; i < TransferLimits.SpoolMemoryBytes / changes.Length; i++)
        {
            _queue.Add((ulong)i, changes);
            _queue.Spill();
        }

        _queue.Add(100, new byte[2 * ShardLimits.CopyChangesMemoryBytes]);
        _ = Assert.Throws<IOException>(_queue.Spill);
    }

    [Fact]
    public void ATrimFindsTheKeysOfTheBatchThatHasStartedIt()
    {
        var view = _target.Store.BeginBatch();
        view.BeginCommand();
        view.SetString("imported"u8, "1"u8);
        var walk = new TrimWalk(SlotSet.All);
        var trimmer = new Thread(() => walk.Next(_target.Store));
        trimmer.Start();
        SpinWait.SpinUntil(() => trimmer.ThreadState.HasFlag(ThreadState.WaitSleepJoin) || !trimmer.IsAlive);
        _target.Store.Publish(1, 1, 1);
        trimmer.Join();
        Assert.Equal(1, walk.Keys);
    }

    [Fact]
    public void ATrimDeletesOnlyTheSlotsThatAreLeftOverAtItsEntry()
    {
        FillSource(10_000);
        var (walked, leftover) = (SlotSet.Of(0, 12_000), SlotSet.Of(0, 8_000));
        var kept = _source.Describe(SlotSet.All.Except(leftover));
        Assert.Equal((_source.Describe(walked).Count / TransferLimits.SlotKeysMax) + 1, _source.Trim(walked, leftover));
        Assert.Equal(kept, _source.Describe(SlotSet.All));
        Assert.Equal(kept.Count, _source.Store.CountKeys());
    }

    [Fact]
    public void KeysThatAreReplacedFasterThanTheyAreSentEndTheCopy()
    {
        _ = _source.Run("SET a 1");
        for (var i = 0; i < 2 * ShardLimits.CopyOwedStretchesMax && _queue.Problem is null; i++)
        {
            _source.Step(_walk, keysMax: i == 0 ? 9 : 1);
            _ = _source.Run("COPY a b REPLACE", "COPY a c REPLACE");
        }

        Assert.Contains("faster than they are copied", _queue.Problem, StringComparison.Ordinal);
    }

    /// <summary>The copy waits in the middle of the keys, so its changes go to the spool.</summary>
    [Fact]
    public async Task TheThreadHandsOutAllThatWasApplied()
    {
        FillSource(20_000);
        using var copy = SlotCopy.Start(_source.Store, _source.Node.State, SlotSet.All);
        for (var i = 0; i < 100; i++)
        {
            _ = _source.Run($"SET key:{i % 7} {new string((char)('a' + (i % 26)), 300_000)}", "INCR a");
        }

        for (var i = 0; i < 50; i++)
        {
            await DrainAsync(copy, SlotSet.All);
            _ = _source.Run("INCR a", $"COPY a copy{i}");
            Assert.False(copy.IsDrained);
        }

        await DrainAsync(copy, SlotSet.All);
        AssertEqual();
        Assert.Equal((1, 0), (copy.Fraction, copy.BytesQueued));
        _ = _source.Run("FLUSHALL");
        await UntilAsync(copy, () => copy.IsVoid);
        Assert.False(copy.IsDrained);
    }

    [Fact]
    public async Task ASourceThatIsWrittenFasterThanItIsCopiedFailsTheCopy()
    {
        using var copy = SlotCopy.Start(_source.Store, _source.Node.State, SlotSet.All, changesBytesMax: 1 << 20);
        for (var i = 0; i < 1000 && copy.Problem is null; i++)
        {
            _ = _source.Run($"SET a{i % 2} {new string((char)('a' + (i % 26)), 100_000)}");
        }

        await UntilAsync(copy, () => copy.Problem is not null);
        Assert.StartsWith("the slots are written faster than they are copied", copy.Problem, StringComparison.Ordinal);
        Assert.False(copy.IsDrained);
    }

    private static async Task UntilAsync(SlotCopy copy, Func<bool> isReached)
    {
        for (var changed = copy.Changed; !isReached(); changed = copy.Changed)
        {
            await changed.WaitAsync(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken);
        }
    }

    private Task DrainAsync(SlotCopy copy, SlotSet slots) => UntilAsync(copy, () =>
    {
        while (copy.TryTake(out var piece))
        {
            _target.Import(piece, slots);
        }

        Assert.Null(copy.Problem);
        return copy.IsDrained;
    });

    private void FillSource(int keys)
    {
        var value = new string('v', 100);
        foreach (var numbers in Enumerable.Range(0, keys).Chunk(1000))
        {
            _ = _source.Apply(CopyNode.Encode(numbers.SelectMany(number => (string[])[$"key:{number}", value]).Prepend("MSET")));
        }
    }

    private void CopyAll()
    {
        do
        {
            _source.Step(_walk);
        }
        while (!_walk.IsDone);
        Deliver();
    }

    private void Deliver()
    {
        _pieces.ForEach(piece => _target.Import(piece, SlotSet.All));
        _pieces.Clear();
    }

    private void AssertEqual() => Assert.Equal(_source.Describe(SlotSet.All), _target.Describe(SlotSet.All));

    private sealed class Listener : ISubscriber
    {
        public TaskCompletionSource<string> First { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Push(ReadOnlySpan<Delivery> deliveries) => First.TrySetResult(Wire.Text(deliveries[0].PublishedMessage.Body));

        public void Dismiss(string reason) => First.TrySetResult(reason);
    }

    private sealed class Waiting : IAppliedKeys
    {
        public int Notes { get; private set; }

        public bool IsIdle => false;

        public void Note(int database, ReadOnlySpan<byte> key) => Notes += database == 0 ? 1 : 0;

        public void NoteLoss(int database, ReadOnlySpan<byte> key) => Note(database, key);

        public void NoteAll() => Notes++;

        public void Release()
        {
        }

        public bool OnLogged(ulong index) => false;

        public void Preview(ReadOnlySpan<byte> payload, bool isOwn) => throw new NotSupportedException();
    }
}
