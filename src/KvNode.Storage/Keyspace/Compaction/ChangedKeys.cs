using System.Buffers.Binary;
using System.Runtime.ExceptionServices;
using KvNode.Native;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Storage;

/// <summary>The changes for one transaction of the copy.</summary>
/// <param name="Keys"><c>table 1 | length of the key 4 | key</c> for each.</param>
/// <param name="Bytes">Its part of <see cref="ChangedKeys.Bytes"/>.</param>
internal readonly record struct ChangeBlock(ReadOnlyMemory<byte> Keys, long Bytes);

/// <summary>The keys of the records that one transaction changed, in blocks. Only the last block is in memory; the others are in a
/// file without a name.</summary>
/// <remarks>The flush thread adds, and then the compaction's thread reads.</remarks>
/// <param name="directory">Of its file.</param>
internal sealed class ChangedKeys(string directory) : IDisposable
{
    private const int HeadBytes = 1 + sizeof(int);

    // Not yet a large object for the garbage collector. A longer name of an item is a block by itself.
    private const int BlockBytes = 80_000;

    private const long WrittenBytesOfBlock = 4L << 20;

    private readonly List<(int Length, long Bytes)> _blocksInFile = [];
    private byte[] _block = new byte[BlockBytes];
    private int _length;
    private long _writtenBytes;
    private long _bytesBeforeBlock;
    private SafeFileHandle? _file;
    private WriteBack? _pace;
    private long _fileBytes;
    private ExceptionDispatchInfo? _failure;

    /// <summary>The <see cref="KeyspaceCopy.SizeOf"/> of all changes.</summary>
    public long Bytes { get; private set; }

    /// <summary>The number of the transaction.</summary>
    public required long Flush { get; init; }

    /// <summary>Takes the first key off a block.</summary>
    public static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> block, out int table)
    {
        table = block[0];
        var key = block.Slice(HeadBytes, BinaryPrimitives.ReadInt32LittleEndian(block[1..]));
        block = block[(HeadBytes + key.Length)..];
        return key;
    }

    /// <summary>An error of the file must not fail the flush, so <see cref="ReadBlocks"/> throws it.</summary>
    public void Add(int table, ReadOnlySpan<byte> key, int valueBytes)
    {
        if (_length > 0 && (_length + HeadBytes + key.Length > BlockBytes || _writtenBytes >= WrittenBytesOfBlock))
        {
            MoveBlockToFile();
        }

        var blockBytes = Math.Max(BlockBytes, HeadBytes + key.Length);
        if (_block.Length != blockBytes)
        {
            _block = new byte[blockBytes];
        }

        _block[_length] = checked((byte)table);
        BinaryPrimitives.WriteInt32LittleEndian(_block.AsSpan(_length + 1), key.Length);
        key.CopyTo(_block.AsSpan(_length + HeadBytes));
        _length += HeadBytes + key.Length;

        // A change writes at least one page, unless its neighbour has written that one.
        _writtenBytes += Math.Max(StoreLimits.NewPageBytes, valueBytes);
        Bytes += KeyspaceCopy.SizeOf(key, valueBytes);
    }

    /// <summary>Each block is valid until the next one is read.</summary>
    /// <exception cref="IOException">The file could not be written or read.</exception>
    public IEnumerable<ChangeBlock> ReadBlocks()
    {
        _failure?.Throw();
        var buffer = _file is null ? [] : new byte[BlockBytes];
        var offset = 0L;
        foreach (var (length, bytes) in _blocksInFile)
        {
            buffer = buffer.Length < length ? new byte[length] : buffer;
            if (RandomAccess.Read(_file!, buffer.AsSpan(0, length), offset) != length)
            {
                throw new IOException("the file of changed keys is cut short");
            }

            offset += length;
            yield return new ChangeBlock(buffer.AsMemory(0, length), bytes);
        }

        yield return new ChangeBlock(_block.AsMemory(0, _length), Bytes - _bytesBeforeBlock);
    }

    public void Dispose() => _file?.Dispose();

    private void MoveBlockToFile()
    {
        var (length, bytes) = (_length, Bytes - _bytesBeforeBlock);
        (_length, _writtenBytes, _bytesBeforeBlock) = (0, 0, Bytes);
        if (_failure is not null)
        {
            return;
        }

        try
        {
            if (_file is null)
            {
                _file = NamelessFile.Create(directory);

                // The flush rests between its own steps.
                _pace = new WriteBack(_file) { Urgency = 1 };
            }

            RandomAccess.Write(_file, _block.AsSpan(0, length), _fileBytes);
            _ = _pace!.Wrote(length);
            _fileBytes += length;
            _blocksInFile.Add((length, bytes));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _failure = ExceptionDispatchInfo.Capture(e);
        }
    }
}
