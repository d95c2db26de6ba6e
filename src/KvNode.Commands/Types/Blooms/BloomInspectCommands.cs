using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Blooms;

/// <summary>The commands that describe a filter, and those that move it in chunks.</summary>
internal static class BloomInspectCommands
{
    // The size in BF.INFO has Redis's structs in it.
    private const int ChainBytesInRedis = 32;
    private const int LayerBytesInRedis = 64;

    private static readonly (string Option, byte[] Name, Func<BloomShape, long?> Value)[] Facts =
    [
        ("CAPACITY", "Capacity"u8.ToArray(), static shape => shape.Layers.Sum(static layer => layer.Capacity)),
        ("SIZE", "Size"u8.ToArray(), static shape => ChainBytesInRedis + shape.Layers.Sum(static layer => LayerBytesInRedis + layer.Bytes)),
        ("FILTERS", "Number of filters"u8.ToArray(), static shape => shape.Layers.Length),
        ("ITEMS", "Number of items inserted"u8.ToArray(), static shape => shape.Chain.Items),
        ("EXPANSION", "Expansion rate"u8.ToArray(), static shape => shape.Chain.Scales ? shape.Chain.Expansion : null),
    ];

    public static CommandSpec[] Table { get; } =
    [
        BloomRows.Read("BF.CARD", 2, CommandFlags.Fast, "key", "Returns how many items were new to a Bloom filter.", Count),
        BloomRows.Read("BF.INFO", -2, CommandFlags.Fast, "key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]", "Describes a Bloom filter.", Describe),
        BloomRows.Read("BF.DEBUG", 2, CommandFlags.None, "key", "Describes each sub-filter of a Bloom filter.", DescribeLayers),
        BloomRows.Read("BF.SCANDUMP", 3, CommandFlags.None, "key iterator", "Returns the next chunk of a Bloom filter, for BF.LOADCHUNK here or at a Redis.", Dump,
            static (args, _) => args[2] is [(byte)'0'] ? 0 : CommandLimits.BloomChunkBytes),
        BloomRows.Write("BF.LOADCHUNK", 4, CommandFlags.None, BudgetRule.Always, "key iterator data", "Stores a chunk that BF.SCANDUMP has returned.", Load,
            records: BloomRecords.OfChunk),
    ];

    private static ReadOnlySpan<byte> BadData => "ERR received bad data"u8;

    private static void Count(ref ReadContext cx)
    {
        using var filter = cx.Bloom(cx.Args[1]);
        if (!filter.IsWrongType)
        {
            cx.Reply.Integer(filter.Head.Chain.Items);
        }
    }

    /// <returns>Null after the error has been written.</returns>
    private static BloomShape? ShapeOf(ref ReadContext cx)
    {
        using var filter = cx.Bloom(cx.Args[1]);
        if (!filter.Exists && !filter.IsWrongType)
        {
            cx.Reply.Error(BloomRows.NotFound);
        }

        return filter.Exists ? filter.Shape() : null;
    }

    private static void Describe(ref ReadContext cx)
    {
        var reply = cx.Reply;
        if (cx.Args.Count > 3)
        {
            _ = RespError.WrongArity(reply, cx.Args[0]);
            return;
        }

        if (ShapeOf(ref cx) is not { } shape)
        {
            return;
        }

        var option = cx.Args.Count == 3 ? cx.Args[2].ToArray() : null;
        var facts = Array.FindAll(Facts, fact => option is null || Ascii.EqualsIgnoreCase(option, fact.Option));
        if (facts.Length == 0)
        {
            reply.Error("Invalid information value"u8);
            return;
        }

        var hasNames = option is null || reply.Protocol == 3;
        if (hasNames)
        {
            reply.MapHeader(facts.Length);
        }
        else
        {
            reply.ArrayHeader(1);
        }

        foreach (var (_, name, value) in facts)
        {
            if (hasNames)
            {
                reply.SimpleString(name);
            }

            if (value(shape) is { } number)
            {
                reply.Integer(number);
            }
            else
            {
                reply.Null();
            }
        }
    }

    private static void DescribeLayers(ref ReadContext cx)
    {
        const int RateDigits = 6;
        if (ShapeOf(ref cx) is not { } shape)
        {
            return;
        }

        var rate = new byte[NumberFormatter.BytesMax];
        var layers = shape.Layers.Select(layer => $"bytes:{layer.Bytes} bits:{layer.Bits} hashes:{layer.Hashes} hashwidth:64 capacity:{layer.Capacity} size:{layer.Items} "
            + $"ratio:{Encoding.ASCII.GetString(rate, 0, NumberFormatter.WriteGeneral(layer.ErrorRate, RateDigits, rate))}");
        cx.Reply.Bulks([$"size:{shape.Chain.Items}", .. layers], Encoding.ASCII);
    }

    /// <summary>The iterator 0 asks for the header. Any other one is one more than the position of the next byte.</summary>
    private static void Dump(ref ReadContext cx)
    {
        if (ShapeOf(ref cx) is not { } shape)
        {
            return;
        }

        if (!CommandNumbers.TryParse(cx.Args[2], out var iterator))
        {
            cx.Reply.Error("Second argument must be numeric"u8);
            return;
        }

        cx.Reply.ArrayHeader(2);
        if (iterator <= 0 || !shape.TryLocate(iterator - 1, out var layer, out var offset))
        {
            cx.Reply.Integer(iterator == 0 ? 1 : 0);
            cx.Reply.Bulk(iterator == 0 ? shape.Header() : []);
            return;
        }

        var length = (int)Math.Min(CommandLimits.BloomChunkBytes, shape.Layers[layer].Bytes - offset);
        cx.Db.Meter.Hold(length);
        var chunk = new byte[length];
        cx.Db.Bloom(cx.Args[1]).Read(layer, offset, chunk);
        cx.Reply.Integer(iterator + length);
        cx.Reply.Bulk(chunk);
    }

    private static void Load(ref WriteContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[2], out var iterator))
        {
            cx.Reply.Error("ERR Second argument must be numeric"u8);
            return;
        }

        using var filter = cx.Bloom(cx.Args[1]);
        var chunk = cx.Args[3];
        if (filter.IsWrongType)
        {
            return;
        }

        if (!filter.Exists)
        {
            if (iterator != 1 || BloomShape.Parse(chunk) is not { } header || header.Fault() is not null)
            {
                cx.Reply.Error(iterator == 1 ? BadData : BloomRows.NotFound);
                return;
            }

            filter.Create(header);
            cx.Reply.Ok();
            return;
        }

        var shape = filter.Shape();
        if (iterator <= 0 || iterator < chunk.Length)
        {
            cx.Reply.Error(BadData);
        }
        else if (!shape.TryLocate(iterator - chunk.Length - 1, out var layer, out var offset))
        {
            cx.Reply.Error("ERR invalid offset - no link found"u8);
        }
        else if (chunk.Length > shape.Layers[layer].Bytes - offset)
        {
            cx.Reply.Error("ERR invalid chunk - Too big for current filter"u8);
        }
        else
        {
            filter.Write(shape, layer, offset, chunk);
            cx.Reply.Ok();
        }
    }
}
