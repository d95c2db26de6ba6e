using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>A record that <see cref="SplitGuard"/> takes out of its tree for a moment.</summary>
/// <remarks>
/// <para>A record may hold 512 MiB, and several may move at once. So a long value is not copied, if the file has it: the record keeps its address in
/// the map. These bytes stay as they are until the write transaction ends, because LMDB gives the pages that a child deletes only to later transactions.
/// A long value that is not yet in the file belongs to the present step of writing, which bounds its copy.</para>
/// <para>A child holds all its changed pages in memory. So it puts a long value back as a placeholder, and the parent then stores one value after the other.</para>
/// </remarks>
internal readonly unsafe struct MovedRecord
{
    // Null: the value is in the map.
    private readonly byte[]? _copy;
    private readonly byte* _mapped;
    private readonly int _valueBytes;

    /// <param name="cursor">Stands on the record.</param>
    public MovedRecord(LmdbCursor cursor, LmdbEnvironment environment)
    {
        var value = cursor.Value;
        Key = cursor.Key.ToArray();
        _valueBytes = value.Length;

        // A leaf has room for two records at least, so LMDB gives such a value pages of its own.
        IsLong = value.Length > environment.Map.PageBytes / 2;
        fixed (byte* address = value)
        {
            if (IsLong && (ulong)(address - environment.Map.Start) < (ulong)environment.MapBytes)
            {
                _mapped = address;
            }
            else
            {
                _copy = value.ToArray();
            }
        }
    }

    /// <summary>As long as the link that stands in a leaf for a long value. So the value can replace it without a split.</summary>
    public static ReadOnlySpan<byte> Placeholder => new byte[PageFile.ValueLinkBytes];

    public byte[] Key { get; }

    /// <summary>The value has pages of its own.</summary>
    public bool IsLong { get; }

    public ReadOnlySpan<byte> Value => _copy ?? new ReadOnlySpan<byte>(_mapped, _valueBytes);

    /// <summary>Stores the record again, with the <see cref="Placeholder"/> for a long value.</summary>
    public MDBResultCode PutBack(LmdbTransaction child, LightningDatabase database) => child.Put(database, Key, IsLong ? Placeholder : Value);

    /// <summary>Has the disk read a cold value in large requests. The map would read it page by page.</summary>
    public void Warm(MappedFile map)
    {
        if (_copy is null && !map.IsCached(_mapped, _valueBytes))
        {
            map.StartReading(_mapped - map.Start, _valueBytes);
        }
    }
}
