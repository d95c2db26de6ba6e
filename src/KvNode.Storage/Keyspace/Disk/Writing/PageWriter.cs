using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Native;
using KvNode.Storage.Lmdb;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Storage;

/// <summary>Brings the changed pages of write transactions to the disk: in short steps, and with few requests.</summary>
/// <remarks>So a transaction needs little memory, its commit has little left to sync, and the log never waits long. The writer's thread only.</remarks>
internal sealed class PageWriter
{
    // The commit then writes at most half a page of free pages' numbers for each change.
    private const int FreePagesPerChangeMax = 256;
    private const int ChangesMin = 16;

    // A withheld page takes about 20 bytes of memory at the commit. A node with a small page cache can afford these too.
    private const long AffordableFreeBytes = 2L << 30;

    // Withheld pages can make LMDB append a few others, which a nearly full disk must be spared.
    private const long FreeDiskBytesMin = 64L << 20;

    // A flush that is less urgent keeps up without slack.
    private const double SlackUrgencyMin = 0.5;

    // The room for long values shrinks by this factor with each flush that has fewer of them.
    private const double LongValueDecay = 0.9;

    private readonly SafeFileHandle _file;
    private readonly DiskOptions _options;
    private readonly WriteBack _writeBack;
    private readonly Bridges? _bridges;
    private readonly RequestLimit _limit = new();
    private readonly List<PageRun> _changed = [];
    private readonly List<PageRun> _kept = [];
    private LmdbTransaction _transaction = null!;
    private MappedFile _map = null!;
    private ExtentAllocator? _allocator;
    private long _liveBytes;
    private long _longValuePages;
    private long _usualLongValuePages;

    // A transaction that follows a failed one writes no more than it must.
    private bool _hasCommitted = true;
    private bool _isRetry;

    // Since the last step: the bytes of stored values, and the pages that stayed in memory.
    private long _valueBytes;
    private int _pagesKept;

    // The bounds of the next step, and the size from which it may have reached one.
    private long _stepBytes;
    private int _stepRequests;
    private long _lookAtBytes;

    /// <param name="file">The data file. Stays the caller's.</param>
    public PageWriter(SafeFileHandle file, DiskOptions options)
    {
        _file = file;
        _options = options;
        _writeBack = new WriteBack(file);
        PageCache.StopReadahead(file);
        _bridges = FileSystem.WritesInPlace && AllowsBridges ? new Bridges(file) : null;
    }

    /// <summary>The disk requests of all steps so far.</summary>
    public long Requests { get; private set; }

    /// <summary>Their bytes, with the bridges.</summary>
    public long Bytes { get; private set; }

    private FileSystemStatus FileSystem => _options.Pages.FileSystem ?? FileSystemStatus.Of(_file);

    private bool AllowsBridges => _options.Pages.Bridges switch
    {
        BridgeMode.Auto => !(_options.Pages.MayTearWrites ?? BlockDevice.MayTearWrites(_file)),
        var mode => mode == BridgeMode.Always,
    };

    private bool IsShortOfRequests => _options.Pages.IsShortOfRequests ?? _limit.IsReached(Environment.TickCount64);

    private bool MayBridge => _bridges is not null && !_isRetry && (_options.Pages.Bridges == BridgeMode.Always || IsShortOfRequests);

    public void Begin(LmdbTransaction transaction, MappedFile map)
    {
        _transaction = transaction;
        _map = map;
        _allocator = null;
        _longValuePages = 0;
        _isRetry = !_hasCommitted;
        _hasCommitted = false;
        _writeBack.Urgency = 0;
        BeginStep();
    }

    /// <summary>Lets an <see cref="ExtentAllocator"/> place this transaction's pages, if that pays for so many changes.</summary>
    /// <inheritdoc cref="ExtentAllocator(FreeList, int, Action, long)"/>
    public void UseExtents(long changes, long liveBytes, Action probe)
    {
        var list = _transaction.Free;
        if (!_options.Pages.UsesExtents || _isRetry || changes < ChangesMin || !list.IsKnown(_map.PageBytes))
        {
            return;
        }

        var freeBytes = (list.NextPage * _map.PageBytes) - liveBytes;
        var freeBytesMax = Math.Min(changes * FreePagesPerChangeMax * _map.PageBytes, Math.Max(_options.Pages.CacheBytes, AffordableFreeBytes));
        if (freeBytes > freeBytesMax || FileSystem.FreeBytes < FreeDiskBytesMin)
        {
            return;
        }

        Invariant.Check(_allocator is null, "a transaction has one allocator");
        _liveBytes = liveBytes;
        _allocator = new ExtentAllocator(list, _map.PageBytes, probe, 2 * _usualLongValuePages);
        OfferPages();
    }

    /// <summary>Follows each change of the transaction.</summary>
    public void OfferPages() => _allocator?.OfferPages();

