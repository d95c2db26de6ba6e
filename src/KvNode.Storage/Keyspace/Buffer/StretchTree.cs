using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The stretches of a collection in a B+ tree that has the number of items below each entry. One descent finds a name or a rank. One thread at a time.</summary>
/// <remarks>A new tree has one empty stretch. The bytes of a start never change, so a caller may keep them.</remarks>
internal sealed class StretchTree
{
    private const int EntriesMax = 32;

    private Node _root = new([default]);

    public int Stretches { get; private set; } = 1;

    /// <summary>The memory of all <see cref="StretchNames"/>.</summary>
    public long NameBytes { get; private set; }

    /// <param name="names">Null: the stretch has no copy any more.</param>
    public void SetNames(in Place place, byte[]? names)
    {
        ref var entry = ref place.Leaf!.Entries[place.Index];
        NameBytes += (names?.Length ?? 0) - (entry.Names?.Length ?? 0);
        entry.Names = names;
    }

    public void DropNames()
    {
        DropNames(_root);
        NameBytes = 0;
    }

    /// <summary>Adds to the items of a stretch, and drops the copy of its names.</summary>
    /// <param name="weight">Is taken from its room.</param>
    /// <returns>The room that is left.</returns>
    public int Add(in Place place, int items, int weight)
    {
        SetNames(place, null);
        var node = place.Leaf!;
        ref var entry = ref node.Entries[place.Index];
        entry.Items += items;
        entry.Room = int.CreateSaturating((long)entry.Room - weight);
        for (; node.Parent is { } parent; node = parent)
        {
            parent.Entries[node.Index].Items += items;
        }

        return entry.Room;
    }

    public Place Find(ReadOnlySpan<byte> name)
    {
        var node = _root;
        while (node.Children is { } children)
        {
            node = children[node.IndexOf(name)];
        }

        node.Prefetch();
        return new Place(node, node.IndexOf(name), node.Version);
    }

    /// <param name="first">The rank of the stretch's first item.</param>
    public Place Find(long rank, out long first)
    {
        var node = _root;
        var left = rank;
        while (true)
        {
            var entries = node.Entries;
            if (node.Children is null)
            {
                node.Prefetch();
            }

            var index = 0;
            for (; index < entries.Length - 1 && left >= entries[index].Items; index++)
            {
                left -= entries[index].Items;
            }

            if (node.Children is null)
            {
                first = rank - left;
                return new Place(node, index, node.Version);
            }

            node = node.Children[index];
        }
    }

    /// <summary>Replaces a stretch by its parts. The first one keeps the start. They have as many items together, unless the tree is new.</summary>
    public void Split(in Place place, List<Part> parts)
    {
        SetNames(place, null);
        Stretches += parts.Count - 1;
        parts[0] = parts[0] with { Start = place.Start };
        var node = place.Leaf!;
        var index = place.Index;
        while (true)
        {
            parts.InsertRange(0, node.PartsOf(0, index));
            parts.AddRange(node.PartsOf(index + 1, node.Entries.Length));
            node.Version++;
            if (parts.Count <= EntriesMax)
            {
                node.Fill(CollectionsMarshal.AsSpan(parts));
                return;
            }

            parts = Group(parts);
            index = node.Index;
            if (node.Parent is null)
            {
                _root = new Node([default]);
            }

            node = node.Parent ?? _root;
        }
    }

    /// <summary>Gives the range of each empty stretch to a neighbor.</summary>
    /// <returns>The number of all items.</returns>
    public long DropEmpty()
    {
        var parts = new List<Part>();
        Gather(_root, parts);
        var items = ItemsOf(CollectionsMarshal.AsSpan(parts));
        _root = new Node([default]);
        Stretches = 1;
        if (items > 0)
        {
            Split(Find([]), parts);
        }

        return items;
    }

    private static void DropNames(Node node)
    {
        for (var i = 0; i < node.Entries.Length; i++)
        {
            node.Entries[i].Names = null;
            if (node.Children is { } children)
            {
                DropNames(children[i]);
            }
        }
    }

    private static void Gather(Node node, List<Part> parts)
    {
        node.Version++;
        foreach (var part in node.PartsOf(0, node.Entries.Length))
        {
            if (part.Child is not null)
            {
                Gather(part.Child, parts);
            }
            else if (part.Items > 0)
            {
                parts.Add(part);
            }
        }
    }

