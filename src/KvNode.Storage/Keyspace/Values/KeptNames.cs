namespace KvNode.Storage;

/// <summary>The names of the ordered collections that the writer has changed lately. Only the writer uses it.</summary>
/// <remarks>A <see cref="StoredOrder"/> consists of ranks, so a command that adds or removes one member needs all names. A walk over 400 records costs
/// ten times as much as the change itself. So the command takes the list out of here, changes it with the collection, and puts it back after the save.
/// A command that fails puts nothing back, so no list is ever behind its collection.</remarks>
/// <param name="notes">The ids of collections hold as long as the store has these.</param>
internal sealed class KeptNames(CollectionNotes notes)
{
    private const int Slots = 4096;

    // A collection's id chooses its slot. Ids are consecutive, so neighbors in time do not collide.
    private Slot[]? _slots;
    private long _bytes;
    private ulong _newestSequence;
    private int _nextVictim;

    public CollectionNotes Notes => notes;

    /// <summary>The memory for all lists together.</summary>
    private long BytesMax => Math.Min(notes.Ranked.BytesMax, StoreLimits.KeptNamesBytesMax);

    /// <returns>Null: the caller has to walk the collection.</returns>
    public ListedMembers? Take(ulong id, ReadOnlySpan<byte> order)
    {
        if (_slots is null || _slots[id % Slots].Id != id)
        {
            return null;
        }

        var names = Release(ref _slots[id % Slots]);
        if (names is not null && names.LastOrder.SequenceEqual(order))
        {
            return names;
        }

        names?.Dispose();
        return null;
    }

    /// <param name="sequence">Of the writer, after the collection's save.</param>
    public void Keep(ulong id, ListedMembers names, ulong sequence)
    {
        _slots ??= new Slot[Slots];
        Release(ref _slots[id % Slots])?.Dispose();
        _slots[id % Slots] = new Slot(id, names, sequence);
        _bytes += names.HeldBytes;
        _newestSequence = sequence;
        while (_bytes > BytesMax)
        {
            Release(ref _slots[_nextVictim])?.Dispose();
            _nextVictim = (_nextVictim + 1) % Slots;
        }
    }

    /// <inheritdoc cref="CollectionNotes.UndoTo"/>
    /// <remarks>A write in place takes no sequence number, so a list of this very number goes too.</remarks>
    public void UndoTo(ulong sequence)
    {
        if (_newestSequence < sequence)
        {
            return;
        }

        _newestSequence = sequence;
        foreach (ref var slot in _slots.AsSpan())
        {
            if (slot.Sequence >= sequence)
            {
                Release(ref slot)?.Dispose();
            }
        }
    }

    private ListedMembers? Release(ref Slot slot)
    {
        var names = slot.Names;
        _bytes -= names?.HeldBytes ?? 0;
        slot = default;
        return names;
    }

    private readonly record struct Slot(ulong Id, ListedMembers? Names, ulong Sequence);
}
