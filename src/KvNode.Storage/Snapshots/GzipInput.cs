using System.Buffers.Binary;
using System.IO.Compression;
using System.IO.Hashing;

namespace KvNode.Storage.Snapshots;

/// <summary>The content of a file that is one gzip member.</summary>
/// <remarks>
/// <see cref="GZipStream"/> takes the end of a cut file for the end of its content. .NET has a switch for strict validation, but
/// it holds for the whole process and is read only once. In the library, the switch would come too late if the host has already
/// used gzip, and otherwise it would change how the host reads its own files. So this class checks that the file ends with the
/// checksum and the length of the content that was read.
/// </remarks>
/// <param name="file">It must be able to seek, and stays the caller's.</param>
internal sealed class GzipInput(Stream file) : SnapshotInput
{
    private const int TrailerBytes = 8;

    // A header of 10 bytes, an empty block of 2, and the trailer. A shorter file may end with zeros, which look like the trailer of no content.
    private const int FileBytesMin = 20;

    private readonly long _fileBytes = file.Length - file.Position;
    private readonly GZipStream _content = new(file, CompressionMode.Decompress, leaveOpen: true);
    private readonly Crc32 _checksum = new();
    private long _contentBytes;

    /// <inheritdoc/>
    public override int Read(Span<byte> target)
    {
        int count;
        try
        {
            count = _content.Read(target);
        }
        catch (InvalidDataException e)
        {
            throw new SnapshotFormatException("corrupt or truncated gzip data", e);
        }

        _checksum.Append(target[..count]);
        _contentBytes += count;
        if (count == 0 && !target.IsEmpty && !EndsWithTrailer())
        {
            throw new SnapshotFormatException("the gzip data is truncated, or has bytes after the end");
        }

        return count;
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _content.Dispose();
        }
    }

    private bool EndsWithTrailer()
    {
        if (_fileBytes < FileBytesMin)
        {
            return false;
        }

        Span<byte> trailer = stackalloc byte[TrailerBytes];
        _ = file.Seek(-TrailerBytes, SeekOrigin.End);
        file.ReadExactly(trailer);
        return BinaryPrimitives.ReadUInt32LittleEndian(trailer) == _checksum.GetCurrentHashAsUInt32()
            && BinaryPrimitives.ReadUInt32LittleEndian(trailer[4..]) == (uint)_contentBytes;
    }
}
