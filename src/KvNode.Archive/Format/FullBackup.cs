using System.Globalization;
using System.IO.Hashing;
using System.Text;
using KvNode.Archive.Stores;
using KvNode.Raft;

namespace KvNode.Archive.Format;

/// <summary>An object that is a plain <c>state.bin</c>. Its name tells all of this record but the size. PERSISTED.</summary>
/// <param name="Position">The state is what the log gives up to here.</param>
/// <param name="ClockMs">The greatest time of the entries up to there.</param>
/// <param name="TakenMs">When it began, by the cluster's time.</param>
/// <param name="Seal">XXH64 of the name before it and of the file's first 64 KiB. The file's own checksums bind the rest to these.</param>
internal sealed record FullBackup(HistoryId History, EntryId Position, long ClockMs, long TakenMs, ulong Seal = 0)
{
    public const string Ending = ".bin";

    private const int SealedBytes = 64 << 10;
    private const int CopyBytes = 256 << 10;

    /// <summary>As stored; known from a listing, and after the write.</summary>
    public long Bytes { get; init; }

    /// <summary>The earliest time for which it is known to have the state. A cluster has no clock before its first write.</summary>
    public long StateMs => ClockMs > 0 ? ClockMs : TakenMs;

    public string Name => $"{Stem}-{Seal:x16}{Ending}";

    private string Stem => $"{History.FullFolder}{Position.Index:D20}-{Position.Term}-{ClockMs}-{TakenMs}";

    public static FullBackup? TryParse(HistoryId history, StoredObject item) =>
        Path.GetFileNameWithoutExtension(item.Name).Split('-') is [var a, var b, var c, var d, var e]
        && ulong.TryParse(a, out var index) && ulong.TryParse(b, out var term) && long.TryParse(c, out var clockMs) && long.TryParse(d, out var takenMs)
        && ulong.TryParse(e, NumberStyles.AllowHexSpecifier, null, out var seal) && index <= long.MaxValue
        && new FullBackup(history, new EntryId(term, index), clockMs, takenMs, seal) { Bytes = item.Bytes } is var backup && backup.Name == item.Name
            ? backup
            : null;

    /// <param name="state">The bytes of the <c>state.bin</c>.</param>
    /// <returns>This backup with its seal and size.</returns>
    public FullBackup Write(IObjectStore store, Stream state, long expectedBytes = 0)
    {
        var buffer = new byte[CopyBytes];
        var count = state.ReadAtLeast(buffer.AsSpan(0, SealedBytes), SealedBytes, throwOnEndOfStream: false);
        var backup = this with { Seal = SealOf(buffer.AsSpan(0, count)) };
        using var writer = store.Create(backup.Name);
        writer.Expect(expectedBytes);
        var bytes = 0L;

        // The reads of a large store go to the disk, which the log may share.
        for (; count > 0; count = DiskShare.Step(urgency: 0, (state, buffer), static from => from.state.Read(from.buffer)))
        {
            writer.Write(buffer.AsSpan(0, count));
            bytes += count;
        }

        writer.Commit();
        return backup with { Bytes = bytes };
    }

    /// <returns>The bytes of the <c>state.bin</c>. Its reader verifies them.</returns>
    /// <exception cref="InvalidDataException">The object is renamed, or damaged at its beginning.</exception>
    /// <exception cref="IOException">It cannot be read.</exception>
    public Stream Open(IObjectStore store)
    {
        var source = store.Open(Name);
        try
        {
            var front = Rejoined.TakeFront(source, SealedBytes);
            return SealOf(front) == Seal
                ? new Rejoined(front, source)
                : throw new InvalidDataException($"{store.Location}/{Name} is damaged, or was written under another name");
        }
        catch
        {
            source.Dispose();
            throw;
        }
    }

    private ulong SealOf(ReadOnlySpan<byte> front)
    {
        var hash = new XxHash64();
        hash.Append(Encoding.UTF8.GetBytes(Stem));
        hash.Append(front);
        return hash.GetCurrentHashAsUInt64();
    }
}
