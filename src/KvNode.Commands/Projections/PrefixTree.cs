namespace KvNode.Commands.Projections;

/// <summary>A radix tree. It finds the values of all prefixes of a key in one pass over the key, however many other prefixes it has.</summary>
/// <remarks>One thread changes it. Each change is one store of a reference, so any thread may ask <see cref="HasPrefixOf"/>.</remarks>
internal sealed class PrefixTree<T>
    where T : class
{
    private readonly Node _root = new(default);

    /// <param name="prefix">The tree keeps it.</param>
    public void Add(byte[] prefix, T value)
    {
        var node = _root;
        for (var at = 0; at < prefix.Length; at += node.Label.Length)
        {
            ref var link = ref node.LinkTo(prefix[at]);
            node = link?.SplitAt(link.Label.Span.CommonPrefixLength(prefix.AsSpan(at))) ?? new Node(prefix.AsMemory(at));
            link = node;
        }

        if (Array.IndexOf(node.Values, value) < 0)
        {
            node.Values = [.. node.Values, value];
        }
    }

    public void Remove(ReadOnlySpan<byte> prefix, T value)
    {
        var parents = new Stack<Node>();
        var node = _root;
        while (!prefix.IsEmpty)
        {
            parents.Push(node);
            node = node.Descend(ref prefix);
            if (node is null)
            {
                return;
            }
        }

        node.Values = Array.FindAll(node.Values, other => other != value);
        while (node.IsEmpty && parents.TryPop(out var parent))
        {
            parent.Unlink(node);
            node = parent;
        }
    }

    /// <summary>Adds the values of each prefix of the key, the shortest prefix first.</summary>
    public void Find(ReadOnlySpan<byte> key, List<T> found)
    {
        for (var node = _root; node is not null; node = node.Descend(ref key))
        {
            found.AddRange(new ReadOnlySpan<T>(node.Values));
        }
    }

    public bool HasPrefixOf(ReadOnlySpan<byte> key)
    {
        var node = _root;
        while (node is { Values.Length: 0 })
        {
            node = node.Descend(ref key);
        }

        return node is not null;
    }

    private sealed class Node(ReadOnlyMemory<byte> label)
    {
        private readonly byte _first = label.IsEmpty ? default : label.Span[0];
        private Node? _child;
        private Node? _sibling;

        public ReadOnlyMemory<byte> Label { get; } = label;

        public T[] Values { get; set; } = [];

        public bool IsEmpty => Values.Length == 0 && _child is null;

        /// <summary>The place of the child whose label begins with this byte, whether there is one or not.</summary>
        public ref Node? LinkTo(byte first)
        {
            ref var link = ref _child;
            while (link is { } child && child._first != first)
            {
                link = ref child._sibling;
            }

            return ref link;
        }

        public void Unlink(Node child) => LinkTo(child._first) = child._sibling;

        /// <summary>Finds the child whose label begins the rest of a key, and takes the label from it.</summary>
        public Node? Descend(ref ReadOnlySpan<byte> rest)
        {
            if (rest.IsEmpty || LinkTo(rest[0]) is not { } child || !rest.StartsWith(child.Label.Span))
            {
                return null;
            }

            rest = rest[child.Label.Length..];
            return child;
        }

        /// <summary>Returns the node that takes this one's place, with a label of this length.</summary>
        public Node SplitAt(int length)
        {
            if (length == Label.Length)
            {
                return this;
            }

            var rest = new Node(Label[length..]) { _child = _child, Values = Values };
            return new Node(Label[..length]) { _child = rest, _sibling = _sibling };
        }
    }
}
