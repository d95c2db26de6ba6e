using System.Collections.Frozen;
using System.Text;

namespace KvNode.Commands.Table;

/// <summary>The names of keyspace events, by command, as Redis gives them. The store itself says which keys a command has written.</summary>
/// <remarks>A write command that has no row here, and is not in <see cref="Silent"/>, fails a test.</remarks>
internal static class KeyEventTable
{
    private static readonly FrozenDictionary<string, KeyEventRule> Rules = Find().ToFrozenDictionary(StringComparer.Ordinal);

    /// <summary>Write commands without events of their own. The commands of a script have theirs.</summary>
    public static FrozenSet<string> Silent { get; } = new[]
    {
        "XACK", "FLUSHDB", "FLUSHALL", "SWAPDB", "PUBLISH", "SPUBLISH", "EVAL", "EVALSHA", "FCALL", "SLOTSMGRT-EXEC-WRAPPER", "SCRIPT|LOAD", "SCRIPT|FLUSH", "FUNCTION|LOAD",
        "FUNCTION|DELETE", "FUNCTION|FLUSH", "FUNCTION|RESTORE", "CONFIG|SET", "ACL|SETUSER", "ACL|DELUSER", "SETLEVEL",
        "RAFT|FOLLOW", "RAFT|UNFOLLOW",
    }.ToFrozenSet(StringComparer.Ordinal);

    public static bool Knows(CommandSpec command) => Rules.ContainsKey(command.Name) || Silent.Contains(command.Name);

    /// <summary>Runs a command, and publishes its events if somebody wants to hear of keys.</summary>
    public static void Run(WriteCommand command, ref WriteContext cx)
    {
        if (cx.Db.KeyWatcher is null)
        {
            command.Run(ref cx);
            return;
        }

        var events = cx.Channels.Events;
        events.BeginCommand(cx.Db);
        var errors = cx.Reply.Errors;
        command.Run(ref cx);
        if (events.IsOn && errors == cx.Reply.Errors && Rules.TryGetValue(command.Name, out var rule))
        {
            rule(new CommandEvents(events, cx.Args, cx.Db));
        }

        events.Indexes.EndCommand();
    }

