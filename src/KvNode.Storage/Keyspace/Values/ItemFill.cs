namespace KvNode.Storage;

/// <summary>See <see cref="WriteView.Fill"/>.</summary>
public readonly ref struct ItemFill
{
    private readonly WriteBuffer _buffer;

    internal ItemFill(WriteBuffer buffer)
    {
        _buffer = buffer;
        buffer.BeginFill();
    }

    public void Dispose() => _buffer.EndFill();
}
