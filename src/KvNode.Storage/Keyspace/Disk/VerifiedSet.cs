namespace KvNode.Storage;

/// <summary>Remembers the hashes of the newest things that were dear to verify. Any thread; a race can only lose a hash.</summary>
internal sealed class VerifiedSet
{
    private const int SlotsMax = 32_768;

    // A hash may be in any slot of its set. With one slot, two records that a scan reads in turn would be verified each time.
    private const int SetSlots = 8;

    // 0: the slot is empty. Most stores have nothing that is dear to verify.
    private ulong[]? _slots;

    public bool Contains(ulong hash)
    {
        foreach (ref var slot in SetOf(hash))
        {
            if (Volatile.Read(ref slot) == hash)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The oldest hash of its set goes.</summary>
    public void Add(ulong hash)
    {
        var set = SetOf(hash);
        for (var i = SetSlots - 1; i > 0; i--)
        {
            Volatile.Write(ref set[i], Volatile.Read(ref set[i - 1]));
        }

        Volatile.Write(ref set[0], hash);
    }

    public void Clear() => _slots.AsSpan().Clear();

    private Span<ulong> SetOf(ulong hash) => (_slots ??= new ulong[SlotsMax]).AsSpan((int)(hash % (SlotsMax / SetSlots)) * SetSlots, SetSlots);
}