    private static IEnumerable<KeyValuePair<string, KeyEventRule>> Find() =>
    [
        .. Rows("set", KeyEventKinds.String, Plain, "SETNX GETSET BITOP"),
        .. Rows("set", KeyEventKinds.String, Expiring, "SET SETEX PSETEX"),
        Row("MSET", EachValue), Row("MSETNX", EachValue), Row("GETEX", GetExpiring),
        .. Rows("append", KeyEventKinds.String, Plain, "APPEND"),
        .. Rows("setrange", KeyEventKinds.String, Plain, "SETRANGE"),
        .. Rows("setbit", KeyEventKinds.String, Plain, "SETBIT BITFIELD"),
        .. Rows("incrby", KeyEventKinds.String, Plain, "INCR DECR INCRBY DECRBY"),
        .. Rows("incrbyfloat", KeyEventKinds.String, Plain, "INCRBYFLOAT"),
        .. Rows("pfadd", KeyEventKinds.String, Plain, "PFADD PFMERGE"),

        .. Rows("del", KeyEventKinds.Generic, Plain, "DEL UNLINK GETDEL DELEX DELIF PDEL SLOTS.DEL SLOTS.END MIRROR.WALK"),
        .. Rows("evicted", KeyEventKinds.Evicted, Plain, "EVICT"),
        .. Rows("expire", KeyEventKinds.Generic, Plain, "EXPIRE PEXPIRE EXPIREAT PEXPIREAT"),
        .. Rows("persist", KeyEventKinds.Generic, Plain, "PERSIST"),
        .. Rows("restore", KeyEventKinds.Generic, Anew, "RESTORE SLOTSRESTORE SLOTSRESTORE-ASYNC MIRROR.TAKE MIRROR.ADOPT"),
        .. Rows("copy_to", KeyEventKinds.Generic, Anew, "COPY"),
        Row("RENAME", Rename), Row("RENAMENX", Rename), Row("MOVE", Move),

        .. Rows("hset", KeyEventKinds.Hash, Plain, "HSET HMSET HSETNX"),
        .. Rows("hincrby", KeyEventKinds.Hash, Plain, "HINCRBY"),
        .. Rows("hincrbyfloat", KeyEventKinds.Hash, Plain, "HINCRBYFLOAT"),
        .. Rows("hdel", KeyEventKinds.Hash, Emptying, "HDEL"),

        .. Rows("lpush", KeyEventKinds.List, Plain, "LPUSH LPUSHX"),
        .. Rows("rpush", KeyEventKinds.List, Plain, "RPUSH RPUSHX"),
        .. Rows("lpop", KeyEventKinds.List, Emptying, "LPOP BLPOP"),
        .. Rows("rpop", KeyEventKinds.List, Emptying, "RPOP BRPOP"),
        .. Rows("linsert", KeyEventKinds.List, Plain, "LINSERT"),
        .. Rows("lset", KeyEventKinds.List, Plain, "LSET"),
        .. Rows("lrem", KeyEventKinds.List, Emptying, "LREM"),
        .. Rows("sortstore", KeyEventKinds.List, Plain, "SORT"),
        Row("LTRIM", Trim), Row("LMPOP", static (in events) => PopFromSide(events, 1)), Row("BLMPOP", static (in events) => PopFromSide(events, 2)),
        Row("LMOVE", MoveElement), Row("BLMOVE", MoveElement), Row("RPOPLPUSH", MoveElement), Row("BRPOPLPUSH", MoveElement),

        .. Rows("sadd", KeyEventKinds.Set, Plain, "SADD"),
        .. Rows("srem", KeyEventKinds.Set, Emptying, "SREM"),
        .. Rows("spop", KeyEventKinds.Set, Emptying, "SPOP"),
        .. OwnNames(KeyEventKinds.Set, Plain, "SINTERSTORE SUNIONSTORE SDIFFSTORE"),
        Row("SMOVE", MoveMember),

        .. Rows("zadd", KeyEventKinds.SortedSet, Plain, "GEOADD"),
        .. Rows("zincr", KeyEventKinds.SortedSet, Plain, "ZINCRBY"),
        .. Rows("zpopmin", KeyEventKinds.SortedSet, Emptying, "BZPOPMIN"),
        .. Rows("zpopmax", KeyEventKinds.SortedSet, Emptying, "BZPOPMAX"),
        .. Rows("georadiusstore", KeyEventKinds.SortedSet, Plain, "GEORADIUS GEORADIUSBYMEMBER"),
        .. OwnNames(KeyEventKinds.SortedSet, Emptying, "ZREM ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREMRANGEBYLEX ZPOPMIN ZPOPMAX"),
        .. OwnNames(KeyEventKinds.SortedSet, Plain, "ZUNIONSTORE ZINTERSTORE ZDIFFSTORE ZRANGESTORE GEOSEARCHSTORE"),
        Row("ZADD", AddMembers), Row("ZMPOP", static (in events) => PopFromEnd(events, 1)), Row("BZMPOP", static (in events) => PopFromEnd(events, 2)),

        .. Rows("xgroup-create", KeyEventKinds.Stream, Plain, "XGROUP|CREATE"),
        .. Rows("xgroup-setid", KeyEventKinds.Stream, Plain, "XGROUP|SETID"),
        .. Rows("xgroup-destroy", KeyEventKinds.Stream, Plain, "XGROUP|DESTROY"),
        .. Rows("xgroup-delconsumer", KeyEventKinds.Stream, Plain, "XGROUP|DELCONSUMER"),
        .. OwnNames(KeyEventKinds.Stream, Plain, "XDEL XTRIM XSETID"),
        Row("XADD", AddEntry), Row("XGROUP|CREATECONSUMER", NewConsumer), Row("XREADGROUP", NewConsumer), Row("XCLAIM", NewConsumer),
        Row("XAUTOCLAIM", NewConsumer),
    ];

    private static KeyValuePair<string, KeyEventRule> Row(string command, KeyEventRule rule) => KeyValuePair.Create(command, rule);

