using System.Buffers;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using Microsoft.Extensions.Logging;

namespace KvNode.Archive.Writing;

/// <summary>A reason for a new full backup. Each finding is another instance.</summary>
/// <param name="Newest">The newest full backup at that time; null: there was none.</param>
/// <param name="DueMs">The backup waits until then, because a target that damages each one must not get them without a pause.</param>
internal sealed record Finding(HistoryId History, string? Newest, string Text, long DueMs)
{
    /// <summary>The key has changed, and nothing is wrong.</summary>
    public bool IsPlanned { get; init; }
}

/// <summary>
/// The leader's check that the newest state can be restored. It compares the sizes in a listing with the <see cref="Inventory"/>, which is cheap.
/// It reads the objects through when it begins to lead, after each full backup, and then now and then.
/// </summary>
/// <remarks>One thread, which may block for as long as the target likes. Any thread may read the finding.</remarks>
/// <param name="leads">A reading ends when this turns false.</param>
internal sealed class BackupAuditor(KeyedStore store, IArchiveSource source, ArchiveLosses losses, Func<bool> leads, ILogger log)
{
    private Backoff _repairs = new(ArchiveLimits.RepairPauseMin, ArchiveLimits.RepairPauseMax);
    private volatile Finding? _finding;
    private (HistoryId History, Inventory? Inventory)? _known;
    private (SegmentRun Run, long AtMs, TimeSpan Pause)? _listed;
    private (string Backup, ulong? Key, long AtMs, TimeSpan Pause)? _read;
    private bool _hasJustRepaired;

    /// <summary>Null while nothing speaks against the newest full backup and the segments after it.</summary>
    public Finding? Finding => _finding;

    /// <summary>Another node may lead for a while.</summary>
    public void Forget() => (_finding, _known, _listed, _read) = (null, null, null, null);

    /// <summary>Does what is due.</summary>
    /// <param name="isAsked">There is a new full backup, or a new key.</param>
    public void Step(SegmentRun run, bool isAsked = false)
    {
        if (!isAsked && _listed is var (listedRun, atMs, pause) && listedRun == run && !source.HasPassed(atMs, pause))
        {
            return;
        }

        // Before the listing, which then has all segments up to here.
        var archived = run.End.Last.Index;
        var known = _known is var (history, inventory) && history == run.History ? inventory : Inventory.TryRead(store, run.History);
        var backup = History.ListBackups(store, run.History).LastOrDefault();
        var segments = 0;
        if (_finding is not { } open || open.History != run.History || open.Newest != backup?.Name)
        {
            _finding = null;
            try
            {
                segments = Audit(run, backup, known, archived);
            }
            catch (Exception e) when (e is InvalidDataException or FileNotFoundException)
            {
                losses.Report(e.Message);
                Find(run, backup, e.Message);
            }
            catch (ArchiveKeyException e)
            {
                Find(run, backup, e.Message);
            }
            catch (OperationCanceledException) when (!leads())
            {
                return;
            }
        }

        // A listing takes one request for each thousand names.
        _listed = (run, source.TimeMs, ArchiveLimits.SizeCheckInterval * (1 + (segments / 1000)));
    }

    /// <returns>The number of listed segments.</returns>
    private int Audit(SegmentRun run, FullBackup? backup, Inventory? known, ulong archived)
    {
        if (known?.HasLostBackup(backup) == true)
        {
            _known = (run.History, null);
            throw new FileNotFoundException($"{store.Location}/{known.Backup} has vanished");
        }

        if (backup is null)
        {
            return 0;
        }

        var key = store.KeyId;
        var isRead = _read?.Backup == backup.Name && _read?.Key == key;
        if (!isRead && !HasFirstKey(run, backup, key))
        {
            return 0;
        }

        var segments = History.ListSegments(store, run.History, known?.From ?? 0);
        if (CoveredRange.Of([backup], segments, end: null)[0].Last is var last && last < archived)
        {
            // The uploader has told of its own gap, and the keeper closes it.
            return run.FollowsGap && backup.Position.Index < run.Start
                ? segments.Count
                : throw new InvalidDataException($"{store.Location}/{run.History} lacks the segment with entry {last + 1}");
        }

        var needed = segments.FindAll(segment => segment.Last > backup.Position.Index);
        var isKnown = known?.Backup == backup.Name;
        var isComparable = !isKnown || CompareSizes(backup, needed, known!);
        if (isKnown && _read is null)
        {
            // No leader has counted these, and the full backup may take long to read.
            needed.FindAll(segment => segment.Last > known!.Through).ForEach(Read);
        }

        var inventory = Inventory.Of(backup, segments, archived);
        if (inventory != known)
        {
            inventory.Write(store, run.History);
        }

        _known = (run.History, inventory);
        if (!isComparable || !isRead || source.HasPassed(_read!.Value.AtMs, _read.Value.Pause))
        {
            ReadThrough(backup, needed, key);
        }

        return segments.Count;
    }

