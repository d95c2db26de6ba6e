using System.Buffers;
using System.Buffers.Binary;
using K4os.Compression.LZ4;

namespace KvNode.Storage;

/// <summary>The compressed form of a string or a document on disk, from cluster level 4 on. PERSISTED.</summary>
/// <remarks>
/// <code>
/// ff | length of the text 4 | for each block: the offset of its end 4 | blocks
/// </code>
/// Each block is an LZ4 block of its own, so a small read decodes only one. No document begins with ff, so its item needs no other mark.
/// </remarks>
internal static class CompressedText
{
    /// <summary>Of the text in one block. A copy into chunks takes the blocks as they come.</summary>
    public const int BlockBytes = StringChunks.Bytes;

    /// <summary>A start finds longer values by their pages: see <see cref="DiskReader.MayHoldLongValues"/>.</summary>
    public const int TextBytesMax = StoreLimits.LongValueBytes - 1;

    public const string Finding = "has compressed bytes that cannot be decoded";

    private const byte Mark = 0xFF;
    private const int HeadBytes = 1 + sizeof(int);

    // Compression ends at the first block after which it has saved less than one byte in so many.
    private const int BytesPerSavedByteMax = 8;

    /// <summary>The bytes begin as this form does.</summary>
    public static bool HasHead(ReadOnlySpan<byte> bytes) =>
        bytes.Length > HeadBytes && bytes[0] == Mark && LengthOf(bytes) is > 0 and <= TextBytesMax && bytes.Length > EndAt(BlocksOf(LengthOf(bytes)));

    public static int LengthOf(ReadOnlySpan<byte> compressed) => BinaryPrimitives.ReadInt32BigEndian(compressed[1..]);

    /// <param name="kind">Of the item's collection.</param>
    public static bool IsItem(ValueKind kind, ReadOnlySpan<byte> item) => kind == ValueLayout.DocumentTag && item is [Mark, _, _, _, _, ..];

    /// <summary>The length that any item has in the write buffer.</summary>
    public static int LengthOfItem(ValueKind kind, ReadOnlySpan<byte> item) => IsItem(kind, item) ? LengthOf(item) : item.Length;

    /// <param name="target">As long as the text, or longer.</param>
    /// <returns>False when it would save too little.</returns>
    public static bool TryWrite(ReadOnlySpan<byte> text, Span<byte> target, out int length)
    {
        target[0] = Mark;
        BinaryPrimitives.WriteInt32BigEndian(target[1..], text.Length);
        var first = EndAt(BlocksOf(text.Length));
        length = first;
        for (var offset = 0; offset < text.Length; offset += BlockBytes)
        {
            var end = Math.Min(text.Length, offset + BlockBytes);
            var count = LZ4Codec.Encode(text[offset..end], target[length..]);
            length += count;
            if (count <= 0 || length - first > end - (end / BytesPerSavedByteMax))
            {
                return false;
            }

            BinaryPrimitives.WriteInt32BigEndian(target[EndAt(offset / BlockBytes)..], length);
        }

        return true;
    }

    /// <summary>Fills the target with a part of the text.</summary>
    /// <returns>False when the bytes are malformed.</returns>
    public static bool TryCopy(ReadOnlySpan<byte> compressed, int offset, Span<byte> target)
    {
        while (!target.IsEmpty)
        {
            var (index, skipped) = Math.DivRem(offset, BlockBytes);
            var part = target[..Math.Min(target.Length, BlockBytes - skipped)];
            var isSound = skipped == 0 ? TryDecode(compressed, index, part) : TryDecodeBehind(compressed, index, skipped, part);
            if (!isSound)
            {
                return false;
            }

            offset += part.Length;
            target = target[part.Length..];
        }

        return true;
    }

    /// <summary>Decodes all blocks.</summary>
    public static bool IsSound(ReadOnlySpan<byte> compressed)
    {
        if (!HasHead(compressed))
        {
            return false;
        }

        var text = ArrayPool<byte>.Shared.Rent(LengthOf(compressed));
        var isSound = TryCopy(compressed, 0, text.AsSpan(0, LengthOf(compressed)));
        ArrayPool<byte>.Shared.Return(text);
        return isSound;
    }

    private static int BlocksOf(int length) => (length + BlockBytes - 1) / BlockBytes;

    private static int EndAt(int index) => HeadBytes + (index * sizeof(int));

    /// <summary>Decodes a block as far as the target reaches.</summary>
    private static bool TryDecode(ReadOnlySpan<byte> compressed, int index, Span<byte> target)
    {
        var length = LengthOf(compressed);
        var start = index == 0 ? EndAt(BlocksOf(length)) : BinaryPrimitives.ReadInt32BigEndian(compressed[EndAt(index - 1)..]);
        var end = BinaryPrimitives.ReadInt32BigEndian(compressed[EndAt(index)..]);
        if (start < 0 || start >= end || end > compressed.Length)
        {
            return false;
        }

        var isWhole = target.Length == Math.Min(BlockBytes, length - (index * BlockBytes));
        var block = compressed[start..end];
        return (isWhole ? LZ4Codec.Decode(block, target) : LZ4Codec.PartialDecode(block, target)) == target.Length;
    }

    private static bool TryDecodeBehind(ReadOnlySpan<byte> compressed, int index, int skipped, Span<byte> target)
    {
        var block = ArrayPool<byte>.Shared.Rent(BlockBytes);
        var isSound = TryDecode(compressed, index, block.AsSpan(0, skipped + target.Length));
        block.AsSpan(skipped, target.Length).CopyTo(target);
        ArrayPool<byte>.Shared.Return(block);
        return isSound;
    }
}