    /// <summary>Spreads parts evenly over new nodes.</summary>
    private static List<Part> Group(List<Part> parts)
    {
        var groups = new List<Part>();
        var rest = CollectionsMarshal.AsSpan(parts);
        for (var nodes = (parts.Count + EntriesMax - 1) / EntriesMax; nodes > 0; nodes--)
        {
            var group = rest[..(rest.Length / nodes)];
            groups.Add(new Part(group[0].Start, ItemsOf(group), Room: 0, new Node(group)));
            rest = rest[group.Length..];
        }

        return groups;
    }

    private static long ItemsOf(ReadOnlySpan<Part> parts)
    {
        var items = 0L;
        foreach (var part in parts)
        {
            items += part.Items;
        }

        return items;
    }

    /// <summary>A stretch, or all stretches below a node.</summary>
    /// <param name="Room">The weight that a stretch may gain before it is split.</param>
    internal readonly record struct Part(ReadOnlyMemory<byte> Start, long Items, int Room, Node? Child = null, byte[]? Names = null);

    /// <summary>The place of a stretch in the tree, as long as it <see cref="IsValid"/>.</summary>
    internal readonly record struct Place(Node? Leaf, int Index, int Version)
    {
        public bool IsValid => Leaf is not null && Leaf.Version == Version;

        public long Items => Leaf!.Entries[Index].Items;

        public int Room => Leaf!.Entries[Index].Room;

        public byte[]? Names => Leaf!.Entries[Index].Names;

        /// <summary>Empty for the first stretch.</summary>
        public ReadOnlyMemory<byte> Start => Leaf!.StartAt(Index);

        public long CountBefore()
        {
            var items = 0L;
            var index = Index;
            for (var node = Leaf; node is not null; node = node.Parent)
            {
                foreach (ref var entry in node.Entries.AsSpan(0, index))
                {
                    items += entry.Items;
                }

                index = node.Index;
            }

            return items;
        }
    }

    /// <param name="StartEnd">The offset behind its start among the starts of its node.</param>
    internal record struct Entry(long Items, int Room, int StartEnd, byte[]? Names);

    internal sealed class Node
    {
        private byte[] _starts = [];

        public Node(ReadOnlySpan<Part> parts) => Fill(parts);

        public Entry[] Entries { get; private set; } = [];

        /// <summary>Null in a leaf.</summary>
        public Node[]? Children { get; private set; }

        public Node? Parent { get; private set; }

        /// <summary>Among the children of its parent.</summary>
        public int Index { get; private set; }

        /// <summary>Grows when its entries move.</summary>
        public int Version { get; set; }

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public ReadOnlyMemory<byte> StartAt(int index)
        {
            var offset = index == 0 ? 0 : Entries[index - 1].StartEnd;
            return new ReadOnlyMemory<byte>(_starts, offset, Entries[index].StartEnd - offset);
        }

        public void Prefetch()
        {
            CacheLine.PrefetchArray(Entries, EntriesMax * Unsafe.SizeOf<Entry>());
            CacheLine.PrefetchArray(_starts);
        }

        /// <summary>The last entry that does not start behind a name.</summary>
        public int IndexOf(ReadOnlySpan<byte> name)
        {
            var entries = Entries;
            var low = 0;
            for (var high = entries.Length - 1; low < high;)
            {
                var middle = (low + high + 1) >> 1;
                var offset = entries[middle - 1].StartEnd;
                if (NameOrder.Compare(_starts.AsSpan(offset, entries[middle].StartEnd - offset), name) <= 0)
                {
                    low = middle;
                }
                else
                {
                    high = middle - 1;
                }
            }

            return low;
        }

        public Part[] PartsOf(int from, int to)
        {
            var parts = new Part[to - from];
            for (var i = from; i < to; i++)
            {
                parts[i - from] = new Part(StartAt(i), Entries[i].Items, Entries[i].Room, Children?[i], Entries[i].Names);
            }

            return parts;
        }

        public void Fill(ReadOnlySpan<Part> parts)
        {
            Entries = new Entry[parts.Length];
            var bytes = 0;
            for (var i = 0; i < parts.Length; i++)
            {
                bytes += parts[i].Start.Length;
                Entries[i] = new Entry(parts[i].Items, parts[i].Room, bytes, parts[i].Names);
            }

            _starts = new byte[bytes];
            Children = parts[0].Child is null ? null : new Node[parts.Length];
            for (var i = 0; i < parts.Length; i++)
            {
                parts[i].Start.Span.CopyTo(_starts.AsSpan(Entries[i].StartEnd - parts[i].Start.Length));
                if (parts[i].Child is { } child)
                {
                    child.Parent = this;
                    child.Index = i;
                    Children![i] = child;
                }
            }
        }
    }
}
