using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Keys by name, whatever they hold, and the keyspace as a whole.</summary>
internal static class KeyCommands
{
    private const int SearchedAgainBytesMax = 256;

    public static CommandSpec[] Table { get; } =
    [
        DeleteRow("DEL", "1.0.0", CommandFlags.None, "Deletes keys."),
        DeleteRow("UNLINK", "4.0.0", CommandFlags.Fast, "Deletes keys, as DEL does: the flush removes their values later."),
        new WriteCommand("DELIF", -3, KeySpec.From(2), CommandFlags.None, "generic",
            "Deletes those of the keys whose string value contains the needle; an empty needle is in every value.",
            DeleteIf)
        {
            Syntax = "needle key [key ...]",
            Complexity = "O(N) where N is the number of bytes in the values looked through.",
            KeyAccess = KeyAccess.Remove | KeyAccess.Access | KeyAccess.Delete,
            Check = NeedleFits,
            Event = KeyEvent.Deleted,
            Space = SpaceUse.Frees,
        },
        ExistsRow("EXISTS", "1.0.0", "Counts which of the keys exist; a key named twice counts twice."),
        ExistsRow("TOUCH", "3.2.1", "Counts which of the keys exist, and notes a use of them for eviction."),
        new ReadCommand("RANDOMKEY", 1, KeySpec.None, CommandFlags.None, "generic", "Returns a key, drawn at random.", Random)
        {
            Reach = new() { HasUnnamedKeys = true, Strict = static _ => StrictNeed.ReadAll },
            NeverRidesInBatch = true,
            Tips = ["request_policy:all_shards", "nondeterministic_output"],
            Routing = new() { Crossing = Crossing.RandomKey },
        },
        new ReadCommand("TYPE", 2, KeySpec.At(1), CommandFlags.Fast, "generic",
            "Returns the type of a key's value.", Type)
        {
            Syntax = "key",
            KeyAccess = KeyAccess.ReadOnly,
        },
        new ReadCommand("DBSIZE", 1, KeySpec.None, CommandFlags.Fast | CommandFlags.Slow, "server",
            "Returns the number of keys in this connection's database.", Count)
        {
            Routing = new() { IsStatus = true, Crossing = Crossing.Count },
            Acl = AclCategories.Keyspace,
            Tips = ["request_policy:all_shards", "response_policy:agg_sum"],
        },
        FlushRow("FLUSHDB", "Deletes every key of this connection's database.", Flush),
        FlushRow("FLUSHALL", "Deletes every key of all databases.", FlushAll),
    ];

    private static WriteCommand DeleteRow(string name, string since, CommandFlags flags, string summary) =>
        new(name, -2, KeySpec.From(1), flags, "generic", summary, Delete)
        {
            Syntax = "key [key ...]",
            Complexity = "O(N) where N is the number of keys.",
            Since = since,
            KeyAccess = KeyAccess.Remove | KeyAccess.Delete,
            Tips = ["request_policy:multi_shard", "response_policy:agg_sum"],
            Event = KeyEvent.Deleted,
            Budget = BudgetRule.Exempt,
            Space = SpaceUse.Frees,
            Routing = new() { Crossing = Crossing.SplitSum },
        };

    private static ReadCommand ExistsRow(string name, string since, string summary) =>
        new(name, -2, KeySpec.From(1), CommandFlags.Fast, "generic", summary, Exists)
        {
            Syntax = "key [key ...]",
            Complexity = "O(N) where N is the number of keys.",
            Since = since,
            KeyAccess = KeyAccess.ReadOnly,
            Tips = ["request_policy:multi_shard", "response_policy:agg_sum"],
            Routing = new() { Crossing = Crossing.SplitSum },
        };

    private static WriteCommand FlushRow(string name, string summary, WriteHandler run) =>
        new(name, -1, KeySpec.None, CommandFlags.AnyKey, "server", summary, run)
        {
            Syntax = "[ASYNC | SYNC]",
            Budget = BudgetRule.Exempt,
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            Tips = ["request_policy:all_shards", "response_policy:all_succeeded"],
            Check = FlushOptionsFit,
            Reach = new() { HasUnnamedKeys = true, HasAllDatabases = name == "FLUSHALL", Strict = static _ => StrictNeed.AllKeys },
            Cost = new() { Records = (_, _, view) => KeyRecords.WarmFlush(view, isAll: name == "FLUSHALL") },
            Event = KeyEvent.None,
            Space = SpaceUse.Frees,
            Routing = new() { Crossing = Crossing.Deletion },
        };

