using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.Blooms;

/// <summary>Bloom filters, with the commands, the hash and the payloads of RedisBloom.</summary>
internal sealed class BloomType : DataType
{
    /// <summary>PERSISTED.</summary>
    public const ValueKind Tag = (ValueKind)8;

    // Neighboring blocks share one BF.LOADCHUNK up to this length.
    private const int RunBytesMax = 16 * 1024;

    public override ValueLayout Layout { get; } = new(Tag) { ItemKinds = "ab", MetadataBytes = Unsafe.SizeOf<BloomHead>(), MayBeEmpty = true, MayBeUnknown = true };

    public override ReadOnlySpan<byte> Name => "MBbloom--"u8;

    public override CommandSpec[] Commands => [.. BloomCommands.Table, .. BloomInspectCommands.Table];

    public override IRdbCodec? Rdb { get; } = new BloomCodec();

    /// <param name="position">Of the first byte, among the bytes of all layers. The iterator of a chunk is one more than its end.</param>
    public static void WriteChunk(ICommandSink sink, ReadOnlySpan<byte> key, long position, ReadOnlySpan<byte> bytes)
    {
        if (!bytes.IsEmpty)
        {
            sink.Write("BF.LOADCHUNK"u8, key, position + bytes.Length + 1, bytes);
        }
    }

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key) => "raw"u8;

    /// <summary>The header makes a filter of zeros, so absent blocks need no command.</summary>
    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
    {
        var head = MemoryMarshal.Read<BloomHead>(items.Metadata);
        var layers = new List<BloomLayer>();
        var hasItem = items.MoveNext();
        for (; hasItem && items.Kind == BloomValue.LayerKind; hasItem = items.MoveNext())
        {
            layers.Add(MemoryMarshal.Read<BloomLayer>(items.Read(items.ValueLength)));
        }

        var shape = new BloomShape(head.Chain, [.. layers, head.Last]);
        sink.Write("BF.LOADCHUNK"u8, key, 1, shape.Header());
        var run = new byte[RunBytesMax];
        while (hasItem)
        {
            var layer = BloomValue.LayerOf(items.Name);
            var offset = BloomValue.OffsetOf(items.Name);
            var length = 0;
            do
            {
                var block = items.Read(items.ValueLength);
                block.CopyTo(run.AsSpan(length));
                length += block.Length;
                hasItem = items.MoveNext();
            }
            while (hasItem && length < run.Length && BloomValue.LayerOf(items.Name) == layer && BloomValue.OffsetOf(items.Name) == offset + length);
            WriteChunk(sink, key, shape.OffsetOf(layer) + offset, run.AsSpan(0, length));
        }
    }
}