    private static IEnumerable<KeyValuePair<string, KeyEventRule>> Rows(string name, KeyEventKinds kind, NamedRule rule, string commands)
    {
        var bytes = Encoding.ASCII.GetBytes(name);
        return commands.Split(' ').Select(command => Row(command, (in CommandEvents events) =>
        {
            foreach (var key in events.Changed)
            {
                rule(events, kind, bytes, key);
            }
        }));
    }

    /// <summary>Commands whose events have the commands' names.</summary>
    private static IEnumerable<KeyValuePair<string, KeyEventRule>> OwnNames(KeyEventKinds kind, NamedRule rule, string commands) =>
        commands.Split(' ').SelectMany(command => Rows(command.ToLowerInvariant(), kind, rule, command));

    /// <summary>A key that is gone has been deleted, whatever the command.</summary>
    private static void Plain(in CommandEvents events, KeyEventKinds kind, ReadOnlySpan<byte> name, in ChangedKey key) =>
        Plain(events, kind, name, key, isNew: !key.Existed);

    /// <summary>The key is new, even where there was one before.</summary>
    private static void Anew(in CommandEvents events, KeyEventKinds kind, ReadOnlySpan<byte> name, in ChangedKey key) =>
        Plain(events, kind, name, key, isNew: true);

    private static void Plain(in CommandEvents events, KeyEventKinds kind, ReadOnlySpan<byte> name, in ChangedKey key, bool isNew)
    {
        if (!events.IsThere(key))
        {
            Delete(events, key);
            return;
        }

        if (isNew)
        {
            events.Publish(KeyEventKinds.New, "new"u8, key);
        }

        events.Publish(kind, name, key);
    }

    private static void Delete(in CommandEvents events, in ChangedKey key)
    {
        if (key.Existed)
        {
            events.Publish(KeyEventKinds.Generic, "del"u8, key);
        }
    }

    /// <summary>The command may take the last item, and the key with it.</summary>
    private static void Emptying(in CommandEvents events, KeyEventKinds kind, ReadOnlySpan<byte> name, in ChangedKey key)
    {
        events.Publish(kind, name, key);
        if (!events.IsThere(key))
        {
            Delete(events, key);
        }
    }

    /// <summary>A time in the past counts too. The key is set, and has expired at once.</summary>
    private static void Expiring(in CommandEvents events, KeyEventKinds kind, ReadOnlySpan<byte> name, in ChangedKey key)
    {
        if (!key.Existed)
        {
            events.Publish(KeyEventKinds.New, "new"u8, key);
        }

        events.Publish(kind, name, key);
        if ((events.ExpiryOf(key) != 0 || !events.IsThere(key)) && !events.Args.HasWord(from: 3, "KEEPTTL"u8))
        {
            events.Publish(KeyEventKinds.Generic, "expire"u8, key);
        }
    }

