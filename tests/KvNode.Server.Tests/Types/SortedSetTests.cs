using KvNode.Commands.Types;
using KvNode.Commands.Types.SortedSets;
using KvNode.Storage;
using KvNode.Storage.Tests;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Large sorted sets: what a node remembers of them must never change an answer.</summary>
public sealed class SortedSetTests : IDisposable
{
    private static readonly byte[] Key = "set"u8.ToArray();

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;
    private readonly SortedSet<(int Score, int Member)> _model = [];
    private ulong _index;

    public SortedSetTests() => _store = Store.Open(_directory.Path, new StoreOptions
    {
        Layouts = DataTypes.Layouts,
        FlushInterval = TimeSpan.FromHours(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void RanksAreThoseOfAPlainSetForEveryView() => Seeds.Run(nameof(RanksAreThoseOfAPlainSetForEveryView), random =>
    {
        var next = _model.Count;
        Change(random, 6000, ref next, isQueue: false);
        var old = new List<(StoreReadView View, (int, int)[] Expected)>();
        for (var round = 0; round < 40; round++)
        {
            Change(random, random.Next(1, 400), ref next, isQueue: random.Next(2) == 0);
            if (random.Next(10) == 0)
            {
                _store.Checkpoint();
            }

            if (random.Next(4) == 0)
            {
                old.Add((_store.OpenView(), [.. _model]));
            }

            using var view = _store.OpenView();
            CheckRanks(view, [.. _model], random);
            foreach (var (past, expected) in old)
            {
                CheckRanks(past, expected, random);
            }
        }

        old.ForEach(static pair => pair.View.Dispose());
    });

    /// <summary>The newer view counts the members. Nobody has noted what changed before that.</summary>
    [Fact]
    public void AnOldViewDoesNotTakeTheRanksOfANewerOne()
    {
        const int Members = 10_000;
        Fill("old"u8, Members);
        using var old = _store.OpenView();
        using (var batch = new TestBatch(_store, ++_index))
        {
            using var set = batch.View.SortedSet("old"u8);
            for (var i = 0; i < 1_000; i++)
            {
                Assert.True(set.Remove(Member(i)));
            }
        }

        using (var now = _store.OpenView())
        {
            using var set = now.SortedSet("old"u8);
            Assert.Equal(4_000, set.RankOf(5_000, Member(5_000)));
        }

        using var before = old.SortedSet("old"u8);
        Assert.Equal(5_000, before.RankOf(5_000, Member(5_000)));
        using var forward = before.ScanFromRank(9_500);
        using var backward = before.ScanFromRank(9_500, descending: true);
        Assert.True(forward.MoveNext() && backward.MoveNext());
        Assert.Equal((9_500, Members - 1 - 9_500), (forward.Score, backward.Score));
    }

    /// <summary>A script would otherwise have them counted again and again, at no price.</summary>
    [Fact]
    public void ACommandPaysForTheMembersThatItHasCounted()
    {
        const int Sets = RankedCollections.CollectionsMax + 1;
        const int Members = ItemRanks.ItemsMin + 1;
        for (var i = 0; i < Sets; i++)
        {
            Fill([(byte)i], Members);
        }

        using var batch = new TestBatch(_store, ++_index);
        batch.View.BeginCommand();
        batch.View.IsWriting = true;
        AskReadersForRanks(Sets, Members);
        for (var round = 0; round < 3; round++)
        {
            for (var i = 0; i < Sets - 1; i++)
            {
                using var set = batch.View.SortedSet([(byte)i]);
                Assert.Equal(round == 0 ? Members : 0, set.TakeUncounted());
                Assert.Equal(Members - 1, set.RankOf(Members - 1, Member(Members - 1)));
            }

            // Ranks that are paid for stay counted, whatever readers ask for.
            AskReadersForRanks(Sets, Members);
            var layers = batch.View.Layers;
            for (var i = 0; i < Sets - 1; i++)
            {
                var id = ValueHead.CollectionId(layers.TryGetKey(batch.View.Table, [(byte)i], out var head) ? head : default);
                Assert.True(layers.Top.Notes.Ranked.TryFind(id, out var ranks) && ranks.IsCountedAt(layers.Sequence));
            }
        }

        // One more than the node remembers: each is paid for each time.
        for (var i = 0; i < 2 * Sets; i++)
        {
            using var set = batch.View.SortedSet([(byte)((Sets - 1 + i) % Sets)]);
            Assert.Equal(Members, set.TakeUncounted());
        }

        batch.View.IsWriting = false;
    }

    /// <summary>New members of one score come in one place, and not at the end. Old views and undone writes meet the stretches that are split there.</summary>
    [Fact]
    public void MembersThatComeInOnePlaceAreCountedOnlyThere()
    {
        const int Members = 40_000;
        const int Added = 100;
        Fill(Key, Members);
        using (var view = _store.OpenView())
        using (var set = view.SortedSet(Key))
        {
            Assert.Equal(1, set.RankOf(1, Member(1)));
        }

        var (old, steps) = (new Queue<StoreReadView>(), 0L);
        for (var round = 0; round < 100; round++)
        {
            using (var batch = new TestBatch(_store, ++_index))
            {
                batch.View.BeginCommand();
                AddSome(batch.View, round * Added);
                var mark = batch.View.Mark();
                AddSome(batch.View, Members);
                if (round % 2 == 1)
                {
                    steps += CheckAround(batch.View);
                }

                batch.View.UndoTo(mark);
            }

            old.Enqueue(_store.OpenView());
            if (old.Count == 3)
            {
                using var view = old.Dequeue();
                steps += CheckAround(view);
            }
        }

        Array.ForEach([.. old], static view => view.Dispose());
        Assert.InRange(steps, 50 * Added, 150 * 3 * ItemRanks.StretchItems);

        static void AddSome(WriteView view, int first)
        {
            using var set = view.SortedSet(Key);
            for (var i = first; i < first + Added; i++)
            {
                set.Add(Member(Members + i), (Members / 2) + 0.5);
            }
        }

        static long CheckAround(KeyspaceView view)
        {
            var before = view.Layers.Steps;
            using var set = view.SortedSet(Key);
            Assert.Equal((Members / 2) + 1, set.RankOf((Members / 2) + 0.5, Member(Members)));
            Assert.Equal(set.Count - (Members / 2) + 1, set.RankOf((Members / 2) + 1, Member((Members / 2) + 1)));
            return view.Layers.Steps - before;
        }
    }

    /// <summary>Without that, the thousandth member costs a thousand steps, and the others wait.</summary>
    [Fact]
    public void AQueueDoesNotWalkOverWhatWasTakenOut()
    {
        const int Members = 20_000;
        using (var batch = new TestBatch(_store, ++_index))
        {
            batch.View.BeginCommand();
            using var set = batch.View.SortedSet(Key);
            for (var i = 0; i < Members; i++)
            {
                set.Add(Member(i), i);
            }
        }

        _store.Checkpoint();
        var taken = 0;
        while (taken < Members - 10)
        {
            using var batch = new TestBatch(_store, ++_index);
            batch.View.BeginCommand();
            batch.View.DeletedItemsMax = 2 * DeadRun.StepsMin;
            for (var i = 0; i < 500 && taken < Members - 10; i++, taken++)
            {
                using var set = batch.View.SortedSet(Key);
                using var members = set.Scan(ScoreRange.All);
                Assert.True(members.MoveNext());
                Assert.Equal(taken, members.Score);
                set.Remove(members.Member, members.Score);
            }
        }
    }

    private static byte[] Member(int number) => [(byte)(number >> 16), (byte)(number >> 8), (byte)number];

    private void Fill(ReadOnlySpan<byte> key, int members)
    {
        using var batch = new TestBatch(_store, ++_index);
        using var set = batch.View.SortedSet(key);
        for (var i = 0; i < members; i++)
        {
            set.Add(Member(i), i);
        }
    }

    private void AskReadersForRanks(int sets, int members)
    {
        using var view = _store.OpenView();
        for (var i = 0; i < sets; i++)
        {
            using var set = view.SortedSet([(byte)i]);
            Assert.Equal(members / 2, set.RankOf(members / 2, Member(members / 2)));
        }
    }

    /// <summary>Adds and removes members; some of it is taken back.</summary>
    private void Change(Random random, int changes, ref int next, bool isQueue)
    {
        using var batch = new TestBatch(_store, ++_index);
        batch.View.BeginCommand();
        using (var set = batch.View.SortedSet(Key))
        {
            for (; changes > 0; changes--)
            {
                if (_model.Count > 5000 && random.Next(2) == 0)
                {
                    var gone = isQueue ? _model.Min : _model.ElementAt(random.Next(50));
                    _ = _model.Remove(gone);
                    Assert.True(set.Remove(Member(gone.Member)));
                    continue;
                }

                var added = (Score: isQueue ? next : random.Next(next + 1), Member: next++);
                _ = _model.Add(added);
                set.Add(Member(added.Member), added.Score);
            }
        }

        batch.View.BeginCommand();
        var mark = batch.View.Mark();
        using (var set = batch.View.SortedSet(Key))
        {
            set.Add("undone"u8, random.Next(next + 1));
            using var members = set.ScanFromRank(random.Next((int)set.Count));
            _ = members.MoveNext();
            set.Remove(members.Member, members.Score);
        }

        batch.View.UndoTo(mark);
    }

    private static void CheckRanks(StoreReadView view, (int Score, int Member)[] expected, Random random)
    {
        using var set = view.SortedSet(Key);
        Assert.Equal(expected.Length, set.Count);
        for (var i = 0; i < 5; i++)
        {
            var rank = random.Next(expected.Length);
            Assert.Equal(rank, set.RankOf(expected[rank].Score, Member(expected[rank].Member)));
            using var forward = set.ScanFromRank(rank);
            using var backward = set.ScanFromRank(expected.Length - 1 - rank, descending: true);
            Assert.True(forward.MoveNext() && backward.MoveNext());
            Assert.Equal(expected[rank].Member, forward.Member[2] + (forward.Member[1] << 8) + (forward.Member[0] << 16));
            Assert.Equal(forward.Member.ToArray(), backward.Member.ToArray());
            var range = new ScoreRange(expected[rank / 2].Score, expected[rank].Score);
            Assert.Equal(expected.Count(one => one.Score >= range.Min && one.Score <= range.Max), set.CountOf(range));
        }
    }
}
