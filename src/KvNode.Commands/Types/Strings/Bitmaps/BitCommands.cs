using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Types.Strings.Bitmaps.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings.Bitmaps;

/// <summary>Strings as rows of bits.</summary>
internal static class BitCommands
{
    // Vectors count and search so many bytes, and verify them, in the time that an estimate allows for one.
    private const int BytesPerCost = 8;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("SETBIT", 4, KeySpec.At(1), CommandFlags.DenyOutOfSpace, "bitmap",
            "Sets or clears a bit of a string, and returns the old bit.", SetBit)
        {
            Syntax = "key offset value",
            Since = "2.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new()
            {
                CopiesValue = true,
                LengthAfter = static args => BitOffset.TryParse(args[2], out var offset) ? (offset >> 3) + 1 : 0,
                Parts = FindBit,
            },
            Event = KeyEvent.Plain("setbit"),
        },
        new ReadCommand("GETBIT", 3, KeySpec.At(1), CommandFlags.Fast, "bitmap", "Returns a bit of a string.", GetBit)
        {
            Syntax = "key offset",
            Since = "2.2.0",
            Cost = new() { Parts = FindBit },
        },
        new ReadCommand("BITCOUNT", -2, KeySpec.At(1), CommandFlags.None, "bitmap", "Counts the bits of a string that are 1.", Count)
        {
            Syntax = "key [start [end [BYTE | BIT]]]",
            Complexity = "O(N) where N is the length of the range.",
            Since = "2.6.0",
            Cost = new()
            {
                Parts = static (args, ref parts) => FindRange(args, 2, ref parts),
                Work = static (args, view) => CostOfRange(args, 2, view),
            },
            Level1 = new() { Work = StoredStrings.LengthOf },
        },
        new ReadCommand("BITPOS", -3, KeySpec.At(1), CommandFlags.None, "bitmap",
            "Returns the position of the first bit of a string that is 1, or 0.", Find)
        {
            Syntax = "key bit [start [end [BYTE | BIT]]]",
            Complexity = "O(N) where N is the length of the range.",
            Since = "2.8.7",
            Cost = new()
            {
                Parts = static (args, ref parts) => FindRange(args, 3, ref parts),
                Work = static (args, view) => CostOfRange(args, 3, view),
            },
            Level1 = new() { Work = StoredStrings.LengthOf },
        },
        new WriteCommand("BITOP", -4, KeySpec.From(2), CommandFlags.DenyOutOfSpace, "bitmap",
            "Combines the bits of strings, and stores the result as a string.", BitOperation.Run)
        {
            Syntax = "<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key [key ...]",
            Complexity = "O(N) where N is the length of all strings.",
            Since = "2.6.0",
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadOnly | KeyAccess.Access },
            Event = KeyEvent.Plain("set"),
        },
    ];

    private static void FindBit(CommandArgs args, ref StringParts parts) => parts.Add(BitOffset.TryParse(args[2], out var offset) ? offset >> 3 : -1, 1);

    private static void FindRange(CommandArgs args, int startAt, ref StringParts parts)
    {
        var range = RangeOf(args, startAt, parts.Length);
        parts.Add(range.Offset, range.Bytes);
    }

    private static long CostOfRange(CommandArgs args, int startAt, KeyspaceView view) =>
        RangeOf(args, startAt, (int)StoredStrings.LengthOf(args, view)).Bytes / BytesPerCost;

    /// <summary>The range of a command whose arguments may be wrong.</summary>
    private static BitRange RangeOf(CommandArgs args, int startAt, int length) => BitRange.Of(
        args.Count > startAt && CommandNumbers.TryParse(args[startAt], out var start) ? start : 0,
        args.Count > startAt + 1 && CommandNumbers.TryParse(args[startAt + 1], out var end) ? end : -1,
        args.HasWord(startAt + 2, "BIT"u8), length);

    private static void SetBit(ref WriteContext cx)
    {
        if (!BitOffset.TryParse(cx.Args[2], out var offset))
        {
            cx.Reply.Error(BitOffset.Error);
            return;
        }

        if (cx.Args[3] is not [(byte)'0' or (byte)'1'])
        {
            cx.Reply.Error("ERR bit is not an integer or out of range"u8);
            return;
        }

        if (!StoredStrings.TryGet(ref cx, out _, out var text, out var expireAtMs))
        {
            return;
        }

        var at = (int)(offset >> 3);
        var old = text.At(at);
        var isSet = (old & BitRange.MaskOf(offset)) != 0;
        var becomesSet = cx.Args[3][0] == (byte)'1';
        cx.Reply.Integer(isSet ? 1 : 0);
        if (isSet != becomesSet || at >= text.Length)
        {
            var changed = (byte)(isSet == becomesSet ? old : old ^ BitRange.MaskOf(offset));
            _ = StringChange.Write(cx.Db, cx.Args[1], text, expireAtMs, at, [changed]);
        }
    }

    private static void GetBit(ref ReadContext cx)
    {
        if (!BitOffset.TryParse(cx.Args[2], out var offset))
        {
            cx.Reply.Error(BitOffset.Error);
        }
        else if (StoredStrings.TryGet(ref cx, out _, out var text))
        {
            cx.Reply.Integer((text.At((int)(offset >> 3)) & BitRange.MaskOf(offset)) != 0 ? 1 : 0);
        }
    }

    private static void Count(ref ReadContext cx)
    {
        if (cx.Level < Since.Redis74Replies && KeyBeforeRange.TryAnswerCount(ref cx))
        {
            return;
        }

        var (start, end) = (0L, -1L);
        if (cx.Args.Count > 5)
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else if (TryGetNumber(cx.Args, 2, cx.Reply, ref start) && TryGetNumber(cx.Args, 3, cx.Reply, ref end)
            && TryGetUnit(cx.Args, 4, cx.Reply, out var isInBits) && StoredStrings.TryGet(ref cx, out _, out var text))
        {
            var range = BitRange.Of(start, end, isInBits, ByteRange.IsBackward(start, end) ? 0 : text.Length);
            cx.Db.Meter.Read(range.Bytes);
            cx.Reply.Integer(range.Count(text));
        }
    }

    private static void Find(ref ReadContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[2], out var bit))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        if (bit is not (0 or 1))
        {
            cx.Reply.Error("ERR The bit argument must be 1 or 0."u8);
            return;
        }

        if (cx.Level < Since.Redis74Replies && KeyBeforeRange.TryAnswerAbsent(ref cx, bit == 1 ? -1 : 0))
        {
            return;
        }

        var (start, end) = (0L, -1L);
        if (cx.Args.Count > 6)
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else if (TryGetNumber(cx.Args, 3, cx.Reply, ref start) && TryGetUnit(cx.Args, 5, cx.Reply, out var isInBits)
            && TryGetNumber(cx.Args, 4, cx.Reply, ref end) && StoredStrings.TryGet(ref cx, out var exists, out var text))
        {
            var range = BitRange.Of(start, end, isInBits, text.Length);
            var found = range.Find(text, isSet: bit == 1);
            cx.Db.Meter.Read((found < 0 ? range : range with { Last = found }).Bytes);

            // A string is followed by zeros, unless the client says where it ends.
            var isOpen = found < 0 && bit == 0 && cx.Args.Count < 5 && !range.IsEmpty;
            cx.Reply.Integer(!exists && bit == 0 ? 0 : isOpen ? range.Last + 1 : found);
        }
    }

    /// <summary>Reads a number if there is one. False after the error has been written.</summary>
    private static bool TryGetNumber(CommandArgs args, int at, RespWriter reply, ref long number) =>
        args.Count <= at || CommandNumbers.TryParse(args[at], out number) || reply.Refuse(RespError.NotInteger);

    /// <summary>Reads what a range counts, which is bytes if it does not say. False after the error has been written.</summary>
    private static bool TryGetUnit(CommandArgs args, int at, RespWriter reply, out bool isInBits)
    {
        isInBits = args.Count > at && Ascii.EqualsIgnoreCase(args[at], "BIT"u8);
        return args.Count <= at || isInBits || Ascii.EqualsIgnoreCase(args[at], "BYTE"u8) || reply.Refuse(RespError.Syntax);
    }
}
