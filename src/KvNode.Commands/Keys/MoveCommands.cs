using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Values that go to another key or another database. Items of a collection stay where they are, but for COPY.</summary>
internal static class MoveCommands
{
    public static CommandSpec[] Table { get; } =
    [
        RenameRow("RENAME", CommandFlags.None, KeyAccess.Update, BudgetRule.Always, "Gives a key another name, replacing the key of that name.", Rename),
        RenameRow("RENAMENX", CommandFlags.Fast, KeyAccess.Insert, BudgetRule.Never, "Gives a key another name, unless there is a key of that name.", RenameIfFree),
        new WriteCommand("COPY", -3, new KeySpec(1, 2, 1), CommandFlags.DenyOutOfSpace, "generic",
            "Copies a key's value, and its time of expiry, to another key.", Copy)
        {
            Syntax = "source destination [DB destination-db] [REPLACE]",
            Complexity = "O(N) where N is the number of items of a collection.",
            Since = "6.2.0",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyRules = new() { FurtherAccess = KeyAccess.Overwrite | KeyAccess.Update },
            Cost = new() { CopiesValue = true, Records = KeyRecords.OfCopy },
            Reach = new() { LeavesDatabase = static args => args.HasWord(from: 3, "DB"u8), DatabasesAt = FindTargetDatabase },
            Event = KeyEvent.Anew("copy_to"),
        },
        new WriteCommand("MOVE", 3, KeySpec.At(1), CommandFlags.Fast, "generic",
            "Moves a key to another database, unless that has a key of this name.", Move)
        {
            Syntax = "key db",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { CopiesValue = true, Parts = StringParts.None, LeavesItems = true, Records = KeyRecords.OfMove },
            Reach = new() { LeavesDatabase = static _ => true, DatabasesAt = static _ => [2] },
            Event = NotifyMove,
        },
        new WriteCommand("SWAPDB", 3, KeySpec.None, CommandFlags.Fast | CommandFlags.AnyKey, "server",
            "Gives each of two databases the keys of the other.", SwapDatabases)
        {
            Syntax = "index1 index2",
            Since = "4.0.0",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            Cost = new() { Records = RecordFinders.OfSettings },
            Reach = new() { LeavesDatabase = static _ => true, DatabasesAt = static _ => [1, 2], Strict = static _ => StrictNeed.AllKeys },
            Event = KeyEvent.None,
            Budget = BudgetRule.Never,
            Routing = new() { Crossing = Crossing.Anchor },
            ShardRefusal = static (args, scope) => scope.Rule.HasAnchor && args.HasWord(from: 1, "0"u8) ? "ERR SWAPDB of database 0 is not allowed in a shard" : null,
        },
    ];

    private static WriteCommand RenameRow(string name, CommandFlags flags, KeyAccess access, BudgetRule budget, string summary, WriteHandler run) =>
        new(name, 3, new KeySpec(1, 2, 1), flags, "generic", summary, run)
        {
            Syntax = "key newkey",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            Budget = budget,
            KeyRules = new() { FurtherAccess = KeyAccess.Overwrite | access },
            Cost = new() { CopiesValue = true, Parts = StringParts.None, LeavesItems = true, Records = KeyRecords.OfRename },
            Event = NotifyRename,
        };

    private static void Rename(ref WriteContext cx)
    {
        if (!MayRename(cx))
        {
            return;
        }

        if (!cx.Args[1].SequenceEqual(cx.Args[2]))
        {
            _ = TryRename(cx.Db, cx.Args[1], cx.Args[2]);
        }

        cx.Reply.Ok();
    }

    private static void RenameIfFree(ref WriteContext cx)
    {
        if (!MayRename(cx))
        {
            return;
        }

        cx.Reply.Integer(!cx.Db.Exists(cx.Args[2]) && TryRename(cx.Db, cx.Args[1], cx.Args[2]) ? 1 : 0);
    }

    /// <summary>A link would carry the later writes of the new name to a key of the user. So the right to write that name is not enough for a value with links.</summary>
    /// <returns>False after the error has been written.</returns>
    private static bool MayRename(in WriteContext cx)
    {
        var db = cx.Db;
        if (!db.Exists(cx.Args[1]))
        {
            return cx.Reply.Refuse(RespError.NoSuchKey);
        }

        using var paused = db.Meter.Pause();
        var hasLinks = db.TryGetInfo(cx.Args[1], out var info) && DataType.Of(info.Kind).HasLinks(db, cx.Args[1]);
        if (!hasLinks || ReadableKeys.Of(cx).Contains(cx.Args[2], db.Meter))
        {
            return true;
        }

        ReadableKeys.DenyKey(cx, cx.Args[2], "NOPERM a key with compaction rules can only get a name that the user may read"u8);
        return false;
    }

