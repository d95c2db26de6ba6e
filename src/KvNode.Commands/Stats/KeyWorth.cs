namespace KvNode.Commands.Stats;

/// <summary>A key's rank under an eviction policy. The least one is evicted first.</summary>
/// <param name="Minor">It decides between keys with the same <paramref name="Major"/>.</param>
internal readonly record struct KeyWorth(long Major, long Minor) : IComparable<KeyWorth>
{
    public static KeyWorth Greatest => new(long.MaxValue, long.MaxValue);

    public static bool operator <(KeyWorth left, KeyWorth right) => left.CompareTo(right) < 0;

    public static bool operator >(KeyWorth left, KeyWorth right) => left.CompareTo(right) > 0;

    public static bool operator <=(KeyWorth left, KeyWorth right) => left.CompareTo(right) <= 0;

    public static bool operator >=(KeyWorth left, KeyWorth right) => left.CompareTo(right) >= 0;

    public int CompareTo(KeyWorth other) => Major != other.Major ? Major.CompareTo(other.Major) : Minor.CompareTo(other.Minor);
}
