using System.Collections.Concurrent;
using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Raft;
using Xunit;

namespace KvNode.Server.Tests.Archive;

public sealed class ReadAheadTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly WatchedStore _store = new();

    public void Dispose() => _store.Dispose();

    [Fact]
    public void AWalkHasManyRequestsUnderWayAndAsksOnceForEachSegmentThatItNeeds()
    {
        const int Rounds = 10;
        const ulong Last = 10 + (Rounds * ArchiveLimits.FetchesMax);
        var id = new HistoryId(0xA1, 1);
        for (var index = 1UL; index <= Last + 10; index++)
        {
            _ = Segment.Write(_store, id, termBefore: 1, [new LoggedEntry(new EntryId(1, index), EntryKind.Empty, default)], untilMs: 0);
        }

        // No request is answered alone. A restore reads a day's segments twice, and each round takes the 30 ms of one request.
        var history = History.List(_store, id);
        using var round = new Barrier(ArchiveLimits.FetchesMax);
        _store.BeforeOpen = _ => Assert.True(round.SignalAndWait(Patience));
        Assert.Equal(Enumerable.Range(11, (int)Last - 10), history.Entries(11, Last).Select(static entry => (int)entry.Id.Index));
        Assert.Equal((Rounds, Rounds * ArchiveLimits.FetchesMax), ((int)round.CurrentPhaseNumber, _store.Opened.Count));
        Assert.InRange(2 * (TimeSpan.FromDays(1) / ArchiveLimits.Interval) / ArchiveLimits.FetchesMax * 0.030, 0, 60);
    }

    [Theory]
    [InlineData(10, ArchiveLimits.ReadAheadObjectsMax)]
    [InlineData(ArchiveLimits.ReadAheadBytesMax / 4, 4)]
    [InlineData(ArchiveLimits.ReadAheadBytesMax, 1)]
    [InlineData(ArchiveLimits.ReadAheadBytesMax + 1, 1)]
    public void ItHoldsOnlySoManyObjectsAndBytes(int bytes, int heldMax)
    {
        var plan = Plan(heldMax + 3, bytes);
        var turn = 0;
        _store.BeforeOpen = name => Assert.InRange(int.Parse(name), 0, Volatile.Read(ref turn) + heldMax - 1);
        using var ahead = new ReadAhead(_store, plan);
        foreach (var item in plan)
        {
            Assert.True(Read(ahead, item.Name).AsSpan().SequenceEqual(_store.Model.Objects[item.Name]));
            Assert.True(SpinWait.SpinUntil(() => _store.Opened.Count >= Math.Min(plan.Count, turn + heldMax), Patience));
            _ = Interlocked.Increment(ref turn);
        }

        Assert.Equal(plan.Count, _store.Opened.Count);
    }

    [Fact]
    public void AnErrorComesAtItsObjectAndALostRequestIsMadeAgain()
    {
        var plan = Plan(6, 10);
        var failures = 1;
        _ = _store.Model.Objects.Remove("2");
        _store.Model.Objects["4"] = new byte[20];
        _store.BeforeOpen = name => _ = name switch
        {
            "1" when failures-- > 0 => throw new IOException("lost"),
            "3" => throw new InvalidDataException("damaged"),
            _ => 0,
        };
        using var ahead = new ReadAhead(_store, plan);
        Assert.Equal(10, Read(ahead, "1").Length);
        _ = Assert.Throws<FileNotFoundException>(() => ahead.Open("2"));
        _ = Assert.Throws<InvalidDataException>(() => ahead.Open("3"));
        Assert.Equal([20, 10, 10], new[] { "4", "0", "5" }.Select(name => Read(ahead, name).Length));
    }

    [Fact]
    public void ItReusesItsMemory()
    {
        const int Bytes = 4 << 20;
        var plan = Plan(100, Bytes);
        var allocated = new ConcurrentDictionary<int, long>();
        _store.BeforeOpen = _ => allocated[Environment.CurrentManagedThreadId] = Testing.Allocations.OfThread;
        using var ahead = new ReadAhead(_store, plan);
        plan.ForEach(item => ahead.Open(item.Name).CopyTo(Stream.Null));
        Assert.InRange(allocated.Values.Sum(), 1, ArchiveLimits.ReadAheadBytesMax + Bytes);
    }

    private static byte[] Read(ReadAhead ahead, string name)
    {
        using var read = new MemoryStream();
        using var source = ahead.Open(name);
        source.CopyTo(read);
        return read.ToArray();
    }

    private List<StoredObject> Plan(int count, int bytes)
    {
        var content = new byte[bytes];
        new Random(bytes).NextBytes(content);
        var plan = Enumerable.Range(0, count).Select(i => new StoredObject($"{i}", bytes)).ToList();
        plan.ForEach(item => _store.Model.Objects[item.Name] = content);
        return plan;
    }

    private sealed class WatchedStore : IObjectStore
    {
        public ModelStore Model { get; } = new();

        public ConcurrentQueue<string> Opened { get; } = new();

        public Action<string> BeforeOpen { get; set; } = static _ => { };

        public string Location => Model.Location;

        public Stream Open(string name)
        {
            try
            {
                BeforeOpen(name);
                return Model.Open(name);
            }
            finally
            {
                Opened.Enqueue(name);
            }
        }

        public List<StoredObject> List(string folder, string after = "") => Model.List(folder, after);

        public IObjectWriter Create(string name, double urgency = 0) => Model.Create(name, urgency);

        public void Delete(string name) => Model.Delete(name);

        public void DeleteDrafts(string folder) => Model.DeleteDrafts(folder);

        public void Dispose() => Model.Dispose();
    }
}
