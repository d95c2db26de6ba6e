using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Decides when a compaction is worth its work. Free space alone does not say so: a store of 100 MB under heavy writes needs a file of 400 MB,
/// because flushes write new pages before they free the old ones. A compaction would give those 300 MB back, the next flushes would take them again,
/// and so on for ever. So a compaction is due only if it frees more than half of the file, beyond the room that the writes have needed lately.</summary>
/// <remarks>Pure: it gets a <see cref="StoreSpace"/> each second, and reads only its clock. One thread at a time.</remarks>
/// <param name="slackPercent"><c>--store-slack</c>.</param>
internal sealed class CompactionPolicy(int slackPercent, TimeProvider time)
{
    // A file holds the pages that so many flushes have replaced.
    private const int FlushesInFile = 2;
    private const int PauseGrowth = 4;

    private StoreSpace _space = new();
    private long _changedAt = time.GetTimestamp();
    private ulong _changedIndex;
    private long? _flushAskedAt;

    // The file has been mostly free since then, and the store had replaced so many bytes until then.
    private long _freeSince = time.GetTimestamp();
    private long _replacedBefore;

    // Since the last compaction.
    private long _dataBytesMax;

    // The last compaction, also one that an operator began, and the pause after it.
    private CompactionStatus _last = new();
    private long _lastEndedAt;
    private TimeSpan _pause;

    /// <summary>No key has changed for a while, and the file has all changes.</summary>
    public bool IsQuiet => time.GetElapsedTime(_changedAt) >= Limits.CompactionQuietTime && _space.DurableIndex >= _changedIndex;

    private bool HasDataHalved => 2 * _space.DataBytes < _dataBytesMax;

    /// <summary>The last compaction knows better than the estimate, for as long as most of its data is there.</summary>
    private long NewFileBytes => HasDataHalved ? _space.DataBytes : Math.Max(_space.DataBytes, _last.NewFileBytes);

    /// <summary>The room that the heaviest writes take beside the data.</summary>
    private long WriteRoomBytesMax => (FlushesInFile * _space.DataBytes) + (_space.DataBytes / 100 * slackPercent);

    public void Observe(StoreSpace space)
    {
        if (space.KeyChanges != _space.KeyChanges)
        {
            _changedAt = time.GetTimestamp();
            _changedIndex = space.AppliedIndex;
        }

        _space = space;
        if (!space.Compaction.IsInProgress && space.Compaction != _last)
        {
            NoteEnd(space.Compaction);
        }

        _dataBytesMax = Math.Max(_dataBytesMax, Math.Max(space.DataBytes, space.PeakDataBytes));
        var writeRoomBytes = Math.Min(space.ReplacedBytes - _replacedBefore, WriteRoomBytesMax);
        if (!IsMostlyFree(writeRoomBytes))
        {
            _freeSince = time.GetTimestamp();
            _replacedBefore = space.ReplacedBytes;
        }
    }

    /// <summary>Deletions show in the file only after a flush, and the store's own timer may take a minute.</summary>
    /// <returns>True: the caller asks for a flush.</returns>
    public bool TryAskForFlush()
    {
        var isUseful = _space.FileBytes >= Limits.CompactionGainBytesMin && _space.DurableIndex < _changedIndex;
        var isTooSoon = _flushAskedAt is { } askedAt && time.GetElapsedTime(askedAt) < Limits.CompactionFlushPause;
        if (!isUseful || isTooSoon || time.GetElapsedTime(_changedAt) < Limits.CompactionQuietTime / 2)
        {
            return false;
        }

        _flushAskedAt = time.GetTimestamp();
        return true;
    }

