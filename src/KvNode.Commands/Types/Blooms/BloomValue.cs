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

    // Half of the bits of a full layer are set, so these reject 15 of 16 absent items.
    private const int TestedSingly = 4;

    // The processor's caches keep the blocks of a busy layer up to this size.
    private const int CachedBytesMax = 256 * 1024;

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
        return Has(head.Chain.Layers - 1, head.Last, hash, isOnly: head.Chain.Layers == 1) || IsInEarlierLayer(head, hash);
    }

    public BloomAdd Add(scoped ReadOnlySpan<byte> item)
    {
        var head = Head;
        var hash = HashOf(item);
        var isFull = head.Last.Items >= head.Last.Capacity;
        if (IsInEarlierLayer(head, hash) || (isFull && Has(head.Chain.Layers - 1, head.Last, hash, isOnly: head.Chain.Layers == 1)))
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

    /// <summary>Names the records that <see cref="Contains"/> or <see cref="Add"/> reads for an item.</summary>
    public void Warm(scoped ReadOnlySpan<byte> item, bool isAdd)
    {
        var head = Head;
        var hash = HashOf(item);
        WarmBits(head.Chain.Layers - 1, head.Last, hash, needsAll: isAdd);
        for (var layer = 0; layer < head.Chain.Layers - 1; layer++)
        {
            if (WarmLayer(layer))
            {
                WarmBits(layer, EarlierLayer(layer), hash, needsAll: false);
            }
        }
    }

    /// <summary>Names the place of the blocks of a further layer, which an add looks up when the last one is full.</summary>
    public void WarmGrowth(int items)
    {
        var head = Head;
        if (head.Last.Items + items > head.Last.Capacity)
        {
            _ = WarmBlock(head.Chain.Layers, 0);
        }
    }

    /// <returns>True when the block is in memory.</returns>
    public readonly bool WarmBlock(int layer, long block)
    {
        Span<byte> name = stackalloc byte[NameBytes];
        Name(name, layer, block);
        return _items.Warm(BlockKind, name);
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

    /// <summary>The number of the first hash whose block is fetched with others; -1: none is. Among several layers a fetch pays only in a large one.
    /// At most one of them has the item, so a test fetches nothing for the first bits.</summary>
    private static int FirstFetched(in BloomLayer layer, bool isOnly, int singly)
    {
        if (isOnly)
        {
            return 0;
        }

        return layer.Bytes > CachedBytesMax ? singly : -1;
    }

    private readonly BloomHash HashOf(scoped ReadOnlySpan<byte> item)
    {
        _items.Meter.Read(2L * item.Length);
        return BloomHash.Of(item);
    }

    private readonly BloomLayer EarlierLayer(int layer)
    {
        var isFound = _items.TryGetNumbered(LayerKind, (ulong)layer, sizeof(ushort), out var stored);
        Invariant.Check(isFound, "a filter has all its layers");
        return MemoryMarshal.Read<BloomLayer>(stored);
    }

    private void PutLayer(int index, in BloomLayer layer) =>
        _items.Put(LayerKind, [(byte)(index >> 8), (byte)index], MemoryMarshal.AsBytes(new ReadOnlySpan<BloomLayer>(in layer)), isNew: true);

    private readonly bool IsInEarlierLayer(in BloomHead head, BloomHash hash)
    {
        for (var layer = head.Chain.Layers - 2; layer >= 0; layer--)
        {
            if (Has(layer, EarlierLayer(layer), hash, isOnly: false))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Fetches the blocks of an item's next bits from memory together.</summary>
    /// <param name="first">The number of the first hash.</param>
    private readonly void Fetch(int index, scoped in BloomLayer layer, BloomHash hash, int first)
    {
        var count = Math.Min(FetchedTogether, layer.Hashes - first);
        Span<byte> names = stackalloc byte[FetchedTogether * NameBytes];
        for (var i = 0; i < count; i++)
        {
            Name(names[(i * NameBytes)..], index, hash.BitAt(first + i, layer.UsedBits) / BlockBits);
        }

        _items.Fetch(BlockKind, names[..(count * NameBytes)], NameBytes);
    }

    private readonly bool WarmLayer(int layer) => _items.Warm(LayerKind, [(byte)(layer >> 8), (byte)layer]);

    /// <summary>A test ends at the first bit that is not set. So while the first bits are unknown, it names no further ones.</summary>
    private readonly void WarmBits(int index, scoped in BloomLayer layer, BloomHash hash, bool needsAll)
    {
        const int FirstBits = 2;
        var areKnown = true;
        for (var i = 0; i < layer.Hashes && (needsAll || areKnown || i != FirstBits); i++)
        {
            var bit = hash.BitAt(i, layer.UsedBits);
            var isCached = WarmBlock(index, bit / BlockBits);
            areKnown &= isCached;
            if (isCached && !needsAll && !IsSet(index, bit))
            {
                return;
            }
        }
    }

    private readonly bool TryGetBlock(int layer, long bit, out ReadOnlySpan<byte> block) =>
        _items.TryGetNumbered(BlockKind, ((ulong)layer << 32) | ((ulong)bit / BlockBits), NameBytes, out block);

    private readonly bool IsSet(int layer, long bit) => TryGetBlock(layer, bit, out var block) && IsSet(block, bit);

    /// <param name="isOnly">The filter has no other layer.</param>
    private readonly bool Has(int index, in BloomLayer layer, BloomHash hash, bool isOnly)
    {
        var fetchAt = FirstFetched(layer, isOnly, TestedSingly);
        for (var i = 0; i < layer.Hashes; i++)
        {
            if (i == fetchAt)
            {
                Fetch(index, layer, hash, i);
                fetchAt += FetchedTogether;
            }

            if (!IsSet(index, hash.BitAt(i, layer.UsedBits)))
            {
                return false;
            }
        }

        return true;
    }

    /// <returns>False when all were set before.</returns>
    private bool SetBits(int index, scoped in BloomLayer layer, BloomHash hash)
    {
        Span<byte> name = stackalloc byte[NameBytes];
        Span<byte> room = stackalloc byte[BlockBytes];
        var isChanged = false;
        var fetchAt = FirstFetched(layer, isOnly: index == 0, singly: 0);
        for (var i = 0; i < layer.Hashes; i++)
        {
            if (i == fetchAt)
            {
                Fetch(index, layer, hash, i);
                fetchAt += FetchedTogether;
            }

            var bit = hash.BitAt(i, layer.UsedBits);
            var exists = TryGetBlock(index, bit, out var stored);
            if (!exists || !IsSet(stored, bit))
            {
                var block = Fill(room, stored, layer.Bytes - (bit / BlockBits * BlockBytes));
                block[(int)(bit % BlockBits / 8)] |= (byte)(1 << (int)(bit % 8));
                Name(name, index, bit / BlockBits);
                _items.Put(BlockKind, name, block, isNew: !exists);
                isChanged = true;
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
