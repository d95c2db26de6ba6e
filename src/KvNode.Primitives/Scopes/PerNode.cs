namespace KvNode;

/// <summary>State of which each <see cref="NodeScope"/> has its own, for a static field or for an object that all nodes share. Any thread.</summary>
public readonly struct PerNode<T>()
    where T : class, new()
{
    private readonly T _ofProcess = new();
    private readonly int _slot = NodeScope.NewSlot();

    public T Value => NodeScope.Guest is { } guest ? guest.Part<T>(_slot) : _ofProcess;
}
