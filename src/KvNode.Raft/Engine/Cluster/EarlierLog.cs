using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>Gives the payload that an entry of an earlier log has in today's format.</summary>
/// <exception cref="InvalidDataException">The payload is malformed.</exception>
public delegate byte[] EntryTranslation(EntryKind kind, ReadOnlySpan<byte> payload);

/// <summary>A stopped node's log in an earlier format. Its frames are laid out as today's, and only the caller knows its payloads.</summary>
/// <remarks>Nothing here changes the log. The caller holds the locks of both directories.</remarks>
public sealed class EarlierLog
{
    private const int FrameBytesSoft = 1 << 20;

    private readonly FileDisk _disk;
    private readonly ulong? _node;
    private WalImage _image = new();

    /// <summary>Reads and checks the whole log.</summary>
    /// <param name="applied">The last entry that the store has applied; null if it is not known.</param>
    /// <param name="installed">The store took over a snapshot of exactly that position.</param>
    /// <exception cref="DirectoryNotFoundException">The node's log is missing.</exception>
    /// <exception cref="InvalidDataException">The node's identity is damaged.</exception>
    public EarlierLog(string dataDirectory, string logDirectory, EntryId? applied, bool installed)
    {
        OwnLog.CheckPresent(logDirectory);
        _disk = FileDisk.OpenExisting(FolderIn(logDirectory));
        var identity = NodeIdentity.TryRead(dataDirectory);
        _node = identity?.NodeId;
        Report = WalInspector.Inspect(_disk, applied, installed, isEarlier: true, checkOwner: image =>
        {
            // Such a log does not name its node, and it is blank until the node has a first entry or has noted a first snapshot.
            _image = image;
            var isLost = image.Used.Count == 0 && ((applied?.Index > 0 && !installed) || identity is { IsMember: true });
            if (identity is null || isLost)
            {
                OwnLog.Check(image, _disk.Location, _node, applied?.Index ?? 0);
            }
        });
    }

    public WalReport Report { get; }

    /// <summary>The folder of the segments.</summary>
    public static string FolderIn(string logDirectory) => WalFormat.Folder(logDirectory);

    /// <summary>Whether the first segment in this directory has an earlier format.</summary>
    public static bool IsIn(string logDirectory) => FirstHeader(FolderIn(logDirectory)) is { IsEarlier: true };

    /// <summary>Whether a folder holds a log that <see cref="CopyTo"/> wrote for this node.</summary>
    public static bool IsCopyFor(string dataDirectory, string folder) => FirstHeader(folder)?.LogId == NodeIdentity.TryRead(dataDirectory)?.NodeId;

    /// <summary>Translates every entry, and writes nothing.</summary>
    /// <returns>About how many bytes a copy needs at least.</returns>
    public long Measure(EntryTranslation translate)
    {
        var bytes = 0L;
        Translate(translate, record => bytes += record.EncodedBytes);

        // Each sector has a checksum, and two segments are always allocated.
        return bytes + (bytes / 64) + (2 * new WalOptions().SegmentBytesMin);
    }

    /// <summary>Writes the log in today's format into a new folder, durably. The term, the vote, the commit index and the position of each
    /// entry stay the same. So the cluster still decides on the entries that were not committed.</summary>
    public void CopyTo(string folder, long segmentBytes, EntryTranslation translate)
    {
        var target = FileDisk.OpenOrCreate(folder);
        if (_node is not { } node)
        {
            // The first start ended before the node had an identity.
            return;
        }

        using var log = WriteAheadLog.Open(target, new WalOptions { SegmentBytes = segmentBytes, Background = false }, node);
        List<WalRecord> frame = [WalRecord.Of(_image.HardState)];
        if (_image.BeforeFirst.Index > 0)
        {
            frame.Add(WalRecord.SnapshotMarker(_image.BeforeFirst));
        }

        var bytes = 0L;
        Translate(translate, record =>
        {
            // Small frames waste little at the end of a segment.
            if (bytes + record.EncodedBytes > Math.Min(FrameBytesSoft, segmentBytes / 16))
            {
                log.Append([.. frame]);
                frame.Clear();
                bytes = 0;
            }

            frame.Add(record);
            bytes += record.EncodedBytes;
        });
        log.Append([.. frame, WalRecord.Commit(_image.Commit)]);
        log.Sync();
    }

    private void Translate(EntryTranslation translate, Action<WalRecord> take) =>
        WalReplay.Run(_disk, _image.LogId, _image.Map, _image.BeforeFirst.Index, ulong.MaxValue, entries =>
        {
            foreach (ref readonly var entry in entries)
            {
                take(WalRecord.Entry(entry.Id, entry.Kind, translate(entry.Kind, entry.Payload.Span)));
            }
        });

    private static SegmentHeader? FirstHeader(string folder)
    {
        var names = Directory.Exists(folder) ? Directory.GetFiles(folder, "*" + WalFormat.SegmentSuffix) : [];
        if (names.Length == 0)
        {
            return null;
        }

        Array.Sort(names, StringComparer.Ordinal);
        using var file = FileDisk.OpenExisting(folder).Open(Path.GetFileName(names[0]), readOnly: true);
        Span<byte> sector = stackalloc byte[SegmentHeader.Bytes];
        return file.Read(0, sector) == sector.Length && SegmentHeader.TryDecode(sector, out var header, out _) ? header : null;
    }
}
