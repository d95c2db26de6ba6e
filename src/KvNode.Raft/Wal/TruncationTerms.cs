namespace KvNode.Raft.Wal;

/// <summary>Gives a truncation the term of the entry before it, in a copy of its frame's records. The appending thread only.</summary>
internal sealed class TruncationTerms
{
    private WalRecord[] _completed = [];

    /// <param name="at">The truncation's place among the records.</param>
    /// <returns>Valid until <see cref="Clear"/>.</returns>
    public ReadOnlySpan<WalRecord> Complete(ReadOnlySpan<WalRecord> records, int at, WriteAheadLog log)
    {
        var from = records[at].Id.Index;
        var known = TryTermInFrame(records[..at], from - 1, out var term) || log.TryTerm(from - 1, out term);
        Invariant.Check(known);
        if (_completed.Length < records.Length)
        {
            _completed = new WalRecord[Math.Max(records.Length, 2 * _completed.Length)];
        }

        // Onto itself, from the second one on.
        records.CopyTo(_completed);
        _completed[at] = records[at] with { Id = new EntryId(term, from) };
        return _completed.AsSpan(0, records.Length);
    }

    /// <summary>Releases the payloads.</summary>
    public void Clear() => _completed.AsSpan().Clear();

    private static bool TryTermInFrame(ReadOnlySpan<WalRecord> before, ulong index, out ulong term)
    {
        term = 0;
        for (var i = before.Length - 1; i >= 0; i--)
        {
            if (before[i].Id.Index == index && before[i].Kind is RecordKind.Entry or RecordKind.SnapshotMarker)
            {
                term = before[i].Id.Term;
                return true;
            }
        }

        return false;
    }
}
