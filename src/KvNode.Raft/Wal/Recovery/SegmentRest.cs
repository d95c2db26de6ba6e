namespace KvNode.Raft.Wal;

/// <summary>The entries in the sound frames of a segment after its damage. They are for an operator, who may want to repeat the lost writes.</summary>
/// <remarks>A lost frame may have cut uncommitted entries off. An index that comes a second time proves such a cut, but not where it began.
/// So the entries before it count only as far as they were known to be committed.</remarks>
internal sealed class SegmentRest
{
    private readonly List<LoggedEntry> _entries = [];
    private ulong? _logId;

    // Later commit records may be about the entries that have replaced the last one.
    private ulong _commitAtLastEntry;

    private SegmentRest(WalImage before, ulong? logId) =>
        (_logId, LastOfPart, Commit, _commitAtLastEntry) = (logId, before.Last.Index, before.Commit, before.Commit);

    public IReadOnlyList<LoggedEntry> Entries => _entries;

    /// <summary>The last entry before the damage that these frames have not made void.</summary>
    public ulong LastOfPart { get; private set; }

    public ulong Commit { get; private set; }

    private ulong Last => _entries.Count > 0 ? _entries[^1].Id.Index : LastOfPart;

    /// <param name="part">Ends with the damage.</param>
    /// <param name="next">The next part that has entries; null: there is none.</param>
    /// <param name="logId">Null: no segment's header names the log.</param>
    public static SegmentRest Read(IDisk disk, SoundPart part, SoundPart? next, ulong? logId)
    {
        var rest = new SegmentRest(part.Image, logId);
        if (part.Damage is { Offset: { } offset } damage)
        {
            WalScavenger.ReadAfter(disk, new WalPlace(damage.Segment, offset), rest.Take);
        }

        if (next is not null && next.Image.BeforeFirst.Index < rest.Last)
        {
            rest.KeepThrough(Math.Min(rest.Commit, next.Image.BeforeFirst.Index));
        }

        return rest;
    }

    private void Take(ulong logId, WalRecord record)
    {
        if (logId != (_logId ??= logId))
        {
            return;
        }

        switch (record.Kind)
        {
            case RecordKind.Entry:
                if (record.Id.Index <= Last)
                {
                    KeepThrough(Math.Min(_commitAtLastEntry, record.Id.Index - 1));
                }

                _entries.Add(new LoggedEntry(record.Id, record.EntryKind, record.Payload.ToArray()));
                _commitAtLastEntry = Commit;
                break;
            case RecordKind.Truncate:
                KeepThrough(record.Id.Index - 1);
                break;
            case RecordKind.SnapshotMarker:
                KeepThrough(Commit);
                break;
            case RecordKind.Commit:
                Commit = Math.Max(Commit, record.Id.Index);
                break;
            default:
                break;
        }
    }

    private void KeepThrough(ulong index)
    {
        LastOfPart = Math.Min(LastOfPart, index);
        _ = _entries.RemoveAll(entry => entry.Id.Index > index);
    }
}
