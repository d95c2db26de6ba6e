using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>Verifies records when they are read from disk. One for all readers of a keyspace; any thread.</summary>
/// <param name="damaged">Told of each mismatch before it is thrown. Null: the exception is enough.</param>
internal sealed class ReadVerifier(Action<Exception>? damaged)
{
    /// <summary>A longer record is verified when it is read first, and not again while it stands at the same place: GETRANGE and
    /// GETBIT would otherwise read all of it each time.</summary>
    public const int ShortBytesMax = 4096;

    private const int SlotsMax = 32_768;

    // A record may be in any slot of its set. With one slot, two records that a scan reads in turn would be verified each time.
    private const int SetSlots = 8;

    // Hashes of long records that were verified; 0 = none. A later record takes the place of an earlier one.
    private readonly ulong[] _verified = new ulong[SlotsMax];

    public ItemOwners Owners { get; } = new();

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Verify(DiskReader reader, int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        if (!IsSound(key, record))
        {
            Throw(reader, table, key);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsSound(ReadOnlySpan<byte> key, ReadOnlySpan<byte> record) =>
        record.Length > ShortBytesMax ? IsLongSound(key, record) : RecordChecksum.Matches(key, record);

    /// <summary>Each long record is verified again by its next reader, because it may have rotted since.</summary>
    public void Forget() => Array.Clear(_verified);

    private bool IsLongSound(ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        var hash = HashOf(key, record);
        var set = _verified.AsSpan((int)(hash % (SlotsMax / SetSlots)) * SetSlots, SetSlots);
        foreach (ref var slot in set)
        {
            if (Volatile.Read(ref slot) == hash)
            {
                return true;
            }
        }

        if (!RecordChecksum.Matches(key, record))
        {
            return false;
        }

        // The oldest one goes. A race can only lose a hash.
        for (var i = SetSlots - 1; i > 0; i--)
        {
            Volatile.Write(ref set[i], Volatile.Read(ref set[i - 1]));
        }

        Volatile.Write(ref set[0], hash);
        return true;
    }

    /// <summary>Of the place, the length, the checksum and the key. A record that took this one's place has another checksum: its
    /// revision is another one.</summary>
    private static unsafe ulong HashOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        Span<ulong> words =
        [
            (ulong)Unsafe.AsPointer(ref MemoryMarshal.GetReference(record)),
            ((ulong)record.Length << 32) | MemoryMarshal.Read<uint>(record[^RecordChecksum.Bytes..]),
            KeyHash.Of(key),
        ];
        return KeyHash.Of(MemoryMarshal.AsBytes(words));
    }

    /// <summary>Tells of damage.</summary>
    /// <returns>The same, to throw.</returns>
    public DiskFormatException Report(DiskFormatException e)
    {
        damaged?.Invoke(e);
        return e;
    }

    [DoesNotReturn]
    private void Throw(DiskReader reader, int table, ReadOnlySpan<byte> key) => throw Report(reader.Describe(table, key));
}
