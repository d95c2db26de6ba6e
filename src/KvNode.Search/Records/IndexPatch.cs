using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>Changes of an index's records that only one query sees. They are complete before its first walk.</summary>
internal sealed class IndexPatch(IndexItems stored)
{
    private const int RecordBytes = 128;

    // Null: the record is deleted.
    private readonly Dictionary<byte[], byte[]?> _changed = new(KeyComparer.Instance);
    private byte[][]? _names;

    /// <summary>Its memory; about.</summary>
    public long Bytes { get; private set; }

    /// <inheritdoc cref="IndexItems.Get"/>
    public ReadOnlySpan<byte> Get(scoped ReadOnlySpan<byte> name) =>
        _changed.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(name, out var value) ? value : stored.Get(name.ToArray());

    public bool Contains(ReadOnlySpan<byte> name) =>
        _changed.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(name, out var value) ? value is not null : stored.Contains(name);

    /// <param name="value">Null deletes the record.</param>
    public void Set(ReadOnlySpan<byte> name, byte[]? value)
    {
        _changed[name.ToArray()] = value;
        Bytes += RecordBytes + name.Length + (value?.Length ?? 0);
    }

    /// <summary>The changed records of a range, in the order of a walk.</summary>
    public IEnumerator<(byte[] Name, byte[]? Value)> Scan(byte[] start, byte[] end, bool isDescending)
    {
        var names = _names ??= [.. _changed.Keys.Order(KeyComparer.Instance)];
        var first = PositionOf(start);
        var last = PositionOf(end) - 1;
        for (var i = 0; i <= last - first; i++)
        {
            var name = names[isDescending ? last - i : first + i];
            yield return (name, _changed[name]);
        }

        int PositionOf(byte[] name)
        {
            var at = Array.BinarySearch(names, name, KeyComparer.Instance);
            return at < 0 ? ~at : at;
        }
    }
}
