namespace KvNode.Storage;

/// <summary>The items of one collection in a write buffer, in order: a skip list whose nodes are the buffer's keys.</summary>
/// <remarks>One thread inserts and sweeps, any thread seeks meanwhile. A deleted item has a tombstone, until <see cref="Sweep"/> takes it out. A
/// key's links stand in front of it, the lowest level nearest. The list itself is a key with the collection's id, and <see cref="Counts"/> behind it.</remarks>
internal static unsafe class SkipList
{
    public const int HeightMax = 12;

    // A sweep visits all keys, so it waits until a part of them is deleted. It would hold up the writer in a longer list.
    private const int SweptKeysMin = 16;
    private const int SweptPartMin = 4;
    private const int SweptListKeysMax = 256 * 1024;

    /// <summary>Links of a key that is in so many levels.</summary>
    public static int LinkBytes(int height) => height * sizeof(nint);

    /// <summary>A quarter of the keys in each level is in the next one too.</summary>
    public static int NextHeight(ref uint random)
    {
        random ^= random << 13;
        random ^= random >> 17;
        random ^= random << 5;
        return Math.Min(HeightMax, 1 + (System.Numerics.BitOperations.TrailingZeroCount(random) / 2));
    }

    /// <summary>Adds a key that is not in the list yet. Its first version is in place.</summary>
    public static void Insert(BufferKey* list, BufferKey* key)
    {
        var before = stackalloc nint[HeightMax];
        FindBefore(before, list, BufferKey.Bytes(key));
        LinkBehind(before, list, key);
    }

    /// <summary>The same without a search, if the key belongs right behind another one that has all its levels.</summary>
    /// <param name="guess">A key that has been in some list of the buffer, or null.</param>
    public static bool TryInsertBehind(BufferKey* list, BufferKey* guess, BufferKey* key)
    {
        var bytes = BufferKey.Bytes(key);
        if (guess == null || guess->Height < key->Height || guess->Place == ItemPlace.Unlinked
            || !BufferKey.Bytes(guess).StartsWith(BufferKey.Bytes(list)) || BufferKey.Bytes(guess).SequenceCompareTo(bytes) > 0
            || (Next(guess) != null && BufferKey.Bytes(Next(guess)).SequenceCompareTo(bytes) < 0))
        {
            return false;
        }

        var before = stackalloc nint[HeightMax];
        new Span<nint>(before, HeightMax).Fill((nint)guess);
        LinkBehind(before, list, key);
        return true;
    }

    public static int LengthOf(BufferKey* list) => CountsOf(list)->Keys;

    /// <summary>Adds keys that ascend. Each search begins at the key before, so a list that has few others takes them in linear time.</summary>
    public static void InsertAll(BufferKey* list, ReadOnlySpan<nint> keys)
    {
        var before = stackalloc nint[HeightMax];
        FindBefore(before, list, BufferKey.Bytes((BufferKey*)keys[0]));
        foreach (var address in keys)
        {
            var key = (BufferKey*)address;
            for (var level = 0; level < key->Height; level++)
            {
                before[level] = (nint)LastBefore((BufferKey*)before[level], level, BufferKey.Bytes(key));
            }

            LinkBehind(before, list, key);
            new Span<nint>(before, key->Height).Fill(address);
        }
    }

    /// <summary>Counts the deletion of a fresh item.</summary>
    /// <returns>True, once, when a sweep has become worth its time.</returns>
    public static bool NoteDeleted(BufferKey* list)
    {
        var counts = CountsOf(list);
        if (++counts->Deleted < SweptKeysMin || counts->Deleted < counts->Keys / SweptPartMin || counts->IsDue)
        {
            return false;
        }

        counts->IsDue = true;
        return true;
    }

