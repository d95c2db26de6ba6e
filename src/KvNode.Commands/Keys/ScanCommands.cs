using KvNode.Commands.Clients;
using KvNode.Commands.Keys.Level1;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Keys by pattern, in byte order.</summary>
internal static class ScanCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ChunkedCommand("KEYS", -2, KeySpec.None, CommandFlags.Slow | CommandFlags.AnyKey, "generic",
            "Returns the keys that match a pattern, in byte order, beginning after the pivot.", KeysAsync)
        {
            Syntax = "pattern [PIVOT pivot] [LIMIT count] [DESC] [WITHVALUES]",
            Complexity = "O(N) where N is the number of keys that begin with the pattern's literal beginning.",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            Tips = ["request_policy:all_shards"],
            Check = KeysOptionsFit,
            Reach = new()
            {
                HasUnnamedKeys = true,
                PatternAt = static _ => 1,
                NeedsAllKeys = static args => args.HasWord(from: 2, "WITHVALUES"u8),
                Right = UnnamedRight.ReadAll,
                OwnPrefix = PrefixRight.Read,
                Strict = static _ => StrictNeed.SomeKeys,
            },
            Routing = new() { Crossing = Crossing.Listing },
        },
        new WriteCommand("PDEL", 2, KeySpec.None, CommandFlags.Slow | CommandFlags.AnyKey, "generic",
            "Deletes the keys that match a pattern, in one atomic step, and returns their number.", DeletePattern)
        {
            Syntax = "pattern",
            Complexity = "O(N) where N is the number of keys that begin with the pattern's literal beginning.",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            Check = static (args, reply) => CommandGlob.Fits(args[1], reply),
            Reach = new() { NeedsAllKeys = static _ => true, HasUnnamedKeys = true, PatternAt = static _ => 1, OwnPrefix = PrefixRight.Write },
            Cost = new() { Records = static (args, _, view) => KeyRecords.WarmPattern(view, args[1]) },
            Event = KeyEvent.Deleted,
            Budget = BudgetRule.Exempt,
            Space = SpaceUse.Frees,
            Routing = new() { Crossing = Crossing.Deletion },
        },
    ];

    private static bool KeysOptionsFit(CommandArgs args, RespWriter reply) =>
        CommandGlob.Fits(args[1], reply) && (KeysRequest.Read(args) is not null || reply.Refuse(RespError.Syntax));

    private static async ValueTask KeysAsync(ChunkedContext cx)
    {
        var args = CommandReader.Parse(CommandArgs.Encode(cx.Args));
        var request = KeysRequest.Read(args)!;
        var listed = ReadableKeys.ToList(cx, args);
        if (KeyPattern.IsLiteral(request.Pattern))
        {
            await AnswerOneAsync(cx, request, listed);
            return;
        }

        using var scan = new KeyScan(cx.Db, request, listed, cx.Reply.Protocol);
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
    private static async ValueTask AnswerOneAsync(ChunkedContext cx, KeysRequest request, ReadableKeys listed)
    {
        var (pattern, pivot) = (request.Pattern, request.Pivot);
        var key = KeyPattern.PrefixOf(pattern).AsSpan();
        var fromPivot = pivot is null ? 0 : key.SequenceCompareTo(pivot);
        var beyond = pivot is null || (request.Descending ? fromPivot < 0 : fromPivot > 0);
        if (request.Limit == 0 || !beyond || cx.Db.Hides(key) || !listed.Contains(key, cx.Db.Meter) || !cx.Db.TryGet(key, out var value, out var kind))
        {
            cx.Reply.ArrayHeader(0);
            return;
        }

        KeyScan.WriteHeader(cx.Reply, request.WithValues, 1);
        cx.Db.Meter.Read(request.WithValues ? value.Length : 0);
        using var pieces = KeyScan.Write(cx.Reply, request.WithValues, key, value, kind);
        while (pieces?.MoveNext() == true)
        {
            await cx.DrainAsync();
        }
    }

    /// <summary>PDEL is exempt from the cluster's budget, but not from the rule <c>work-budget=</c>. The deletion itself cannot stop halfway, so a
    /// walk with a meter of its own goes first.</summary>
    /// <returns>False after the error has been written.</returns>
    private static bool FitsBudgetOfUser(scoped in WriteContext cx)
    {
        var userMs = CommandUser.BudgetMsOf(cx);
        if (userMs == 0)
        {
            return true;
        }

        var budget = new WorkBudget(long.MaxValue, cx.State.EntryMemory).LoweredTo(userMs);
        var (view, ofWrite) = (cx.Db, cx.Db.Meter);
        var pattern = cx.Args[1];
        var matcher = new KeyMatcher(pattern);
        var meter = view.Meter = new WorkMeter();
        meter.Start(budget.WorkMax);
        try
        {
            using var keys = view.Scan(KeyPattern.RangeOf(pattern, new byte[KeyPattern.RangeBytes(pattern)]));
            while (keys.MoveNext())
            {
                meter.Compute(matcher.StepsFor(keys.Key.Length));
                meter.Write(0, matcher.Matches(keys.Key) ? 1 : 0);
            }

            return true;
        }
        catch (OverBudgetException e)
        {
            _ = cx.State.Table.TryFindRow(cx.Args, out var command);

            // A script that repeats the refused command must pay for each walk.
            ofWrite.Compute(budget.WorkMax / WorkMeter.StepPrice);
            return cx.Reply.Refuse(budget.Refusal(command!, e, BudgetStep.Write, ClientInfo.Behind(cx.Reply)));
        }
        finally
        {
            view.Meter = ofWrite;
        }
    }

    private static void DeletePattern(ref WriteContext cx)
    {
        var pattern = cx.Args[1];
        MassDeletion.Announce(ref cx, "PDEL", hasPattern: true);
        if (!FitsBudgetOfUser(cx) || ShardDeletion.TryRun(cx.Db, cx.Channels.Events, pattern, cx.Reply))
        {
            return;
        }

        var deleted = KeyPattern.MatchesAll(pattern) ? cx.Db.RemoveAll()
            : cx.Level < Since.MeteredWrites ? PatternDeletion.Run(cx.Db, pattern)
            : cx.Db.RemoveMatching(pattern);
        cx.Db.NameChanges(deleted);
        cx.Reply.Integer(deleted);
        if (deleted >= CommandLimits.ReportedDeletionKeysMin)
        {
            MassDeletion.Report(ref cx, $"PDEL of {deleted} keys in database {cx.Db.Database}");
        }
    }
}
