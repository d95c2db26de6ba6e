using System.Buffers.Binary;
using KvNode.Raft;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Upgrade;

/// <summary>A store of release 0.1.0: format 1 until its first flush, and format 2 from then on. Nothing here changes it.</summary>
/// <remarks>PERSISTED. The record <c>state</c> of the table <c>sys</c> has eight big-endian numbers of 8 bytes. They are applied index,
/// applied term, keys, next bucket, clock, next item, installed index and installed term. The record <c>engine</c> may be missing.</remarks>
internal sealed class EarlierStore
{
    private const int StateBytes = 64;
    private const int CopyBytes = 256 * 1024;

    // The bytes that LMDB and today's format add to a page, and to a key and its value.
    private const int PageHeadBytes = 16;
    private const int RecordExtraBytes = 24;

    // The pages that each commit of the copy replaces, and the empty store beside it.
    private const long SlackBytes = 1 << 20;

    private readonly string _folder;
    private readonly byte[] _engineState = [];
    private readonly long _revision;

    /// <summary>Reads and checks the whole store. A missing one is empty, because a log that begins at its first entry has everything.</summary>
    /// <exception cref="DiskFormatException">It is damaged.</exception>
    /// <exception cref="InvalidDataException">The engine's state in it is damaged.</exception>
    public EarlierStore(string dataDirectory)
    {
        _folder = Store.FolderIn(dataDirectory);
        if (IsMissingIn(dataDirectory))
        {
            return;
        }

        using var store = RawStore.Open(_folder);
        if (!store.TryGet("sys"u8, "state"u8, out var state) || state.Length != StateBytes)
        {
            throw Damaged("its state record is missing");
        }

        Applied = PositionAt(state);
        IsInstalled = Applied == PositionAt(state[48..]);
        Keys = BinaryPrimitives.ReadInt64BigEndian(state[16..]);
        FileBytes = store.FileBytes;
        _ = store.TryGet("sys"u8, "engine"u8, out var engineState);
        _engineState = EarlierEntries.EngineState(engineState, out var hasWrites);
        _revision = hasWrites || Keys > 0 ? WriteView.FirstRevision : 0;
        CopyBytesNeeded += Measure(store);
    }

    public EntryId Applied { get; }

    /// <summary>The store took over a snapshot, and has applied nothing after it.</summary>
    public bool IsInstalled { get; }

    public long Keys { get; }

    public long FileBytes { get; }

    /// <summary>About how much disk <see cref="CopyTo"/> needs.</summary>
    public long CopyBytesNeeded { get; } = SlackBytes;

    public static bool IsIn(string dataDirectory) => RawStore.FormatOf(Store.FolderIn(dataDirectory)) is 1 or 2;

    public static bool IsMissingIn(string dataDirectory) => !File.Exists(Path.Combine(Store.FolderIn(dataDirectory), RawStore.FileName));

    public static DiskFormatException Damaged(string fault) => new($"the store of release 0.1.0 is damaged: {fault}");

    /// <summary>Builds today's store with the same keys in a new data directory, durably. The keys go the way of a received snapshot, so
    /// memory does not grow with their number.</summary>
    public void CopyTo(string directory)
    {
        // The install reports each failure to its caller too.
        using var target = Store.Open(directory, new StoreOptions { Layouts = ValueLayouts.OnlyStrings, Fatal = static _ => { } });
        if (Applied.Index == 0)
        {
            return;
        }

        using var store = RawStore.Open(_folder);
        using var snapshot = new SnapshotStream(
            new SnapshotHeader(Applied.Index, Applied.Term, ClockMs: 0, _revision, Members: []) { EngineState = _engineState }, new EarlierKeys(store));
        using var install = StoreInstall.Begin(target, new InstallManifest { Index = Applied.Index, Term = Applied.Term, EngineState = _engineState });
        var buffer = new byte[CopyBytes];
        while (snapshot.Read(buffer) is > 0 and var count)
        {
            install.Write(buffer.AsSpan(0, count));
        }

        install.Commit();
    }

    private long Measure(RawStore store)
    {
        var (count, bytes) = (0L, 0L);
        using var keys = new EarlierKeys(store);
        while (keys.MoveNext())
        {
            count++;
            bytes += BytesOnDisk(keys.Key.Length, keys.Value.Length);
        }

        // Branch pages take the last part.
        return count == Keys && (count == 0 || Applied.Index > 0)
            ? bytes + (bytes / 32)
            : throw Damaged($"it has {count} keys, and its state record says {Keys} at entry {Applied}");
    }

    /// <summary>A page holds whole records. A value that takes more than half of a page gets pages of its own.</summary>
    private static long BytesOnDisk(int keyBytes, long valueBytes)
    {
        var pageBytes = StoreLimits.NewPageBytes;
        var room = pageBytes - PageHeadBytes;
        var recordBytes = keyBytes + valueBytes + RecordExtraBytes;
        return recordBytes <= room / 2
            ? pageBytes / (room / recordBytes)
            : (2 * (keyBytes + RecordExtraBytes)) + ((valueBytes + RecordExtraBytes + pageBytes + PageHeadBytes) / pageBytes * pageBytes);
    }

    private static EntryId PositionAt(ReadOnlySpan<byte> state) =>
        new(Term: BinaryPrimitives.ReadUInt64BigEndian(state[8..]), Index: BinaryPrimitives.ReadUInt64BigEndian(state));
}
