using System.Buffers.Text;
using System.Runtime.InteropServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>A command for the keys of one slot, or a read for those of one shard.</summary>
/// <param name="Slot">Of its first key.</param>
/// <param name="Keys">The numbers of its keys among those of the whole command.</param>
internal sealed record SlotPart(int Slot, byte[] Raw, List<int> Keys)
{
    public long HeldBytes => FrontLimits.QueuedCommandBytes + Raw.Length + ((long)Keys.Count * sizeof(int));
}

/// <summary>Cuts a command such as MGET or DEL into parts, and joins their replies.</summary>
/// <remarks>A part of a write has one slot and not one shard, so that no move can come between its keys.</remarks>
internal static class KeySplit
{
    /// <param name="args">Its keys have one slot, or its row <see cref="Crossings.extension(Crossing).MaySplit"/>.</param>
    /// <param name="shardOf">Slots for which it names the same shard share a part. Null: each slot has a part of its own.</param>
    public static SlotPart[] Cut(CommandSpec spec, CommandArgs args, in KeyScope scope, Func<int, ulong>? shardOf = null)
    {
        if (!spec.Crossing.MaySplit)
        {
            return [new SlotPart(CallKeys.Of(spec, args, scope).Slot!.Value, args.Raw.ToArray(), [])];
        }

        var (first, step) = (spec.Keys.First, spec.Keys.Step);
        var groups = Group(spec, args, scope, shardOf, out var count);
        var parts = new List<SlotPart>();
        var end = first + (count * step);
        using var part = new RespWriter();
        foreach (var (slot, keys) in groups)
        {
            part.Reset();
            part.ArrayHeader(args.Count - ((count - keys.Count) * step));
            WriteWords(part, args, 0, first);
            foreach (var key in keys)
            {
                WriteWords(part, args, first + (key * step), first + ((key + 1) * step));
            }

            WriteWords(part, args, end, args.Count);
            parts.Add(new SlotPart(slot, part.Written.ToArray(), keys));
        }

        return [.. parts];
    }

    /// <summary>Writes the reply of the whole command. The error of a part stands for all.</summary>
    public static void Join(CommandSpec spec, SlotPart[] parts, ReadOnlyMemory<byte>[] replies, RespWriter reply)
    {
        var failed = Array.FindIndex(replies, static part => part.Span[0] == '-');
        if (failed >= 0 || parts.Length == 1 || spec.Crossing == Crossing.SplitOk)
        {
            reply.Raw(replies[Math.Max(failed, 0)].Span);
        }
        else if (spec.Crossing == Crossing.SplitSum)
        {
            reply.Integer(replies.Sum(static part => IntegerIn(part.Span)));
        }
        else
        {
            JoinValues(parts, replies, reply);
        }
    }

    /// <param name="reply">An integer, or the header of an array.</param>
    public static long IntegerIn(ReadOnlySpan<byte> reply) => Utf8Parser.TryParse(reply[1..], out long number, out _) ? number : 0;

    /// <param name="array">A whole reply.</param>
    public static List<ReadOnlyMemory<byte>> ElementsOf(ReadOnlyMemory<byte> array)
    {
        var elements = new List<ReadOnlyMemory<byte>>();
        for (var rest = WithoutHeader(array); !rest.IsEmpty; rest = rest[elements[^1].Length..])
        {
            elements.Add(rest[..ReplyReader.LengthOfFirst(rest.Span)]);
        }

        return elements;
    }

    /// <returns>For each part the slot of its first key, and the numbers of its keys.</returns>
    private static List<(int Slot, List<int> Keys)> Group(CommandSpec spec, CommandArgs args, in KeyScope scope, Func<int, ulong>? shardOf, out int count)
    {
        var groups = new List<(int, List<int>)>();
        var byShardOrSlot = new Dictionary<ulong, List<int>>();
        count = 0;
        foreach (var at in new KeyPositions(spec, args))
        {
            var slot = scope.SlotOf(args[at]);
            ref var keys = ref CollectionsMarshal.GetValueRefOrAddDefault(byShardOrSlot, shardOf?.Invoke(slot) ?? (ulong)slot, out _);
            if (keys is null)
            {
                keys = [];
                groups.Add((slot, keys));
            }

            keys.Add(count++);
        }

        return groups;
    }

    /// <summary>Each part has its keys in the client's order, so the next value is always the first that is left of its reply.</summary>
    private static void JoinValues(SlotPart[] parts, ReadOnlyMemory<byte>[] replies, RespWriter reply)
    {
        var partOfKey = new int[parts.Sum(static part => part.Keys.Count)];
        for (var part = 0; part < parts.Length; part++)
        {
            foreach (var key in parts[part].Keys)
            {
                partOfKey[key] = part;
            }
        }

        var rests = Array.ConvertAll(replies, WithoutHeader);
        reply.ArrayHeader(partOfKey.Length);
        foreach (var part in partOfKey)
        {
            var rest = rests[part].Span;
            var bytes = ReplyReader.LengthOfFirst(rest);
            reply.Raw(rest[..bytes]);
            rests[part] = rests[part][bytes..];
        }
    }

    private static ReadOnlyMemory<byte> WithoutHeader(ReadOnlyMemory<byte> array) => array[(array.Span.IndexOf((byte)'\n') + 1)..];

    private static void WriteWords(RespWriter part, CommandArgs args, int first, int end)
    {
        for (var i = first; i < end; i++)
        {
            part.Bulk(args[i]);
        }
    }
}
