namespace KvNode.Commands;

/// <summary>The values that a flag may have; both ends are allowed.</summary>
/// <param name="Default">Its value without the flag.</param>
internal readonly record struct Bounds(long Min, long Default, long Max)
{
    public bool Contain(long value) => value >= Min && value <= Max;
}