    private static void Delete(ref WriteContext cx)
    {
        var deleted = 0;
        for (var i = 1; i < cx.Args.Count; i++)
        {
            KeyArguments.Fetch(cx.Db, cx.Args, i);
            deleted += cx.Db.Remove(cx.Args[i]) ? 1 : 0;
        }

        cx.Db.NameChanges(deleted);
        cx.Reply.Integer(deleted);
    }

    private static bool NeedleFits(CommandArgs args, RespWriter reply) =>
        args[1].Length <= CommandLimits.NeedleBytesMax
            || reply.RefuseOverLimit(RespError.Compose("ERR needle is longer than "u8, CommandLimits.NeedleBytesMax, " bytes"u8));

    private static void DeleteIf(ref WriteContext cx)
    {
        var needle = cx.Args[1];
        KeySet? kept = null;
        var deleted = 0;
        for (var i = 2; i < cx.Args.Count; i++)
        {
            var key = cx.Args[i];
            if (!cx.Db.TryGet(key, out var value, out var kind) || kind != ValueKind.String)
            {
                continue;
            }

            // A key may be named thousands of times: a long value is searched once.
            var isLong = value.Length > SearchedAgainBytesMax;
            if (isLong && kept?.Contains(key) == true)
            {
                continue;
            }

            cx.Db.Meter.Read(value.Length);
            if (value.Contains(needle))
            {
                deleted += cx.Db.Remove(key) ? 1 : 0;
            }
            else if (isLong)
            {
                (kept ??= new KeySet()).Add(key);
            }
        }

        cx.Db.NameChanges(deleted);
        cx.Reply.Integer(deleted);
    }

    private static void Exists(ref ReadContext cx)
    {
        var existing = 0;
        for (var i = 1; i < cx.Args.Count; i++)
        {
            KeyArguments.Fetch(cx.Db, cx.Args, i);
            existing += cx.Db.Exists(cx.Args[i]) ? 1 : 0;
        }

        cx.Hits += existing;
        cx.Misses += cx.Args.Count - 1 - existing;
        cx.Reply.Integer(existing);
    }

    private static void Type(ref ReadContext cx)
    {
        var exists = cx.Db.TryGetInfo(cx.Args[1], out var info);
        cx.CountLookup(exists);
        cx.Reply.SimpleString(exists ? DataType.Of(info.Kind).Name : "none"u8);
    }

    private static void Random(ref ReadContext cx)
    {
        var isLogged = cx.IsInScript && cx.Db is WriteView;
        var random = new SeededRandom(cx.Seed);
        for (var draws = 0; draws < CommandLimits.HiddenDrawsMax; draws++)
        {
            var isDrawn = isLogged ? SeededKeyDraw.TryDraw(cx.Db, ref random, out var key) : cx.Db.TryDrawKey(System.Random.Shared, out key);
            if (!isDrawn)
            {
                break;
            }

            if (!cx.Db.Hides(key))
            {
                cx.Reply.Bulk(key);
                return;
            }
        }

        var first = HiddenKeys.FirstServed(cx.Db);
        cx.Reply.BulkOrNull(first is not null, first);
    }

    private static void Count(ref ReadContext cx)
    {
        var view = cx.Db;
        if (view.IsPrompt && !RecentCounts.IsQuick(view))
        {
            throw new LongWalkException("a count looks many keys up");
        }

        var hasHidden = cx.Level >= Since.ScriptsReadAsClients && HiddenKeys.MayBeIn(view) && cx.State.Features.Any(feature => feature.KeepsHiddenKeys(view));
        cx.Reply.Integer(hasHidden ? HiddenKeys.CountOthers(view) : view.Count);
    }

    private static void Flush(ref WriteContext cx)
    {
        // ASYNC and SYNC make no difference here: emptying a database is cheap whatever its size. Counting its keys would not be.
        MassDeletion.Report(ref cx, $"FLUSHDB of database {cx.Db.Database}");
        MassDeletion.Announce(ref cx, "FLUSHDB");
        cx.State.Indexes.NoteFlush();
        cx.Db.Clear();
        cx.Reply.Ok();
    }

    private static void FlushAll(ref WriteContext cx)
    {
        MassDeletion.Report(ref cx, "FLUSHALL");
        MassDeletion.Announce(ref cx, "FLUSHALL");
        cx.State.Indexes.NoteFlush();
        cx.Db.ClearAll();
        DataType.TellFlush(cx.Db);
        cx.Reply.Ok();
    }

    private static bool FlushOptionsFit(CommandArgs args, RespWriter reply) =>
        args.Count == 1 || (args.Count == 2 && (Ascii.EqualsIgnoreCase(args[1], "ASYNC"u8) || Ascii.EqualsIgnoreCase(args[1], "SYNC"u8)))
            || reply.Refuse(RespError.Syntax);
}
