namespace KvNode.Storage.Tests;

/// <summary>The one type of collection that the tests of the store have: a map from names to values.</summary>
internal static class TestLayouts
{
    public static ValueLayout OfMaps { get; } = new((ValueKind)1) { ItemKinds = "m" };

    public static ValueLayouts All { get; } = new(OfMaps);

    public static TestMap Map(this KeyspaceView view, ReadOnlySpan<byte> key) => new(view, key);
}

internal ref struct TestMap(KeyspaceView view, ReadOnlySpan<byte> key)
{
    private Collection _items = new(view, key, TestLayouts.OfMaps.Tag);

    public readonly long Count => _items.Items;

    public readonly bool TryGet(ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value) => _items.TryGet(Collection.Member, name, out value);

    public bool Set(scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value) => _items.Put(Collection.Member, name, value);

    public bool Remove(scoped ReadOnlySpan<byte> name) => _items.Delete(Collection.Member, name);

    public readonly ItemCursor Scan() => _items.Scan(Collection.Member, default);

    public void Dispose() => _items.Save();
}
