using System.Buffers;
using System.Numerics;

namespace KvNode.Storage;

/// <summary>Writes a string in chunks: a new one, or parts of a stored one. It tells no watcher.</summary>
/// <remarks>It stores no new chunk that has only zeros. The key keeps its old value until <see cref="Save"/>, unless that value has these chunks.</remarks>
public struct ChunkedString
{
    /// <summary>A piece for <see cref="Add"/> begins at a multiple of this.</summary>
    public const int BlockBytes = StringChunks.Bytes;

    private readonly WriteView _view;
    private readonly ulong _id;
    private long _chunks;

    /// <summary>Begins a string of zeros.</summary>
    public ChunkedString(WriteView view, int length) => (_view, _id, Length) = (view, view.TakeCollectionId(), length);

    private ChunkedString(WriteView view, ReadOnlySpan<byte> stored) =>
        (_view, _id, _chunks, Length) = (view, ValueHead.CollectionId(stored), ValueHead.ItemCount(stored), StringChunks.LengthOf(stored));

    public int Length { get; private set; }

    internal readonly StringValue Value => new(_view.Layers, _id, Length);

    /// <summary>Opens a stored string. A whole one is copied into chunks, which the meter does not count: another node has them already.</summary>
    /// <param name="stored">Empty: there is no such key.</param>
    internal static ChunkedString Open(WriteView view, ReadOnlySpan<byte> stored)
    {
        if (stored.IsEmpty)
        {
            return new ChunkedString(view, length: 0);
        }

        if (ValueHead.IsInChunks(stored))
        {
            return new ChunkedString(view, stored);
        }

        using var paused = view.Meter.Pause();
        return CopyOf(view, StringValue.Of(view.Layers, stored));
    }

    internal static ChunkedString CopyOf(WriteView view, StringValue source)
    {
        var copy = new ChunkedString(view, source.Length);
        using var parts = source.Walk(0, source.Length);
        while (parts.MoveNext())
        {
            copy.Add(parts.Offset, parts.Bytes);
        }

        return copy;
    }

    /// <summary>Gives a new string bytes that it has not got yet. The meter counts each block that has more than zeros.</summary>
    public void Add(int offset, ReadOnlySpan<byte> piece)
    {
        Span<byte> name = stackalloc byte[StringChunks.NameBytes];
        for (var at = 0; at < piece.Length; at += BlockBytes)
        {
            var chunk = piece.Slice(at, Math.Min(BlockBytes, piece.Length - at));
            if (chunk.ContainsAnyExcept((byte)0))
            {
                _view.Meter.Write(BlockBytes);
                Put(StringChunks.Name(name, _id, (offset + at) / BlockBytes), chunk, isNew: true);
            }
        }
    }

    /// <summary>Writes over a part, which may lie behind the end. The caller charges the meter.</summary>
    internal void Write(int offset, ReadOnlySpan<byte> part)
    {
        for (var done = 0; done < part.Length;)
        {
            var (index, at) = Math.DivRem(offset + done, BlockBytes);
            var count = Math.Min(BlockBytes - at, part.Length - done);
            WriteChunk(index, at, part.Slice(done, count));
            done += count;
        }

        Length = Math.Max(Length, offset + part.Length);
    }

    internal readonly void Save(int database, ReadOnlySpan<byte> key, long expireAtMs)
    {
        var info = new KeyInfo(ValueKind.String, _view.Revision, expireAtMs);
        _view.PutChunked(database, key, StringChunks.WriteHead(stackalloc byte[StringChunks.HeadBytesMax], info, _id, _chunks, Length));
    }

    private void WriteChunk(int index, int at, ReadOnlySpan<byte> part)
    {
        var name = StringChunks.Name(stackalloc byte[StringChunks.NameBytes], _id, index);
        if (_view.TryGetOwnItem(name, out var own) && at + part.Length <= own.Length)
        {
            _view.Layers.Top.Writer.Overwrite(own[at..], part);
            return;
        }

        var old = default(ReadOnlySpan<byte>);
        var exists = index * BlockBytes < Length && Value.TryGetChunk(index, out old);
        if (!exists && !part.ContainsAnyExcept((byte)0))
        {
            return;
        }

        if (at == 0 && part.Length >= old.Length)
        {
            Put(name, part, !exists);
            return;
        }

        // A chunk grows by doubling, so the next appends of the batch find room in place.
        var length = Math.Max(old.Length, Math.Min(BlockBytes, (int)BitOperations.RoundUpToPowerOf2((uint)(at + part.Length))));
        var buffer = ArrayPool<byte>.Shared.Rent(BlockBytes);
        var chunk = buffer.AsSpan(0, length);
        old.CopyTo(chunk);
        chunk[old.Length..].Clear();
        part.CopyTo(chunk[at..]);
        Put(name, chunk, !exists);
        ArrayPool<byte>.Shared.Return(buffer);
    }

    private void Put(ReadOnlySpan<byte> name, ReadOnlySpan<byte> chunk, bool isNew)
    {
        _view.Layers.Top.Items.Put(++_view.Layers.Sequence, name, chunk, isNew);
        _chunks += isNew ? 1 : 0;
    }
}
