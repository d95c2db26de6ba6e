using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.ExceptionServices;

namespace KvNode.Storage.Snapshots;

/// <summary>
/// A state being built from the bytes of a <c>state.bin</c>, beside the store's, until <see cref="Commit"/> puts it in
/// that one's place.
/// </summary>
/// <remarks>
/// <para>Threads. One at a time calls, and it need not be the same: the bytes go through a bounded pipe to a thread of
/// this object's own, which alone writes to the new files. The store may be read and written meanwhile, but no batch may
/// be in progress during <see cref="Commit"/>.</para>
/// <para>Memory: about 65 MiB and twice the largest value or member, whatever the snapshot's size. Disk: the new state beside the
/// old one, and until its end a second copy of the indexes of expiry.</para>
/// <para>An <see cref="IOException"/> (damaged, not as the manifest says, disk full) ends this install; the store is as
/// before and another install may be begun. A <see cref="Native.SyncFailedException"/> must end the process.</para>
/// </remarks>
public sealed class StoreInstall : IDisposable
{
    private const long MapBytesFloor = 1L << 30;
    private const int ValueBytesFirst = 64 * 1024;

    // Memory for the records of each of the two indexes of expiry.
    private const int SorterBytes = 16 * 1024 * 1024;

    // Both ends block a thread of their own, so neither needs the thread pool to go on.
    private static readonly PipeOptions s_pipeOptions = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 1 << 20, resumeWriterThreshold: 1 << 19,
        minimumSegmentSize: 64 << 10, useSynchronizationContext: false);

    private readonly Store _store;
    private readonly InstallManifest _manifest;
    private readonly string _directory;
    private readonly DiskOptions _diskOptions;
    private readonly Pipe _pipe = new(s_pipeOptions);
    private readonly Thread _loader;
    private readonly InlineDraft _draft = new();

    // Walks the items that a collection had in its draft when the next one did not fit.
    private readonly InlineCursor _taken = new();
    private byte[] _value = [];
    private byte[] _itemName = [];
    private ListLoader? _lists;

    // The size of the present collection's records so far.
    private RecordSize _itemsSize;

    // Null: all values stay as they come.
    private ValueCompressor? _compressor;

    // The records for the index of keys that expire, and for that of members. They go into the store last.
    private readonly RecordSorter _expiring;
    private readonly RecordSorter _timed;

    // The new tables so far.
    private DatabaseTables _databases = DatabaseTables.First;
    private readonly ByTable<KeyCounts> _counts = new();
    private readonly ByTable<KeyCounts> _timedCounts = new();
    private readonly DiskSizes _sizes = new() { NextSlot = DiskSizes.NoSlot };
    private ulong _nextCollectionId = Layout.FirstId;

    // The level that the compressed values need; 0: there are none.
    private uint _level;

    // Written by the loader, read by others after it has ended.
    private DiskKeyspace? _disk;
    private ExceptionDispatchInfo? _failure;

    private bool _completed;
    private bool _committed;
    private bool _disposed;

    private StoreInstall(Store store, InstallManifest manifest, string directory)
    {
        _store = store;
        _manifest = manifest;
        _directory = directory;
        _expiring = new RecordSorter(directory, SorterBytes);
        _timed = new RecordSorter(directory, SorterBytes);
        _diskOptions = store.Options.OfDisk() with
        {
            MapBytesFloor = Math.Min(store.Options.MapBytes, MapBytesFloor),
            Pages = store.Disk.Options.Pages,
        };
        _loader = NodeWork.NewThread("kv-install", RunLoader);
        _loader.Start();
    }

    /// <summary>For tests: called before each commit of the new files, by the thread that writes them.</summary>
    internal Action? CommitFailpoint { get; set; }

    /// <summary>
    /// Begins to build the state that will replace the store's, beside it. The present state is read and written meanwhile
    /// as ever. One install at a time.
    /// </summary>
    /// <exception cref="InvalidOperationException">Another install of this store has not been disposed.</exception>
    /// <exception cref="IOException">The remains of an earlier install cannot be deleted.</exception>
    public static StoreInstall Begin(Store store, InstallManifest manifest)
    {
        ArgumentNullException.ThrowIfNull(store);
        return new StoreInstall(store, manifest, store.BeginInstall());
    }

    /// <summary>Takes the next bytes; waits while those before are being worked in.</summary>
    /// <exception cref="IOException">See the remarks.</exception>
    public void Write(ReadOnlySpan<byte> chunk)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (_completed)
        {
            throw new InvalidOperationException("the snapshot has been completed");
        }

        _pipe.Writer.Write(chunk);
        if (_pipe.Writer.FlushAsync().AsTask().GetAwaiter().GetResult().IsCompleted)
        {
            _loader.Join();
            ThrowIfFailed();
            throw new SnapshotFormatException("bytes after the end of the snapshot");
        }
    }

    /// <summary>No more bytes come: waits until everything is built, verified to the last checksum, and durable aside.</summary>
    /// <exception cref="IOException">See the remarks.</exception>
    public void Complete()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        _completed = true;
        _pipe.Writer.Complete();
        _loader.Join();
        ThrowIfFailed();
    }

    /// <summary>
    /// Puts the new state in the place of the store's, on disk and for readers, durably. Completes first if need be.
    /// Waits for a flush that is under way, not for views: those that are open keep the old state.
    /// </summary>
    /// <exception cref="InvalidOperationException">The store is already further than the snapshot; nothing was changed.
    /// Or it was committed before.</exception>
    /// <remarks>Anything thrown once files are being renamed is also given to the store's Fatal: the next start finds one
    /// state or the other, but this process must not go on.</remarks>
    public void Commit()
    {
        Complete();
        if (_committed)
        {
            throw new InvalidOperationException("the snapshot has been committed");
        }

        _store.Swap(_disk!);
        _committed = true;
    }

    /// <summary>Ends the install, and deletes what of it is not the store's.</summary>
    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        _disposed = true;
        _pipe.Writer.Complete(new IOException("the sender of the bytes gave up"));
        _loader.Join();
        if (!_committed)
        {
            _disk?.Dispose();
        }

        try
        {
            // The node may be stopping, or its disk full. And a node that needs a snapshot syncs no log meanwhile.
            LargeFile.DeleteDirectory(_store.Files.InstallFolder, isUrgent: static () => true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Not there yet, or not to be deleted: then the next install will say so, and the next start.
        }

        _store.Files.EndInstall();
    }

    private void ThrowIfFailed() => _failure?.Throw();

    private void RunLoader()
    {
        try
        {
            Load();
        }
        catch (Exception e)
        {
            _failure = ExceptionDispatchInfo.Capture(e);
        }
        finally
        {
            _pipe.Reader.Complete();
            _expiring.Dispose();
            _timed.Dispose();
            _value = _itemName = [];
        }
    }

    private void Load()
    {
        using var reader = new SnapshotReader(_pipe.Reader.AsStream(), _store.Layouts);
        CheckHeader(reader.Header);
        _disk = DiskKeyspace.Open(_directory, _diskOptions);
        _disk.UsesExpiryChecksums = _manifest.Forms.ExpiryChecksums;
        using var writer = new InstallWriter(_disk, () => CommitFailpoint?.Invoke());
        _compressor = _manifest.Forms.CompressedValues && _store.Options.Compresses ? new ValueCompressor(level => _level = level, _disk.Map.PageBytes) : null;
        while (reader.MoveNext())
        {
            LoadKey(reader, writer);
        }

        WriteIndex(writer, Tables.Expiry, _expiring);
        WriteIndex(writer, Tables.Items, _timed);

        // The snapshot is verified to its end. Only now does the new state say what it is.
        writer.Defer(last => WriteState(last, reader.Header));
        writer.Commit();
    }

    private void WriteState(DiskWriter writer, SnapshotHeader header)
    {
        writer.RaiseLevel(_level);
        TimedIndex.AddCounts(writer, _timedCounts);
        writer.WriteDatabases(_databases, _counts);
        _sizes.Write(writer, _manifest.Index);
        writer.SetState(
            new DiskState
            {
                AppliedIndex = _manifest.Index,
                AppliedTerm = _manifest.Term,
                ClockMs = header.ClockMs,
                Revision = header.Revision,
                NextCollectionId = _nextCollectionId,
                InstalledIndex = _manifest.Index,
                InstalledTerm = _manifest.Term,
            },
            _manifest.EngineState.Span);
    }

    private void CheckHeader(SnapshotHeader header)
    {
        if (header.IsFirstFormat && !_manifest.TakesFirstFormat)
        {
            throw new SnapshotFormatException("a snapshot of format 1 is a backup, which no node sends: load it with kvnode restore or --parse-snapshot");
        }

        if (header.Index != _manifest.Index || header.Term != _manifest.Term)
        {
            throw new SnapshotFormatException(
                $"the snapshot is of entry {header.Index} of term {header.Term}, not of entry {_manifest.Index} of term "
                + $"{_manifest.Term}, as announced");
        }

        if (!header.IsFirstFormat && !header.EngineState.Span.SequenceEqual(_manifest.EngineState.Span))
        {
            throw new SnapshotFormatException("the snapshot's engine state is not the one announced");
        }
    }

    private void LoadKey(SnapshotReader reader, InstallWriter writer)
    {
        var isUserKey = reader.Database != KeyspaceView.SystemDatabase;
        var table = _databases[reader.Database];
        if (table == Tables.Empty)
        {
            table = Tables.FirstFurther + _databases.Further.Count;
            _databases = _databases.With(reader.Database, table);
        }

        var times = reader.Info.Kind == ItemTimes.Tag ? ItemTimes.Read(reader.Metadata) : default;
        var info = reader.Info with { EndMs = times.EndMs };
        if (info.AbsentAtMs != 0)
        {
            _expiring.Add(ExpiryKey.Write(new byte[ExpiryKey.BytesOf(table, reader.Key)], info.AbsentAtMs, table, reader.Key).ToArray());
        }

        if (times.IndexedMs(info.ExpireAtMs) is not 0 and var indexedMs)
        {
            _timed.Add(TimedIndex.NameEntry(indexedMs, table, reader.Key));
        }

        if (isUserKey)
        {
            _counts[table] += new KeyCounts(1, info.AbsentAtMs == 0 ? 0 : 1);
            _timedCounts[table] += TimedIndex.CountOf(info);
        }

        if (info.Kind == ValueKind.String)
        {
            LoadString(reader, writer, table);
        }
        else
        {
            LoadItems(reader, writer, table);
        }
    }

    private static void WriteIndex(InstallWriter writer, int table, RecordSorter records)
    {
        foreach (var record in records.Sort())
        {
            writer.PutIndexed(table, record.Span);
        }
    }

    /// <summary>A string goes into chunks if it is long, or if its zeros would take room that they do not take at the sender.</summary>
    private void LoadString(SnapshotReader reader, InstallWriter writer, int table)
    {
        var mayChunk = _manifest.Forms.InlineItemsAndChunks && table != Tables.Replicated;
        if (mayChunk && reader.ValueLength > StoreLimits.WholeStringBytesMax)
        {
            LoadChunks(reader, writer, table, default);
            return;
        }

        Span<byte> head = stackalloc byte[ValueHead.BytesMax];
        head = head[..ValueHead.Write(head, reader.Info)];
        var length = ReadValue(reader, head);
        var stored = _value.AsSpan(0, length);
        if (mayChunk && StringChunks.HasGap(stored[head.Length..]))
        {
            LoadChunks(reader, writer, table, stored[head.Length..]);
            return;
        }

        PutKey(writer, table, reader.Key, stored);
    }

    /// <summary>Leaves out the chunks that have only zeros.</summary>
    /// <param name="whole">The string, if it has been read; else empty.</param>
    private void LoadChunks(SnapshotReader reader, InstallWriter writer, int table, Span<byte> whole)
    {
        var (id, chunks) = (_nextCollectionId++, 0L);
        Span<byte> name = stackalloc byte[StringChunks.NameBytes];
        EnsureValueRoom(StringChunks.Bytes);
        for (var offset = 0; offset < reader.ValueLength; offset += StringChunks.Bytes)
        {
            var chunk = (whole.IsEmpty ? _value : whole[offset..])[..Math.Min(StringChunks.Bytes, reader.ValueLength - offset)];
            for (var read = 0; whole.IsEmpty && read < chunk.Length;)
            {
                read += reader.ReadValue(chunk[read..]);
            }

            if (chunk.ContainsAnyExcept((byte)0))
            {
                writer.PutStored(Tables.Items, StringChunks.Name(name, id, offset / StringChunks.Bytes), chunk);
                chunks++;
            }
        }

        PutKey(writer, table, reader.Key, StringChunks.WriteHead(stackalloc byte[StringChunks.HeadBytesMax], reader.Info, id, chunks, reader.ValueLength));
    }

    private void LoadItems(SnapshotReader reader, InstallWriter writer, int table)
    {
        var inline = new InlineItems(reader.Layout, _draft.Begin(InlineItems.RoomOf(reader.Layout, reader.Key, reader.Order, _manifest.Forms.CompactCollections)));
        var mayBeInline = _manifest.Forms.InlineItemsAndChunks && InlineItems.AreAllowed(reader.Layout, reader.Database, _manifest.Forms.CompactCollections)
            && reader.ItemCount <= StoreLimits.WholeInlineItemsMax;
        var hasItem = TryReadItem(reader, out var value);
        while (hasItem && mayBeInline && TryAdd(ref inline, reader, value))
        {
            hasItem = TryReadItem(reader, out value);
        }

        Span<byte> head = stackalloc byte[ValueHead.BytesMax + ValueHead.CollectionBytesMax + ValueHead.BytesOf(reader.Order) + inline.Bytes.Length];
        if (!hasItem && mayBeInline && (inline.HasTimes || inline.AgreesWith(reader.Metadata)))
        {
            if (inline.Items != reader.ItemCount || (inline.HasTimes && !inline.Times.Match(ItemTimes.Read(reader.Metadata))))
            {
                throw Contradiction(reader);
            }

            var length = ValueHead.WriteInline(head, reader.Info, inline.Items, reader.Metadata, reader.Order);
            inline.Bytes.CopyTo(head[length..]);
            PutKey(writer, table, reader.Key, head[..(length + inline.Bytes.Length)]);
            return;
        }

        // Ids and names ascend, so the table of items is filled from front to back.
        var id = _nextCollectionId++;
        var (info, count, firstKind) = (reader.Info, reader.ItemCount, (byte)reader.Layout.ItemKinds[0]);
        var list = _manifest.Forms.CompactCollections && info.Kind == ValueLayout.ListTag ? BeginList(writer, reader.Metadata) : null;
        _itemsSize = default;
        for (_taken.Open(inline, firstKind, default); _taken.MoveNext();)
        {
            LoadItem(reader, writer, list, firstKind, _taken.Name, _taken.Value);
        }

        for (; hasItem; hasItem = TryReadItem(reader, out value))
        {
            LoadItem(reader, writer, list, KindOf(reader, out var name), name, value);
        }

        PutKey(writer, table, reader.Key, head[..ValueHead.Write(head, info, id, count, list is null ? reader.Metadata : list.End(), reader.Order)]);
        _sizes.Tables[SizeSlots.SlotOf(table)] += ByteCounts.Of(_itemsSize, ValueHead.ExpireAt(head));
        if (count > DiskSizes.WalkedItemsMax)
        {
            DeferSize(writer, id, _itemsSize);
        }
    }

    private ListLoader BeginList(InstallWriter writer, ReadOnlySpan<byte> metadata)
    {
        _lists ??= new ListLoader((kind, name, record) => PutItem(writer, _store.Layouts[ValueLayout.ListTag], kind, name, record));
        _lists.Begin(metadata);
        return _lists;
    }

    /// <param name="list">Null: the item becomes a record as it is.</param>
    private void LoadItem(SnapshotReader reader, InstallWriter writer, ListLoader? list, byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        if (list is null)
        {
            PutItem(writer, reader.Layout, kind, name, value);
        }
        else if (!list.TryAdd(name, value))
        {
            throw Contradiction(reader);
        }
    }

    // A function of its own, so that only a large collection pays for the closure.
    private static void DeferSize(InstallWriter writer, ulong id, RecordSize bytes) => writer.Defer(disk => DiskSizes.WriteItems(disk, id, bytes));

    private void PutKey(InstallWriter writer, int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored)
    {
        var head = HeadSize.Of(key.Length, stored, _store.Layouts);
        _sizes.Tables[SizeSlots.SlotOf(table)] += head.With(items: default);
        writer.PutStored(table, key, _compressor is null ? stored : _compressor.OfKey(table, key, stored));
    }

    private bool TryReadItem(SnapshotReader reader, out ReadOnlySpan<byte> value)
    {
        var hasItem = reader.MoveNextItem();
        var length = hasItem ? ReadValue(reader, default) : 0;
        value = _value.AsSpan(0, length);
        return hasItem;
    }

    /// <summary>Takes the name of the item in hand apart.</summary>
    private static byte KindOf(SnapshotReader reader, out ReadOnlySpan<byte> name)
    {
        name = reader.Layout.HasOneItemKind ? reader.ItemName : reader.ItemName[1..];
        return reader.Layout.HasOneItemKind ? (byte)reader.Layout.ItemKinds[0] : reader.ItemName[0];
    }

    /// <returns>False when the item in hand does not fit. It is of the first kind then, as all before it.</returns>
    private static bool TryAdd(ref InlineItems inline, SnapshotReader reader, ReadOnlySpan<byte> value)
    {
        var kind = KindOf(reader, out var name);
        return !inline.IsDerived(kind) ? inline.TryPut(kind, name, value, isNew: false) : inline.TryLoadDerived(kind, name, value) ? true : throw Contradiction(reader);
    }

    private static SnapshotFormatException Contradiction(SnapshotReader reader) =>
        new($"corrupt: the items of the key {KeyText.Show(reader.Key)} contradict each other");

    /// <summary>Stores a record of the collection that has got the last id.</summary>
    private void PutItem(InstallWriter writer, ValueLayout layout, byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        var nameBytes = Collection.PrefixBytes + name.Length;
        _itemName = _itemName.Length < nameBytes ? new byte[Math.Max(ValueBytesFirst, nameBytes)] : _itemName;
        writer.PutStored(Tables.Items, Collection.NameItem(_itemName, _nextCollectionId - 1, kind, name), _compressor is null ? value : _compressor.OfItem(layout.Tag, value));
        _itemsSize += RecordSizes.OfItem(layout, _itemName.AsSpan(0, nameBytes), value);
    }

    // Reads the value in hand behind a head. The buffer grows with the bytes that are there, not with those that are claimed.
    private int ReadValue(SnapshotReader reader, ReadOnlySpan<byte> head)
    {
        EnsureValueRoom(head.Length);
        head.CopyTo(_value);
        var length = head.Length;
        while (length < head.Length + reader.ValueLength)
        {
            EnsureValueRoom(length + 1);
            length += reader.ReadValue(_value.AsSpan(length));
        }

        return length;
    }

    private void EnsureValueRoom(int bytes)
    {
        if (bytes > _value.Length)
        {
            Array.Resize(ref _value, (int)Math.Max(ValueBytesFirst, Math.Min(bytes * 2L, Array.MaxLength)));
        }
    }
}
