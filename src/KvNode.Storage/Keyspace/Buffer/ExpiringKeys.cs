namespace KvNode.Storage;

/// <summary>The expiring keys of one buffer, as the disk's index of expiry names them. Writer only, but for <see cref="Bytes"/>.</summary>
internal sealed class ExpiringKeys
{
    // A node of the sorted set, and the head of an array.
    private const int OverheadBytes = 80;

    private readonly SortedSet<byte[]> _places = new(KeyComparer.Instance);
    private long _bytes;

    /// <summary>Memory of all keys that were ever added.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The earliest; null when there is none.</summary>
    public byte[]? Min => _places.Min;

    public void Add(byte[] place)
    {
        if (_places.Add(place))
        {
            Volatile.Write(ref _bytes, _bytes + OverheadBytes + place.Length);
        }
    }

    public void Remove(byte[] place) => _places.Remove(place);
}
