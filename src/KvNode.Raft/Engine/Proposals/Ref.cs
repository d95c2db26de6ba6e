namespace KvNode.Raft.Engine;

/// <summary>Lets a visitor of a <see cref="Ring{T}"/> change a local variable of its caller. A closure would allocate for each visit.</summary>
internal readonly ref struct Ref<T>(ref T value)
{
    private readonly ref T _value = ref value;

    public ref T Value => ref _value;
}
