using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// One snapshot on its way in. Received bytes go straight into a new state beside the present one, so the disk needs no room for a file of
/// them, and memory stays the same whatever the size. The snapshot outlives a connection: the next one goes on where this one broke. Otherwise a
/// state that takes an hour would never arrive over a link that breaks every ten minutes.
/// </summary>
/// <param name="cleared">Ends when the state before it, which was given up, is gone.</param>
/// <param name="install">Gets the snapshot when all of it has arrived.</param>
/// <param name="forget">Gets the snapshot when it has ended by itself, so that another one may come.</param>
/// <param name="fail">Ends the node.</param>
internal sealed class IncomingSnapshot(
    ulong from,
    SnapshotOffer offer,
    IReplicatedStateMachine machine,
    SnapshotRoom room,
    TransferMeter meter,
    Task cleared,
    Func<IncomingSnapshot, Task<SnapshotVerdict>> install,
    Action<IncomingSnapshot> forget,
    Action<Exception> fail) : ISnapshotReceiver
{
    private const int Writing = 0;
    private const int Resting = 1;
    private const int Ended = 2;

    private readonly CancellationTokenSource _displaced = new();

    // One thread at a time uses the writer, and none after it was closed.
    private readonly Lock _building = new();
    private ISnapshotWriter? _writer;
    private EngineState? _state;

    // A streamed offer has no checksum. The writer verifies the content's own.
    private readonly Crc64? _crc = offer.IsStreamed ? null : Crc64Xz.Begin();
    private long _totalBytes = offer.SizeBytes;
    private bool _isDamaged;
    private bool _isClosed;
    private int _phase;
    private long _have;

    public ulong From => from;

    public SnapshotOffer Offer => offer;

    /// <summary>The engine's state in it. Only of a sound one.</summary>
    public EngineState State => _state!;

    public long HaveBytes => Interlocked.Read(ref _have);

    public CancellationToken Displaced => _displaced.Token;

    /// <summary>Null while no connection brings it.</summary>
    public TransferProgress? Progress => Volatile.Read(ref _phase) == Resting ? null : meter.Progress;

    public void Expect(long totalBytes) => Volatile.Write(ref _totalBytes, totalBytes);

    /// <summary>Whether these are the very bytes that are on their way: the same id on another offer is none of ours.</summary>
    public bool IsOf(ulong sender, SnapshotOffer other) =>
        sender == from && other with { Meta = default } == offer with { Meta = default }
        && other.Meta.Span.SequenceEqual(offer.Meta.Span);

    public bool TryReopen() => Interlocked.CompareExchange(ref _phase, Writing, Resting) == Resting;

    /// <summary>All has arrived: from now on it can neither be given up nor displaced.</summary>
    public bool TryComplete() => Interlocked.CompareExchange(ref _phase, Ended, Writing) == Writing;

    /// <summary>Ends it unless a connection is writing. The caller must <see cref="Close"/> it then.</summary>
    public bool TryGiveUp() => TryEnd(Resting);

    /// <summary>Ends it, and the connection that is writing. The caller must <see cref="Close"/> it then.</summary>
    public bool TryDisplace()
    {
        if (!TryEnd(Writing))
        {
            return TryGiveUp();
        }

        // Not on this thread: the writing connection continues there.
        _ = _displaced.CancelAsync();
        return true;
    }

    // The work is finished whatever becomes of the connection, for it reads the chunk.
    public async ValueTask WriteAsync(long offset, ReadOnlyMemory<byte> chunk, CancellationToken cancellation)
    {
        await cleared;
        await Task.Run(() => Write(chunk.Span), CancellationToken.None);
    }

    public async ValueTask<SnapshotVerdict> CompleteAsync(CancellationToken cancellation)
    {
        try
        {
            return await install(this);
        }
        catch (Native.SyncFailedException e)
        {
            fail(e);
            throw;
        }
        finally
        {
            forget(this);
        }
    }

    public ValueTask DisposeAsync()
    {
        _ = Interlocked.CompareExchange(ref _phase, Resting, Writing);
        return ValueTask.CompletedTask;
    }

    /// <summary>All has arrived: whether it is what the offer says. The new state is then ready to be committed.</summary>
    public bool IsSound()
    {
        lock (_building)
        {
            if (_isDamaged || _writer is null
                || (_crc is not null && _crc.GetCurrentHashAsUInt64() != BinaryPrimitives.ReadUInt64LittleEndian(offer.Meta.Span[8..])))
            {
                return false;
            }

            _writer.Complete();
            return true;
        }
    }

    public void Commit() => _writer!.Commit();

    /// <summary>Deletes what was not committed.</summary>
    public void Close()
    {
        lock (_building)
        {
            _isClosed = true;
            _writer?.Dispose();
            _writer = null;
        }
    }

    private bool TryEnd(int phase) => Interlocked.CompareExchange(ref _phase, Ended, phase) == phase;

    private void Write(ReadOnlySpan<byte> chunk)
    {
        lock (_building)
        {
            if (_isClosed)
            {
                throw new OperationCanceledException("another snapshot takes this one's place");
            }

            try
            {
                Build(chunk);
            }
            catch (Native.SyncFailedException e)
            {
                fail(e);
                throw;
            }
            catch (IOException)
            {
                _isDamaged = VerdictOnFailure() == SnapshotVerdict.Damaged;
                if (_isDamaged)
                {
                    return; // The sender hears it at the end.
                }

                // The sender calls again, and is told at once that there is no room.
                _ = Interlocked.Exchange(ref _phase, Ended);
                forget(this);
                throw;
            }
            finally
            {
                meter.Note(Interlocked.Add(ref _have, chunk.Length), Volatile.Read(ref _totalBytes));
            }
        }
    }

    private void Build(ReadOnlySpan<byte> chunk)
    {
        if (_isDamaged)
        {
            return;
        }

        _writer ??= machine.CreateRestore(ReadMeta() with { Sender = from });
        if (room.SpareBytes <= 0)
        {
            throw new IOException("no room for the snapshot");
        }

        _crc?.Append(chunk);
        _writer.Write(chunk);
    }

    private SnapshotMeta ReadMeta()
    {
        try
        {
            var bytes = offer.Meta;
            _state = EngineState.Decode(bytes.Span[16..]);
            return new SnapshotMeta(
                offer.Position,
                BinaryPrimitives.ReadInt64LittleEndian(bytes.Span),
                [.. _state.Membership.Addresses.Values],
                bytes[16..],
                _state.Membership.Level);
        }
        catch (Exception e) when (e is FormatException or ArgumentOutOfRangeException)
        {
            throw new IOException("the snapshot's meta data is damaged", e);
        }
    }

    /// <summary>A disk without room is no damage, however the failure is worded.</summary>
    public SnapshotVerdict VerdictOnFailure()
    {
        var spare = room.SpareBytes;
        if (spare > 0)
        {
            return SnapshotVerdict.Damaged;
        }

        // Others may have filled the disk. Only the bytes that are free afterwards were this snapshot's.
        Close();
        room.Learn(takenBytes: room.SpareBytes - spare, HaveBytes);
        return SnapshotVerdict.NoRoom;
    }
}
