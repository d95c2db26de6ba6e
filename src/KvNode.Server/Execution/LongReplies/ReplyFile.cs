using KvNode.Native;
using KvNode.Protocol.Resp;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Server.Execution;

/// <summary>The long replies of one batch, in a file without a name, which no crash leaves behind. Nobody syncs it.</summary>
/// <remarks>The apply thread writes at the end, and cuts <see cref="FilePart"/>s off it. Any thread reads these. The file is closed when the batch and
/// all parts have released it.</remarks>
#pragma warning disable CA1001 // the last Release closes the file
internal sealed class ReplyFile(ReplyDisk disk) : IReplySpill
#pragma warning restore CA1001
{
    private SafeFileHandle? _file;
    private long _takenBytes;
    private int _holders = 1;

    // The end of the last part, from which the writer's offsets count.
    private long _start;

    public int FromBytes => disk.FromBytes;

    public bool IsUsed => _takenBytes > 0;

    public bool TryWrite(int offset, ReadOnlySpan<byte> bytes)
    {
        var addedBytes = Math.Max(0, _start + offset + bytes.Length - _takenBytes);
        if (addedBytes > 0 && !disk.TryTake(addedBytes))
        {
            return false;
        }

        _takenBytes += addedBytes;
        try
        {
            if (!bytes.IsEmpty)
            {
                RandomAccess.Write(_file ??= NamelessFile.Create(disk.Directory), bytes, _start + offset);
            }

            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    public bool TryMoveBack(int from, int to, int end)
    {
        var moved = new byte[end - from];
        var buffer = BufferPool.Rent<byte>(Limits.ReplyFilePieceBytes);
        var isSound = TryRead(_start + from, moved);
        for (var left = from - to; left > 0 && isSound; left -= Limits.ReplyFilePieceBytes)
        {
            var piece = buffer.AsSpan(0, Math.Min(left, Limits.ReplyFilePieceBytes));
            var at = to + left - piece.Length;
            isSound = TryRead(_start + at, piece) && TryWrite(at + moved.Length, piece);
        }

        BufferPool.Return(buffer);
        return isSound && TryWrite(to, moved);
    }

    /// <summary>Makes a part of the first so many bytes that were written since the last one.</summary>
    public FilePart Cut(int bytes)
    {
        _ = Interlocked.Increment(ref _holders);
        _start += bytes;
        return new FilePart(this, _start - bytes, bytes);
    }

    /// <summary>Fills the target.</summary>
    public bool TryRead(long offset, Span<byte> target)
    {
        try
        {
            while (!target.IsEmpty && RandomAccess.Read(_file!, target, offset) is > 0 and var read)
            {
                target = target[read..];
                offset += read;
            }
        }
        catch (IOException)
        {
            // The caller gives the reply up.
        }

        return target.IsEmpty;
    }

    /// <summary>Any thread, also one that serves clients: the file's blocks are freed on the thread pool.</summary>
    public void Release()
    {
        if (Interlocked.Decrement(ref _holders) == 0)
        {
            NodeWork.Queue(static file => file.Close(), this);
        }
    }

    private void Close()
    {
        _file?.Dispose();
        disk.Release(_takenBytes);
    }
}

/// <summary>Consecutive bytes of one client's replies. Its holder releases the file once.</summary>
internal readonly record struct FilePart(ReplyFile File, long Offset, int Length);

/// <summary>A receiver of replies that can send them from a <see cref="ReplyFile"/>.</summary>
internal interface IFileSink
{
    /// <summary>The bytes of its replies that are in memory and not sent yet. Any thread.</summary>
    long UnsentBytes { get; }

    /// <summary>As <see cref="ReplyReceiver.Release"/>. The receiver releases the file.</summary>
    void Release(FilePart part);
}
