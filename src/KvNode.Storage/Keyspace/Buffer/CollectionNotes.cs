namespace KvNode.Storage;

/// <summary>A node's memory of its collections, from earlier walks through them. It changes no result, and is in memory
/// only.</summary>
/// <remarks>All buffers of a store share it, until a snapshot replaces them: ids of collections then begin anew.</remarks>
internal sealed class CollectionNotes
{
    public RankedCollections Ranked { get; } = new();

    /// <summary>The writer has stored a new item.</summary>
    /// <param name="name">With the collection's id and the kind of the item.</param>
    public void NoteAdded(ulong sequence, ulong id, ReadOnlySpan<byte> name) => Ranked.Note(sequence, id, name, 1);

    /// <summary>The writer has deleted an item.</summary>
    /// <inheritdoc cref="NoteAdded"/>
    public void NoteDeleted(ulong sequence, ulong id, ReadOnlySpan<byte> name) => Ranked.Note(sequence, id, name, -1);

    /// <summary>The writer takes back its writes after a sequence number.</summary>
    public void UndoTo(ulong sequence) => Ranked.UndoTo(sequence);
}
