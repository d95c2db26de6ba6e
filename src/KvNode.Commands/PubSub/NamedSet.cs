using KvNode.Storage;

namespace KvNode.Commands.PubSub;

/// <summary>A topic, or a subscription of one.</summary>
internal interface INamed
{
    ReadOnlySpan<byte> Name { get; }
}

/// <summary>Finds items by their names. Unlike a dictionary, it needs no copy of a name, and a node may have millions of channels.</summary>
internal sealed class NamedSet<T>
    where T : class, INamed
{
    private readonly HashSet<T>.AlternateLookup<ReadOnlySpan<byte>> _byName = new HashSet<T>(new NameComparer()).GetAlternateLookup<ReadOnlySpan<byte>>();

    public int Count => _byName.Set.Count;

    public T? Find(ReadOnlySpan<byte> name) => _byName.TryGetValue(name, out var item) ? item : null;

    public void Add(T item) => Invariant.Check(_byName.Set.Add(item), "a name is added once");

    public void Remove(T item) => _ = _byName.Set.Remove(item);

    public void Clear() => _byName.Set.Clear();

    public T[] ToArray() => [.. _byName.Set];

    public HashSet<T>.Enumerator GetEnumerator() => _byName.Set.GetEnumerator();

    private sealed class NameComparer : IEqualityComparer<T>, IAlternateEqualityComparer<ReadOnlySpan<byte>, T>
    {
        public bool Equals(T? x, T? y) => Equals(x!.Name, y!);

        public bool Equals(ReadOnlySpan<byte> alternate, T other) => alternate.SequenceEqual(other.Name);

        public int GetHashCode(T obj) => GetHashCode(obj.Name);

        public int GetHashCode(ReadOnlySpan<byte> alternate) => KeyComparer.Instance.GetHashCode(alternate);

        public T Create(ReadOnlySpan<byte> alternate) => throw new NotSupportedException();
    }
}