    /// <returns>False: a deposed leader has added a segment, so the sizes tell nothing.</returns>
    private bool CompareSizes(FullBackup backup, List<Segment> needed, Inventory known)
    {
        var found = Inventory.Of(backup, needed, known.Through);
        if (found.BackupBytes != known.BackupBytes)
        {
            throw new InvalidDataException($"{store.Location}/{backup.Name} is damaged: it has {found.BackupBytes} bytes, and was written with {known.BackupBytes}");
        }

        return found.Segments == known.Segments && found.SegmentBytes != known.SegmentBytes
            ? throw new InvalidDataException($"a segment of {store.Location}/{backup.History} is damaged: those after the newest full backup have "
                + $"{found.SegmentBytes} bytes, and were written with {known.SegmentBytes}. kvnode check names it")
            : found.Segments == known.Segments;
    }

    private void ReadThrough(FullBackup backup, List<Segment> needed, ulong? key)
    {
        using (var state = new Paced(backup.Open(store), leads))
        {
            source.VerifyState(state, $"{store.Location}/{backup.Name}");
        }

        needed.ForEach(Read);
        var bytes = backup.Bytes + needed.Sum(static segment => segment.Bytes);
        var seconds = (bytes / ArchiveLimits.ReadThroughBytesPerSecond) + needed.Count;
        if (_read?.Backup != backup.Name)
        {
            ArchiveLog.Verified(log, backup.Position.Index, needed.Count, bytes);
        }

        _read = (backup.Name, key, source.TimeMs, TimeSpan.FromSeconds(Math.Clamp(seconds, ArchiveLimits.ReadThroughSecondsMin, ArchiveLimits.ReadThroughSecondsMax)));
        _repairs.Reset();
        _hasJustRepaired = false;
    }

    /// <summary>The newest state must need no other key than the first one, so that an old key can be given up.</summary>
    private bool HasFirstKey(SegmentRun run, FullBackup backup, ulong? key)
    {
        if (HistoryLabel.TryReadSound(store, backup.History) is { } label && store.KeyIdOf(HistoryLabel.NameIn(backup.History)) != key)
        {
            label.Write(store, backup.History);
        }

        var found = store.KeyIdOf(backup.Name);
        if (found != key)
        {
            var text = $"the newest full backup is {ArchiveKey.Describe(found)}, and this node's objects are {ArchiveKey.Describe(key)}";
            ArchiveLog.KeyChanged(log, text);
            _finding = new Finding(run.History, backup.Name, text, DueMs: 0) { IsPlanned = true };
        }

        return found == key;
    }

    private void Read(Segment segment)
    {
        using var content = new Paced(store.Open(segment.Name), leads);
        Envelope.Verify(content, store, segment.Name);
    }

    private void Find(SegmentRun run, FullBackup? backup, string text)
    {
        _finding = new Finding(run.History, backup?.Name, text, source.TimeMs + (_hasJustRepaired ? (long)_repairs.Next().TotalMilliseconds : 0));
        _hasJustRepaired = true;
    }

    /// <summary>Gives way to the log, whose disk a directory may share.</summary>
    private sealed class Paced(Stream source, Func<bool> leads) : InputStream
    {
        private const int StepBytes = 256 << 10;

        private readonly byte[] _step = ArrayPool<byte>.Shared.Rent(StepBytes);
        private ReadOnlyMemory<byte> _rest;

        public override int Read(Span<byte> buffer)
        {
            if (_rest.IsEmpty)
            {
                _rest = leads()
                    ? _step.AsMemory(0, DiskShare.Step(urgency: 0, (source, _step), static from => from.source.ReadAtLeast(from._step, StepBytes, throwOnEndOfStream: false)))
                    : throw new OperationCanceledException();
            }

            var count = Math.Min(buffer.Length, _rest.Length);
            _rest.Span[..count].CopyTo(buffer);
            _rest = _rest[count..];
            return count;
        }

        protected override void Dispose(bool disposing)
        {
            source.Dispose();
            ArrayPool<byte>.Shared.Return(_step);
            base.Dispose(disposing);
        }
    }
}
