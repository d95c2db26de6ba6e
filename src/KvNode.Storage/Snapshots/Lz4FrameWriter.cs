using System.Buffers.Binary;
using System.IO.Hashing;
using K4os.Compression.LZ4;

namespace KvNode.Storage.Snapshots;

/// <summary>
/// Makes one LZ4 frame, piece by piece, into the caller's buffer. One thread at a time. The same pieces give the same bytes.
/// </summary>
/// <remarks>The calls are <see cref="Begin"/>, any number of <see cref="Update"/>, <see cref="End"/>. Each returns the
/// bytes written at the start of the target, which must hold <see cref="OutputBytesMax"/>. The library compresses the blocks. Its
/// own frames cannot leave a block uncompressed without trying it first.</remarks>
/// <param name="inputBytesMax">Longest piece ever given to <see cref="Update"/>. Pieces of 256 KiB make full blocks.</param>
/// <param name="isFast">The frame has no checksums, and after a block that hardly shrinks the next ones are not tried.</param>
internal sealed class Lz4FrameWriter(int inputBytesMax, bool isFast = false)
{
    private const int BlockBytes = 256 * 1024;

    /// <summary>A block's length and checksum.</summary>
    private const int BlockFrameBytes = 8;

    /// <summary>More than the frame's header, and more than its end mark and checksum.</summary>
    private const int FrameEdgeBytes = 32;

    private const uint Magic = 0x184D_2204;
    private const byte VersionAndIndependentBlocks = 0x60;
    private const byte BlockAndContentChecksums = 0x14;
    private const byte BlocksOf256KiB = 0x50;
    private const uint StoredFlag = 1u << 31;

    /// <summary>Compression is worth its time if it saves one of so many bytes.</summary>
    private const int WorthwhileParts = 8;

    private const int SkippedBlocksMax = 32;

    private readonly XxHash32? _content = isFast ? null : new XxHash32();
    private int _skipsLeft;
    private int _skips;

    /// <summary>The most that one call can write.</summary>
    public int OutputBytesMax { get; } = (((inputBytesMax / BlockBytes) + 1) * (BlockBytes + BlockFrameBytes)) + FrameEdgeBytes;

    // u32 magic, flags, block size, second byte of the hash of these two
    public int Begin(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(target, Magic);
        target[4] = (byte)(VersionAndIndependentBlocks | (isFast ? 0 : BlockAndContentChecksums));
        target[5] = BlocksOf256KiB;
        target[6] = (byte)(XxHash32.HashToUInt32(target[4..6]) >> 8);
        return 7;
    }

    public int Update(ReadOnlySpan<byte> source, Span<byte> target)
    {
        _content?.Append(source);
        var length = 0;
        while (!source.IsEmpty)
        {
            var block = source[..Math.Min(source.Length, BlockBytes)];
            length += WriteBlock(block, target[length..]);
            source = source[block.Length..];
        }

        return length;
    }

    // u32 zero, u32 hash of the content
    public int End(Span<byte> target)
    {
        var length = Write(target, 0);
        return _content is null ? length : length + Write(target[length..], _content.GetCurrentHashAsUInt32());
    }

    private static int Write(Span<byte> target, uint number)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(target, number);
        return sizeof(uint);
    }

    // u32 length, bytes, u32 their hash
    private int WriteBlock(ReadOnlySpan<byte> block, Span<byte> target)
    {
        var body = target.Slice(sizeof(uint), block.Length);
        if (Compress(block, body) is > 0 and var packed && packed < block.Length)
        {
            body = body[..packed];
            _ = Write(target, (uint)packed);
        }
        else
        {
            block.CopyTo(body);
            _ = Write(target, (uint)block.Length | StoredFlag);
        }

        var length = sizeof(uint) + body.Length;
        return isFast ? length : length + Write(target[length..], XxHash32.HashToUInt32(body));
    }

    /// <returns>0 or less: it was not tried, or does not fit.</returns>
    private int Compress(ReadOnlySpan<byte> block, Span<byte> target)
    {
        if (_skipsLeft > 0)
        {
            _skipsLeft--;
            return 0;
        }

        var packed = LZ4Codec.Encode(block, target);
        var isWorthwhile = packed > 0 && packed <= block.Length - (block.Length / WorthwhileParts);
        _skipsLeft = _skips = isWorthwhile || !isFast ? 0 : Math.Clamp(2 * _skips, 1, SkippedBlocksMax);
        return packed;
    }
}
