using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Writing;
using KvNode.Raft;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests.Archive;

/// <summary>Several shards write to one location.</summary>
public sealed class SharedArchiveTests
{
    private const long NowMs = 1_800_000_000_000;

    private readonly ModelStore _store = new();
    private readonly List<HistoryId> _living = [];

    [Fact]
    public void TheListOfHistoriesFollowsAShardThroughMovesANewIdAndItsRemoval()
    {
        var node = new ModelSource { Shard = (new ShardNote([5], [6], "0-9"), IsSuspended: true) };
        var uploader = new LogUploader(_store, node, new ArchiveLosses(NullLogger.Instance), NullLogger.Instance);
        _ = Assert.Throws<IOException>(() => uploader.Upload());
        Assert.Empty(_store.Objects);
        Assert.Contains("shard 0000000000000005 with slots 0-9 20:", After(new ShardNote([5], [6], "0-9 20")), StringComparison.Ordinal);
        Assert.Contains("shard 0000000000000007 with no slots:", After(new ShardNote([7], [6], "")), StringComparison.Ordinal);
        uploader.Forget();
        Assert.Contains("formerly shard 0000000000000007, now with no slots:", After(new ShardNote([], [], "")), StringComparison.Ordinal);
        Assert.Equal("0000000000000005 0000000000000007\n\n\n"u8, Envelope.Read(_store, ShardNote.NameIn(Assert.Single(Histories.Named(_store, "0000000000000005")))));

        string After(ShardNote note)
        {
            node.Shard = (note, IsSuspended: false);
            Assert.True(uploader.Upload());
            return Histories.Describe(Histories.Choose(_store));
        }
    }

    [Fact]
    public void ANewShardBeginsBesideShardsThatAreAtWork()
    {
        Add(1, "a:1", new ShardNote([5], [6], "0-9"), lives: true);
        Add(2, "b:1", new ShardNote([6], [5], "10-16383"), lives: false);
        Assert.Contains("0000000000000002-1, and no cluster is seen to write it", Objection("c:1"), StringComparison.Ordinal);

        // The lost shard is restored, and an empty one has been removed.
        Add(3, "d:1", new ShardNote([6], [5], "10-16383"), lives: true);
        Add(4, "c:1", new ShardNote([7], [], ""), lives: false);
        Assert.Null(Objection("c:1"));
        Assert.Contains("0000000000000003-1, which began at one of these addresses", Objection("d:1"), StringComparison.Ordinal);
        Assert.NotNull(Objection(address: null));
        _living.Clear();
        Assert.NotNull(Objection("c:1"));
    }

    /// <summary>Shard 5 is at work, and knows no other one.</summary>
    [Theory]
    [InlineData(5, true)]
    [InlineData(9, false)]
    [InlineData(0, false)]
    public void TheHistoryOfLostSlotsCountsUnlessItsFellowsHaveForgottenIt(ulong fellow, bool mayBegin)
    {
        Add(1, "a:1", new ShardNote([5], [], ""), lives: true);
        Add(2, "b:1", new ShardNote([6], fellow == 0 ? [] : [fellow], "0-16383"), lives: false);
        Assert.Equal((mayBegin, false), (Objection("c:1") is null, Objection("b:1") is null));
    }

    [Fact]
    public void ASecondShardBeginsBesideAClusterThatHasMetNobody()
    {
        Add(1, "a:1", note: null, lives: true);
        Assert.Null(Objection("b:1"));
        Add(2, "c:1", note: null, lives: false);
        Assert.NotNull(Objection("b:1"));
    }

    private void Add(ulong cluster, string address, ShardNote? note, bool lives)
    {
        var id = new HistoryId(cluster, 1);
        new HistoryLabel((long)cluster, Parent: 0, address).Write(_store, id);
        note?.Write(_store, id);
        End(id, NowMs - 1000);
        _living.AddRange(lives ? [id] : []);
    }

    private void End(HistoryId id, long untilMs) => new LogEnd(new EntryId(1, 1), Digest: 0, untilMs).Write(_store, id);

    /// <summary>All histories end a second ago. Only those of living clusters move on between the two looks.</summary>
    private string? Objection(string? address)
    {
        var watch = new BootstrapWatch(new KeyedStore(_store, keys: null), address is null ? null : [address, "other:1"]);
        _living.ForEach(id => End(id, NowMs - 1000));
        Assert.NotNull(watch.Objection(NowMs - 20_000));
        _living.ForEach(id => End(id, NowMs));
        return watch.Objection(NowMs);
    }
}
