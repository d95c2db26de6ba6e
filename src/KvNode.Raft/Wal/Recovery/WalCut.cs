using System.Buffers.Binary;

namespace KvNode.Raft.Wal;

/// <summary>Takes the files that a <see cref="WalCut"/> removes from a log. It is on the log's file system.</summary>
/// <param name="Take">Moves the log's file of this name there, durably.</param>
internal sealed record WalAside(IDisk Disk, Action<string> Take);

/// <summary>Cuts a damaged log back to its sound beginning, which is the log as it was at an earlier time.</summary>
/// <remarks>
/// <para>If that beginning does not reach the store's position, the log begins anew there, as after a snapshot. In both cases the node forgets entries
/// and votes. So it must note that durably before the cut: afterwards nothing in the log shows it.</para>
/// <para>A crash leaves a log that is still refused, or one that is cut. No byte is overwritten before its copy is durable.</para>
/// </remarks>
internal sealed class WalCut
{
    private const int CopyBytes = 1 << 20;

    private readonly IDisk _disk;
    private readonly IDisk _prefix;
    private readonly WalImage _sound;
    private readonly ulong _node;
    private readonly EntryId _stored;

    private WalCut(IDisk disk, IDisk prefix, WalImage sound, ulong node, EntryId stored) => (_disk, _prefix, _sound, _node, _stored) = (disk, prefix, sound, node, stored);

    /// <summary>The last entry of the log after the cut.</summary>
    public EntryId Last => KeepsBeginning ? _sound.Last : _stored;

    private bool KeepsBeginning => _sound.Used.Count > 0 && _sound.Contains(_stored);

    /// <summary>Changes nothing.</summary>
    /// <param name="stored">The last entry that the store holds durably.</param>
    /// <param name="installed">The last snapshot that the store took over.</param>
    /// <returns>Null: the log needs no cut, or it is of another node, another store or another format.</returns>
    public static WalCut? Plan(IDisk disk, ulong node, EntryId stored, EntryId installed)
    {
        if (!WalScavenger.ListSegments(disk).TrueForAll(id => MayBeOwn(disk, id, node))
            || WalPrefix.InspectBeginning(disk, new StoredEntries(installed.Index, stored.Index)) is not var (prefix, sound))
        {
            return null;
        }

        var isInLog = sound.Contains(stored);
        var fits = isInLog || (stored == installed && WalInspector.IsRestartedAt(stored, isInLog, sound.Commit));
        var needsNoCut = prefix == disk && (fits || sound.Used.Count == 0);
        var contradictsStore = !isInLog && stored.Index <= sound.Commit && sound.Map.TryTerm(stored.Index, out _);
        return needsNoCut || contradictsStore ? null : new WalCut(disk, prefix, sound, node, stored);
    }

    /// <summary>Hands out the committed entries after the store's position that the cut keeps.</summary>
    public void ReplayKept(ReplaySink sink)
    {
        if (KeepsBeginning)
        {
            WalReplay.Run(_prefix, _node, _sound.Map, _stored.Index, _sound.Commit, sink);
        }
    }

    /// <summary>Deletes the last segments as far as they hold only zeros. That gives a full disk room for <see cref="Run"/>.</summary>
    public void DropBlanks()
    {
        var ids = WalScavenger.ListSegments(_disk);
        for (var i = ids.Count - 1; i > 0 && DirtyEndOf(ids[i]) == 0; i--)
        {
            _disk.Delete(WalFormat.SegmentName(ids[i]));
            _disk.SyncDirectory();
        }
    }

    /// <summary>The caller may run it again after a full disk.</summary>
    public void Run(WalAside aside)
    {
        var ids = WalScavenger.ListSegments(_disk);
        if (!KeepsBeginning)
        {
            // The gap in the ids keeps the log refused until the last old segment has gone.
            BeginAnew(ids[^1] + 2);
            ids.ForEach(id => aside.Take(WalFormat.SegmentName(id)));
            return;
        }

        var last = _sound.Used[^1];
        var dirtyEnd = DirtyEndOf(last.Id);
        if (dirtyEnd > _sound.End)
        {
            Copy(WalFormat.SegmentName(last.Id), dirtyEnd, aside.Disk);
        }

        foreach (var id in ids.Where(id => id > last.Id).Reverse())
        {
            aside.Take(WalFormat.SegmentName(id));
        }

        ClearTail(last.Id, dirtyEnd);
    }