    /// <summary>Precedes each put of a value.</summary>
    /// <returns>True: the caller brings the record's leaf into its final form, and then calls <see cref="OfferRun"/>.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool AnnounceValue(int bytes)
    {
        if (bytes <= _map.PageBytes - PageFile.HeaderBytes)
        {
            return false;
        }

        if (PagesOf(bytes) is >= ExtentAllocator.LongValuePages and var pages)
        {
            _longValuePages += pages;
        }

        return _allocator is { HasEnded: false };
    }

    public void OfferRun(int valueBytes) => _allocator!.OfferRun(PagesOf(valueBytes));

    /// <summary>Counts a change.</summary>
    /// <returns>True: the caller lets LMDB spill its pages, and then calls <see cref="Step"/>.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryFillStep(int valueBytes)
    {
        _valueBytes += valueBytes;
        var bytes = Math.Max(_valueBytes, (long)(_transaction.Dirty.Count - _pagesKept) * _map.PageBytes);
        return bytes >= _lookAtBytes && LookAtStep(bytes);
    }

    /// <summary>Has the disk take the spilled pages.</summary>
    /// <inheritdoc cref="DiskShare.Step" path="/param[@name='urgency']"/>
    /// <returns>0, or the errno of a bridge.</returns>
    /// <exception cref="SyncFailedException">The disk lost a write.</exception>
    public int Step(double urgency)
    {
        var spilled = FindSpilled();
        var step = StepPlan.Of(spilled, _map.PageBytes, MayBridge);
        if (step.LongestGap > 0 && _bridges!.Write(spilled, _map, ref step) is not 0 and var error)
        {
            return error;
        }

        Requests += step.Requests;
        Bytes += step.Bytes;
        _writeBack.Urgency = urgency;
        _limit.Add(step, _writeBack.Step(step.Cost), Environment.TickCount64);
        _allocator?.MayGrow = urgency >= SlackUrgencyMin && IsShortOfRequests && HasRoomForSlack();
        BeginStep();
        return 0;
    }

    /// <summary>Follows the transaction's last change.</summary>
    public void PrepareCommit()
    {
        if (_allocator is not null)
        {
            _allocator.End();
            _allocator = null;
            _usualLongValuePages = (long)(_usualLongValuePages * LongValueDecay);
        }

        _usualLongValuePages = Math.Max(_usualLongValuePages, _longValuePages);
    }

    public void OnCommitted() => _hasCommitted = true;

    /// <summary>The transaction has failed, but not for lack of space, so its repeat may write as it did.</summary>
    /// <remarks>Each child of a guarded transaction copies LMDB's list of free pages, and the allocator keeps that list short.</remarks>
    public void OnPageFull() => _hasCommitted = !_isRetry;

    private int PagesOf(int valueBytes) => PageFile.PagesOfValue(valueBytes, _map.PageBytes);

    private void BeginStep()
    {
        _valueBytes = 0;
        _pagesKept = _transaction.Dirty.Count;
        _stepBytes = _options.StepBytes ?? WriteBack.StepBytesAt(_writeBack.Urgency);
        _stepRequests = _writeBack.StepRequests;
        _lookAtBytes = _options.StepBytes ?? Math.Min(_stepBytes, (long)_stepRequests * _map.PageBytes);
    }

    /// <returns>True when it is full.</returns>
    private bool LookAtStep(long bytes)
    {
        _transaction.Dirty.CopyTo(_changed);
        var spareRequests = _stepRequests + _pagesKept - StepPlan.Of(CollectionsMarshal.AsSpan(_changed), _map.PageBytes, MayBridge).Cost;

        // A page adds one request at most. Each look passes over all pages, so a large step may overshoot by an eighth.
        _lookAtBytes = Math.Min(_stepBytes, bytes + Math.Max(spareRequests * _map.PageBytes, bytes / 8));
        return bytes >= _stepBytes || spareRequests <= 0;
    }

    /// <summary>A spill leaves out the pages that cursors stand on.</summary>
    private ReadOnlySpan<PageRun> FindSpilled()
    {
        _transaction.Dirty.CopyTo(_kept);
        foreach (var run in _kept)
        {
            _ = _changed.Remove(run);
        }

        return CollectionsMarshal.AsSpan(_changed);
    }

    /// <summary>Slack leaves a quarter of the disk free, and beyond that the room for a backup or a compaction.</summary>
    private bool HasRoomForSlack()
    {
        var fileBytesMax = Math.Min(_liveBytes + (_liveBytes / 100 * _options.Pages.SlackPercent), _options.Pages.CacheBytes);
        if (_transaction.Free.NextPage * _map.PageBytes >= fileBytesMax)
        {
            return false;
        }

        var disk = FileSystem;
        return disk.FreeBytes >= (disk.TotalBytes / 4) + _liveBytes;
    }
}
