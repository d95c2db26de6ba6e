using System.Buffers.Binary;
using System.Runtime.ExceptionServices;
using System.Security.Cryptography;
using KvNode.Native;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Raft.Engine;

/// <summary>
/// The bytes of one snapshot on their way out, for all peers that need one at the same time. A thread copies them to a file at its own
/// speed, so that a slow peer keeps no view of the state. Each peer reads the file while it grows. When the disk has no room for the copy,
/// one peer reads from the view instead, which gives the same bytes each time.
/// </summary>
/// <remarks>Any thread.</remarks>
#pragma warning disable CA1001 // the last user that leaves closes the view and the file
internal sealed class OutgoingSnapshot
#pragma warning restore CA1001
{
    private const int CopyBytes = 1 << 20;

    /// <summary>So much stays in the page cache behind the copy's end and behind each reader, for the readers that follow.</summary>
    private const long CachedBytes = 8 * BulkWriter.DropBytes;

    /// <summary>The copy rests less than a backup: a member waits for it, and its view keeps pages of the store.</summary>
    private const double CopyUrgency = 0.75;

    private readonly string? _path;
    private readonly DiskRoom _room;
    private readonly SnapshotView _view;
    private readonly Task _copying;
    private readonly Lock _gate = new();

    // Under the gate.
    private SafeFileHandle? _copy;
    private Phase _phase;
    private long _estimatedBytes;
    private SnapshotOffer _whole;
    private ExceptionDispatchInfo? _failure;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ulong _viewOwner;
    private long _freeBytesMin;
    private int _users = 1;
    private long _copiedBytes;

    /// <summary>Begins the copy. The caller is the first user.</summary>
    /// <param name="path">File of the copy; deleted when the last user leaves. Null: the disk is known to have no room for one.</param>
    public OutgoingSnapshot(string? path, ISnapshotReader reader, ulong term, DiskRoom room)
    {
        _path = path;
        _room = room;
        _view = new SnapshotView(reader);
        _estimatedBytes = reader.EstimatedBytes;
        var id = BinaryPrimitives.ReadUInt128LittleEndian(RandomNumberGenerator.GetBytes(16));
        Offer = new SnapshotOffer(reader.Meta.Position, term, id, _estimatedBytes, EncodeMeta(reader.Meta, crc: 0)) { IsStreamed = true };
        _copying = Task.Factory.StartNew(Copy, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private enum Phase
    {
        Copying,
        Copied,
        WithoutCopy,
        Failed,
    }

    /// <summary>The offer that can be made at once.</summary>
    public SnapshotOffer Offer { get; }

    /// <summary>Of the state since this snapshot; null: nobody measures it.</summary>
    public StateShrinkage? Shrinkage { get; init; }

    /// <summary>The disk had no room for a copy.</summary>
    public bool IsWithoutCopy
    {
        get
        {
            lock (_gate)
            {
                return _phase == Phase.WithoutCopy;
            }
        }
    }

    /// <summary>How far the state has been read.</summary>
    public long ProducedBytes => _view.Offset;

    /// <summary>The size: an estimate until the state has been read to its end.</summary>
    public long TotalBytes => Volatile.Read(ref _estimatedBytes);

    /// <summary>Adds a user, unless the bytes cannot be shared or are being deleted.</summary>
    public bool TryShare()
    {
        lock (_gate)
        {
            var isShared = _users > 0 && _phase is Phase.Copying or Phase.Copied;
            _users += isShared ? 1 : 0;
            return isShared;
        }
    }

    /// <summary>A user leaves. The last one ends the copy and deletes it, which takes a while for a large one.</summary>
    /// <param name="stopping">The file goes at once.</param>
    public async Task LeaveAsync(CancellationToken stopping)
    {
        lock (_gate)
        {
            if (--_users > 0)
            {
                return;
            }
        }

        await _copying;
        await Task.Run(
            () =>
            {
                _view.Dispose();
                DeleteCopy(() => stopping.IsCancellationRequested);
            },
            CancellationToken.None);
    }

    /// <summary>The offer with size and checksum. It waits until the state has been read to its end.</summary>
    /// <exception cref="IOException">The state cannot be read.</exception>
    public async Task<SnapshotOffer> MeasureAsync(ulong peer, CancellationToken cancellation)
    {
        await _copying.WaitAsync(cancellation);
        lock (_gate)
        {
            _failure?.Throw();
            if (_phase == Phase.Copied)
            {
                return _whole;
            }

            TakeView(peer);
        }

        return await Task.Run(() => ReadAll(_ => !cancellation.IsCancellationRequested), cancellation) ?? throw new OperationCanceledException(cancellation);
    }

    /// <inheritdoc cref="ISnapshotSource.ReadAsync"/>
    public async ValueTask<int> ReadAsync(ulong peer, long offset, Memory<byte> buffer, CancellationToken cancellation)
    {
        while (true)
        {
            var (copy, bytes, changed) = Look(peer, offset, buffer.Length);
            if (changed is not null)
            {
                await changed.WaitAsync(cancellation);
            }
            else if (copy is null)
            {
                return await Task.Run(() => ReadView(offset, buffer.Span), CancellationToken.None);
            }
            else if (await Task.Run(() => ReadCopy(copy, offset, buffer.Span[..bytes]), CancellationToken.None) is { } count)
            {
                return count;
            }
        }
    }

    /// <exception cref="IOException">There is no copy, and the store needs what the view keeps.</exception>
    public void RequireRoom()
    {
        if (IsWithoutCopy && _room.FreeBytes is var free && free < _freeBytesMin)
        {
            throw new IOException(
                $"it takes too long for a disk that has no room for a copy: {free} bytes are free, and {_freeBytesMin} must stay so");
        }
    }

    /// <returns>The file and how much of it to read, or something to wait for, or neither: the view is to be read.</returns>
    private (SafeFileHandle? Copy, int Bytes, Task? Changed) Look(ulong peer, long offset, int wanted)
    {
        lock (_gate)
        {
            _failure?.Throw();
            if (_users == 0)
            {
                throw new OperationCanceledException("nobody needs the snapshot any more");
            }

            if (_phase == Phase.WithoutCopy)
            {
                TakeView(peer);
                return default;
            }

            var bytes = (int)Math.Clamp(_copiedBytes - offset, 0, wanted);
            return bytes == wanted || _phase == Phase.Copied ? (_copy, bytes, null) : (null, 0, _changed.Task);
        }
    }

    // Under the gate. Two peers at different offsets would make the view start again for each chunk.
    private void TakeView(ulong peer)
    {
        _viewOwner = _viewOwner == 0 ? peer : _viewOwner;
        if (_viewOwner != peer)
        {
            throw new IOException("the disk has no room for a copy that two nodes share");
        }
    }

    private int ReadView(long offset, Span<byte> buffer)
    {
        RequireRoom();
        var count = _view.Read(offset, buffer);
        Volatile.Write(ref _estimatedBytes, _view.EstimatedBytes);
        return count;
    }

    /// <returns>Null: the copy was given up meanwhile.</returns>
    private static int? ReadCopy(SafeFileHandle copy, long offset, Span<byte> buffer)
    {
        try
        {
            var count = RandomAccess.Read(copy, buffer, offset);
            if (offset >= CachedBytes + BulkWriter.DropBytes && offset % BulkWriter.DropBytes < count)
            {
                PageCache.Drop(copy, offset - (offset % BulkWriter.DropBytes) - CachedBytes - BulkWriter.DropBytes, BulkWriter.DropBytes);
            }

            return count == buffer.Length ? count : throw new IOException("the snapshot's file is shorter than it was");
        }
        catch (ObjectDisposedException)
        {
            return null;
        }
    }

    private void Copy()
    {
        try
        {
            if (_path is not null && TryCreate(_path) is { } writer && ReadAll(piece => TryAppend(writer, piece)) is { } whole)
            {
                _view.Dispose();
                Change(() => (_phase, _whole) = (Phase.Copied, whole));
            }
            else if (Volatile.Read(ref _users) > 0)
            {
                GiveUpCopy();
            }
        }
        catch (Exception e)
        {
            Change(() => (_phase, _failure) = (Phase.Failed, ExceptionDispatchInfo.Capture(e)));
        }
        finally
        {
            Change(static () => { });
        }
    }

    private void GiveUpCopy()
    {
        // The readers wait until the file is gone and the room is known.
        Change(() => _copiedBytes = 0);
        DeleteCopy(isUrgent: static () => true);

        // While the view is open the store cannot use replaced pages again: half of the room is left to others.
        var free = _room.FreeBytes;
        Change(() => (_phase, _freeBytesMin) = (Phase.WithoutCopy, free / 2));
    }

    /// <param name="take">Gets each piece. False ends the walk.</param>
    /// <returns>Null: it was ended.</returns>
    private SnapshotOffer? ReadAll(Func<ReadOnlyMemory<byte>, bool> take)
    {
        var buffer = new byte[CopyBytes];
        var crc = Crc64Xz.Begin();
        var size = 0L;
        for (int count; (count = ReadView(size, buffer)) > 0; size += count)
        {
            crc.Append(buffer.AsSpan(0, count));
            if (!take(buffer.AsMemory(0, count)))
            {
                return null;
            }
        }

        return Offer with { IsStreamed = false, SizeBytes = size, Meta = EncodeMeta(_view.Meta, crc.GetCurrentHashAsUInt64()) };
    }

    private BulkWriter? TryCreate(string path)
    {
        try
        {
            var copy = PrivateFiles.OpenHandle(path, FileMode.Create, FileAccess.ReadWrite);
            Change(() => _copy = copy);
            return new BulkWriter(copy, CachedBytes) { Urgency = CopyUrgency };
        }
        catch (IOException)
        {
            // Some file systems have no room even for an empty file.
            return null;
        }
    }

    private bool TryAppend(BulkWriter writer, ReadOnlyMemory<byte> piece)
    {
        if (Volatile.Read(ref _users) == 0 || _room.SpareBytes < piece.Length)
        {
            return false;
        }

        try
        {
            writer.Append(piece.Span);
        }
        catch (IOException)
        {
            // Others were faster to fill the disk.
            return false;
        }

        Change(() => _copiedBytes = writer.Length);
        return true;
    }

    private void DeleteCopy(Func<bool> isUrgent)
    {
        if (_copy is not { IsClosed: false } copy)
        {
            return;
        }

        try
        {
            File.Delete(_path!);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next start removes it.
        }

        LargeFile.Close(copy, isUrgent);
    }

    /// <summary>Changes the fields under the gate, and wakes the readers that wait.</summary>
    private void Change(Action change)
    {
        lock (_gate)
        {
            change();
            _changed.SetResult();
            _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    // 0 i64 keys   8 u64 CRC-64/XZ of the content   16 engine state. A streamed offer has 0 for both numbers.
    private static byte[] EncodeMeta(SnapshotMeta meta, ulong crc)
    {
        var bytes = new byte[16 + meta.EngineState.Length];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, meta.Count);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), crc);
        meta.EngineState.Span.CopyTo(bytes.AsSpan(16));
        return bytes;
    }
}
