using KvNode.Commands.Table;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Lists;

/// <summary>Commands that wait until a list has an element. The functions here run when there may be one, and never wait.</summary>
internal static class BlockingListCommands
{
    private static readonly MultiKeyPops Pops = ListMoveCommands.Pops;

    public static CommandSpec[] Table { get; } =
    [
        PopRow("BLPOP", "Takes the first element of the first list that has any, or waits for one.", isFront: true),
        PopRow("BRPOP", "Takes the last element of the first list that has any, or waits for one.", isFront: false),
        MoveRow("BLMOVE", 6, "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout", "6.2.0", TryReadMove, static (ref cx) => Move(ref cx, ListMoveCommands.Move)),
        MoveRow("BRPOPLPUSH", 4, "source destination timeout", "2.2.0", WaitRule.SecondsAtEnd, static (ref cx) => Move(ref cx, ListMoveCommands.MoveLast)),
        Pops.CountedRow("BLMPOP", "Takes elements out of the first list that has any, or waits for one.", ListMoveCommands.PopComplexity,
            isBlocking: true, plainArgumentsMax: 0),
    ];

    private static bool TryReadMove(CommandArgs args, out long milliseconds)
    {
        using var nobody = new RespWriter();
        return WaitRule.SecondsAtEnd(args, out milliseconds) && ListMoveCommands.TryReadSides(args, nobody, out _, out _);
    }

    private static WriteCommand PopRow(string name, string summary, bool isFront) =>
        Pops.BlockingRow(name, summary, "O(N) where N is the number of keys.", "2.0.0", CommandFlags.None, BudgetRule.Always, isFront);

    private static WriteCommand MoveRow(string name, int arity, string syntax, string since, WaitTime tryReadTime, WriteHandler run) =>
        new(name, arity, new KeySpec(1, 2, 1), CommandFlags.Blocking | CommandFlags.DenyOutOfSpace, "list",
            "Takes an element from an end of one list to an end of another, or waits for one.", run)
        {
            Syntax = syntax,
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadWrite | KeyAccess.Insert },
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Records = ListRecords.OfMove },
            Wait = new(ListType.Tag, tryReadTime, Pops.Wait.Count) { LosesNothing = static _ => true },
            Event = ListMoveCommands.NotifyMove,
            Space = SpaceUse.Takes,
        };

    private static void Move(ref WriteContext cx, WriteHandler move)
    {
        if (WaitRule.TryReadSeconds(cx.Args[^1], cx.Reply, out _))
        {
            move(ref cx);
        }
    }
}
