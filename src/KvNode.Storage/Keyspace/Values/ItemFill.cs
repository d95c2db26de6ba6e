namespace KvNode.Storage;

/// <summary>See <see cref="WriteView.Fill"/>.</summary>
public readonly ref struct ItemFill
{
    private readonly BufferItems _items;

    internal ItemFill(BufferItems items)
    {
        _items = items;
        items.BeginFill();
    }

    public void Dispose() => _items.EndFill();
}