    private static void GetExpiring(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            var expiresAt = events.ExpiryOf(key);
            if (expiresAt != 0 || key.ExpiresAt != 0 || !events.IsThere(key))
            {
                Plain(events, KeyEventKinds.Generic, expiresAt == 0 ? "persist"u8 : "expire"u8, key);
            }
        }
    }

    /// <summary>A key that is named twice is set twice. The changed keys are in the order of the arguments, perhaps without the second time.</summary>
    private static void EachValue(in CommandEvents events)
    {
        var changed = 0;
        for (var i = 1; events.Changed.Count > 0 && i < events.Args.Count; i += 2)
        {
            if (changed < events.Changed.Count && events.Args[i].SequenceEqual(events.Changed[changed].Key) && !events.Changed[changed++].Existed)
            {
                events.Publish(KeyEventKinds.New, "new"u8, i);
            }

            events.Publish(KeyEventKinds.String, "set"u8, i);
        }
    }

    private static void Rename(in CommandEvents events)
    {
        if (events.Changed.Count > 0)
        {
            events.Publish(KeyEventKinds.New, "new"u8, 2);
            events.Publish(KeyEventKinds.Generic, "rename_from"u8, 1);
            events.Publish(KeyEventKinds.Generic, "rename_to"u8, 2);
        }
    }

    private static void Move(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            if (events.IsThere(key))
            {
                events.Publish(KeyEventKinds.New, "new"u8, key);
                events.Publish(KeyEventKinds.Generic, "move_from"u8, 1);
                events.Publish(KeyEventKinds.Generic, "move_to"u8, key);
            }
        }
    }

    /// <summary>Redis tells of it even when nothing was outside.</summary>
    private static void Trim(in CommandEvents events)
    {
        if (events.IsUnchanged(1))
        {
            events.Publish(KeyEventKinds.List, "ltrim"u8, 1);
        }

        foreach (var key in events.Changed)
        {
            Emptying(events, KeyEventKinds.List, "ltrim"u8, key);
        }
    }

    /// <param name="countAt">The argument that counts the keys. The side stands behind them.</param>
    private static void PopFromSide(in CommandEvents events, int countAt)
    {
        foreach (var key in events.Changed)
        {
            Emptying(events, KeyEventKinds.List, IsBehindKeys(events.Args, countAt, "RIGHT"u8) ? "rpop"u8 : "lpop"u8, key);
        }
    }

    /// <inheritdoc cref="PopFromSide"/>
    private static void PopFromEnd(in CommandEvents events, int countAt)
    {
        foreach (var key in events.Changed)
        {
            Emptying(events, KeyEventKinds.SortedSet, IsBehindKeys(events.Args, countAt, "MAX"u8) ? "zpopmax"u8 : "zpopmin"u8, key);
        }
    }

    private static bool IsBehindKeys(CommandArgs args, int countAt, ReadOnlySpan<byte> word) =>
        CommandNumbers.TryParse(args[countAt], out var count) && Ascii.EqualsIgnoreCase(args[countAt + 1 + (int)count], word);

    /// <summary>The target's event comes first.</summary>
    private static void MoveElement(in CommandEvents events)
    {
        if (!events.TryFind(2, out var target) || !events.TryFind(1, out var source))
        {
            return;
        }

        var args = events.Args;
        var hasSides = args.Count > 4;
        var toRight = hasSides && Ascii.EqualsIgnoreCase(args[4], "RIGHT"u8);
        var fromLeft = hasSides && Ascii.EqualsIgnoreCase(args[3], "LEFT"u8);
        Plain(events, KeyEventKinds.List, toRight ? "rpush"u8 : "lpush"u8, target);
        Emptying(events, KeyEventKinds.List, fromLeft ? "lpop"u8 : "rpop"u8, source);
    }

    private static void MoveMember(in CommandEvents events)
    {
        if (events.TryFind(1, out var source))
        {
            Emptying(events, KeyEventKinds.Set, "srem"u8, source);
        }

        if (events.TryFind(2, out var target))
        {
            Plain(events, KeyEventKinds.Set, "sadd"u8, target);
        }
    }

    private static void AddMembers(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            Plain(events, KeyEventKinds.SortedSet, IsIncrement(events.Args) ? "zincr"u8 : "zadd"u8, key);
        }
    }

    private static void AddEntry(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            Plain(events, KeyEventKinds.Stream, "xadd"u8, key);
            if (events.LengthOf(key).Length <= key.Length)
            {
                events.Publish(KeyEventKinds.Stream, "xtrim"u8, key);
            }
        }
    }

    private static void NewConsumer(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            if (events.LengthOf(key).Names > key.Names)
            {
                events.Publish(KeyEventKinds.Stream, "xgroup-createconsumer"u8, key);
            }
        }
    }

    /// <summary>INCR stands before the scores, as other options do, which have two letters.</summary>
    private static bool IsIncrement(CommandArgs args)
    {
        var at = 2;
        while (args[at].Length == 2 && char.IsAsciiLetter((char)args[at][0]))
        {
            at++;
        }

        return Ascii.EqualsIgnoreCase(args[at], "INCR"u8);
    }

    private delegate void KeyEventRule(in CommandEvents events);

    private delegate void NamedRule(in CommandEvents events, KeyEventKinds kind, ReadOnlySpan<byte> name, in ChangedKey key);
}
