using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Blooms;

/// <summary>A filter as RedisBloom saves it since 2.2.</summary>
/// <remarks>PERSISTED by Redis, in <see cref="ModuleParts"/>:
/// <code>
/// filter  items | layers | options | expansion | layer...
/// layer   capacity | error rate | hashes | bits per item | bits | power | the bytes | items
/// </code>
/// PERSISTED, behind the type and the id of a <see cref="ValuePiece"/>:
/// <code>
/// front   the header of BF.SCANDUMP
/// body    the position among the bytes of all layers | bytes of one layer
/// </code></remarks>
internal sealed class BloomCodec : IRdbCodec
{
    private const int PieceBytes = 64 * 1024;

    private static readonly ulong ModuleId = ModuleParts.IdOf("MBbloom--", 4);

    public IReadOnlyList<RdbEncoding> Encodings { get; } = [new(RdbTypes.Module, RdbForm.Module) { ModuleIds = [ModuleId] }];

    public int Level => Since.BloomsAndTimeSeries;

    public bool Splits => true;

    public void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step)
    {
        using var filter = db.Bloom(key);
        var (chain, layers) = filter.Shape();
        RdbWriter.WriteNumber(to, ModuleId);
        foreach (var number in (ReadOnlySpan<long>)[chain.Items, chain.Layers, (long)chain.Options, chain.Expansion])
        {
            ModuleParts.WriteNumber(to, number);
        }

        var room = new byte[Math.Min(PieceBytes, layers.Max(static layer => layer.Bytes))];
        for (var i = 0; i < layers.Length; i++)
        {
            var layer = layers[i];
            db.Meter.Read(layer.Bytes);
            ModuleParts.WriteNumber(to, layer.Capacity);
            ModuleParts.WriteReal(to, layer.ErrorRate);
            ModuleParts.WriteNumber(to, layer.Hashes);
            ModuleParts.WriteReal(to, layer.BitsPerItem);
            ModuleParts.WriteNumber(to, layer.Bits);
            ModuleParts.WriteNumber(to, layer.Power);
            ModuleParts.BeginText(to, layer.Bytes);
            for (var offset = 0L; offset < layer.Bytes; offset += room.Length)
            {
                var piece = room.AsSpan(0, (int)Math.Min(room.Length, layer.Bytes - offset));
                filter.Read(i, offset, piece);
                to.Raw(piece);
                step?.Invoke();
            }

            ModuleParts.WriteNumber(to, layer.Items);
        }

        to.Raw([ModuleParts.End]);
    }

    public string? RefusalOfLength(KeyspaceView db, ReadOnlySpan<byte> key, long bytesMax)
    {
        var bytes = db.Bloom(key).Shape().Layers.Sum(static layer => layer.Bytes);
        return bytes < bytesMax ? null : $"ERR the filter has {bytes} bytes, and a reply at most {bytesMax}; read it by BF.SCANDUMP";
    }

    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        if (rules.Level < Level || ReadShape(bytes) is not { } shape || shape.Fault() is not null || db.Exists(key))
        {
            return false;
        }

        using var filter = db.Bloom(key);
        filter.Create(shape);
        var reader = new ModuleReader(bytes);
        _ = ReadChain(ref reader);
        for (var i = 0; i < shape.Layers.Length; i++)
        {
            _ = ReadLayer(ref reader, out var bits);
            for (var offset = 0L; bits.TryNext(out var piece); offset += piece.Length)
            {
                db.Meter.Read(piece.Length);
                filter.Write(shape, i, offset, piece);
            }

            if (!bits.IsComplete)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The header makes a filter of zeros, so pieces without a set bit need no command.</summary>
    public bool TryRewrite(ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes, ICommandSink sink)
    {
        if (ReadShape(bytes) is not { } shape || shape.Fault() is not null)
        {
            return false;
        }

        sink.Write("BF.LOADCHUNK"u8, key, 1, shape.Header());
        var name = key.ToArray();
        return TryReadBits(bytes, (position, bits) => BloomType.WriteChunk(sink, name, position, bits)) ? true : throw new RdbFormatException("a Bloom filter is damaged");
    }

    public bool TrySplit(ReadOnlySpan<byte> bytes, PieceAction take)
    {
        if (ReadShape(bytes) is not { } shape || shape.Fault() is not null || !TryReadBits(bytes, static (_, _) => { }))
        {
            return false;
        }

        using var piece = new RespWriter();
        RdbWriter.WriteType(piece, RdbTypes.Module);
        RdbWriter.WriteNumber(piece, ModuleId);
        var idEnd = piece.Length;
        piece.Raw(shape.Header());
        take(ValuePiece.ModuleFront, piece.Written);
        return TryReadBits(bytes, (position, bits) =>
        {
            piece.Truncate(idEnd);
            RdbWriter.WriteNumber(piece, (ulong)position);
            piece.Raw(bits);
            take(ValuePiece.ModuleBody, piece.Written);
        });
    }

    public bool TryStorePiece(WriteView db, ReadOnlySpan<byte> key, ValuePiece piece, ReadOnlySpan<byte> bytes, RdbRules rules)
    {
        var reader = new RdbReader(bytes[1..]);
        _ = reader.TryReadNumber(out _);
        using var filter = db.Bloom(key);
        if (piece == ValuePiece.ModuleFront && !db.Exists(key) && BloomShape.Parse(bytes[^reader.BytesLeft..]) is { } header && header.Fault() is null)
        {
            filter.Create(header);
            return true;
        }

        if (piece != ValuePiece.ModuleBody || filter.IsWrongType || !filter.Exists || !reader.TryReadNumber(out var position))
        {
            return false;
        }

        var shape = filter.Shape();
        if (!shape.TryLocate((long)position, out var layer, out var offset) || reader.BytesLeft > shape.Layers[layer].Bytes - offset)
        {
            return false;
        }

        filter.Write(shape, layer, offset, bytes[^reader.BytesLeft..]);
        return true;
    }

    public string? FaultOf(ReadOnlySpan<byte> bytes) => ReadShape(bytes)?.Fault();

    /// <summary>A script of cluster level 1 pays this estimate, and there a module's payload costs nothing. The meter bounds the work.</summary>
    public (long TextBytes, long ElementsMax) Measure(ReadOnlySpan<byte> bytes) => default;

    /// <param name="take">Gets each piece that has a set bit, with its position among the bytes of all layers.</param>
    private static bool TryReadBits(ReadOnlySpan<byte> bytes, Action<long, ReadOnlySpan<byte>> take)
    {
        var reader = new ModuleReader(bytes);
        var position = 0L;
        for (var layers = ReadChain(ref reader).Layers; layers > 0; layers--)
        {
            _ = ReadLayer(ref reader, out var bits);
            for (; bits.TryNext(out var piece); position += piece.Length)
            {
                if (piece.ContainsAnyExcept((byte)0))
                {
                    take(position, piece);
                }
            }

            if (!bits.IsComplete)
            {
                return false;
            }
        }

        return true;
    }

    private static BloomShape? ReadShape(ReadOnlySpan<byte> bytes)
    {
        var reader = new ModuleReader(bytes);
        var chain = ReadChain(ref reader);
        var layers = new List<BloomLayer>();
        while (layers.Count < Math.Min(chain.Layers, CommandLimits.BloomHashesMax) && !reader.IsWrong)
        {
            layers.Add(ReadLayer(ref reader, out _));
        }

        return layers.Count > 0 && layers.Count == chain.Layers && reader.TryEnd() ? new BloomShape(chain, [.. layers]) : null;
    }

    private static BloomChain ReadChain(scoped ref ModuleReader reader) =>
        new(reader.Number(), int.CreateSaturating(reader.Number()), (BloomOptions)int.CreateSaturating(reader.Number()), uint.CreateSaturating(reader.Number()));

    private static BloomLayer ReadLayer(scoped ref ModuleReader reader, out TextPieces bits)
    {
        var layer = new BloomLayer
        {
            Capacity = reader.Number(),
            ErrorRate = reader.Real(),
            Hashes = int.CreateSaturating(reader.Number()),
            BitsPerItem = reader.Real(),
            Bits = reader.Number(),
            Power = byte.CreateSaturating(reader.Number()),
        };
        bits = reader.LongText();
        return layer with { Bytes = bits.Length, Items = reader.Number() };
    }
}
