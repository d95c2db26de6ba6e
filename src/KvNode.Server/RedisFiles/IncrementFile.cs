using KvNode.Native;
using KvNode.Protocol.Resp;
using KvNode.Raft.Snapshots;
using KvNode.Transfer.Replicas;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Server.RedisFiles;

/// <summary>Appends each write to one of Redis's append-only files, so that Redis has it even after the node was killed.</summary>
/// <remarks>As with Redis's <c>appendfsync everysec</c>, a write reaches the kernel before its reply leaves, and the disk within a second.
/// A file that cannot follow gets the <see cref="IncrementPieces.Refusal"/>, so Redis never serves older data in silence. No failure here stops a write. Any thread.</remarks>
internal sealed class IncrementFile : IDisposable
{
    private const string Gone = "the data has changed as a whole, or by too much at once";

    private readonly Lock _lock = new();
    private readonly DiskRoom _room;
    private readonly ILogger _log;
    private SafeFileHandle _file;

    // Null: the file no longer follows.
    private volatile StreamTap? _tap;

    // Of the whole pieces, and of all before them.
    private long _length;
    private long _syncedLength;

    // So many bytes may follow before the next look at the disk's room.
    private long _allowedBytes;

    private IncrementFile(SafeFileHandle file, string target, long length, DiskRoom room, ILogger log) =>
        (_file, Target, _length, _room, _log) = (file, target, length, room, log);

    /// <summary>The path under which Redis reads the file.</summary>
    public string Target { get; }

    /// <summary>The offset of the first piece.</summary>
    public long Start { get; private set; }

    public long AddedBytes => Volatile.Read(ref _length) - Start;

    /// <summary>An earlier run has left writes in the file. An orderly stop leaves none, because it writes a new base.</summary>
    public bool WasAppendedTo { get; private init; }

    /// <summary>False: the file has no MULTI and no EXEC.</summary>
    /// <remarks>Redis 7 and Valkey 9.1 run the transactions of such a file with the rights of the user <c>default</c>, and drop what that user may not do.
    /// They check no other command. The stream wraps the writes of each log entry in a transaction, so a restricted <c>default</c> would lose nearly all.</remarks>
    public bool KeepsTransactions { get; private set; }

    /// <summary>The file has all writes that the node has applied.</summary>
    public bool IsFollowing => _tap is not null;

    public static IncrementFile Create(string draft, string target, DiskRoom room, ILogger log) => new(Open(draft, FileMode.CreateNew), target, length: 0, room, log);

    /// <summary>Goes on in the file of an earlier run, if the stream still has the writes that it lacks.</summary>
    /// <returns>Null: the file ends with the refusal, or another program has written to it.</returns>
    public static IncrementFile? Resume(string path, long start, Func<StreamPlace, StreamTap?> tapAt, bool keepsTransactions, DiskRoom room, ILogger log)
    {
        if (IncrementPieces.Scan(path, start) is not var (length, place) || place == IncrementPieces.Nowhere)
        {
            return null;
        }

        var file = Open(path, FileMode.Open);
        RandomAccess.SetLength(file, length);
        var increment = new IncrementFile(file, path, length, room, log) { Start = start, WasAppendedTo = length > start + IncrementPieces.HeaderBytes };
        if (tapAt(place) is { } tap)
        {
            increment.Follow(tap, keepsTransactions);
        }
        else
        {
            increment.Refuse("the node no longer has the writes since their end");
        }

        return increment;
    }

    /// <summary>Writes the first piece of a new file.</summary>
    /// <param name="place">That of the base.</param>
    public void Begin(StreamPlace place)
    {
        Span<byte> header = stackalloc byte[IncrementPieces.HeaderBytes];
        IncrementPieces.WriteHeader(header, place, bytes: 0);
        RandomAccess.Write(_file, header, 0);
        _length = IncrementPieces.HeaderBytes;
    }

    /// <param name="tap">Becomes this object's.</param>
    public void Follow(StreamTap tap, bool keepsTransactions)
    {
        lock (_lock)
        {
            KeepsTransactions = keepsTransactions;
            _tap = tap;
            tap.Moved = AppendWaiting;
            AppendWaiting();
        }
    }

    /// <summary>Goes on at the end of another file, with all pieces so far. Before version 7, Redis has its base and its increment in one file.</summary>
    public void MoveBehind(string path)
    {
        var next = Open(path, FileMode.Open);
        try
        {
            var start = RandomAccess.GetLength(next);

            // Writes wait only for the pieces that come during the first copy.
            var copied = CopyTo(next, start, from: 0);
            lock (_lock)
            {
                _length = start + CopyTo(next, start, copied);
                (_file, next, Start) = (next, _file, start);
            }
        }
        finally
        {
            next.Dispose();
        }
    }

