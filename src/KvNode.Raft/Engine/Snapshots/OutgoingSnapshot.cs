using System.Buffers.Binary;
using System.Security.Cryptography;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Raft.Engine;

/// <summary>
/// The bytes of one snapshot on their way out. They are copied to a file at once, so that a slow peer keeps no view of the
/// state. When the disk has no room for the copy, they are read from the view instead, which gives the same bytes each time.
/// </summary>
internal sealed class OutgoingSnapshot : ISnapshotSource, IDisposable
{
    private const int CopyBytes = 1 << 20;

    private readonly DiskRoom _room;
    private readonly SafeFileHandle? _copy;
    private readonly ISnapshotReader? _view;
    private readonly long _freeBytesMin;
    private long _viewOffset;

    /// <param name="path">File of the copy; deleted with this object.</param>
    /// <exception cref="OperationCanceledException">This node stops.</exception>
    public OutgoingSnapshot(string path, ISnapshotReader reader, ulong term, DiskRoom room, CancellationToken stopping)
    {
        _room = room;
        var copy = TryCreate(path);
        var keepsView = copy is null;
        var writer = copy is null ? null : new BulkWriter(copy);
        try
        {
            var buffer = new byte[CopyBytes];
            var crc = Crc64Xz.Begin();
            var size = 0L;
            int count;
            while ((count = reader.Read(buffer)) > 0)
            {
                stopping.ThrowIfCancellationRequested();
                var piece = buffer.AsSpan(0, count);
                crc.Append(piece);
                if (!keepsView && !TryWrite(writer!, piece))
                {
                    keepsView = true;
                    copy!.Dispose();
                }

                size += count;
            }

            var id = BinaryPrimitives.ReadUInt128LittleEndian(RandomNumberGenerator.GetBytes(16));
            Offer = new SnapshotOffer(reader.Meta.Position, term, id, size, EncodeMeta(reader.Meta, crc.GetCurrentHashAsUInt64()));
        }
        catch
        {
            copy?.Dispose();
            reader.Dispose();
            throw;
        }

        if (!keepsView)
        {
            _copy = copy;
            reader.Dispose();
            return;
        }

        // While the view is open the store cannot use replaced pages again: half of the room is left to others.
        _freeBytesMin = room.FreeBytes / 2;
        _view = reader;
        reader.Rewind();
    }

    public SnapshotOffer Offer { get; }

    /// <summary>The disk had no room for a copy.</summary>
    public bool IsWithoutCopy => _view is not null;

    /// <summary>A peer has taken it up, so far as a connection went.</summary>
    public bool IsRead { get; private set; }

    public ValueTask<int> ReadAsync(long offset, Memory<byte> buffer, CancellationToken cancellation)
    {
        IsRead = true;
        return _copy is not null
            ? RandomAccess.ReadAsync(_copy, buffer, offset, cancellation)
            : new ValueTask<int>(Task.Run(() => ReadView(offset, buffer.Span), CancellationToken.None));
    }

    /// <exception cref="IOException">There is no copy, and the store needs what the view keeps.</exception>
    public void RequireRoom()
    {
        if (_view is not null && _room.FreeBytes is var free && free < _freeBytesMin)
        {
            throw new IOException(
                $"it takes too long for a disk that has no room for a copy: {free} bytes are free, and {_freeBytesMin} must stay so");
        }
    }

    public void Dispose()
    {
        _copy?.Dispose();
        _view?.Dispose();
    }

    private static SafeFileHandle? TryCreate(string path)
    {
        try
        {
            return File.OpenHandle(path, FileMode.Create, FileAccess.ReadWrite, options: FileOptions.DeleteOnClose);
        }
        catch (IOException)
        {
            // Some file systems have no room even for an empty file.
            return null;
        }
    }

    private bool TryWrite(BulkWriter copy, ReadOnlySpan<byte> piece)
    {
        if (_room.SpareBytes < piece.Length)
        {
            return false;
        }

        try
        {
            copy.Append(piece);
            return true;
        }
        catch (IOException)
        {
            // Others were faster to fill the disk.
            return false;
        }
    }

    // After a broken connection the peer may want to go on before the place that was read last. Then all is read again up to there.
    private int ReadView(long offset, Span<byte> buffer)
    {
        RequireRoom();
        if (offset < _viewOffset)
        {
            _view!.Rewind();
            _viewOffset = 0;
        }

        while (_viewOffset < offset && Fill(buffer[..(int)Math.Min(buffer.Length, offset - _viewOffset)]) > 0)
        {
        }

        return Fill(buffer);
    }

    private int Fill(Span<byte> buffer)
    {
        var total = 0;
        int count;
        while (total < buffer.Length && (count = _view!.Read(buffer[total..])) > 0)
        {
            total += count;
        }

        _viewOffset += total;
        return total;
    }

    // 0 i64 keys   8 u64 CRC-64/XZ of the content   16 engine state
    private static byte[] EncodeMeta(SnapshotMeta meta, ulong crc)
    {
        var bytes = new byte[16 + meta.EngineState.Length];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, meta.Count);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), crc);
        meta.EngineState.Span.CopyTo(bytes.AsSpan(16));
        return bytes;
    }
}
