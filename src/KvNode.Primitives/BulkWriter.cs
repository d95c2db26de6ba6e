using KvNode.Native;
using Microsoft.Win32.SafeHandles;

namespace KvNode;

/// <summary>
/// Writes a large file once, front to back. It gives way to the log (<see cref="WriteBack"/>), and takes the written pages out of the page
/// cache, where they would displace those of the store.
/// </summary>
/// <remarks>One thread at a time, and one that may block. A caller that needs the file durable syncs it at the end.</remarks>
/// <param name="file">Empty. Stays the caller's.</param>
/// <param name="cachedBytes">So much of the file's end stays in the page cache, for a reader that follows.</param>
public sealed class BulkWriter(SafeFileHandle file, long cachedBytes = 0)
{
    /// <summary>The kernel drops only whole folios. This is a multiple of their sizes.</summary>
    public const long DropBytes = 8 << 20;

    private readonly WriteBack _pace = new(file);
    private long _droppedBytes;

    public long Length { get; private set; }

    /// <inheritdoc cref="WriteBack.Urgency"/>
    public double Urgency
    {
        get => _pace.Urgency;
        set => _pace.Urgency = value;
    }

    /// <exception cref="IOException">The disk is full or has lost a write. The file is useless then, but nothing else is lost.</exception>
    public void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var piece = bytes[..(int)Math.Min(bytes.Length, _pace.StepBytes)];
            RandomAccess.Write(file, piece, Length);
            Length += piece.Length;
            bytes = bytes[piece.Length..];
            if (Pace(piece.Length))
            {
                DropCleanPages();
            }
        }
    }

    private bool Pace(int bytes)
    {
        try
        {
            return _pace.Wrote(bytes);
        }
        catch (SyncFailedException e)
        {
            throw new IOException(e.Message, e.Error);
        }
    }

    private void DropCleanPages()
    {
        if ((Length - cachedBytes - _droppedBytes) / DropBytes * DropBytes is > 0 and var bytes)
        {
            PageCache.Drop(file, _droppedBytes, bytes);
            _droppedBytes += bytes;
        }
    }
}
