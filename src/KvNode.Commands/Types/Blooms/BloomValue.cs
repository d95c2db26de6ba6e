using System.Buffers.Binary;
using System.Runtime.InteropServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Storage;

namespace KvNode.Commands.Types.Blooms;

/// <summary>The result of adding an item.</summary>
internal enum BloomAdd
{
    Known,
    New,

    /// <summary>The filter does not scale, and has its capacity.</summary>
    Full,

    /// <summary>A further layer would be beyond the bounds of a filter.</summary>
    AtBounds,
}

/// <summary>The metadata of a filter. An add needs no other facts while the filter has one layer.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal record struct BloomHead(BloomChain Chain, BloomLayer Last);

/// <summary>The Bloom filter at a key. Dispose it: that writes the key, once for all changes.</summary>
/// <remarks>The bits lie in small blocks, so an item costs one lookup and at most one write for each of its hashes, whatever the filter's size.
/// PERSISTED, names big-endian. The metadata is a <see cref="BloomHead"/>.
/// <code>
/// a  layer 2           -> BloomLayer; for each layer but the last
/// b  layer 2, block 4  -> 128 bytes, fewer at the layer's end; an absent block is zeros
/// </code></remarks>
internal ref struct BloomValue(KeyspaceView view, ReadOnlySpan<byte> key) : ICollectionValue
{
    /// <summary>Each bit that an add sets copies a block. Smaller blocks cost no less CPU, because a flush then has more records.</summary>
    public const int BlockBytes = 128;

    public const byte LayerKind = (byte)'a';

    private const byte BlockKind = (byte)'b';
    private const int BlockBits = 8 * BlockBytes;
    private const int NameBytes = sizeof(ushort) + sizeof(uint);

    // So many blocks are fetched from memory together. A filter with the default error rate has that many hashes.
    private const int FetchedTogether = 8;

    private Collection _items = new(view, key, BloomType.Tag);

    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    public BloomHead Head
    {
        get => MemoryMarshal.Read<BloomHead>(_items.Metadata);
        private set
        {
            MemoryMarshal.Write(_items.Metadata, value);
            _items.Touch();
        }
    }

    public static int LayerOf(ReadOnlySpan<byte> name) => BinaryPrimitives.ReadUInt16BigEndian(name);

    /// <summary>The position of a block's first byte in its layer.</summary>
    public static long OffsetOf(ReadOnlySpan<byte> name) => (long)BinaryPrimitives.ReadUInt32BigEndian(name[sizeof(ushort)..]) * BlockBytes;

    public BloomShape Shape()
    {
        var head = Head;
        var layers = new BloomLayer[head.Chain.Layers];
        for (var i = 0; i < layers.Length - 1; i++)
        {
            layers[i] = EarlierLayer(i);
        }

        layers[^1] = head.Last;
        return new BloomShape(head.Chain, layers);
    }

    /// <summary>Makes a filter without bits at a key that is absent.</summary>
    public void Create(BloomShape shape)
    {
        _items.Create();
        for (var i = 0; i < shape.Layers.Length - 1; i++)
        {
            PutLayer(i, shape.Layers[i]);
        }

        Head = new BloomHead(shape.Chain, shape.Layers[^1]);
        _items.Changes?.Write("BF.LOADCHUNK"u8, _items.Key, 1, shape.Header());
    }

    public bool Contains(scoped ReadOnlySpan<byte> item)
    {
        var head = Head;
        var hash = HashOf(item);
        return Has(head.Chain.Layers - 1, head.Last, hash) || IsInEarlierLayer(head, hash);
    }

    public BloomAdd Add(scoped ReadOnlySpan<byte> item)
    {
        var head = Head;
        var hash = HashOf(item);
        var isFull = head.Last.Items >= head.Last.Capacity;
        if (IsInEarlierLayer(head, hash) || (isFull && Has(head.Chain.Layers - 1, head.Last, hash)))
        {
            return BloomAdd.Known;
        }

        if (isFull && !(head.Chain.Scales && TryGrow(ref head)))
        {
            return head.Chain.Scales ? BloomAdd.AtBounds : BloomAdd.Full;
        }

        if (!SetBits(head.Chain.Layers - 1, head.Last, hash))
        {
            return BloomAdd.Known;
        }

        Head = new BloomHead(head.Chain with { Items = head.Chain.Items + 1 }, head.Last with { Items = head.Last.Items + 1 });
        _items.Changes?.Add("BF.MADD"u8, _items.Key, item);
        return BloomAdd.New;
    }

    /// <summary>Copies bytes of a layer.</summary>
    public readonly void Read(int layer, long offset, scoped Span<byte> target)
    {
        target.Clear();
        Span<byte> first = stackalloc byte[NameBytes];
        Span<byte> end = stackalloc byte[NameBytes];
        Name(first, layer, offset / BlockBytes);
        Name(end, layer, (offset + target.Length + BlockBytes - 1) / BlockBytes);
        using var blocks = _items.Scan(BlockKind, new KeyRange { Start = first, End = end, HasEnd = true });
        while (blocks.MoveNext())
        {
            var at = (int)(OffsetOf(blocks.Name) - offset);
            var bytes = blocks.Value[Math.Max(0, -at)..];
            var rest = target[Math.Max(0, at)..];
            bytes[..Math.Min(bytes.Length, rest.Length)].CopyTo(rest);
        }
    }

    /// <summary>Replaces bytes within a layer.</summary>
    public void Write(BloomShape shape, int layer, long offset, scoped ReadOnlySpan<byte> bytes)
    {
        if (_items.Changes is { } sink)
        {
            BloomType.WriteChunk(sink, _items.Key, shape.OffsetOf(layer) + offset, bytes);
        }

        Span<byte> name = stackalloc byte[NameBytes];
        Span<byte> room = stackalloc byte[BlockBytes];
        while (!bytes.IsEmpty)
        {
            var at = (int)(offset % BlockBytes);
            var part = bytes[..Math.Min(bytes.Length, BlockBytes - at)];
            Name(name, layer, offset / BlockBytes);
            var exists = _items.TryGet(BlockKind, name, out var stored);
            if (exists || part.ContainsAnyExcept((byte)0))
            {
                var block = Fill(room, stored, shape.Layers[layer].Bytes - (offset - at));
                part.CopyTo(block[at..]);
                _items.Put(BlockKind, name, block, isNew: !exists);
            }

            offset += part.Length;
            bytes = bytes[part.Length..];
        }
    }

    public void Dispose() => _items.Save();

    private static void Name(Span<byte> name, int layer, long block)
    {
        BinaryPrimitives.WriteUInt16BigEndian(name, (ushort)layer);
        BinaryPrimitives.WriteUInt32BigEndian(name[sizeof(ushort)..], (uint)block);
    }

    /// <summary>Makes a copy of a block that may be changed.</summary>
    private static Span<byte> Fill(Span<byte> room, scoped ReadOnlySpan<byte> stored, long bytesToLayersEnd)
    {
        var block = room[..(int)Math.Min(BlockBytes, bytesToLayersEnd)];
        stored.CopyTo(block);
        block[stored.Length..].Clear();
        return block;
    }

    private static bool IsSet(ReadOnlySpan<byte> block, long bit) => (block[(int)(bit % BlockBits / 8)] & (1 << (int)(bit % 8))) != 0;

    private readonly BloomHash HashOf(scoped ReadOnlySpan<byte> item)
    {
        _items.Meter.Read(2L * item.Length);
        return BloomHash.Of(item);
    }

    private readonly BloomLayer EarlierLayer(int layer)
    {
        var isFound = _items.TryGet(LayerKind, [(byte)(layer >> 8), (byte)layer], out var stored);
        Invariant.Check(isFound, "a filter has all its layers");
        return MemoryMarshal.Read<BloomLayer>(stored);
    }

    private void PutLayer(int index, in BloomLayer layer) =>
        _items.Put(LayerKind, [(byte)(index >> 8), (byte)index], MemoryMarshal.AsBytes(new ReadOnlySpan<BloomLayer>(in layer)), isNew: true);

    private readonly bool IsInEarlierLayer(in BloomHead head, BloomHash hash)
    {
        for (var layer = head.Chain.Layers - 2; layer >= 0; layer--)
        {
            if (Has(layer, EarlierLayer(layer), hash))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Finds the next bits of an item, and fetches their blocks from memory together.</summary>
    /// <param name="first">The number of the first hash.</param>
    /// <param name="names">Gets the name of each bit's block.</param>
    private readonly Span<long> Locate(int index, scoped in BloomLayer layer, BloomHash hash, int first, Span<long> room, scoped Span<byte> names)
    {
        var bits = room[..Math.Min(room.Length, layer.Hashes - first)];
        for (var i = 0; i < bits.Length; i++)
        {
            bits[i] = hash.BitAt(first + i, layer.UsedBits);
            Name(names[(i * NameBytes)..], index, bits[i] / BlockBits);
        }

        _items.Fetch(BlockKind, names[..(bits.Length * NameBytes)], NameBytes);
        return bits;
    }

    private readonly bool Has(int index, in BloomLayer layer, BloomHash hash)
    {
        Span<long> bitRoom = stackalloc long[FetchedTogether];
        Span<byte> names = stackalloc byte[FetchedTogether * NameBytes];
        for (var first = 0; first < layer.Hashes; first += FetchedTogether)
        {
            var bits = Locate(index, layer, hash, first, bitRoom, names);
            for (var i = 0; i < bits.Length; i++)
            {
                if (!_items.TryGet(BlockKind, names.Slice(i * NameBytes, NameBytes), out var block) || !IsSet(block, bits[i]))
                {
                    return false;
                }
            }
        }

        return true;
    }

    /// <returns>False when all were set before.</returns>
    private bool SetBits(int index, scoped in BloomLayer layer, BloomHash hash)
    {
        Span<long> bitRoom = stackalloc long[FetchedTogether];
        Span<byte> names = stackalloc byte[FetchedTogether * NameBytes];
        Span<byte> room = stackalloc byte[BlockBytes];
        var isChanged = false;
        for (var first = 0; first < layer.Hashes; first += FetchedTogether)
        {
            var bits = Locate(index, layer, hash, first, bitRoom, names);
            for (var i = 0; i < bits.Length; i++)
            {
                var bit = bits[i];
                var name = names.Slice(i * NameBytes, NameBytes);
                var exists = _items.TryGet(BlockKind, name, out var stored);
                if (!exists || !IsSet(stored, bit))
                {
                    var block = Fill(room, stored, layer.Bytes - (bit / BlockBits * BlockBytes));
                    block[(int)(bit % BlockBits / 8)] |= (byte)(1 << (int)(bit % 8));
                    _items.Put(BlockKind, name, block, isNew: !exists);
                    isChanged = true;
                }
            }
        }

        return isChanged;
    }

    private bool TryGrow(scoped ref BloomHead head)
    {
        var capacity = (long)Int128.Min((Int128)head.Last.Capacity * head.Chain.Expansion, long.MaxValue);
        if (BloomLayer.For(capacity, head.Last.ErrorRate / 2, head.Chain.Options) is not { } next
            || new BloomShape(head.Chain, [.. Shape().Layers, next]).Fault() is not null)
        {
            return false;
        }

        PutLayer(head.Chain.Layers - 1, head.Last);
        head = new BloomHead(head.Chain with { Layers = head.Chain.Layers + 1 }, next);
        return true;
    }
}

/// <summary>Opens a filter. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class BloomAccess
{
    public static BloomValue Bloom(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static BloomValue Bloom(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Bloom(key));

    public static BloomValue Bloom(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Bloom(key));
}