    private static bool TryRename(WriteView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> newKey)
    {
        var isMoved = db.Move(key, db.Database, newKey);
        if (isMoved)
        {
            DataType.TellArrival(db, newKey, Arrival.Renamed, key);
        }

        return isMoved;
    }

    /// <summary>As in <see cref="Copy"/>, the last DB counts, wherever it stands.</summary>
    private static int[] FindTargetDatabase(CommandArgs args)
    {
        for (var i = args.Count - 2; i >= 3; i--)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "DB"u8))
            {
                return [i + 1];
            }
        }

        return [];
    }

    private static void Copy(ref WriteContext cx)
    {
        var database = cx.Db.Database;
        var replaces = false;
        for (var i = 3; i < cx.Args.Count; i++)
        {
            if (Ascii.EqualsIgnoreCase(cx.Args[i], "REPLACE"u8))
            {
                replaces = true;
            }
            else if (!Ascii.EqualsIgnoreCase(cx.Args[i], "DB"u8) || ++i == cx.Args.Count)
            {
                cx.Reply.Error(RespError.Syntax);
                return;
            }
            else if (!TryReadDatabase(cx.Db, cx.Args[i], cx.Reply, out database))
            {
                return;
            }
        }

        var source = cx.Args[1];
        var target = cx.Args[2];
        if (database == cx.Db.Database && source.SequenceEqual(target))
        {
            cx.Reply.Error(RespError.SameObject);
            return;
        }

        var isCopied = (replaces || !Exists(cx.Db, database, target)) && cx.Db.Copy(source, database, target);
        if (isCopied)
        {
            using var selected = new SelectedDatabase(cx.Db, database);
            DataType.TellArrival(cx.Db, target, Arrival.Copied);
        }

        cx.Reply.Integer(isCopied ? 1 : 0);
    }

    private static void Move(ref WriteContext cx)
    {
        if (!TryReadDatabase(cx.Db, cx.Args[2], cx.Reply, out var database))
        {
            return;
        }

        if (database == cx.Db.Database)
        {
            cx.Reply.Error(RespError.SameObject);
            return;
        }

        var key = cx.Args[1];
        cx.Reply.Integer(!Exists(cx.Db, database, key) && cx.Db.Move(key, database, key) ? 1 : 0);
    }

    private static void SwapDatabases(ref WriteContext cx)
    {
        if (!CommandNumbers.TryParseInt(cx.Args[1], out var first))
        {
            cx.Reply.Error("ERR invalid first DB index"u8);
        }
        else if (!CommandNumbers.TryParseInt(cx.Args[2], out var second))
        {
            cx.Reply.Error("ERR invalid second DB index"u8);
        }
        else if (!IsDatabase(cx.Db, first) || !IsDatabase(cx.Db, second))
        {
            cx.Reply.Error(RespError.DbIndexOutOfRange);
        }
        else if (cx.State.Guard?.AdmitsSwap(cx, first, second) != false)
        {
            cx.Db.SwapDatabases(first, second);
            cx.Reply.Ok();
        }
    }

    /// <summary>False after the error has been written.</summary>
    private static bool TryReadDatabase(WriteView db, ReadOnlySpan<byte> text, RespWriter reply, out int database)
    {
        var isInt = CommandNumbers.TryParseInt(text, out database);
        return (isInt && IsDatabase(db, database)) || reply.Refuse(
            isInt ? RespError.DbIndexOutOfRange
            : CommandNumbers.TryParse(text, out _) ? "ERR value is out of range, value must between -2147483648 and 2147483647"u8
            : RespError.NotInteger);
    }

    private static bool IsDatabase(WriteView db, int number) => number >= 0 && number < DatabaseNumber.CountIn(db);

    private static bool Exists(WriteView db, int database, ReadOnlySpan<byte> key)
    {
        using var selected = new SelectedDatabase(db, database);
        return db.Exists(key);
    }

    private static void NotifyRename(in CommandEvents events)
    {
        if (events.Changed.Count > 0)
        {
            events.Publish(KeyEventKinds.New, "new"u8, 2);
            events.Publish(KeyEventKinds.Generic, "rename_from"u8, 1);
            events.Publish(KeyEventKinds.Generic, "rename_to"u8, 2);
        }
    }

    private static void NotifyMove(in CommandEvents events)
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
}