    /// <summary>Takes out the fresh items that are deleted for all views.</summary>
    /// <remarks>A key keeps its own links, so a walk that stands on it goes on to all keys that its view has.</remarks>
    /// <param name="oldestView">No view shows less than this sequence number.</param>
    /// <returns>The number of keys that it visited.</returns>
    public static int Sweep(BufferKey* list, ulong oldestView)
    {
        if (CountsOf(list)->Keys > SweptListKeysMax)
        {
            // It stays due, so nobody asks again.
            return 0;
        }

        var before = stackalloc BufferKey*[HeightMax];
        new Span<nint>(before, HeightMax).Fill((nint)list);
        var (visited, left) = (CountsOf(list)->Keys, default(Counts));
        for (var key = Next(list); key != null; key = Next(key))
        {
            var newest = (BufferVersion*)key->Newest;
            var isDeleted = key->Place == ItemPlace.Fresh && (newest == null || newest->Length == BufferVersion.Tombstone);
            var isDead = isDeleted && (newest == null || newest->Sequence <= oldestView);
            for (var level = 0; level < key->Height; level++)
            {
                if (isDead)
                {
                    Volatile.Write(ref *Link(before[level], level), *Link(key, level));
                }
                else
                {
                    before[level] = key;
                }
            }

            if (isDead)
            {
                key->Place = ItemPlace.Unlinked;
            }
            else
            {
                left.Keys++;
                left.Deleted += isDeleted ? 1 : 0;
            }
        }

        *CountsOf(list) = left;
        return visited;
    }

    public static BufferKey* Next(BufferKey* key) => (BufferKey*)Volatile.Read(ref *Link(key, 0));

    /// <summary>The first key that is not before <paramref name="bytes"/>; null when there is none.</summary>
    public static BufferKey* AtOrAfter(BufferKey* list, ReadOnlySpan<byte> bytes)
    {
        // The writer may have put a key in between since the search.
        var key = Next(Find(list, bytes));
        while (key != null && BufferKey.Bytes(key).SequenceCompareTo(bytes) < 0)
        {
            key = Next(key);
        }

        return key;
    }

    /// <summary>The last key that is before <paramref name="bytes"/>; null when there is none.</summary>
    public static BufferKey* Before(BufferKey* list, ReadOnlySpan<byte> bytes)
    {
        var found = Find(list, bytes);
        return found == list ? null : found;
    }

    public static BufferKey* Last(BufferKey* list)
    {
        var at = list;
        for (var level = HeightMax - 1; level >= 0; level--)
        {
            while ((BufferKey*)Volatile.Read(ref *Link(at, level)) is var next && next != null)
            {
                at = next;
            }
        }

        return at == list ? null : at;
    }

    /// <param name="before">Gets for each level the last key that is before these bytes.</param>
    private static void FindBefore(nint* before, BufferKey* list, ReadOnlySpan<byte> bytes)
    {
        var at = list;
        for (var level = HeightMax - 1; level >= 0; level--)
        {
            at = LastBefore(at, level, bytes);
            before[level] = (nint)at;
        }
    }

    /// <param name="before">For each of the key's levels, the key that stands before it.</param>
    private static void LinkBehind(nint* before, BufferKey* list, BufferKey* key)
    {
        for (var level = 0; level < key->Height; level++)
        {
            // A walk may still stand on a key that comes back.
            Volatile.Write(ref *Link(key, level), *Link((BufferKey*)before[level], level));
        }

        for (var level = 0; level < key->Height; level++)
        {
            Volatile.Write(ref *Link((BufferKey*)before[level], level), (nint)key);
        }

        CountsOf(list)->Keys++;
    }

    private static BufferKey* Find(BufferKey* list, ReadOnlySpan<byte> bytes)
    {
        var at = list;
        for (var level = HeightMax - 1; level >= 0; level--)
        {
            at = LastBefore(at, level, bytes);
        }

        return at;
    }

    private static BufferKey* LastBefore(BufferKey* at, int level, ReadOnlySpan<byte> bytes)
    {
        while ((BufferKey*)Volatile.Read(ref *Link(at, level)) is var next && next != null &&
            BufferKey.Bytes(next).SequenceCompareTo(bytes) < 0)
        {
            at = next;
        }

        return at;
    }

    private static nint* Link(BufferKey* key, int level) => (nint*)key - 1 - level;

    private static Counts* CountsOf(BufferKey* list) => (Counts*)((byte*)list + sizeof(BufferKey) + sizeof(ulong));

    /// <summary>The writer's.</summary>
    internal struct Counts
    {
        public int Keys;

        /// <summary>Deletions of fresh items that no sweep has taken out.</summary>
        public int Deleted;

        /// <summary>The list waits for a sweep.</summary>
        public bool IsDue;
    }
}
