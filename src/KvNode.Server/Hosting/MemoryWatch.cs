using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Native;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Server.Options;
using KvNode.Server.Sessions;

namespace KvNode.Server.Hosting;

/// <summary>Gives garbage back to the system before the process outgrows its bound, and after MEMORY PURGE.</summary>
/// <remarks>
/// Queues and buffers have limits, but the garbage collector and malloc keep freed memory, with long values several times as much as is in
/// use. The collector does not count the write buffers either, which are outside of its heap.
/// </remarks>
internal sealed class MemoryWatch : IDisposable
{
    /// <summary>A node allocates up to a megabyte in a millisecond.</summary>
    private const int BusyMilliseconds = 10;

    private const int IdleMilliseconds = 100;

    /// <summary>An idle node waits longer, up to this time, if it cannot reach its bound sooner.</summary>
    private const int RoomyMilliseconds = 500;

    /// <summary>The node counts as busy for so many looks after its memory has changed by <see cref="BusyBytes"/>.</summary>
    private const int BusyLooks = 200;

    private const int BusyBytes = 4 << 20;

    // Memory that was in use at the last shrink becomes garbage without any growth. So a process near its limit tries again.
    private const int RetryMillisecondsMin = 100;
    private const int RetryMillisecondsMax = 60_000;

    /// <summary>Any client may ask for a purge, which stops all threads. So the next one waits so many times as long as the last one took.</summary>
    private const int PurgePauseFactor = 50;

    private readonly long _limitBytes;
    private readonly Func<long> _boundBytes;
    private readonly long _stepBytes;
    private readonly ClientList _clients;
    private readonly MemoryPurges _purges;
    private readonly Func<EntryNeed?> _presentNeed;
    private readonly ILogger _log;
    private readonly ManualResetEventSlim _stop = new(initialState: false, spinCount: 0);
    private readonly Thread _thread;

    // The least that the process has had since it was shrunk, and the heap since it was collected.
    private long _inUseBytes;
    private long _heapBytes;
    private long _retryAtMs;
    private long _purgeAtMs;
    private int _fruitlessShrinks;
    private long _warnedAtMs = long.MinValue / 2;

    public MemoryWatch(MemoryPlan plan, Func<long> boundBytes, ClientList clients, MemoryPurges purges, Func<EntryNeed?> presentNeed, ILogger log)
    {
        (_purges, _presentNeed, _log) = (purges, presentNeed, log);
        (_limitBytes, _boundBytes, _stepBytes, _clients) = (plan.Limit.Bytes, boundBytes, 2 * plan.QueueBytes, clients);
        _thread = NodeWork.NewThread("kv-memory", NodeScope.Current.IsGuest ? WatchClients : Run);
        _thread.Start();
    }

    public void Dispose()
    {
        _stop.Set();
        _thread.Join();
        _stop.Dispose();
    }

    /// <summary>The heap and the collector belong to a guest's host. So a guest bounds only what it counts itself.</summary>
    private void WatchClients()
    {
        while (!_stop.Wait(IdleMilliseconds))
        {
            _clients.EvictLargest();
        }
    }

    private void Run()
    {
        using var gauge = new AnonymousMemory();
        var (last, busyLooks) = (0L, 0);
        while (!_stop.Wait(busyLooks > 0 ? BusyMilliseconds : IdleMillisecondsAt(last)))
        {
            PurgeIfRequested();
            var bytes = gauge.Read();
            busyLooks = Math.Abs(bytes - last) > BusyBytes ? BusyLooks : Math.Max(0, busyLooks - 1);
            last = bytes;
            _inUseBytes = Math.Min(_inUseBytes, bytes);
            WarnNearLimit(bytes);

            // Both ways stop all threads. So each waits until it has enough to gain, also when more than the bound is in use.
            var gain = WorthwhileBytes();
            if (bytes > Math.Max(_boundBytes() - _stepBytes, _inUseBytes + gain) || (IsNearLimit(bytes) && Environment.TickCount64 >= _retryAtMs))
            {
                Shrink(bytes);
                _inUseBytes = gauge.Read();
                _fruitlessShrinks = bytes - _inUseBytes < gain ? _fruitlessShrinks + 1 : 0;
                _retryAtMs = Environment.TickCount64 + (long)new Backoff(RetryMillisecondsMin, RetryMillisecondsMax).After(_fruitlessShrinks).TotalMilliseconds;
            }
            else if (bytes > _boundBytes() - (3 * _stepBytes) && GC.GetTotalMemory(forceFullCollection: false) > _heapBytes + Math.Max(gain, _heapBytes / 4))
            {
                // This takes a few milliseconds. The heap keeps its memory and uses it again.
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: true, compacting: false);
                _heapBytes = GC.GetTotalMemory(forceFullCollection: false);
            }

            _heapBytes = Math.Min(_heapBytes, GC.GetTotalMemory(forceFullCollection: false));
        }
    }

    private void PurgeIfRequested()
    {
        if (Environment.TickCount64 >= _purgeAtMs && _purges.TryBegin())
        {
            var began = Stopwatch.GetTimestamp();
            ReleaseFreePages();
            _purgeAtMs = Environment.TickCount64 + (long)(PurgePauseFactor * Stopwatch.GetElapsedTime(began).TotalMilliseconds);
            _purges.End();
        }
    }

    private int IdleMillisecondsAt(long bytes) => (int)Math.Clamp((Math.Min(_boundBytes(), _limitBytes) - bytes) >> 20, IdleMilliseconds, RoomyMilliseconds);

    /// <summary>The garbage that is worth a pause. It leaves half of the room below the limit.</summary>
    private long WorthwhileBytes()
    {
        var usual = Math.Max(_stepBytes, _inUseBytes / 8);
        return _inUseBytes < _limitBytes ? Math.Clamp((_limitBytes - _inUseBytes) / 2, usual / 4, usual) : usual;
    }

    private bool IsNearLimit(long bytes) => bytes > _limitBytes / 8 * 7;

    /// <summary>The kernel kills a process beyond the limit of its control group without a word. So the log names the entry before that.</summary>
    private void WarnNearLimit(long bytes)
    {
        const int PauseMilliseconds = 10_000;
        if (IsNearLimit(bytes) && Environment.TickCount64 - _warnedAtMs > PauseMilliseconds && _presentNeed() is { } need)
        {
            _warnedAtMs = Environment.TickCount64;
            Log.MemoryNearLimit(_log, bytes >> 20, _limitBytes >> 20, need.ToString());
        }
    }

    private void Shrink(long bytes)
    {
        // The sweep of the clients comes once a second. Many long commands at once can take all memory before that.
        if (bytes > _limitBytes / 4 * 3)
        {
            _clients.EvictLargest();
        }

        ReleaseFreePages();
    }

    /// <summary>Compacts the heap, and gives all free pages back to the system.</summary>
    private void ReleaseFreePages()
    {
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        Malloc.Trim();
        _heapBytes = GC.GetTotalMemory(forceFullCollection: false);
    }
}
