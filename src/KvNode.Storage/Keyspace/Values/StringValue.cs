using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>A stored string, whole, compressed or in chunks. The default is the empty string.</summary>
/// <remarks>It lives as long as the spans of its view, and until the writer changes the string in place. It charges the meter nothing.</remarks>
public readonly unsafe struct StringValue
{
    // A search copies so many bytes at a time.
    private const int WindowBytes = 64 * StringChunks.Bytes;

    // The bytes of a whole or compressed string. They are in the write buffer or in LMDB's map, and neither moves.
    private readonly byte* _bytes;
    private readonly int _compressedBytes;

    internal StringValue(LayerStack layers, ulong id, int length) => (Layers, Id, Length) = (layers, id, length);

    internal StringValue(ReadOnlySpan<byte> whole)
    {
        _bytes = (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(whole));
        Length = whole.Length;
    }

    private StringValue(LayerStack layers, ReadOnlySpan<byte> compressed)
        : this(compressed)
    {
        Layers = layers;
        _compressedBytes = compressed.Length;
        Length = CompressedText.HasHead(compressed) ? CompressedText.LengthOf(compressed) : throw Malformed();
    }

    public int Length { get; }

    /// <summary>Nodes differ in this. It may pace a command or choose its thread, and never decides a result.</summary>
    public bool IsInChunks => Id != 0;

    /// <summary><see cref="Join"/> copies nothing. Nodes differ in this too.</summary>
    public bool IsWhole => Layers is null;

    internal bool IsCompressed => _compressedBytes != 0;

    internal LayerStack? Layers { get; }

    internal ulong Id { get; }

    /// <summary>The string of a stored value; empty for a collection.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static StringValue Of(LayerStack layers, ReadOnlySpan<byte> stored) =>
        ValueHead.IsWholeString(stored) ? new StringValue(ValueHead.Payload(stored)) : OfOtherForm(layers, stored);

    /// <param name="kind">Of the item's collection.</param>
    internal static StringValue OfItem(LayerStack layers, ValueKind kind, ReadOnlySpan<byte> item) =>
        CompressedText.IsItem(kind, item) ? new StringValue(layers, item) : new StringValue(item);

    /// <summary>All bytes in one span. A string that is not whole is copied into a new array, so the caller has looked at <see cref="Length"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> Join() => IsWhole ? new ReadOnlySpan<byte>(_bytes, Length) : ToArray();

    public byte[] ToArray()
    {
        ReadQuota.Report(ReadMemory.Scratch, Length);
        var bytes = LargeArrays.Make(Length);
        CopyTo(0, bytes);
        return bytes;
    }

    /// <summary>Fills the target with the bytes from an offset on. Zeros follow the end of the string.</summary>
    public void CopyTo(int offset, Span<byte> target)
    {
        if (IsCompressed)
        {
            Decode(offset, target);
            return;
        }

        var filled = 0;
        using var parts = Walk(offset, target.Length);
        while (parts.MoveNext())
        {
            var at = parts.Offset - offset;
            target[filled..at].Clear();
            parts.Bytes.CopyTo(target[at..]);
            filled = at + parts.Bytes.Length;
        }

        target[filled..].Clear();
    }

    /// <summary>The byte at an offset; 0 behind the end.</summary>
    public byte At(int offset)
    {
        using var parts = Walk(offset, 1);
        return parts.MoveNext() ? parts.Bytes[0] : (byte)0;
    }

    /// <summary>Walks the stored parts of a range, which may reach behind the end.</summary>
    public StringWalk Walk(int offset, int count) => new(this, offset, (int)Math.Min((long)offset + count, Length));

    public bool SequenceEqual(ReadOnlySpan<byte> other)
    {
        if (other.Length != Length)
        {
            return false;
        }

        var compared = 0;
        using var parts = Walk(0, Length);
        while (parts.MoveNext())
        {
            if (other[compared..parts.Offset].ContainsAnyExcept((byte)0) || !other[parts.Offset..].StartsWith(parts.Bytes))
            {
                return false;
            }

            compared = parts.Offset + parts.Bytes.Length;
        }

        return !other[compared..].ContainsAnyExcept((byte)0);
    }

    /// <inheritdoc cref="ValueSearch.Contains"/>
    public bool Contains(ReadOnlySpan<byte> needle)
    {
        if (IsWhole)
        {
            return ValueSearch.Contains(Join(), needle);
        }

        // Windows overlap by the length of the needle.
        var step = Math.Max(Math.Min(WindowBytes, Length), needle.Length);
        var buffer = ArrayPool<byte>.Shared.Rent(step + needle.Length);
        try
        {
            for (var offset = 0; offset < Length; offset += step)
            {
                var window = buffer.AsSpan(0, Math.Min(step + needle.Length, Length - offset));
                CopyTo(offset, window);
                if (ValueSearch.Contains(window, needle))
                {
                    return true;
                }
            }

            return false;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Notes in <see cref="KeyspaceView.Cold"/> the next page that each chunk of a range lacks. Of a long range it warms the beginning.</summary>
    public void Warm(int offset, int count)
    {
        if (!IsInChunks || !Layers!.MayBeOnDisk(Id))
        {
            return;
        }

        Span<byte> name = stackalloc byte[StringChunks.NameBytes];
        var end = Math.Min((long)offset + Math.Min(count, StoreLimits.LongValueBytes), Length);
        for (var index = offset / StringChunks.Bytes; (long)index * StringChunks.Bytes < end; index++)
        {
            _ = Layers.Disk.Find(Tables.Items, StringChunks.Name(name, Id, index), out _);
        }
    }

    internal bool TryGetChunk(int index, out ReadOnlySpan<byte> chunk)
    {
        var name = StringChunks.Name(stackalloc byte[StringChunks.NameBytes], Id, index);
        return Layers!.TryGetItem(Id, name, KeyHash.Of(Tables.Items, name), out chunk);
    }

    private static StringValue OfOtherForm(LayerStack layers, ReadOnlySpan<byte> stored)
    {
        if (ValueHead.IsCompressed(stored))
        {
            return new StringValue(layers, ValueHead.Payload(stored));
        }

        return ValueHead.IsInChunks(stored) ? new StringValue(layers, ValueHead.CollectionId(stored), StringChunks.LengthOf(stored)) : default;
    }

    private void Decode(int offset, Span<byte> target)
    {
        var count = Math.Clamp(Length - offset, 0, target.Length);
        if (!CompressedText.TryCopy(new ReadOnlySpan<byte>(_bytes, _compressedBytes), offset, target[..count]))
        {
            throw Malformed();
        }

        target[count..].Clear();
    }

    private DiskFormatException Malformed() =>
        Layers!.Disk.Report($"the store is damaged: a value {CompressedText.Finding}, and kvnode check names its key", DamagedRecord.Remedy);
}
