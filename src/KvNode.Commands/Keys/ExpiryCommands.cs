using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Keys;

/// <summary>When keys of any type expire.</summary>
internal static class ExpiryCommands
{
    public static CommandSpec[] Table { get; } =
    [
        Expire("EXPIRE", "seconds", "1.0.0", "Lets a key expire after so many seconds.", ExpiryUnit.Seconds),
        Expire("PEXPIRE", "milliseconds", "2.6.0", "Lets a key expire after so many milliseconds.", ExpiryUnit.Milliseconds),
        Expire("EXPIREAT", "unix-time-seconds", "1.2.0", "Lets a key expire at a moment, in seconds since 1970.", ExpiryUnit.AtSeconds),
        Expire("PEXPIREAT", "unix-time-milliseconds", "2.6.0", "Lets a key expire at a moment, in milliseconds since 1970.",
            ExpiryUnit.AtMilliseconds),
        new WriteCommand("PERSIST", 2, KeySpec.At(1), CommandFlags.Fast, "generic", "Lets a key never expire.", Persist)
        {
            Syntax = "key",
            Since = "2.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { CopiesValue = true, Parts = StringParts.None },
            Event = KeyEvent.Plain("persist"),
        },
        TimeLeft("TTL", "1.0.0", "Returns the seconds until a key expires.", Round),
        TimeLeft("PTTL", "2.6.0", "Returns the milliseconds until a key expires.", static left => left),
        Moment("EXPIRETIME", "Returns the moment at which a key expires, in seconds since 1970.", Round),
        Moment("PEXPIRETIME", "Returns the moment at which a key expires, in milliseconds since 1970.", static at => at),
    ];

    /// <summary>To seconds. The greatest moment has no room for adding half a second.</summary>
    private static long Round(long milliseconds) => (milliseconds / 1000) + (milliseconds % 1000 / 500);

    private static WriteCommand Expire(string name, string amount, string since, string summary, ExpiryUnit unit) =>
        new(name, -3, KeySpec.At(1), CommandFlags.Fast, "generic", summary, (ref cx) => Expire(ref cx, unit))
        {
            Syntax = $"key {amount} [NX | XX | GT | LT]",
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { CopiesValue = true, Parts = StringParts.None },
            Check = ConditionFits,
            Event = KeyEvent.Plain("expire"),
        };

    private static ReadCommand TimeLeft(string name, string since, string summary, Func<long, long> unit) =>
        new(name, 2, KeySpec.At(1), CommandFlags.Fast, "generic", summary,
            (ref cx) => Answer(ref cx, isLeft: true, unit))
        {
            Syntax = "key",
            Since = since,
            Tips = ["nondeterministic_output"],
        };

    private static ReadCommand Moment(string name, string summary, Func<long, long> unit) =>
        new(name, 2, KeySpec.At(1), CommandFlags.Fast, "generic", summary, (ref cx) => Answer(ref cx, isLeft: false, unit))
        {
            Syntax = "key",
            Since = "7.0.0",
        };

    private static void Expire(ref WriteContext cx, ExpiryUnit unit)
    {
        if (!CommandNumbers.TryParse(cx.Args[2], out var amount))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        if (!ExpiryOptions.TryMoment(amount, unit, cx.Db, out var expireAtMs))
        {
            ExpiryOptions.Refuse(cx.Reply, Encoding.ASCII.GetString(cx.Args[0]).ToLowerInvariant());
            return;
        }

        var key = cx.Args[1];
        if (!cx.Db.TryGetInfo(key, out var info) || !IsWanted(cx.Args, info.ExpireAtMs, expireAtMs))
        {
            cx.Reply.Integer(0);
            return;
        }

        _ = expireAtMs > cx.NowMs ? cx.Db.SetExpiry(key, expireAtMs) : cx.Db.Remove(key);
        cx.Reply.Integer(1);
    }

    /// <summary>Whether the conditions hold. A key that never expires counts as one that expires last.</summary>
    public static bool IsWanted(CommandArgs args, long oldMs, long newMs)
    {
        for (var i = 3; i < args.Count; i++)
        {
            var holds = (char)(args[i][0] & ~0x20) switch
            {
                'N' => oldMs == 0,
                'X' => oldMs != 0,
                'G' => oldMs != 0 && newMs > oldMs,
                _ => oldMs == 0 || newMs < oldMs,
            };
            if (!holds)
            {
                return false;
            }
        }

        return true;
    }

    private static bool ConditionFits(CommandArgs args, RespWriter reply)
    {
        for (var i = 3; i < args.Count; i++)
        {
            var word = args[i];
            if (!(Ascii.EqualsIgnoreCase(word, "NX"u8) || Ascii.EqualsIgnoreCase(word, "XX"u8)
                || Ascii.EqualsIgnoreCase(word, "GT"u8) || Ascii.EqualsIgnoreCase(word, "LT"u8)))
            {
                return RespError.Quoting(reply, "ERR Unsupported option "u8, word, isQuoted: false);
            }
        }

        var (hasGt, hasLt) = (args.HasWord(from: 3, "GT"u8), args.HasWord(from: 3, "LT"u8));
        if (args.HasWord(from: 3, "NX"u8) && (args.HasWord(from: 3, "XX"u8) || hasGt || hasLt))
        {
            return reply.Refuse("ERR NX and XX, GT or LT options at the same time are not compatible"u8);
        }

        return !hasGt || !hasLt || reply.Refuse("ERR GT and LT options at the same time are not compatible"u8);
    }

    private static void Persist(ref WriteContext cx)
    {
        var key = cx.Args[1];
        var changes = cx.Db.TryGetInfo(key, out var info) && info.ExpireAtMs != 0;
        if (changes)
        {
            _ = cx.Db.SetExpiry(key, 0);
        }

        cx.Reply.Integer(changes ? 1 : 0);
    }

    private static void Answer(ref ReadContext cx, bool isLeft, Func<long, long> unit)
    {
        var exists = cx.Db.TryGetInfo(cx.Args[1], out var info);
        cx.CountLookup(exists);
        if (!exists || info.ExpireAtMs == 0)
        {
            cx.Reply.Integer(exists ? -1 : -2);
            return;
        }

        var answerMs = isLeft ? Math.Max(0, info.ExpireAtMs - cx.NowMs) : cx.Db.ClockOffset.ToWall(info.ExpireAtMs);
        cx.Reply.Integer(unit(answerMs));
    }
}
