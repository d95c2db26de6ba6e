using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Verifies records when they are read from disk. One for all readers of a keyspace; any thread.</summary>
/// <param name="damaged">Told of each mismatch before it is thrown. Null: the exception is enough.</param>
internal sealed class ReadVerifier(Action<Exception>? damaged)
{
    /// <summary>A longer record is verified when it is read first, and not again while it stands at the same place: GETRANGE and
    /// GETBIT would otherwise read all of it each time.</summary>
    public const int ShortBytesMax = 4096;

    // So is a full chunk of a string, which has a page of its own too. BITCOUNT would otherwise spend most of its time on checksums.
    private const int RememberedBytesMin = StringChunks.Bytes + RecordChecksum.Bytes;

    private readonly VerifiedSet _longRecords = new();
    private RecordName? _mendable;
    private bool _suspectsIndex;
    private long _indexClearedUntilMs;

    // The search for a wrong bit of a long value takes milliseconds, and a client may retry its read in a loop.
    private KnownFlaw? _lastFlaw;

    public ItemOwners Owners { get; } = new();

    /// <summary>For <see cref="LinkVerifier"/>: the links that lead to further links.</summary>
    public VerifiedSet Chains { get; } = new();

    /// <summary>For <see cref="LinkVerifier"/>: the inner buckets that have lost no record.</summary>
    public VerifiedSet Buckets { get; } = new();

    /// <summary>Null: there are none.</summary>
    public DoubtfulGaps? Doubts { get; set; }

    /// <summary>No page has two branches that lead to it. Otherwise each record is searched in the other databases: see <see cref="SharedRecords"/>.</summary>
    public bool TrustsBranches
    {
        get => UnsharedBytesMax >= 0;
        set => UnsharedBytesMax = value ? CheckedPages.InlineBytes : -1;
    }

    /// <summary>A record up to this length with a short name is of the table in which it was found.</summary>
    public int UnsharedBytesMax { get; private set; } = CheckedPages.InlineBytes;

    /// <summary>A reader has found a <see cref="DamageKind.Mendable"/> record or a malformed page, and no flush has looked at it yet.</summary>
    public bool HasMendable => Volatile.Read(ref _mendable) is not null || Volatile.Read(ref _suspectsIndex);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Verify(DiskReader reader, int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        if (!IsSound(reader, table, key, record))
        {
            Throw(reader, table, key);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsSound(DiskReader reader, int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> record) =>
        record.Length >= RememberedBytesMin ? IsLongSound(key, record) : RecordChecksum.Matches(key, record) || ExpiryRecord.IsSoundWithoutChecksum(reader, table, key, record);

    /// <summary>Each long record and each chain of links is verified again by its next reader, because it may have rotted since.</summary>
    public void Forget()
    {
        _longRecords.Clear();
        Chains.Clear();
        Buckets.Clear();
    }

    /// <summary>Names a record that is not sound, and leaves it to the next flush if that can mend it.</summary>
    public DiskFormatException Describe(DiskReader reader, int tree, ReadOnlySpan<byte> name)
    {
        var damage = DamagedRecord.Found(reader, tree, name, FlawOf(reader, tree, name));
        if (damage.Kind == DamageKind.Mendable)
        {
            Volatile.Write(ref _mendable, new RecordName(tree, name.ToArray()));
        }

        return damage;
    }

    /// <returns>Null: there is none.</returns>
    public RecordName? TakeMendable() => Interlocked.Exchange(ref _mendable, null);

    /// <summary>Tells of a malformed page. A reader does not know its table, so the next flush finds out whether it is of the index of expiry.</summary>
    public void ReportPage(Exception damage)
    {
        if (Environment.TickCount64 >= Volatile.Read(ref _indexClearedUntilMs))
        {
            Volatile.Write(ref _suspectsIndex, true);
        }

        damaged?.Invoke(damage);
    }

    /// <returns>True once after <see cref="ReportPage"/>.</returns>
    public bool TakeSuspicion() => Interlocked.Exchange(ref _suspectsIndex, false);

    /// <summary>The malformed page is another table's, and further reads of it must not start one check after the other.</summary>
    public void OnIndexCleared()
    {
        Volatile.Write(ref _indexClearedUntilMs, Environment.TickCount64 + StoreLimits.IndexCheckPauseMs);
        _ = TakeSuspicion();
    }

    private RecordFlaw FlawOf(DiskReader reader, int tree, ReadOnlySpan<byte> name)
    {
        if (!reader.TryPeek(tree, name, out var record))
        {
            return new RecordFlaw(DamageKind.Structure);
        }

        if (record.Length <= ShortBytesMax)
        {
            return RecordFlaw.Of(reader, tree, name, record);
        }

        var hash = HashOf(name, record);
        if (_lastFlaw is { } last && last.Hash == hash)
        {
            return last.Flaw;
        }

        var flaw = RecordFlaw.Of(reader, tree, name, record);
        _lastFlaw = new KnownFlaw(hash, flaw);
        return flaw;
    }

    private bool IsLongSound(ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        var hash = HashOf(key, record);
        if (_longRecords.Contains(hash))
        {
            return true;
        }

        if (!RecordChecksum.Matches(key, record))
        {
            return false;
        }

        _longRecords.Add(hash);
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

    internal sealed record RecordName(int Tree, byte[] Name);

    private sealed record KnownFlaw(ulong Hash, RecordFlaw Flaw);
}
