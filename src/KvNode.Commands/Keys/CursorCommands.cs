using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>SCAN: a walk over keys in many short calls. The same command of each type follows it in the table.</summary>
internal static class CursorCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("SCAN", -2, KeySpec.None, CommandFlags.None, "generic",
            "Returns some keys of this connection's database, and the cursor with which to ask for more.", Scan)
        {
            Syntax = "cursor [MATCH pattern] [COUNT count] [TYPE type]",
            Complexity = "O(1) for every call. O(N) for a whole walk, where N is the number of keys that begin with the pattern's literal beginning.",
            Since = "2.8.0",
            Tips = ["nondeterministic_output", "request_policy:special"],
            CursorAt = 1,
            Reach = new() { HasUnnamedKeys = true, PatternAt = FindPattern, Strict = static _ => StrictNeed.SomeKeys },
            Routing = new() { Crossing = Crossing.Scan },
        },
        .. DataTypes.All.Select(static type => type.ScanCommand).OfType<CommandSpec>(),
    ];

    /// <summary>The last MATCH counts.</summary>
    private static int FindPattern(CommandArgs args)
    {
        var at = 0;
        for (var i = 2; i + 1 < args.Count; i += 2)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "MATCH"u8))
            {
                at = i + 1;
            }
        }

        return at;
    }

    private static void Scan(ref ReadContext cx)
    {
        using var walk = new ScanWalk(cx.Cursors, cx.Db, cx.Level);
        if (!ScanWalk.TryParseCursor(cx.Args[1], cx.Reply, out var cursor)
            || !walk.TryBegin(cx.Args, optionsAt: 2, hasTypes: true, cursor, cx.Reply))
        {
            return;
        }

        if (walk.NeedsSize)
        {
            if (cx.Db.IsPrompt)
            {
                throw new LongWalkException("a scan counts the keys");
            }

            walk.SetSize(cx.Db.Count);
        }

        var listed = ReadableKeys.ToList(cx);
        for (var i = 0; i < listed.Ranges.Count; i++)
        {
            var range = walk.Range;
            if ((listed.AreAll || listed.Ranges.TryNarrow(ref range, i)) && !TryWalk(cx.Db, range, walk, listed))
            {
                break;
            }
        }

        walk.Answer(cx.Reply);
    }

    /// <returns>False: the page is full before the end of the range.</returns>
    private static bool TryWalk(KeyspaceView view, scoped KeyRange range, ScanWalk walk, ReadableKeys listed)
    {
        using var keys = view.Scan(range);
        var mayHide = HiddenKeys.MayBeIn(view);
        while (keys.Step())
        {
            var key = keys.Key;
            if (!walk.TryVisit(key))
            {
                return false;
            }

            var isVisible = keys.IsLive && !(mayHide && view.Hides(key));
            if (isVisible && walk.Matches(key) && (walk.WantsAllTypes || walk.IsWanted(keys.Info.Kind)) && listed.Contains(key, view.Meter))
            {
                walk.Add(key);
            }
        }

        return true;
    }
}
