using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>Reads the <see cref="Items"/> of an index, whichever database the view has selected. Any thread.</summary>
internal readonly struct IndexItems
{
    private readonly ItemsOfKey _items;

    public IndexItems(KeyspaceView view, string name)
    {
        using var system = new SystemDatabase(view);
        _items = view.ItemsOf(IndexCatalog.KeyOf(IndexCatalog.ItemsLetter, name));
    }

    public long Count => _items.Count;

    /// <summary>Null: there is no such index.</summary>
    public IndexState? State => _items.Exists ? IndexState.Read(Get(Items.State)) : null;

    /// <summary>Null: it has no sweep.</summary>
    public byte[]? NextOfSweep => _items.TryGetMember(Items.Sweep, out var next) ? next.ToArray() : null;

    /// <summary>Empty: there is no such record.</summary>
    public ReadOnlySpan<byte> Get(ReadOnlySpan<byte> name) => _items.TryGetMember(name, out var value) ? value : default;

    public bool Contains(ReadOnlySpan<byte> name) => _items.TryGetMember(name, out _);

    public ItemCursor Scan(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool isDescending = false) =>
        _items.Members(new KeyRange { Start = start, End = end, HasEnd = true, Descending = isDescending });
}
