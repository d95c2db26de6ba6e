using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings.Bitmaps;

/// <summary>Strings as rows of numbers of any length.</summary>
internal static class BitFieldCommands
{
    private const string Subcommand =
        "<GET encoding offset | SET encoding offset value | INCRBY encoding offset increment | OVERFLOW <WRAP | SAT | FAIL>>";

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("BITFIELD", -2, KeySpec.At(1), CommandFlags.DenyOutOfSpace, "bitmap",
            "Reads and changes numbers of 1 to 64 bits in a string.", Run)
        {
            Syntax = $"key [{Subcommand} [{Subcommand} ...]]",
            Complexity = "O(1) for each subcommand.",
            Since = "3.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Update | KeyAccess.Variable,
            Budget = BudgetRule.Never,
            KeyRules = new()
            {
                Notes = "This command allows both access and modification of the key",
                AccessWith = static (args, _) => args.HasWord(2, "SET"u8) || args.HasWord(2, "INCRBY"u8) ? null : KeyAccess.ReadOnly | KeyAccess.Access,
            },
            Cost = new() { CopiesValue = true, LengthAfter = LengthAfter, Parts = FindParts },
            Check = Fits,
            Event = KeyEvent.Plain("setbit"),
        },
        new ReadCommand("BITFIELD_RO", -2, KeySpec.At(1), CommandFlags.Fast, "bitmap", "Reads numbers of 1 to 64 bits in a string.", Read)
        {
            Syntax = "key [<GET encoding offset> [<GET encoding offset> ...]]",
            Complexity = "O(1) for each subcommand.",
            Since = "6.0.0",
            Cost = new() { Parts = FindParts },
        },
    ];

    private static void Run(ref WriteContext cx)
    {
        if (!TryMeasure(cx.Args, cx.Reply, out var fields, out var length) || !StoredStrings.TryGet(ref cx, out _, out var text, out var expireAtMs))
        {
            return;
        }

        if (length > StoreLimits.ValueBytesMax)
        {
            cx.Reply.Error(RespError.StringTooLong);
            return;
        }

        if (length == 0)
        {
            Answer(cx.Db, cx.Args, cx.Reply, text, fields);
            return;
        }

        cx.Db.Meter.Visit(bytes: 0, fields);
        using var change = new StringChange(cx.Db, cx.Args[1], text, expireAtMs, (int)length);
        Span<byte> window = stackalloc byte[BitField.WindowBytes];
        var hasWritten = false;
        cx.Reply.ArrayHeader(fields);
        var reader = new BitFieldReader(cx.Args);
        while (reader.TryNext(cx.Reply, out var field, out _))
        {
            change.CopyTo(field.At, window);
            var before = field.Read(window);
            if (field.Verb == BitFieldVerb.Get)
            {
                cx.Reply.Integer(before);
            }
            else if (field.TryWrite(window, out var answer))
            {
                cx.Reply.Integer(answer);
                hasWritten = true;
                if (field.Read(window) != before)
                {
                    cx.Db.NameChanges(1);
                    change.Write(field.At, window[..field.Bytes]);
                }
            }
            else
            {
                cx.Reply.Null();
            }
        }

        change.Save();
        if (!hasWritten)
        {
            // The string is longer now, but no number has changed.
            cx.Channels.Events.EndWithoutEvent();
        }
    }

    private static void Read(ref ReadContext cx)
    {
        if (!TryMeasure(cx.Args, cx.Reply, out var fields, out var length))
        {
            return;
        }

        if (length > 0)
        {
            cx.Reply.Error("ERR BITFIELD_RO only supports the GET subcommand"u8);
        }
        else if (StoredStrings.TryGet(ref cx, out _, out var text))
        {
            Answer(cx.Db, cx.Args, cx.Reply, text, fields);
        }
    }

    private static void Answer(KeyspaceView db, CommandArgs args, RespWriter reply, StringValue text, int fields)
    {
        db.Meter.Visit(bytes: 0, fields);
        Span<byte> window = stackalloc byte[BitField.WindowBytes];
        reply.ArrayHeader(fields);
        var reader = new BitFieldReader(args);
        while (reader.TryNext(reply, out var field, out _))
        {
            text.CopyTo(field.At, window);
            reply.Integer(field.Read(window));
        }
    }

    private static void FindParts(CommandArgs args, ref StringParts parts)
    {
        using var unread = new RespWriter();
        var reader = new BitFieldReader(args);
        while (reader.TryNext(unread, out var field, out _))
        {
            parts.Add(field.At, field.Bytes);
        }
    }

    /// <summary>Reads all subcommands. False after the error has been written.</summary>
    /// <param name="length">How long the string must be for those that write; 0 when none does.</param>
    private static bool TryMeasure(CommandArgs args, RespWriter reply, out int fields, out long length)
    {
        (fields, length) = (0, 0);
        var reader = new BitFieldReader(args);
        bool isRefused;
        while (reader.TryNext(reply, out var field, out isRefused))
        {
            fields++;
            length = field.Verb == BitFieldVerb.Get ? length : Math.Max(length, ((field.Offset + field.Bits - 1) >> 3) + 1);
        }

        return !isRefused;
    }

    private static bool Fits(CommandArgs args, RespWriter reply) => TryMeasure(args, reply, out _, out _);

    private static long LengthAfter(CommandArgs args)
    {
        using var unread = new RespWriter();
        return TryMeasure(args, unread, out _, out var length) ? length : 0;
    }
}