    /// <summary>A header with a sound checksum says whose segment it is. If this program cannot read it, a newer one has written it.</summary>
    private static bool MayBeOwn(IDisk disk, ulong id, ulong node)
    {
        using var file = disk.Open(WalFormat.SegmentName(id), readOnly: true);
        Span<byte> sector = stackalloc byte[WalFormat.SectorBytes];
        if (file.Read(0, sector) < sector.Length || BinaryPrimitives.ReadUInt32LittleEndian(sector[^sizeof(uint)..]) != Crc32C.Of(sector[..^sizeof(uint)]))
        {
            return true;
        }

        return SegmentHeader.TryDecode(sector, out var header, out _) && header.LogId == node && !header.IsEarlier;
    }

    /// <summary>The end of the last sector that is not zero.</summary>
    private long DirtyEndOf(ulong segment)
    {
        using var file = _disk.Open(WalFormat.SegmentName(segment), readOnly: true);
        var buffer = new byte[CopyBytes];
        var end = 0L;
        for (var offset = 0L; file.Read(offset, buffer) is var count and > 0; offset += count)
        {
            if (buffer.AsSpan(0, count).LastIndexOfAnyExcept((byte)0) is var at and >= 0)
            {
                end = WalFormat.RoundUpToSector(offset + at + 1);
            }
        }

        return end;
    }

    /// <summary>The zeros after the last frame take no room in the copy.</summary>
    private void Copy(string name, long bytes, IDisk target)
    {
        if (target.List().Contains(name))
        {
            return;
        }

        using var source = _disk.Open(name, readOnly: true);
        WriteWhole(target, name + WalFormat.DraftSuffix, name, copy =>
        {
            var buffer = new byte[CopyBytes];
            for (var offset = 0L; offset < bytes; offset += CopyBytes)
            {
                copy.Write(offset, buffer.AsSpan(0, source.Read(offset, buffer.AsSpan(0, (int)Math.Min(CopyBytes, bytes - offset)))));
            }

            if (source.Length > bytes)
            {
                copy.Write(source.Length - 1, [0]);
            }
        });
    }

    private void ClearTail(ulong segment, long dirtyEnd)
    {
        // By this mark the next opening writes the zeros again, in case their sync fails here. See WalRepair.
        if (!_disk.List().Contains(WalFormat.DraftName(segment)))
        {
            _disk.Create(WalFormat.DraftName(segment)).Dispose();
            _disk.SyncDirectory();
        }

        using var file = _disk.Open(WalFormat.SegmentName(segment));
        var length = WalPrefix.WholeLengthOf(file);
        SegmentPool.WriteZeros(file, _sound.End, length > file.Length ? length : dirtyEnd);
    }

    /// <summary>Writes a segment that continues the store, as if all before it had been given up. It keeps the last term and vote that are known.</summary>
    private void BeginAnew(ulong id)
    {
        var vote = _sound.HardState.Term >= _stored.Term ? _sound.HardState : new HardState(_stored.Term, 0);
        var bytes = new byte[new WalOptions().SegmentBytesMin];
        new SegmentHeader(_node, id, FirstSequence: 1, new LogState(_stored, vote, _stored.Index), Chain: 0) { FileBytes = bytes.Length }.Encode(bytes);
        WriteWhole(_disk, WalFormat.DraftName(id), WalFormat.SegmentName(id), file => file.Write(0, bytes));
    }

    /// <summary>The file gets its name only when it is durable. A failed attempt gives its room back.</summary>
    private static void WriteWhole(IDisk disk, string draft, string name, Action<IDiskFile> write)
    {
        if (disk.List().Contains(draft))
        {
            disk.Delete(draft);
        }

        try
        {
            using var file = disk.Create(draft);
            write(file);
            file.SyncData();
        }
        catch (IOException e) when (DiskFullException.ExplainsDraft(e) && disk.List().Contains(draft))
        {
            disk.Delete(draft);
            throw new DiskFullException(e.Message, e);
        }

        disk.Rename(draft, name);
        disk.SyncDirectory();
    }
}
