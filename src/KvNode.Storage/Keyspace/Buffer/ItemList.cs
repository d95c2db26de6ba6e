namespace KvNode.Storage;

/// <summary>The items of one collection in a write buffer, in order: a linked list of the buffer's keys. All but short lists have an <see cref="ItemTree"/>.</summary>
/// <remarks>One thread inserts and sweeps, any thread seeks meanwhile. A deleted item has a tombstone, until <see cref="Sweep"/> takes it out. A
/// key's link stands in front of it. The list itself is a key with the collection's id, so it sorts first. Its <see cref="State"/> stands behind it.</remarks>
internal static unsafe class ItemList
{
    private const int KeysWithoutTreeMax = 8;

    // A sweep visits all keys, so it waits until a part of them is deleted. It would hold up the writer in a longer list.
    private const int SweptKeysMin = 16;
    private const int SweptPartMin = 4;
    private const int SweptListKeysMax = 256 * 1024;

    /// <summary>Adds keys that ascend, and are not in the list yet. Their first versions are in place.</summary>
    public static void Insert(BufferKey* list, ReadOnlySpan<nint> keys, ItemNodes nodes)
    {
        var state = StateOf(list);
        state->Keys += keys.Length;
        if (state->Root != 0)
        {
            var kind = BufferKey.KindOf((BufferKey*)keys[0]);
            if (kind != state->LastKind)
            {
                (state->LastLeaf, state->OtherLeaf) = (state->OtherLeaf, state->LastLeaf);
                state->LastKind = kind;
            }

            ItemTree.Insert(ref state->Root, keys, nodes, ref state->LastLeaf);
            return;
        }

        var before = list;
        foreach (var address in keys)
        {
            var key = (BufferKey*)address;
            BufferKey.LinkBehind(LastBefore(before, BufferKey.Bytes(key), out _), key);
            before = key;
        }

        BuildTree(list, nodes);
    }

    /// <summary>Counts the deletion of a fresh item.</summary>
    /// <returns>True, once, when a sweep has become worth its time.</returns>
    public static bool NoteDeleted(BufferKey* list)
    {
        var state = StateOf(list);
        if (++state->Deleted < SweptKeysMin || state->Deleted < state->Keys / SweptPartMin || state->IsDue)
        {
            return false;
        }

        state->IsDue = true;
        return true;
    }

    /// <summary>Takes out the fresh items that are deleted for all views, and gives the list a new tree.</summary>
    /// <remarks>A key keeps its own link, so a walk that stands on it goes on to all keys that its view has.</remarks>
    /// <param name="oldestView">No view shows less than this sequence number.</param>
    /// <param name="published">No view shows more than this one.</param>
    /// <returns>The number of keys that it visited.</returns>
    public static int Sweep(BufferKey* list, ulong oldestView, ulong published, ItemNodes nodes)
    {
        var state = StateOf(list);
        var visited = state->Keys;
        if (visited > SweptListKeysMax)
        {
            // It stays due, so nobody asks again.
            return 0;
        }

        state->Deleted = 0;
        state->IsDue = false;
        var before = list;
        for (var key = BufferKey.Next(list); key != null; key = BufferKey.Next(key))
        {
            var newest = (BufferVersion*)key->Newest;
            var isDeleted = key->Place == ItemPlace.Fresh && (newest == null || newest->Length == BufferVersion.Tombstone);
            if (isDeleted && (newest == null || newest->Sequence <= oldestView))
            {
                BufferKey.SetNext(before, BufferKey.Next(key));
                key->Place = ItemPlace.Unlinked;
                state->Keys--;
            }
            else
            {
                before = key;
                state->Deleted += isDeleted ? 1 : 0;
            }
        }

        if (state->Keys < visited && state->Root != 0)
        {
            nodes.Retire((ItemNode*)state->Root, published);
            BuildTree(list, nodes);
        }

        return visited;
    }

    /// <summary>The last key that is before a name; the list itself when there is none.</summary>
    /// <param name="next">The first key that is not before the name; null when there is none.</param>
    /// <param name="slot">Of the result, or near it.</param>
    public static BufferKey* Find(BufferKey* list, ReadOnlySpan<byte> name, bool isForward, out BufferKey* next, out LeafSlot slot)
    {
        slot = default;
        var root = (ItemNode*)Volatile.Read(ref StateOf(list)->Root);
        if (root == null)
        {
            return LastBefore(list, name, out next);
        }

        var guess = ItemTree.Guess(root, name, out slot);
        slot.PrefetchFirst(isForward);
        next = BufferKey.Next(guess);
        if ((guess == list || BufferKey.IsBefore(guess, name)) && (next == null || !BufferKey.IsBefore(next, name)))
        {
            return guess;
        }

        return LastBefore(ItemTree.FindBefore(root, name, out slot), name, out next);
    }

    public static State* StateOf(BufferKey* list) => (State*)((byte*)list + sizeof(BufferKey) + sizeof(ulong));

    private static void BuildTree(BufferKey* list, ItemNodes nodes)
    {
        var state = StateOf(list);
        state->LastLeaf = 0;
        state->OtherLeaf = 0;
        Volatile.Write(ref state->Root, state->Keys > KeysWithoutTreeMax ? (nint)ItemTree.Build(list, nodes) : 0);
    }

    private static BufferKey* LastBefore(BufferKey* at, ReadOnlySpan<byte> name, out BufferKey* next)
    {
        for (next = BufferKey.Next(at); next != null && BufferKey.IsBefore(next, name); next = BufferKey.Next(at))
        {
            at = next;
        }

        return at;
    }

    /// <summary>Readers use only the root, <see cref="HasUnhashed"/> and <see cref="HasDeadEdge"/>.</summary>
    internal struct State
    {
        /// <summary>0: the list has no tree.</summary>
        public nint Root;

        /// <summary>The leaf of the last insertion, or 0.</summary>
        public nint LastLeaf;

        /// <summary>The same for the kind of items before <see cref="LastKind"/>. A sorted set and a consumer group change two kinds in turn.</summary>
        public nint OtherLeaf;

        public int Keys;

        /// <summary>Deletions of fresh items that no sweep has taken out.</summary>
        public int Deleted;

        /// <summary>The list waits for a sweep.</summary>
        public bool IsDue;

        public byte LastKind;

        /// <summary>The hash table lacks some of its keys. The writer sets it before any view shows them.</summary>
        public bool HasUnhashed;

        /// <summary>A walk has begun with many deleted items. It is a hint, which any thread may set.</summary>
        public bool HasDeadEdge;
    }
}
