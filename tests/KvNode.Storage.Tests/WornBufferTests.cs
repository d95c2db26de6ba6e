using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Deleted items of the disk have a tombstone in the write buffer until a flush, and each walk passes those between close members.
/// An early flush ends that.</summary>
public sealed class WornBufferTests : IDisposable
{
    private const int Members = 40_000;
    private const int Apart = 20;

    private static readonly byte[] Key = "set"u8.ToArray();

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;
    private ulong _index;

    public WornBufferTests() => _store = Store.Open(_directory.Path, new StoreOptions
    {
        Layouts = TestLayouts.All,
        FlushInterval = TimeSpan.FromDays(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void WalksThatLoseTimeOnDeletedItemsBringAFlush()
    {
        Change(added: Enumerable.Range(0, Members), removed: []);
        _store.Checkpoint();
        Change(added: [], removed: Enumerable.Range(0, Members).Where(static number => number % Apart != 0));
        Assert.Equal(Members, Steps());
        Walk();
        Change(added: [Members], removed: []);
        Assert.Equal(Members + 1, Steps());
        for (var i = 0; i < 2000 && !IsWornOut(); i++)
        {
            Walk();
        }

        Change(added: [Members + 1], removed: []);
        Assert.True(SpinWait.SpinUntil(() => _store.DurableIndex == _index, TimeSpan.FromMinutes(1)), "no flush comes");
        Assert.True(SpinWait.SpinUntil(() => Steps() == (Members / Apart) + 2, TimeSpan.FromMinutes(1)), $"{Steps()} steps");
    }

    /// <summary>No flush can help the walks of one script. Later keys are found beside the one run, and then in the runs again.</summary>
    [Fact]
    public void WalksThatLoseTimeOnDeletedKeysSortThemIntoOneRun()
    {
        const int Keys = 12_000;
        using var batch = new TestBatch(_store, ++_index);
        var (view, live) = (batch.View, new SortedSet<string>(StringComparer.Ordinal));
        Write(0, Keys, Apart);
        Assert.InRange(WalkKeys(), 5, 30);
        _ = WalkKeys();
        Assert.Equal(1, WalkKeys());
        Write(Keys, 1000, apart: 1);
        Assert.Equal(1, WalkKeys());
        Write(Keys + 1000, 4000, apart: 1);
        Assert.InRange(WalkKeys(), 5, 30);

        void Write(int first, int count, int apart)
        {
            for (var i = first; i < first + count; i++)
            {
                var key = $"{i * 7919 % 20_011:d5}";
                view.SetString(Encoding.ASCII.GetBytes(key), "v"u8);
                Assert.True(i % apart == 0 ? live.Add(key) : view.Remove(Encoding.ASCII.GetBytes(key)));
            }
        }

        int WalkKeys()
        {
            var found = new List<string>();
            using (var keys = view.Scan())
            {
                while (keys.MoveNext())
                {
                    found.Add(Encoding.ASCII.GetString(keys.Key));
                }
            }

            Assert.Equal(live, found);
            return view.Layers.Top.Runs;
        }
    }

    private void Change(IEnumerable<int> added, IEnumerable<int> removed)
    {
        using var batch = new TestBatch(_store, ++_index);
        batch.View.BeginCommand();
        using var set = batch.View.Map(Key);
        foreach (var number in added)
        {
            _ = set.Set(Name(number), default);
        }

        foreach (var number in removed)
        {
            _ = set.Remove(Name(number));
        }
    }

    private bool IsWornOut()
    {
        using var view = _store.OpenView();
        return view.Layers.Top.IsWornOut;
    }

    private void Walk()
    {
        using var view = _store.OpenView();
        using var set = view.Map(Key);
        using var members = set.Scan();
        while (members.MoveNext())
        {
            // It only passes them.
        }
    }

    /// <summary>Items that a walk passes, deleted ones included.</summary>
    private int Steps()
    {
        using var view = _store.OpenView();
        using var set = view.Map(Key);
        using var members = set.Scan();
        var steps = 0;
        while (members.Step())
        {
            steps++;
        }

        return steps;
    }

    private static byte[] Name(int number) => Encoding.ASCII.GetBytes($"{number:d8}");
}
