using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The innermost span of writes that can still be taken back.</summary>
internal enum UndoScope
{
    None,
    Budget,
    Script,
}

/// <summary>Gives out the memory of a buffer's large values, and takes back that of values which their own batch has replaced. Writer only.</summary>
/// <remarks>No reader ever sees such a value. Readers do pass its version on their way to an older one, so only the value's block is used again.
/// The version keeps the head of the value, because the writer's <see cref="KeyCounter"/> may look back at it.</remarks>
internal sealed unsafe class LargeValues(Arena arena)
{
    /// <summary>A shorter value lies behind its version. Each head of a collection in records is shorter.</summary>
    public const int BytesMin = 1024;

    // A long inline head with times has the key's own time in its metadata.
    private const int HeadBytes = ValueHead.BytesMax + 1 + ItemTimes.MetadataBytes;

    // A search visits each listed value, so it waits for new bytes in proportion to their number.
    private const int SearchBytesMin = 64 * 1024;
    private const int SearchBytesPerValue = 256;

    private readonly FreeBlocks _free = new();

    // Of the present batch.
    private readonly List<Listed> _values = [];

    // For the collections of listed items: the key that has got the head last. 0: it is not known.
    private readonly Dictionary<ulong, nint> _owners = [];

    // For each scope: the written bytes at its last search.
    private readonly long[] _searchedAt = new long[(int)UndoScope.Script + 1];
    private long _writtenBytes;

    /// <summary>Makes a version with room for a value. The caller fills in both.</summary>
    public BufferVersion* Allocate(BufferKey* key, int length)
    {
        var version = (BufferVersion*)arena.Allocate(sizeof(BufferVersion) + HeadBytes);
        if (!_free.TryTake(length, out var block))
        {
            // A value that keeps growing would never fit into the blocks of its earlier versions.
            var bytes = IsGrowing(key, length) ? length + (length / 2) : length;
            block = new Block((nint)arena.AllocateValue(bytes), bytes);
        }

        *(nint*)(version + 1) = block.Address;
        _values.Add(new Listed((nint)key, (nint)version, block));
        _writtenBytes += length;
        if (key->Table == Tables.Items)
        {
            _ = _owners.TryAdd(Layout.ReadId(BufferKey.Bytes(key)), 0);
        }

        return version;
    }

    /// <summary>A user key has got a value.</summary>
    public void NoteHead(BufferKey* key)
    {
        if (_owners.Count > 0 && CollectionAt(key) is not 0 and var id && _owners.ContainsKey(id))
        {
            _owners[id] = (nint)key;
        }
    }

    /// <summary>Writes were taken back, so a collection may be at an earlier key again.</summary>
    public void ForgetOwners() => _owners.Clear();

    /// <summary>Frees replaced values, if enough were written since the last time. Nobody holds a span or a cursor that shows one.</summary>
    /// <param name="markedAt">An undo can bring back the versions up to this sequence number.</param>
    public void Reclaim(UndoScope scope, ulong markedAt)
    {
        if (_values.Count > 0 && _writtenBytes - _searchedAt[(int)scope] >= SearchBytesMin + ((long)_values.Count * SearchBytesPerValue))
        {
            _searchedAt[(int)scope] = _writtenBytes;
            FreeReplaced(markedAt);
        }
    }

    /// <summary>Readers may see the remaining values from now on.</summary>
    public void EndBatch()
    {
        _values.Clear();
        _owners.Clear();
    }

    private static ulong CollectionAt(BufferKey* key)
    {
        var newest = (BufferVersion*)key->Newest;
        return newest == null || newest->Length == BufferVersion.Tombstone ? 0 : ValueHead.CollectionId(BufferVersion.Value(newest));
    }

    private bool IsGrowing(BufferKey* key, int length)
    {
        var before = (BufferVersion*)key->Newest;
        return before != null && _values.Count > 0 && before->Sequence >= ((BufferVersion*)_values[0].Version)->Sequence
            && before->Length >= BytesMin && before->Length < length;
    }

    private void FreeReplaced(ulong markedAt)
    {
        var values = CollectionsMarshal.AsSpan(_values);
        var kept = 0;
        foreach (var value in values)
        {
            var key = (BufferKey*)value.Key;
            var version = (BufferVersion*)value.Version;
            if (version->Sequence <= markedAt || (key->Newest == value.Version && !IsOrphan(key)))
            {
                values[kept++] = value;
                continue;
            }

            var head = BufferVersion.Value(version)[..HeadBytes];
            version->Length = head.Length;
            head.CopyTo(BufferVersion.Value(version));
            _free.Add(value.Block);
        }

        CollectionsMarshal.SetCount(_values, kept);
    }

    /// <summary>It is an item of a collection that was deleted or replaced.</summary>
    private bool IsOrphan(BufferKey* key)
    {
        if (key->Table != Tables.Items)
        {
            return false;
        }

        var id = Layout.ReadId(BufferKey.Bytes(key));
        return _owners.GetValueOrDefault(id) is not 0 and var owner && CollectionAt((BufferKey*)owner) != id;
    }

    private readonly record struct Listed(nint Key, nint Version, Block Block);
}
