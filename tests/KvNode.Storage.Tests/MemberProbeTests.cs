using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>A write's probe gives the answers and charges of lookups, however far its walk gets.</summary>
public sealed class MemberProbeTests : IDisposable
{
    private const int Members = 400;
    private const int Gap = 20;

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;
    private ulong _index;

    public MemberProbeTests() => _store = Store.Open(_directory.Path, new StoreOptions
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
    public void ItWalksBesideDeletedAndChangedMembers()
    {
        Fill(static _ => true);
        Write(static view =>
        {
            using var map = view.Map("map"u8);
            for (var member = 0; member < Members; member += 3)
            {
                _ = map.Remove(Name(member * Gap));
                _ = map.Set(Name((member + 1) * Gap), "a longer value"u8);
            }
        });
        Assert.InRange(Compare(), Members, 2 * Members);
    }

    [Fact]
    public void ItGivesUpAmongManyDeletedMembers()
    {
        Fill(static _ => true, step: 1);
        Write(static view =>
        {
            using var map = view.Map("map"u8);
            for (var number = 0; number < Members * Gap; number++)
            {
                _ = number % Gap == 0 || map.Remove(Name(number));
            }
        });
        Assert.InRange(Compare(), 1, Members * Gap / 2);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ItGivesUpAtALongName(bool isOnDisk)
    {
        Fill(static number => number % 3 != 0);
        Write(static view =>
        {
            using var map = view.Map("map"u8);
            _ = map.Set([.. Name(10 * Gap), .. new byte[5000]], default);
        });
        if (isOnDisk)
        {
            _store.Checkpoint();
        }

        Assert.InRange(Compare(), 1, 12);
    }

    private static byte[] Name(int number) => Encoding.ASCII.GetBytes($"{number:d8}");

    private void Fill(Func<int, bool> has, int step = Gap)
    {
        Write(view =>
        {
            using var map = view.Map("map"u8);
            for (var number = 0; number < Members * Gap; number += step)
            {
                _ = has(number) && map.Set(Name(number), Name(number));
            }
        });
        _store.Checkpoint();
    }

    /// <returns>The steps of the probe's walk.</returns>
    private long Compare()
    {
        var steps = 0L;
        Write(view =>
        {
            var items = view.ItemsOf("map"u8);
            var stepsBefore = view.Layers.Steps;
            view.Meter.Start(workMax: 1L << 40);
            using var probe = new MemberProbe(items, Members);
            for (var number = 0; number < (Members + 5) * Gap; number += Gap)
            {
                var before = view.Meter.Work;
                var isMember = items.TryGetMember(Name(number), out var expected);
                var price = view.Meter.Work - before;
                Assert.Equal(isMember, probe.TryGet(Name(number), out var value));
                Assert.Equal(isMember ? expected.ToArray() : [], value.ToArray());
                Assert.Equal(before + (2 * price), view.Meter.Work);
            }

            view.Meter.Stop();
            steps = view.Layers.Steps - stepsBefore;
        });
        return steps;
    }

    private void Write(Action<WriteView> write)
    {
        using var batch = new TestBatch(_store, ++_index);
        batch.View.BeginCommand();
        write(batch.View);
    }
}
