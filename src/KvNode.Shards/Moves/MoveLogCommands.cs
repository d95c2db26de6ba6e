using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Shards.Copy;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;

namespace KvNode.Shards.Moves;

/// <summary>The steps of a move as commands of the log. Only nodes give them, and <see cref="MoveSteps"/> decides their effect.</summary>
internal static class MoveLogCommands
{
    public static CommandSpec[] Table { get; } =
    [
        Row(MoveWords.Add, -3, "node slots [node slots ...]", "Notes jobs that move slots to the shards of these nodes.", Add),
        Row(MoveWords.Cancel, 1, "", "Ends the jobs whose slots the target has not taken.", Cancel),
        Row(MoveWords.Begin, 3, "job attempt", "Begins the attempt after this one, and returns its number.", AtSource),
        Row(MoveWords.Seal, 3, "job attempt", "Stops serving the job's slots.", AtSource),
        Row(MoveWords.End, 6, "job attempt decision fails message", "Ends an attempt. The slots are foreign, or served again.", AtSource),
        .. OfTarget,
        Row(MoveWords.Trim, 2, "keys", "Deletes those of the keys that are left over from a move.", Trim),
        Row(MoveWords.Trimmed, 2, "version", "Notes that no key is left over.", Trimmed),
    ];

    /// <summary>The steps that another shard sends.</summary>
    public static CommandSpec[] OfTarget =>
    [
        Row(MoveWords.Open, 6, "source attempt job slots answered", "Begins to import slots, or returns the offset of their import.", AtTarget),
        Row(MoveWords.Piece, 5, "source attempt offset changes", "Applies changes to imported keys, if they stand at the expected offset.", Piece),
        Row(MoveWords.Closing, 3, "source attempt", "Lets commands for the imported slots wait.", AtTarget),
        Row(MoveWords.Take, 7, "source attempt offset revision clock epoch", "Serves the imported slots, unless the attempt was dropped.", AtTarget),
        Row(MoveWords.Drop, 4, "source attempt reason", "Ends an attempt, unless its slots were taken.", AtTarget),
    ];

    private static WriteCommand Row(string name, int arity, string syntax, string summary, WriteHandler run) =>
        new(name, arity, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "cluster", summary, run)
        {
            Syntax = syntax,
            HiddenFlags = CommandFlags.Write,
            Level = Since.Shards,
            Cost = new() { AppliesSlowly = true },
            Event = KeyEvent.None,

            // Pieces and trims hold keys and values.
            IsSecret = (args, at) => name is MoveWords.Piece or MoveWords.Trim && at == args.Count - 1,
        };

    private static void Add(ref WriteContext cx)
    {
        var (map, steps) = (cx.State.Shards, cx.State.Moves.BeginSteps(cx.Db));
        var orders = new List<(ulong, string, SlotSet)>();
        string? refusal = null;
        for (var i = 1; i + 1 < cx.Args.Count && refusal is null; i += 2)
        {
            var node = MoveWords.Text(cx.Args[i]);
            var target = map.OfNode(node);
            refusal = target is null ? $"Unknown node name: {node}" : target.Id == map.Own?.Id ? "Target node can not be this node, or another member of its shard." : null;
            orders.Add((target?.Id ?? 0, node, MoveWords.SlotsOf(cx.Args[i + 1])));
        }

        End(ref cx, steps, refusal ?? steps.AddJobs(orders));
    }

    private static void Cancel(ref WriteContext cx)
    {
        var steps = cx.State.Moves.BeginSteps(cx.Db);
        End(ref cx, steps, steps.Cancel() ? null : "No migrations ongoing");
    }

    private static void AtSource(ref WriteContext cx)
    {
        var (step, steps) = (MoveWords.SourceStepOf(cx.Args.CopyFrom(0)), cx.State.Moves.BeginSteps(cx.Db));
        var attempt = steps.Apply(step);
        Store(ref cx, steps);
        cx.Reply.Integer(attempt);
    }

    private static void AtTarget(ref WriteContext cx)
    {
        var (step, steps) = (MoveWords.TargetStepOf(cx.Args.CopyFrom(0)), cx.State.Moves.BeginSteps(cx.Db));
        var answer = steps.Apply(step);
        Store(ref cx, steps, (step as TargetStep.Take)?.Seal.ClockMs);
        cx.Reply.Raw(MoveWords.Encode(answer));
    }

    private static void Piece(ref WriteContext cx)
    {
        // The changes stay where they are.
        var piece = new TargetStep.Piece(ShardWords.NumberOf(cx.Args[1]), MoveWords.Number(cx.Args[2]), MoveWords.Number(cx.Args[3]), Changes: []);
        var (changes, steps) = (cx.Args[4].Length, cx.State.Moves.BeginSteps(cx.Db));
        if (steps.Accept(piece, changes) is { } import && SlotImport.Apply(ref cx, cx.Args[4], import.Slots) is { } refusal)
        {
            steps.DropImport(ImportStatus.Refused, $"the target refuses a piece: {refusal}");
        }

        Store(ref cx, steps);
        cx.Reply.Raw(MoveWords.Encode(steps.AnswerTo(piece)));
    }

    /// <summary>A late one of a replaced leader may name keys whose slots have come back.</summary>
    private static void Trim(ref WriteContext cx)
    {
        SlotTrim.Apply(cx.Db, cx.Args[1], cx.State.Moves.State.Leftovers.Slots);
        cx.Reply.Ok();
    }

    private static void Trimmed(ref WriteContext cx)
    {
        var steps = cx.State.Moves.BeginSteps(cx.Db);
        steps.EndTrim(MoveWords.Number(cx.Args[1]));
        End(ref cx, steps, refusal: null);
    }

    private static void End(ref WriteContext cx, MoveSteps steps, string? refusal)
    {
        if (refusal is null)
        {
            Store(ref cx, steps);
            cx.Reply.Ok();
        }
        else
        {
            RespError.Because(cx.Reply, refusal);
        }
    }

    /// <param name="sealClockMs">Null: the step is no TAKE.</param>
    private static void Store(ref WriteContext cx, MoveSteps steps, long? sealClockMs = null)
    {
        var (wasImporting, before) = (cx.State.Moves.IsOn, SlotTable.In(cx.Db) ?? SlotTable.AllServed);
        cx.State.Moves.EndSteps(cx.Db, steps);
        if (wasImporting != cx.State.Moves.IsOn)
        {
            cx.State.Indexes.Watch(cx.Db, cx.Channels.Events);
        }

        if (cx.Level >= Since.ExpiryClaims)
        {
            // A node that has started during the move joins in at any step.
            cx.Channels.Events.ClaimsExpiry ??= cx.State.Moves.Expiry.Claims;
            if (steps.Table != before)
            {
                cx.State.Moves.Expiry.Follow(cx.Db, cx.Channels, before, steps.Table, sealClockMs is { } wallMs ? cx.Db.ClockOffset.FromWall(wallMs) : cx.Db.ClockMs);
            }
        }
    }
}