    /// <returns>Why a compaction is due, for the log; null: none is.</returns>
    public string? FindReason()
    {
        // A compaction that succeeds leaves no free pages, so only one that has failed or was cancelled needs a pause here.
        if (_space.HoldsUpWrites && !_space.Compaction.IsInProgress && (_last.LastOutcome == CompactionOutcome.Done || !IsPausing()))
        {
            return "writes are refused until the file system has the space of the deleted data back";
        }

        if (_space.Compaction.IsInProgress || IsPausing() || !IsMostlyFree(writeRoomBytes: 0))
        {
            return null;
        }

        if (IsQuiet && HasDataHalved)
        {
            return "the store is quiet after it has lost most of its data";
        }

        if (IsQuiet && IsMostlyFree(WriteRoomBytesMax))
        {
            return "the store is quiet, and even heavy writes would leave most of the file free";
        }

        var isUnused = time.GetElapsedTime(_freeSince) >= Limits.CompactionWatchTime;
        return isUnused ? $"the writes of {Limits.CompactionWatchTime.TotalMinutes} minutes have left most of the file free" : null;
    }

    private bool IsMostlyFree(long writeRoomBytes)
    {
        var neededBytes = NewFileBytes + writeRoomBytes;
        var gainBytes = _space.FileBytes - neededBytes;
        return gainBytes > neededBytes && gainBytes >= Limits.CompactionGainBytesMin;
    }

    private bool IsPausing()
    {
        if (_last.LastOutcome == CompactionOutcome.None)
        {
            return false;
        }

        // With the same data in the same file, a compaction would fail again, or the file would grow again.
        var isRepeat = !HasDataHalved && _space.FileBytes < 2 * _last.OldFileBytes;
        var elapsed = time.GetElapsedTime(_lastEndedAt);
        return elapsed < _pause || (isRepeat && elapsed < Limits.CompactionRepeatPause);
    }

    private void NoteEnd(CompactionStatus status)
    {
        var isSeries = _last.LastOutcome != CompactionOutcome.None && time.GetElapsedTime(_lastEndedAt) < 2 * Limits.CompactionPauseMax;
        var longerPause = new TimeSpan(Math.Min(PauseGrowth * _pause.Ticks, Limits.CompactionPauseMax.Ticks));
        _pause = isSeries ? longerPause : Limits.CompactionPauseMin;
        _last = status;
        _lastEndedAt = time.GetTimestamp();
        _dataBytesMax = 0;
    }
}

/// <summary>The numbers of a store by which the <see cref="CompactionPolicy"/> decides.</summary>
internal sealed record StoreSpace
{
    public long FileBytes { get; init; }

    /// <inheritdoc cref="Store.CompactedBytes"/>
    public long DataBytes { get; init; }

    /// <inheritdoc cref="StoreCompactor.TakePeakDataBytes"/>
    public long PeakDataBytes { get; init; }

    /// <inheritdoc cref="Store.ReplacedBytes"/>
    public long ReplacedBytes { get; init; }

    /// <inheritdoc cref="DiskReserve.NeedsCompaction"/>
    public bool HoldsUpWrites { get; init; }

    public long KeyChanges { get; init; }

    public ulong AppliedIndex { get; init; }

    public ulong DurableIndex { get; init; }

    public CompactionStatus Compaction { get; init; } = new();

    public static StoreSpace Of(Store store)
    {
        // First, so that the sizes are not older: the old file beside the end of its compaction would look like one that has grown again.
        var compaction = store.Compactor.Status;
        var status = store.Status;
        return new StoreSpace
        {
            FileBytes = status.FileBytes,
            DataBytes = store.CompactedBytes,
            PeakDataBytes = store.Compactor.TakePeakDataBytes(),
            ReplacedBytes = store.ReplacedBytes,

            // The reserve's measurement may be older than the end of a compaction.
            HoldsUpWrites = store.Reserve.NeedsCompaction && status.FreeBytes >= status.ReserveMissingBytes,
            KeyChanges = status.KeyChanges,
            AppliedIndex = store.AppliedIndex,
            DurableIndex = status.DurableIndex,
            Compaction = compaction,
        };
    }
}
