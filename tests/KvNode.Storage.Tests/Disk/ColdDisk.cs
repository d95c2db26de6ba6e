using KvNode.Storage.Lmdb;

namespace KvNode.Storage.Tests;

/// <summary>A disk in the place of a store's page cache. No page is in memory until somebody has waited for it.</summary>
internal sealed class ColdDisk : IColdDisk
{
    private static readonly int PageBytes = Environment.SystemPageSize;

    private readonly object _gate = new();
    private readonly HashSet<long> _cached = [];
    private readonly HashSet<long> _inFlight = [];

    // Pages that were asked for since the last round trip.
    private readonly HashSet<long> _newest = [];

    // For each thread, the cold pages that it has asked or waited for.
    private readonly Dictionary<int, int> _lacked = [];
    private readonly MappedFile _map;
    private long _answers;
    private bool _isHeld;

    public ColdDisk(Store store)
    {
        _map = store.Disk.Map;
        _map.Disk = this;
        Evict();
    }

    /// <summary>Pages that were read.</summary>
    public int Reads { get; private set; }

    /// <summary>Pages that somebody waited for without having asked for them: one read in flight.</summary>
    public int Faults { get; private set; }

    /// <summary>Grows whenever the calling thread asks or waits for a cold page. The store's own threads do not change it.</summary>
    public int LackedByThread
    {
        get
        {
            lock (_gate)
            {
                return _lacked.GetValueOrDefault(Environment.CurrentManagedThreadId);
            }
        }
    }

    /// <summary>Times that somebody waited for the disk, if each wait lets all reads in flight arrive.</summary>
    public int RoundTrips { get; private set; }

    /// <summary>Calls that stand for mincore(2).</summary>
    public int Questions { get; private set; }

    public int MostInFlight { get; private set; }

    /// <summary>Threads that wait for <see cref="Answer"/>.</summary>
    public int Waiters { get; private set; }

    /// <summary>Empties the cache and clears the counters. The store notices it.</summary>
    public void Evict()
    {
        lock (_gate)
        {
            _cached.Clear();
            _inFlight.Clear();
            _newest.Clear();
            Reads = Faults = RoundTrips = MostInFlight = 0;
        }

        _map.Forget();
        ShowColdPage();
    }

    /// <summary>Only the page of <see cref="ShowColdPage"/> stays cold.</summary>
    public void CacheAllButFirst(long fileBytes)
    {
        lock (_gate)
        {
            _cached.UnionWith(PagesOf(PageBytes, fileBytes));
        }
    }

    /// <summary>The store counts as cold for the next seconds.</summary>
    public unsafe void ShowColdPage() => _ = _map.IsCached(_map.Start);

    /// <summary>From now on a read takes until the next <see cref="Answer"/>.</summary>
    public void Hold()
    {
        lock (_gate)
        {
            _isHeld = true;
        }
    }

    /// <summary>Ends the reads that somebody waits for.</summary>
    /// <param name="staysHeld">False: later reads take no time.</param>
    public void Answer(bool staysHeld = true)
    {
        lock (_gate)
        {
            (_isHeld, Waiters) = (staysHeld, 0);
            _answers++;
            Monitor.PulseAll(_gate);
        }
    }

    public void FindCached(long offset, Span<byte> pages)
    {
        lock (_gate)
        {
            Questions++;
            for (var i = 0; i < pages.Length; i++)
            {
                pages[i] = _cached.Contains((offset / PageBytes) + i) ? (byte)1 : (byte)0;
            }
        }
    }

    public void StartReading(long offset, long bytes)
    {
        lock (_gate)
        {
            CountLacked(offset, bytes);
            Reads += PagesOf(offset, bytes).Count(page => !_cached.Contains(page) && _inFlight.Add(page) && _newest.Add(page));
            MostInFlight = Math.Max(MostInFlight, _inFlight.Count);
        }
    }

    public void WaitFor(long offset, long bytes)
    {
        lock (_gate)
        {
            CountLacked(offset, bytes);
            if (_isHeld && !PagesOf(offset, bytes).All(_cached.Contains))
            {
                Waiters++;
                for (var answers = _answers; answers == _answers;)
                {
                    _ = Monitor.Wait(_gate);
                }
            }

            if (PagesOf(offset, bytes).Any(page => !_cached.Contains(page) && (_newest.Contains(page) || !_inFlight.Contains(page))))
            {
                RoundTrips++;
                _newest.Clear();
            }

            var unasked = PagesOf(offset, bytes).Count(page => _cached.Add(page) && !_inFlight.Remove(page));
            (Reads, Faults) = (Reads + unasked, Faults + unasked);
        }
    }

    private void CountLacked(long offset, long bytes) =>
        _lacked[Environment.CurrentManagedThreadId] = LackedByThread + PagesOf(offset, bytes).Count(page => !_cached.Contains(page));

    private static IEnumerable<long> PagesOf(long offset, long bytes) =>
        Enumerable.Range(0, (int)((bytes + PageBytes - 1) / PageBytes)).Select(page => (offset / PageBytes) + page);
}
