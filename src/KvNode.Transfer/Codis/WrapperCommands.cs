using System.Diagnostics.CodeAnalysis;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>The way of Codis's proxy to a key whose slot is moving. It asks the old owner first, and the answer says who has the key.</summary>
/// <remarks>The key is looked up, and the command runs, in one step of the log. As long as a key is here, all its commands run here. Copies at
/// the other server are invisible until this answers that the key is gone.</remarks>
internal static class WrapperCommands
{
    // SLOTSMGRT-EXEC-WRAPPER, the key, then the command.
    private const int CommandAt = 2;

    private const int IsElsewhere = 0;
    private const int IsMoving = 1;
    private const int IsDone = 2;
    private const int IsWrong = -1;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("SLOTSMGRT-EXEC-WRAPPER", -3, KeySpec.At(1), CommandFlags.NoScript | CommandFlags.Admin, "codis",
            "Runs a command if a key is here and not moving, and says so.", Run)
        {
            Syntax = "hashkey command [argument [argument ...]]",
            Complexity = "That of the command.",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Cost = new() { CopiesValue = true, Work = EstimateWork },
            Routing = new() { IsReadOnly = static args => Find(args.From(CommandAt)) is ReadCommand or ChunkedCommand },
            Reach = new() { NeedsAllKeys = static _ => true, InnerCommandAt = CommandAt },
            Event = KeyEvent.None,
        },
        new ReadCommand("SLOTSMGRT-EXEC-WRAPPER_RO", -3, KeySpec.At(1), CommandFlags.NoScript | CommandFlags.Admin, "codis",
            "As SLOTSMGRT-EXEC-WRAPPER, for commands that only read.", Read)
        {
            Syntax = "hashkey command [argument [argument ...]]",
            Complexity = "That of the command.",
            Reach = new() { NeedsAllKeys = static _ => true, InnerCommandAt = CommandAt },
        },
    ];

    private static void Run(ref WriteContext cx)
    {
        var args = cx.Args.From(CommandAt);
        if (!TryFind(args, cx.Level, cx.State.Renames, cx.Reply, out var spec) || !IsHere(cx.Db, cx.Args[1], spec is WriteCommand, cx.Level, cx.Reply))
        {
            return;
        }

        Answer(cx.Reply, IsDone);
        if (spec is not WriteCommand command || !spec.HasKeys)
        {
            // The proxy asks for the sake of a key. Commands about the node or its users do not belong here.
            cx.Reply.Error("ERR this command cannot run for a proxy"u8);
        }
        else if (CommandTable.Fits(command, args, cx.Reply, (int)CommandLimits.ValueBytes.Default, cx.Level)
            && EstimateLimits.ArgumentsFit(command, args, cx.Level, cx.Reply) && ShortNames.Fit(command, args, cx.Level, cx.Reply)
            && WholeStrings.Fit(command, args, cx.Level, cx.Reply, (int)CommandLimits.ValueBytes.Default))
        {
            cx.Db.BeginInnerCommand();
            var inner = cx.ForInner(args);
            command.RunAndNotify(ref inner);
        }
    }

    private static void Read(ref ReadContext cx)
    {
        var args = cx.Args.From(CommandAt);
        if (!TryFind(args, cx.Level, cx.State.Renames, cx.Reply, out var spec) || !IsHere(cx.Db, cx.Args[1], mayWrite: false, cx.Level, cx.Reply))
        {
            return;
        }

        Answer(cx.Reply, IsDone);
        if (spec is ChunkedCommand stream && spec.HasKeys)
        {
            stream.RunWithinStep(args, cx.Db, cx.Reply, cx.State, CommandUser.OfRead(cx.State, cx.Db, cx.Reply));
        }
        else if (spec is not ReadCommand command || !spec.HasKeys)
        {
            cx.Reply.Error("ERR this command cannot run for a proxy"u8);
        }
        else if (CommandTable.Fits(command, args, cx.Reply, (int)CommandLimits.ValueBytes.Default))
        {
            var inner = new ReadContext(args, cx.Db, cx.Reply, cx.Cursors) { ClusterMs = cx.ClusterMs, State = cx.State, ScriptBudget = cx.ScriptBudget };
            command.Run(ref inner);
            (cx.Hits, cx.Misses) = (inner.Hits, inner.Misses);
        }
    }

    private static bool TryFind(CommandArgs args, int level, CommandRenames? renames, RespWriter reply, [NotNullWhen(true)] out CommandSpec? spec)
    {
        // The rights were checked for the word as it stands, so a renamed command cannot run here by either name.
        spec = renames is null || (renames.TryFind(args[0], out var real) && real is null) ? Find(args, level) : null;
        if (spec is null)
        {
            Answer(reply, IsWrong);
            return reply.Refuse(Encoding.UTF8.GetBytes($"ERR invalid command specified ({MoveAddress.NameOf(args[0].ToArray())})"));
        }

        if (level >= Since.DisabledTwins && renames?.RefusalOfTwin(args) is { } disabled)
        {
            Answer(reply, IsWrong);
            return reply.Refuse(disabled);
        }

        if (spec.ArityFits(args.Count))
        {
            return true;
        }

        Answer(reply, IsWrong);
        return reply.Refuse(Encoding.UTF8.GetBytes($"ERR wrong number of arguments for command ({MoveAddress.NameOf(args[0].ToArray())})"));
    }

    /// <summary>Finds a command that a client may give. A wrapper within a wrapper could go on without end.</summary>
    private static CommandSpec? Find(CommandArgs args, int level = ClusterLevel.OfThisProgram) =>
        CommandTable.Default.TryFindAtLevel(args, level, out var spec) && spec.Group.Name != "codis" ? spec : null;

    /// <summary>False after the answer has been written.</summary>
    private static bool IsHere(KeyspaceView view, ReadOnlySpan<byte> key, bool mayWrite, int level, RespWriter reply)
    {
        var exists = view.Exists(key);
        var fearsCopy = exists && mayWrite && level >= Since.CodisCopies;
        bool isMoving;
        using (var moving = new MovingKeys(view))
        {
            // A batch whose node has gone may have left copies.
            var hasBatch = fearsCopy ? moving.Batch != 0 : moving.IsUnderWay;

            // A key that somebody has deleted since the batch began is still at the other server, for a moment.
            isMoving = hasBatch && moving.Covers(key, out var hasChanged) && (exists ? mayWrite : hasChanged);
        }

        isMoving |= fearsCopy && StrayCopies.Has(view, key);
        if (isMoving)
        {
            Answer(reply, IsMoving);
            reply.Error("ERR the specified key is being migrated"u8);
        }
        else if (!exists)
        {
            Answer(reply, IsElsewhere);
            reply.Error("ERR the specified key doesn't exist"u8);
        }

        return exists && !isMoving;
    }

    private static void Answer(RespWriter reply, int code)
    {
        reply.ArrayHeader(2);
        reply.Integer(code);
    }

    private static long EstimateWork(CommandArgs args, KeyspaceView view)
    {
        var inner = args.From(CommandAt);
        return Find(inner) is not { } spec || !spec.ArityFits(inner.Count) ? 0
            : CommandCost.Estimate(spec, inner, view) + (spec.Cost.AppliesSlowly ? CommandLimits.PromptCostMax + 1 : 0);
    }
}
