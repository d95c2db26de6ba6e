using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>Decides whether a flush may go on when it meets a record that does not match its checksum. One for each keyspace; the flush thread.</summary>
/// <remarks>
/// <para>A rotten value harms no other key. The flush writes around it, and LMDB moves its bytes as they are, so each reader still finds the damage.</para>
/// <para>A rotten name is another matter. If "key4" has become "key6", a lookup of "key4" ends beside that record and fails, as it should. But once a
/// flush has inserted "key5" or deleted "key6", the lookup would find a sound gap and answer nil. So the record first gets its true name back, in a
/// transaction of its own. <see cref="WrongBit"/> tells the two cases apart. A record with several wrong bits gets one of the <see cref="DoubtfulGaps"/>.</para>
/// <para>The index of expiry only repeats what the keys say. At a wrong record there, the flush begins again and rebuilds the index first.</para>
/// </remarks>
internal sealed class RottenRecords(DiskKeyspace disk, ReadVerifier verifier)
{
    // Hashes of the names and of the bytes of the records that were passed. Each one is reported once, and not by every flush.
    private readonly HashSet<(ulong Name, uint Bytes)> _passed = [];
    private Misnamed? _misnamed;
    private DoubtfulGaps? _storedDoubts;
    private bool _hasCheckedOwners;

    /// <summary>An item was found rotten since the last flush has committed. The sizes may have counted its true bytes, which nobody knows any more.</summary>
    public bool HasNewItem { get; private set; }

    /// <summary>The transaction begins with a rebuild of the index of expiry.</summary>
    public bool RebuildsExpiries { get; private set; }

    /// <inheritdoc cref="ReadVerifier.HasWrongExpiry"/>
    public bool HasWrongExpiry => verifier.HasWrongExpiry;

    /// <summary>Reads what earlier flushes have found. Before the first reader.</summary>
    public void Load(DiskReader reader) => verifier.Doubts = _storedDoubts = DoubtfulGaps.Read(reader);

    /// <summary>A flush begins. A reader with an older picture may have reported a record that is gone.</summary>
    public void Begin(DiskReader before)
    {
        if (verifier.TakeWrongExpiry() is { } name && before.TryPeek(Tables.Expiry, name, out var record))
        {
            RebuildsExpiries |= !ExpiryRecord.IsTrue(before, name, record);
        }

        verifier.Doubts = verifier.Doubts?.DropHealed(before);
    }

    /// <summary>The flush has made all its changes.</summary>
    public void WriteDoubts(DiskWriter writer)
    {
        if (verifier.Doubts is null && _storedDoubts is not null)
        {
            _ = writer.DeleteSystem(Layout.DoubtsKey);
        }
        else if (verifier.Doubts is { } doubts && disk.UsesFifthLevelForms)
        {
            writer.PutSealed(Layout.DoubtsKey, doubts.Encode());
        }
    }

    public void OnCommitted()
    {
        (HasNewItem, RebuildsExpiries) = (false, false);
        _storedDoubts = verifier.Doubts;
    }

    /// <summary>The flush has met a wrong record in the index of expiry.</summary>
    /// <returns>The exception to throw: the next try rebuilds the index. The damage itself, if this one has done so in vain.</returns>
    public Exception OrderRebuild(DiskFormatException damage)
    {
        if (RebuildsExpiries)
        {
            return damage;
        }

        _ = verifier.Report(damage);
        RebuildsExpiries = true;
        return new MisnamedRecordException();
    }

