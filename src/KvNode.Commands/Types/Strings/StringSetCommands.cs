using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Whole strings: stored on a condition, with an expiry, or read and changed in one step.</summary>
internal static class StringSetCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("SET", -3, KeySpec.At(1), CommandFlags.DenyOutOfSpace, "string",
            "Sets the string value of a key, replacing whatever it held.", Set)
        {
            Syntax = "key value [NX | XX | IFEQ old-value | IFNE old-value | IFDEQ digest | IFDNE digest | IFREV revision] [GET] " +
                "[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Update | KeyAccess.Variable,
            Budget = BudgetRule.Never,
            KeyRules = new()
            {
                Notes = "RW and ACCESS due to the optional `GET` argument",
                AccessWith = static (args, level) => args.HasWord(3, "GET"u8) || KeyCondition.Compares(args, 3, level) ? null : KeyAccess.Overwrite | KeyAccess.Update,
            },
            Check = OptionsFit,
            Level1 = new() { Check = static (args, reply) => OptionsFit(args, reply) && (!HasDigest(args) || reply.Refuse(RespError.Syntax)) },
            Cost = new()
            {
                ReturnsString = static args => args.Count > 3 && args.HasWord(3, "GET"u8),
                IsBlind = static args => args.Count == 3 || (SetOptions.TryParse(args, out var options) && options.IsBlind),
            },
            Event = NotifySet,
            SpaceOfCall = static args => IsLock(args) ? SpaceUse.Registers : SpaceUse.Adds,
        },
        new WriteCommand("SETNX", 3, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "string",
            "Sets the string value of a key that does not exist.", SetMissing)
        {
            Syntax = "key value",
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Insert,
            Budget = BudgetRule.Never,
            Event = KeyEvent.Plain("set"),
        },
        SetExpiring("SETEX", "seconds", "2.0.0", "Sets the string value of a key, and lets it expire after so many seconds.", ExpiryUnit.Seconds),
        SetExpiring("PSETEX", "milliseconds", "2.6.0", "Sets the string value of a key, and lets it expire after so many milliseconds.",
            ExpiryUnit.Milliseconds),
        new WriteCommand("GETSET", 3, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "string",
            "Sets the string value of a key, and returns the old one.", GetAndSet)
        {
            Syntax = "key value",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Event = KeyEvent.Plain("set"),
            Cost = new() { ReturnsString = static _ => true },
        },
        new WriteCommand("GETDEL", 2, KeySpec.At(1), CommandFlags.Fast, "string",
            "Returns the string value of a key, and deletes the key.", GetAndDelete)
        {
            Syntax = "key",
            Since = "6.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            Budget = BudgetRule.Never,
            Event = KeyEvent.Deleted,
            Cost = new() { ReturnsString = static _ => true },
            Space = SpaceUse.Frees,
        },
        new WriteCommand("GETEX", -2, KeySpec.At(1), CommandFlags.Fast, "string",
            "Returns the string value of a key, and changes when the key expires.", GetAndExpire)
        {
            Syntax = "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST]",
            Since = "6.2.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Update,
            Budget = BudgetRule.Never,
            KeyRules = new() { Notes = "RW and UPDATE because it changes the TTL" },
            Cost = new() { ReturnsString = static _ => true, CopiesValue = true },
            Check = ExpiryFits,
            Event = NotifyExpiry,
        },
    ];

    private static WriteCommand SetExpiring(string name, string amount, string since, string summary, ExpiryUnit unit) =>
        new(name, 4, KeySpec.At(1), CommandFlags.DenyOutOfSpace, "string", summary, (ref cx) => SetExpiring(ref cx, unit))
        {
            Syntax = $"key {amount} value",
            Since = since,
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { IsBlind = static _ => true },
            Event = NotifySet,
        };

    private static void Set(ref WriteContext cx)
    {
        if (cx.Args.Count > 3)
        {
            SetWithOptions(ref cx);
            return;
        }

        cx.Db.SetString(cx.Args[1], cx.Args[2]);
        cx.Reply.Ok();
    }

    private static void SetWithOptions(ref WriteContext cx)
    {
        if (!SetOptions.TryParse(cx.Args, out var options) || (options.Condition.IsOfDigest && cx.Level < Since.Redis8Commands))
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        if (!options.TryGetTime(ref cx, "set", out var expireAtMs))
        {
            return;
        }

        var key = cx.Args[1];
        if (options.IsBlind)
        {
            cx.Db.SetString(key, cx.Args[2], expireAtMs);
            cx.Reply.Ok();
            return;
        }

        var exists = cx.Db.TryGet(key, out var old, out var kind);
        if (options.AnswersOld && exists && kind != ValueKind.String)
        {
            cx.Reply.Error(RespError.WrongType);
            return;
        }

        if (!options.Condition.TryTest(ref cx, exists, old, kind, out var isWanted))
        {
            return;
        }

        if (options.AnswersOld && exists)
        {
            isWanted &= StoredStrings.TryAnswer(ref cx, exists, old);
        }
        else if (options.AnswersOld || !isWanted)
        {
            cx.Reply.Null();
        }
        else
        {
            cx.Reply.Ok();
        }

        if (!isWanted)
        {
            return;
        }

        if (options.Expiry == ExpiryUnit.Unchanged && cx.Db.TryGetInfo(key, out var info))
        {
            expireAtMs = info.ExpireAtMs;
        }

        cx.Db.SetString(key, cx.Args[2], expireAtMs);
    }

    private static void SetMissing(ref WriteContext cx)
    {
        var isMissing = !cx.Db.Exists(cx.Args[1]);
        if (isMissing)
        {
            cx.Db.SetString(cx.Args[1], cx.Args[2]);
        }

        cx.Reply.Integer(isMissing ? 1 : 0);
    }

    private static void SetExpiring(ref WriteContext cx, ExpiryUnit unit)
    {
        var options = new SetOptions { Expiry = unit, ExpiryAt = 2 };
        if (options.TryGetTime(ref cx, unit == ExpiryUnit.Seconds ? "setex" : "psetex", out var expireAtMs))
        {
            cx.Db.SetString(cx.Args[1], cx.Args[3], expireAtMs);
            cx.Reply.Ok();
        }
    }

    private static void GetAndSet(ref WriteContext cx)
    {
        if (StoredStrings.TryGet(ref cx, out var exists, out var old) && StoredStrings.TryAnswer(ref cx, exists, old))
        {
            cx.Db.SetString(cx.Args[1], cx.Args[2]);
        }
    }

    private static void GetAndDelete(ref WriteContext cx)
    {
        if (StoredStrings.TryGet(ref cx, out var exists, out var old) && StoredStrings.TryAnswer(ref cx, exists, old))
        {
            _ = exists && cx.Db.Remove(cx.Args[1]);
        }
    }

    private static void GetAndExpire(ref WriteContext cx)
    {
        if (!SetOptions.TryParseExpiry(cx.Args, out var options))
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        // As in Redis, a wrong amount is an error only where there is a key.
        var expireAtMs = 0L;
        if (!StoredStrings.TryGet(ref cx, out var exists, out var old)
            || (exists && !options.TryGetTime(ref cx, "getex", out expireAtMs)))
        {
            return;
        }

        if (StoredStrings.TryAnswer(ref cx, exists, old) && exists && options.Expiry != ExpiryUnit.None)
        {
            _ = expireAtMs == 0 || expireAtMs > cx.NowMs ? cx.Db.SetExpiry(cx.Args[1], expireAtMs) : cx.Db.Remove(cx.Args[1]);
        }
    }

    private static bool OptionsFit(CommandArgs args, RespWriter reply) =>
        args.Count == 3 || SetOptions.TryParse(args, out _) || reply.Refuse(RespError.Syntax);

    private static bool HasDigest(CommandArgs args) => SetOptions.TryParse(args, out var options) && options.Condition.IsOfDigest;

    private static bool ExpiryFits(CommandArgs args, RespWriter reply) =>
        args.Count == 2 || SetOptions.TryParseExpiry(args, out _) || reply.Refuse(RespError.Syntax);

    /// <summary>A time in the past counts too. The key is set, and has expired at once.</summary>
    private static void NotifySet(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            if (!key.Existed)
            {
                events.Publish(KeyEventKinds.New, "new"u8, key);
            }

            events.Publish(KeyEventKinds.String, "set"u8, key);
            if ((events.ExpiryOf(key) != 0 || !events.IsThere(key)) && !events.Args.HasWord(from: 3, "KEEPTTL"u8))
            {
                events.Publish(KeyEventKinds.Generic, "expire"u8, key);
            }
        }
    }

    private static void NotifyExpiry(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            var expiresAt = events.ExpiryOf(key);
            if (expiresAt != 0 || key.ExpiresAt != 0 || !events.IsThere(key))
            {
                events.As(KeyEventKinds.Generic).Plain(expiresAt == 0 ? "persist"u8 : "expire"u8, key);
            }
        }
    }

    private static bool IsLock(CommandArgs args) => args.HasWord(3, "NX"u8) && (args.HasWord(3, "PX"u8) || args.HasWord(3, "EX"u8));
}
