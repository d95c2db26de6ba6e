using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Keys by pattern, in byte order.</summary>
internal static class ScanCommands
{
    // One stretch of PDEL: keys are copied out before they are deleted, since a write ends what a cursor has lent.
    private const int DeleteKeysMax = 1024;
    private const int DeleteBytesMax = 256 * 1024;

    public static CommandSpec[] Table { get; } =
    [
        new ChunkedCommand("KEYS", -2, KeySpec.None, CommandFlags.Slow | CommandFlags.AnyKey, "generic",
            "Returns the keys that match a pattern, in byte order, from behind the pivot on.", KeysAsync)
        {
            Syntax = "pattern [PIVOT pivot] [LIMIT count] [DESC] [WITHVALUES]",
            Complexity = "O(N) where N is the number of keys that begin with the pattern's literal beginning.",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            Tips = ["request_policy:all_shards"],
            Check = KeysOptionsFit,
            NeedsAllKeys = static args => args.HasWord(from: 2, "WITHVALUES"u8),
        },
        new WriteCommand("PDEL", 2, KeySpec.None, CommandFlags.Slow | CommandFlags.AnyKey, "generic",
            "Deletes the keys that match a pattern, in one atomic step, and returns their number.", DeletePattern)
        {
            Syntax = "pattern",
            Complexity = "O(N) where N is the number of keys that begin with the pattern's literal beginning.",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            Check = static (args, reply) => CommandGlob.Fits(args[1], reply),
            NeedsAllKeys = static _ => true,
            Event = KeyEvent.Deleted,
        },
    ];

    private static bool KeysOptionsFit(CommandArgs args, RespWriter reply) =>
        CommandGlob.Fits(args[1], reply) && (KeysRequest.Read(args) is not null || reply.Refuse(RespError.Syntax));

    private static async ValueTask KeysAsync(ChunkedContext cx)
    {
        var request = KeysRequest.Read(CommandReader.Parse(CommandArgs.Encode(cx.Args)))!;
        if (KeyPattern.IsLiteral(request.Pattern))
        {
            AnswerOne(cx, request);
            return;
        }

        using var scan = new KeyScan(cx.Db, request, cx.Reply.Protocol);
        if (!scan.TryCountAtOnce())
        {
            while (scan.Count() == ScanStep.Pause)
            {
                await cx.PauseAsync();
            }
        }

        scan.BeginAnswer(cx.Reply);
        while (scan.Answer(cx.Reply) is var step and not ScanStep.End)
        {
            if (step == ScanStep.Full)
            {
                await cx.DrainAsync();
            }
            else
            {
                await cx.PauseAsync();
            }
        }
    }

    /// <summary>A pattern without a wildcard names one key.</summary>
    private static void AnswerOne(ChunkedContext cx, KeysRequest request)
    {
        var (pattern, pivot) = (request.Pattern, request.Pivot);
        var buffer = new byte[pattern.Length];
        var key = buffer.AsSpan(0, KeyPattern.LiteralPrefix(pattern, buffer));
        var fromPivot = pivot is null ? 0 : key.SequenceCompareTo(pivot);
        var beyond = pivot is null || (request.Descending ? fromPivot < 0 : fromPivot > 0);
        if (request.Limit == 0 || !beyond || !cx.Db.TryGet(key, out var value, out var kind))
        {
            cx.Reply.ArrayHeader(0);
            return;
        }

        KeyScan.WriteHeader(cx.Reply, request.WithValues, 1);
        KeyScan.Write(cx.Reply, request.WithValues, key, value, kind);
    }

    private static void DeletePattern(ref WriteContext cx)
    {
        var pattern = cx.Args[1];
        if (KeyPattern.MatchesAll(pattern))
        {
            var all = cx.Db.Count;
            cx.Db.Clear();
            cx.Reply.Integer(all);
            return;
        }

        var range = KeyPattern.RangeOf(pattern, new byte[KeyPattern.RangeBytes(pattern)]);
        var matcher = new KeyMatcher(pattern);
        var batch = new MemberList(DeleteBytesMax);
        var deleted = 0L;
        bool more;
        do
        {
            batch.Clear();
            more = Gather(cx.Db, matcher, range, batch);
            for (var i = 0; i < batch.Count; i++)
            {
                deleted += cx.Db.Remove(batch[i]) ? 1 : 0;
            }

            range = more ? new KeyRange { Start = batch[^1], StartExclusive = true, End = range.End, HasEnd = range.HasEnd } : range;
        }
        while (more);

        cx.Reply.Integer(deleted);
    }

    /// <summary>Copies matching keys until the batch is full (then true) or the range ends.</summary>
    private static bool Gather(WriteView store, KeyMatcher matcher, KeyRange range, MemberList batch)
    {
        using var cursor = store.Scan(range);
        while (cursor.MoveNext())
        {
            if (matcher.Matches(cursor.Key))
            {
                if (batch.Count == DeleteKeysMax || !batch.HasRoomFor(cursor.Key))
                {
                    return true;
                }

                batch.Add(cursor.Key);
            }
        }

        return false;
    }
}
