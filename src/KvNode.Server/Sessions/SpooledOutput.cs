using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>The output of one client from its first reply that is in a file. The bytes that follow such a reply wait in memory, so that they keep their order.</summary>
/// <remarks>The lock of the <see cref="SessionOutput"/> guards it. Only its sender takes bytes, and reads a file without that lock.</remarks>
internal sealed class SpooledOutput
{
    private readonly Queue<(byte[]? Bytes, FilePart Part)> _items = new();

    // The bytes of the first item that are sent.
    private int _sentBytes;

    public bool IsEmpty => _items.Count == 0;

    /// <summary>The bytes that are in memory.</summary>
    public long MemoryBytes { get; private set; }

    /// <summary>The next bytes of the first item, which is in a file.</summary>
    public FilePart NextPiece
    {
        get
        {
            var part = _items.Peek().Part;
            return part with { Offset = part.Offset + _sentBytes, Length = Math.Min(part.Length - _sentBytes, Limits.ReplyFilePieceBytes) };
        }
    }

    public void Add(FilePart part) => _items.Enqueue((null, part));

    public void Add(ReadOnlySpan<byte> bytes)
    {
        _items.Enqueue((bytes.ToArray(), default));
        MemoryBytes += bytes.Length;
    }

    /// <summary>The <see cref="NextPiece"/> is sent.</summary>
    public void Advance(FilePart piece)
    {
        _sentBytes += piece.Length;
        if (_sentBytes == _items.Peek().Part.Length)
        {
            _sentBytes = 0;
            _items.Dequeue().Part.File.Release();
        }
    }

    /// <summary>Takes the first item, if that is in memory.</summary>
    public byte[]? TakeBytes()
    {
        if (!_items.TryPeek(out var item) || item.Bytes is null)
        {
            return null;
        }

        MemoryBytes -= item.Bytes.Length;
        return _items.Dequeue().Bytes;
    }

    /// <summary>The client is gone.</summary>
    public void Clear()
    {
        while (_items.TryDequeue(out var item))
        {
            if (item.Bytes is null)
            {
                item.Part.File.Release();
            }
        }

        MemoryBytes = 0;
    }
}
