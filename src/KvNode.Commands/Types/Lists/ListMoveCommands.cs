using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>Elements that go from one list to another, or out of the first list that has any.</summary>
internal static class ListMoveCommands
{
    public const string PopComplexity = "O(N+M) where N is the number of keys and M is the number of elements returned.";

    public static MultiKeyPops Pops { get; } = new(ListType.Tag, "list", new("LEFT", "lpop"), new("RIGHT", "rpop"), TryPop, Length, EstimatePop, ListRecords.WarmPop);

    public static CommandSpec[] Table { get; } =
    [
        MoveRow("LMOVE", 5, "source destination <LEFT | RIGHT> <LEFT | RIGHT>", "6.2.0", Move),
        MoveRow("RPOPLPUSH", 3, "source destination", "1.2.0", MoveLast),
        Pops.CountedRow("LMPOP", "Takes elements out of the first list that has any, and returns them with its key.", PopComplexity,
            isBlocking: false, plainArgumentsMax: 4),
    ];

    private static WriteCommand MoveRow(string name, int arity, string syntax, string since, WriteHandler run) =>
        new(name, arity, new KeySpec(1, 2, 1), CommandFlags.DenyOutOfSpace, "list",
            "Takes an element from an end of one list to an end of another, and returns it.", run)
        {
            Syntax = syntax,
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadWrite | KeyAccess.Insert },
            Cost = new() { LeavesItems = true, TouchesOneItem = true, Records = ListRecords.OfMove },
            Event = NotifyMove,
            Space = SpaceUse.Takes,
        };

    /// <summary>The two sides of LMOVE. False after the error.</summary>
    public static bool TryReadSides(CommandArgs args, RespWriter reply, out bool fromFront, out bool toFront)
    {
        toFront = false;
        return TryReadSide(args[3], reply, out fromFront) && TryReadSide(args[4], reply, out toFront);
    }

    private static bool TryReadSide(ReadOnlySpan<byte> word, RespWriter reply, out bool isFront)
    {
        isFront = Ascii.EqualsIgnoreCase(word, "LEFT"u8);
        return isFront || Ascii.EqualsIgnoreCase(word, "RIGHT"u8) || reply.Refuse(RespError.Syntax);
    }

    public static void Move(ref WriteContext cx)
    {
        if (TryReadSides(cx.Args, cx.Reply, out var fromFront, out var toFront))
        {
            Move(ref cx, fromFront, toFront);
        }
    }

    public static void MoveLast(ref WriteContext cx) => Move(ref cx, fromFront: false, toFront: true);

    private static void Move(ref WriteContext cx, bool fromFront, bool toFront)
    {
        using var source = cx.List(cx.Args[1]);
        if (source.IsWrongType)
        {
            return;
        }

        if (!source.Exists)
        {
            cx.Reply.Null();
            return;
        }

        if (cx.Args[1].SequenceEqual(cx.Args[2]))
        {
            var rotated = source.Pop(fromFront);
            source.Push(rotated, toFront);
            cx.Reply.Bulk(rotated);
            return;
        }

        using var target = cx.List(cx.Args[2]);
        if (!target.IsWrongType)
        {
            var element = source.Pop(fromFront);
            target.Push(element, toFront);
            cx.Reply.Bulk(element);
        }
    }

    private static long Length(KeyspaceView view, ReadOnlySpan<byte> key, byte[][] args) => ListCost.LengthOf(view, key);

    private static bool TryPop(ref WriteContext cx, ReadOnlySpan<byte> key, bool isFront, long? count)
    {
        using var list = cx.List(key);
        if (!list.Exists)
        {
            return list.IsWrongType;
        }

        cx.Reply.ArrayHeader(2);
        cx.Reply.Bulk(key);
        if (count is { } many)
        {
            ListCommands.PopMany(ref cx, key, isFront, many);
        }
        else
        {
            cx.Reply.Bulk(list.Pop(isFront));
        }

        return true;
    }

    private static long EstimatePop(CommandArgs args, KeyspaceView view, int countAt)
    {
        var cost = 0L;
        _ = CommandNumbers.TryParseInt(args[countAt], out var keys);
        for (var i = countAt + 1; i < args.Count && i - countAt <= keys; i++)
        {
            cost = Math.Max(cost, ListCost.OfPop(view, args[i], args[args.Count - 1]));
        }

        return cost;
    }

    /// <summary>The target's event comes first.</summary>
    public static void NotifyMove(in CommandEvents events)
    {
        if (!events.TryFind(2, out var target) || !events.TryFind(1, out var source))
        {
            return;
        }

        var args = events.Args;
        var hasSides = args.Count > 4;
        var toRight = hasSides && Ascii.EqualsIgnoreCase(args[4], "RIGHT"u8);
        var fromLeft = hasSides && Ascii.EqualsIgnoreCase(args[3], "LEFT"u8);
        events.Plain(toRight ? "rpush"u8 : "lpush"u8, target);
        events.Emptying(fromLeft ? "lpop"u8 : "rpop"u8, source);
    }
}
