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

    /// <inheritdoc cref="ReadVerifier.HasMendable"/>
    public bool HasMendable => verifier.HasMendable;

    /// <inheritdoc cref="ReadVerifier.TakeSuspicion"/>
    public bool TakeSuspicion() => verifier.TakeSuspicion();

    /// <inheritdoc cref="ReadVerifier.OnIndexCleared"/>
    public void OnIndexCleared() => verifier.OnIndexCleared();

    /// <summary>Reads what earlier flushes have found. Before the first reader.</summary>
    public void Load(DiskReader reader) => verifier.Doubts = _storedDoubts = DoubtfulGaps.Read(reader);

    /// <summary>A flush begins, and meets the record that a reader has found last. That reader may have had an older picture.</summary>
    /// <inheritdoc cref="Pass" path="/exception"/>
    public void Begin(DiskReader before)
    {
        verifier.Doubts = verifier.Doubts?.DropHealed(before);
        if (verifier.TakeMendable() is var (tree, name) && before.TryPeek(tree, name, out var record))
        {
            _ = before.VerifyOrPass(tree, name, record);
        }
    }

    /// <summary>The flush has made all its changes.</summary>
    public void WriteDoubts(DiskWriter writer)
    {
        if (verifier.Doubts is null && _storedDoubts is not null)
        {
            _ = writer.DeleteSystem(Layout.DoubtsKey);
        }
        else if (verifier.Doubts is { } doubts && disk.UsesExpiryChecksums)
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
        return OrderRebuild();
    }

    /// <returns>The exception to throw: the next try rebuilds the index of expiry.</returns>
    public Exception OrderRebuild()
    {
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

        var flaw = RecordFlaw.Of(before, tree, name, record);
        if (flaw.TrueName is not null && _misnamed is not null)
        {
            // This transaction restores the name.
            return;
        }

        // The rebuild deletes a record by its name, so the links on the way must be right.
        if (tree == Tables.Expiry && flaw.LinkEnd == 0 && (name.Length <= Layout.ShortKeyBytesMax || flaw.Kind != DamageKind.Structure))
        {
            if (!RebuildsExpiries)
            {
                throw OrderRebuild(DamagedRecord.OfExpiry(name));
            }

            return;
        }

        var damage = verifier.Report(before.Describe(tree, name));
        HasNewItem |= tree == Tables.Items;
        if (flaw.Kind == DamageKind.Structure)
        {
            throw damage;
        }

        if (flaw.TrueName is not null)
        {
            _misnamed = new Misnamed(tree, name.ToArray(), flaw, record.ToArray());
            throw new MisnamedRecordException();
        }

        if (flaw.Kind == DamageKind.SeveralBits)
        {
            VerifyOwners(record, damage);
            verifier.Doubts = name.IsEmpty ? verifier.Doubts : DoubtfulGaps.Add(verifier.Doubts, before, tree, name.ToArray());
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
        var (trueName, linkEnd) = (record.Flaw.TrueName, record.Flaw.LinkEnd);
        var isFound = linkEnd > 0 ? writer.TryRenameLink(record.Tree, record.Name.AsSpan(0, linkEnd), trueName.AsSpan(0, linkEnd)) : writer.Delete(record.Tree, record.Name);
        if (!isFound)
        {
            throw DamagedRecord.Of($"no search leads to the record {KeyText.Show(record.Name)}");
        }

        if (linkEnd == 0)
        {
            writer.Put(record.Tree, trueName, record.Bytes);
        }

        writer.Commit();
        _misnamed = null;
    }

    /// <summary>The number of a value's own pages may be what is wrong. LMDB would then free the pages of another value.</summary>
    private void VerifyOwners(ReadOnlySpan<byte> record, DiskFormatException damage)
    {
        if (disk.Map.MayHaveOwnPages(record) && !_hasCheckedOwners)
        {
            var verifyLeaves = disk.Options.VerifyLeaves ?? throw damage;
            verifyLeaves(disk.DataPath);
            _hasCheckedOwners = true;
        }
    }

    private sealed record Misnamed(int Tree, byte[] Name, RecordFlaw Flaw, byte[] Bytes);
}

/// <summary>A flush has met a record with a wrong name, and its next try mends that first. See <see cref="RottenRecords"/>.</summary>
internal sealed class MisnamedRecordException() : Exception("a record has a wrong bit in its name");
