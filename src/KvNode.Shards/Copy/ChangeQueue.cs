using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using KvNode.Commands.Table.Shards;
using KvNode.Native;
using KvNode.Raft.Snapshots;
using KvNode.Transfer;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Replicas;

namespace KvNode.Shards.Copy;

/// <summary>The changes of some slots that wait for the copy, batch by batch.</summary>
/// <remarks>The apply thread adds them to memory, and never waits. The copy's thread takes them, and moves them to a spool while it cannot.
/// A long batch waits in a file, and is taken as several with the same index.</remarks>
/// <param name="changed">Called when there is more, and when the queue has failed.</param>
internal sealed class ChangeQueue(SlotSet slots, string directory, Action changed, long bytesMax) : IDisposable
{
    // In the spool a batch's index and length stand before its changes.
    private const int HeaderBytes = sizeof(ulong) + sizeof(int);

    private readonly Lock _lock = new();
    private readonly Queue<(ulong Index, SpillingList<byte> Changes)> _newest = new();

    // Of the first of them.
    private int _takenBytes;
    private long _memoryBytes;
    private long _bytes;
    private volatile string? _problem;
    private volatile bool _isDisposed;

    // The copy's thread's. The order of the batches is: this one, the spool, memory.
    private Batch? _oldest;
    private Spool? _spool;

    public SlotSet Slots => slots;

    /// <summary>The spool leaves the reserve of this disk to the log and the store.</summary>
    public DiskRoom Room { get; set; } = DiskRoom.Of(directory);

    /// <summary>The bytes that wait. Any thread.</summary>
    public long Bytes => Interlocked.Read(ref _bytes);

    /// <summary>The reason why changes are missing; null: none is. Any thread.</summary>
    public string? Problem => _problem;

    public bool IsOpen => _problem is null && !_isDisposed;

    public void Add(ulong index, ReadOnlySpan<byte> changes)
    {
        if (Bytes > bytesMax || Interlocked.Read(ref _memoryBytes) > ShardLimits.CopyChangesMemoryBytesMax)
        {
            Fail(string.Create(CultureInfo.InvariantCulture, $"the slots are written faster than they are copied: {Bytes} bytes of changes wait"));
            return;
        }

        var kept = new SpillingList<byte>();
        if (!kept.TryAdd(changes))
        {
            Fail("the disk has no room for the changes that wait");
            return;
        }

        lock (_lock)
        {
            if (IsOpen)
            {
                _newest.Enqueue((index, kept));
                _memoryBytes += kept.IsInFile ? 0 : changes.Length;
                _ = Interlocked.Add(ref _bytes, changes.Length);
            }
            else
            {
                kept.Clear();
            }
        }

        changed();
    }

    /// <summary>Any thread.</summary>
    public void Fail(string reason)
    {
        lock (_lock)
        {
            if (!IsOpen)
            {
                return;
            }

            _problem = reason;
            DropNewest();
        }

        changed();
    }

    /// <summary>Takes the oldest batch, unless it is behind this index.</summary>
    /// <exception cref="IOException">The spool could not be read.</exception>
    public bool TryTake(ulong indexMax, [NotNullWhen(true)] out byte[]? changes)
    {
        _oldest ??= _spool is { Waiting: > 0 } ? ReadSpool(_spool) : TakeFromMemory(bytesMin: 0);
        changes = _oldest?.Index <= indexMax ? _oldest.Value.Changes : null;
        if (changes is not null)
        {
            _oldest = null;
            _ = Interlocked.Add(ref _bytes, -changes.Length);
        }

        return changes is not null;
    }

    /// <summary>Moves batches from memory to the spool, if there are many.</summary>
    /// <exception cref="IOException">The disk is full.</exception>
    public void Spill()
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        while (TakeFromMemory(ShardLimits.CopyChangesMemoryBytes) is var (index, changes))
        {
            BinaryPrimitives.WriteUInt64LittleEndian(header, index);
            BinaryPrimitives.WriteInt32LittleEndian(header[sizeof(ulong)..], changes.Length);
            _spool ??= new Spool(directory);
            if (_spool.Waiting + changes.Length > TransferLimits.SpoolMemoryBytes && Room.SpareBytes < changes.Length)
            {
                throw new IOException("the disk has no room for them");
            }

            _spool.Write(header);
            _spool.Write(changes);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            DropNewest();
        }

        _oldest = null;
        _spool?.Dispose();
    }

    private static Batch ReadSpool(Spool spool)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        Fill(spool, header);
        var changes = new byte[BinaryPrimitives.ReadInt32LittleEndian(header[sizeof(ulong)..])];
        Fill(spool, changes);
        return new Batch(BinaryPrimitives.ReadUInt64LittleEndian(header), changes);
    }

    private static void Fill(Spool spool, Span<byte> target)
    {
        while (!target.IsEmpty)
        {
            target = target[spool.Read(target)..];
        }
    }

    // Under the lock.
    private void DropNewest()
    {
        while (_newest.TryDequeue(out var batch))
        {
            batch.Changes.Clear();
        }
    }

    /// <returns>Null when memory holds fewer bytes.</returns>
    private Batch? TakeFromMemory(long bytesMin)
    {
        lock (_lock)
        {
            if (_memoryBytes < bytesMin || !_newest.TryPeek(out var batch))
            {
                return null;
            }

            var piece = ChangeWriter.FirstPiece(batch.Changes.Slice(_takenBytes, (int)batch.Changes.Count - _takenBytes)).ToArray();
            _memoryBytes -= batch.Changes.IsInFile ? 0 : piece.Length;
            _takenBytes += piece.Length;
            if (_takenBytes == batch.Changes.Count)
            {
                _newest.Dequeue().Changes.Clear();
                _takenBytes = 0;
            }

            return new Batch(batch.Index, piece);
        }
    }

    private readonly record struct Batch(ulong Index, byte[] Changes);
}
