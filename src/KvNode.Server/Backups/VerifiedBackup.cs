using KvNode.Archive.Format;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Types;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Backups;

/// <summary>A <c>state.bin</c> that has been read to its last checksum, and that this program can go on from.</summary>
internal sealed class VerifiedBackup
{
    private const int CopyBytes = 256 * 1024;

    // The store needs about so much for a key or an item, beside its name and its value.
    private const int RecordBytes = 40;

    // LMDB's usual page, and what a store and a log without any key take.
    private const int PageBytes = 4096;
    private const int EmptyStoreBytes = 1 << 20;

    private readonly Func<Stream> _open;
    private readonly long _bytes;
    private readonly InstallManifest _manifest;

    /// <param name="open">Gives the bytes from their beginning. It is called here, and once more by <see cref="Install"/>.</param>
    /// <exception cref="SnapshotFormatException">The bytes are damaged.</exception>
    /// <exception cref="LevelTooLowException">A newer program has written them.</exception>
    public VerifiedBackup(Func<Stream> open, long bytes, TextWriter output)
    {
        (_open, _bytes) = (open, bytes);
        using var input = open();
        using var counted = new CountedInput(input, new RestoreProgress(output, "verifying the backup", bytes, "bytes"));
        using var reader = new SnapshotReader(counted, DataTypes.Layouts);
        var header = reader.Header;
        if (header.Index == 0)
        {
            throw new SnapshotFormatException("the backup is from before its cluster's first entry, and holds nothing to restore");
        }

        // Release 0.1.0 had its own format for the engine's bytes. A new cluster needs nothing of them.
        var engineState = header.IsFirstFormat ? default : header.EngineState;
        var level = ClusterRestore.LevelIn(engineState.Span, ClusterLevel.OfThisProgram);
        _manifest = new InstallManifest
        {
            Index = header.Index,
            Term = header.Term,
            EngineState = engineState,
            Forms = ClusterLevel.FormsAt(level),
            TakesFirstFormat = true,
        };
        (ClockMs, Steps) = (header.ClockMs, CommittedLog.StepsIn(engineState));
        StateBytes = ReadToEnd(reader);
    }

    /// <summary>The last entry in it.</summary>
    public EntryId Position => new(_manifest.Term, _manifest.Index);

    /// <summary>The cluster's time at that entry.</summary>
    public long ClockMs { get; }

    /// <summary>About the size of a store with this state.</summary>
    public long StateBytes { get; }

    /// <summary>The newest steps of the clock up to that entry.</summary>
    public ClockSteps Steps { get; }

    /// <exception cref="InvalidDataException">The object is damaged. The message names it.</exception>
    public static VerifiedBackup In(IObjectStore store, FullBackup backup, TextWriter output)
    {
        try
        {
            var verified = new VerifiedBackup(() => backup.Open(store), backup.Bytes, output);
            return verified.Position == backup.Position ? verified : throw new SnapshotFormatException($"it holds entry {verified.Position}");
        }
        catch (SnapshotFormatException e)
        {
            throw new InvalidDataException($"{store.Location}/{backup.Name} is damaged: {e.Message}", e);
        }
    }

    /// <inheritdoc cref="Archive.Writing.IArchiveSource.VerifyState"/>
    public static void Verify(Stream state, string path)
    {
        try
        {
            using var reader = new SnapshotReader(state, DataTypes.Layouts);
            _ = ReadToEnd(reader);
        }
        catch (SnapshotFormatException e)
        {
            throw new InvalidDataException($"{path} is damaged: {e.Message}", e);
        }
    }

    /// <summary>Makes it the store's state, as a node does with a snapshot of its leader.</summary>
    public void Install(Store store, TextWriter output)
    {
        using var input = _open();
        using var counted = new CountedInput(input, new RestoreProgress(output, "installing the backup", _bytes, "bytes"));
        using var install = StoreInstall.Begin(store, _manifest);
        var buffer = new byte[CopyBytes];
        while (counted.Read(buffer) is > 0 and var count)
        {
            install.Write(buffer.AsSpan(0, count));
        }

        install.Commit();
    }

    /// <summary>The last step verifies all.</summary>
    /// <returns>The <see cref="StateBytes"/>.</returns>
    private static long ReadToEnd(SnapshotReader reader)
    {
        long bytes = EmptyStoreBytes;
        while (reader.MoveNext())
        {
            bytes += BytesInPages(reader.Key.Length, reader.ItemCount == 0 ? reader.ValueLength : 0);
            while (reader.ItemCount > 0 && reader.MoveNextItem())
            {
                bytes += BytesInPages(reader.ItemName.Length, reader.ValueLength);
            }
        }

        return bytes;
    }

    /// <summary>A page holds only whole records, and a value of more than half a page gets pages of its own.</summary>
    private static long BytesInPages(int nameBytes, long valueBytes)
    {
        var bytes = RecordBytes + nameBytes + valueBytes;
        return bytes <= PageBytes / 2 ? PageBytes / (PageBytes / bytes) : RecordBytes + nameBytes + ((bytes + PageBytes - 1) / PageBytes * PageBytes);
    }

    private sealed class CountedInput(Stream input, RestoreProgress progress) : InputStream
    {
        private long _done;

        public override int Read(Span<byte> buffer)
        {
            var count = input.Read(buffer);
            progress.Note(_done += count);
            return count;
        }
    }
}