    /// <summary>Makes the appended pieces durable. The call may block, and writes do not wait for it.</summary>
    public void Sync()
    {
        try
        {
            if (Volatile.Read(ref _length) is var length && length != _syncedLength)
            {
                Libc.SyncData(_file, Target);
                PageCache.Drop(_file, 0, Math.Max(1, length - BulkWriter.DropBytes));
                _syncedLength = length;
            }
        }
        catch (SyncFailedException e) when (IsFollowing)
        {
            Refuse(e.Message);
        }
        catch (Exception e) when (e is SyncFailedException or ObjectDisposedException)
        {
            // An export has replaced the file, or is due.
        }
    }

    /// <summary>Stops following, and keeps Redis from starting on the file.</summary>
    public void Refuse(string reason)
    {
        lock (_lock)
        {
            if (_file.IsClosed)
            {
                return;
            }

            Leave();
            Log.IncrementStopped(_log, reason);
            try
            {
                RandomAccess.SetLength(_file, _length);
                RandomAccess.Write(_file, IncrementPieces.Refusal, _length);
                _length += IncrementPieces.Refusal.Length;
            }
            catch (IOException e)
            {
                Log.ExportFailed(_log, e.Message);
            }
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            Leave();
            _file.Dispose();
        }
    }

    private static SafeFileHandle Open(string path, FileMode mode) => PrivateFiles.OpenHandle(path, mode, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);

    private void Leave()
    {
        _tap?.Dispose();
        _tap = null;
    }

    private void AppendWaiting()
    {
        lock (_lock)
        {
            if (_tap is { WaitingBytes: not 0 and var bytes } tap)
            {
                Append(tap, bytes);
            }
        }
    }

    private void Append(StreamTap tap, long bytes)
    {
        try
        {
            if (RandomAccess.GetLength(_file) == _length)
            {
                WritePiece(tap, bytes);
            }
            else
            {
                // The refusal would replace the other program's bytes.
                Leave();
                Log.IncrementStopped(_log, $"another program has written to '{Target}'");
            }
        }
        catch (Exception e) when (e is IOException or OutOfMemoryException)
        {
            Refuse(e.Message);
        }
    }

    private void WritePiece(StreamTap tap, long bytes)
    {
        if (bytes < 0 || bytes > Array.MaxLength - IncrementPieces.HeaderBytes)
        {
            throw new IOException(Gone);
        }

        RequireRoom(IncrementPieces.HeaderBytes + bytes);
        var piece = BufferPool.RentFinal(IncrementPieces.HeaderBytes + (int)bytes);
        try
        {
            var commands = piece.AsSpan(IncrementPieces.HeaderBytes, (int)bytes);
            for (var rest = commands; !rest.IsEmpty;)
            {
                var count = tap.Read(rest);
                rest = count >= 0 ? rest[count..] : throw new IOException(Gone);
            }

            var length = KeepsTransactions ? commands.Length : IncrementPieces.RemoveTransactions(commands);
            IncrementPieces.WriteHeader(piece, tap.Place, length);
            RandomAccess.Write(_file, piece.AsSpan(0, IncrementPieces.HeaderBytes + length), _length);
            Volatile.Write(ref _length, _length + IncrementPieces.HeaderBytes + length);
        }
        finally
        {
            BufferPool.Return(piece);
        }
    }

    private void RequireRoom(long bytes)
    {
        if (_allowedBytes < bytes)
        {
            _allowedBytes = Math.Min(_room.SpareBytes, bytes + Limits.IncrementUncheckedBytes);
        }

        if (_allowedBytes < bytes)
        {
            throw new IOException($"no space left, because {_room.DescribeKept()}");
        }

        _allowedBytes -= bytes;
    }

    /// <returns>The offset in this file at which the copy has ended.</returns>
    private long CopyTo(SafeFileHandle target, long start, long from)
    {
        var bytes = new byte[1 << 20];
        for (var end = Volatile.Read(ref _length); from < end;)
        {
            var count = RandomAccess.Read(_file, bytes.AsSpan(0, (int)Math.Min(bytes.Length, end - from)), from);
            RandomAccess.Write(target, bytes.AsSpan(0, count > 0 ? count : throw new EndOfStreamException()), start + from);
            from += count;
        }

        return from;
    }
}