    /// <summary>Reports a record that does not match its checksum, and returns if the flush may replace it or write beside it.</summary>
    /// <param name="before">See <see cref="DiskWriter.Before"/>.</param>
    /// <exception cref="MisnamedRecordException">The caller aborts, calls <see cref="RestoreName"/>, and flushes again.</exception>
    /// <exception cref="DiskFormatException">The damage may hide other keys.</exception>
    public void Pass(DiskReader before, int tree, ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        var identity = (KeyHash.Of(tree, name), Crc32C.Of(record));
        if (_passed.Contains(identity))
        {
            return;
        }

        var bit = WrongBit.Find(name, record);
        if (tree == Tables.Expiry)
        {
            PassExpiry(name, bit);
            return;
        }

        var isInName = bit < 8L * name.Length;
        if (isInName && _misnamed is not null)
        {
            // This transaction restores the name.
            return;
        }

        var damage = before.Describe(tree, name);
        _ = verifier.Report(damage);
        HasNewItem |= tree == Tables.Items;
        if (bit is null ? MayBeOfStructure(name, record) : bit < 8L * LinkedBytesOf(name))
        {
            throw damage;
        }

        if (bit is null && disk.Map.MayHaveOwnPages(record) && !_hasCheckedOwners)
        {
            // The number of these pages may be what is wrong. LMDB would then free the pages of another value.
            var verifyLeaves = disk.Options.VerifyLeaves ?? throw damage;
            verifyLeaves(disk.DataPath);
            _hasCheckedOwners = true;
        }

        // A record that has the true name is newer than this one.
        if (isInName && WrongBit.Flip(name, bit!.Value) is var trueName && !before.TryPeek(tree, trueName, out _))
        {
            _misnamed = new Misnamed(tree, name.ToArray(), trueName, record.ToArray());
            throw new MisnamedRecordException();
        }

        if (bit is null && !name.IsEmpty)
        {
            verifier.Doubts = DoubtfulGaps.Add(verifier.Doubts, before, tree, name.ToArray());
        }

        _ = _passed.Add(identity);
    }

    /// <summary>Commits the true name of the record of the last <see cref="MisnamedRecordException"/>, if that is still to do.</summary>
    public void RestoreName()
    {
        if (_misnamed is not { } record)
        {
            return;
        }

        using var writer = disk.BeginFlush();
        if (!writer.Delete(record.Tree, record.Name))
        {
            throw DamagedRecord.Of($"no search leads to the record {KeyText.Show(record.Name)}");
        }

        writer.Put(record.Tree, record.TrueName, record.Bytes);
        writer.Commit();
        _misnamed = null;
    }

    private void PassExpiry(ReadOnlySpan<byte> name, long? bit)
    {
        // A deletion would follow the wrong link.
        if (name.Length > Layout.ShortKeyBytesMax && !(bit >= 8L * LinkedBytesOf(name)))
        {
            throw verifier.Report(DamagedRecord.Of($"the index of expiry has a wrong link to the record {KeyText.Show(name)}"));
        }

        if (!RebuildsExpiries)
        {
            throw OrderRebuild(DamagedRecord.OfExpiry(name));
        }
    }

    /// <summary>The bytes of a long name that stand in links. Other keys share them.</summary>
    private static int LinkedBytesOf(ReadOnlySpan<byte> name) =>
        Layout.LinksOf(name.Length) is var links and > 0 ? Layout.LinkBytes + ((links - 1) * Layout.ChunkBytes) : 0;

    /// <summary>One wrong bit outside of a record can look like many within it.</summary>
    /// <remarks>A link may lead to the bucket of other keys. And LMDB pads each node to an even length, so the check of a page misses a name or a value
    /// that has become one byte longer or shorter. The checksum, or its first three bytes, then stands one byte beside its place.</remarks>
    private static bool MayBeOfStructure(ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        const int CutBytes = RecordChecksum.Bytes - 1;
        if (name.Length > Layout.ShortKeyBytesMax || record.Length < RecordChecksum.Bytes)
        {
            return true;
        }

        Span<byte> checksum = stackalloc byte[RecordChecksum.Bytes];
        BinaryPrimitives.WriteUInt32BigEndian(checksum, Crc32C.Of(name, record[..^CutBytes]));
        byte[] joined = [.. name, .. record[..^1]];
        return record.EndsWith(checksum[..CutBytes]) || RecordChecksum.Matches(default, joined);
    }

    private sealed record Misnamed(int Tree, byte[] Name, byte[] TrueName, byte[] Bytes);
}

/// <summary>A flush has met a record with a wrong name, and its next try mends that first. See <see cref="RottenRecords"/>.</summary>
internal sealed class MisnamedRecordException() : Exception("a record has a wrong bit in its name");
