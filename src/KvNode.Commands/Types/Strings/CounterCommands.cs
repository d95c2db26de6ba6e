using System.Globalization;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Strings that are changed where they are: numbers, and text that grows. A key keeps its time of expiry.</summary>
internal static class CounterCommands
{
    private const int NumberBytesMax = 20;

    public static CommandSpec[] Table { get; } =
    [
        Counter("INCR", 2, "key", "Adds one to the number at a key.", static (ref cx) => Add(ref cx, 1)),
        Counter("DECR", 2, "key", "Takes one from the number at a key.", static (ref cx) => Add(ref cx, -1)),
        Counter("INCRBY", 3, "key increment", "Adds to the number at a key.", static (ref cx) => AddArgument(ref cx, isNegative: false)),
        Counter("DECRBY", 3, "key decrement", "Takes from the number at a key.", static (ref cx) => AddArgument(ref cx, isNegative: true)),
        Counter("INCRBYFLOAT", 3, "key increment", "Adds a number with decimals to the one at a key.", AddFloat, since: "2.6.0", keyEvent: "incrbyfloat"),
        new WriteCommand("APPEND", 3, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "string",
            "Adds bytes to the end of a string, and returns its new length.", Append)
        {
            Syntax = "key value",
            Complexity = "O(N) where N is the length of the new value.",
            Since = "2.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Insert,
            Budget = BudgetRule.Never,
            Cost = new()
            {
                CopiesValue = true,
                Parts = static (args, ref parts) => parts.Add(parts.Length, args[2].Length),
                GrownLength = static (args, length) => length + args[2].Length,
            },
            Event = KeyEvent.Plain("append"),
        },
    ];

    private static WriteCommand Counter(
        string name, int arity, string syntax, string summary, WriteHandler run, string since = "1.0.0", string keyEvent = "incrby") =>
        new(name, arity, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "string", summary, run)
        {
            Syntax = syntax,
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { ReadsFewBytes = true },
            Event = KeyEvent.Plain(keyEvent),
        };

    private static void AddArgument(ref WriteContext cx, bool isNegative)
    {
        if (!CommandNumbers.TryParse(cx.Args[2], out var amount))
        {
            cx.Reply.Error(RespError.NotInteger);
        }
        else if (isNegative && amount == long.MinValue)
        {
            cx.Reply.Error("ERR decrement would overflow"u8);
        }
        else
        {
            Add(ref cx, isNegative ? -amount : amount);
        }
    }

    private static void Add(ref WriteContext cx, long amount)
    {
        var key = cx.Args[1];
        if (!StoredStrings.TryGet(ref cx, out var exists, out var text, out var expireAtMs))
        {
            return;
        }

        var number = 0L;
        if (exists && !CommandNumbers.TryParse(StoredStrings.Short(text, NumberBytesMax), out number))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        if (!CommandNumbers.TryAdd(number, amount, out var sum))
        {
            cx.Reply.Error(RespError.Overflow);
            return;
        }

        Span<byte> digits = stackalloc byte[NumberBytesMax];
        _ = sum.TryFormat(digits, out var length, default, CultureInfo.InvariantCulture);
        cx.Db.SetString(key, digits[..length], expireAtMs);
        cx.Reply.Integer(sum);
    }

    private static void AddFloat(ref WriteContext cx)
    {
        if (!StoredStrings.TryGet(ref cx, out var exists, out var text, out var expireAtMs))
        {
            return;
        }

        var number = default(ExtendedFloat);
        if ((exists && !ExtendedFloat.TryParse(StoredStrings.Short(text, ExtendedFloat.TextBytesMax), out number)) || !ExtendedFloat.TryParse(cx.Args[2], out var amount))
        {
            cx.Reply.Error(RespError.NotFloat);
            return;
        }

        var sum = number + amount;
        if (sum.IsInfinite)
        {
            cx.Reply.Error("ERR increment would produce NaN or Infinity"u8);
            return;
        }

        var digits = sum.ToText();
        cx.Db.SetString(cx.Args[1], digits, expireAtMs);
        cx.Reply.Bulk(digits);
    }

    private static void Append(ref WriteContext cx)
    {
        if (!StoredStrings.TryGet(ref cx, out _, out var text, out var expireAtMs))
        {
            return;
        }

        var addition = cx.Args[2];
        var length = (long)text.Length + addition.Length;
        if (length > StoreLimits.ValueBytesMax)
        {
            cx.Reply.Error(RespError.StringTooLong);
            return;
        }

        cx.Reply.Integer(StringChange.Write(cx.Db, cx.Args[1], text, expireAtMs, text.Length, addition));
    }
}
