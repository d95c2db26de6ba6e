using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <returns>An error that is still to write, with one character for each byte; null: the command has answered.</returns>
internal delegate string? JsonWrite(ref WriteContext cx);

/// <inheritdoc cref="JsonWrite"/>
/// <param name="meter">It has a budget, also outside of a script.</param>
internal delegate string? JsonRead(ref ReadContext cx, WorkMeter meter);

/// <summary>Makes the rows of JSON. None is fast: each runs within the budget, and has its cost estimated.</summary>
internal static class JsonRows
{
    public const string NoKey = "ERR could not perform this operation on a key that doesn't exist";
    public const string SyntaxError = "ERR syntax error";
    public const string NotInteger = "ERR value is not an integer or out of range";

    private const string Complexity = "O(N) where N is the number of bytes of the document, for each step of the path.";

    public static readonly CommandGroup Group = new("json", AclCategories.Json, KeyEventKinds.Module, GroupValues.Collections);

    /// <param name="removes">It only takes data away, so it runs in a full store too.</param>
    public static WriteCommand Write(
        string name, int arity, string syntax, string summary, JsonWrite run, bool removes = false, KeySpec? keys = null, CommandWork? work = null, KeyEventRule? events = null) =>
        new(name, arity, keys ?? KeySpec.At(1), removes ? CommandFlags.None : CommandFlags.DenyOutOfSpace, Group, summary, (ref cx) => Refuse(cx.Reply, run(ref cx)))
        {
            Syntax = syntax,
            Complexity = Complexity,
            Level = Since.Json,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | (removes ? KeyAccess.Delete : KeyAccess.Update),
            Cost = new() { PlainArgumentsMax = 0, Work = work ?? JsonCost.OfOnePath },
            Event = events ?? KeyEvent.Plain(name),
            Space = removes ? SpaceUse.Frees : SpaceUse.Adds,
        };

    /// <param name="namesRoot">True: the command asks for whole documents, which can leave in pieces.</param>
    public static ReadCommand Read(
        string name, int arity, string syntax, string summary, JsonRead run, KeySpec? keys = null, CommandWork? work = null, Func<CommandArgs, bool>? namesRoot = null)
    {
        ReadCommand? row = null;
        row = new ReadCommand(name, arity, keys ?? KeySpec.At(1), CommandFlags.None, Group, summary, (ref ReadContext cx) => ReadWithinBudget(ref cx, row!, run))
        {
            Syntax = syntax,
            Complexity = Complexity,
            Level = Since.Json,
            Cost = new() { PlainArgumentsMax = 0, Work = work ?? JsonCost.OfOnePath },
            Long = namesRoot is null ? null : (ref cx) => WholeDocuments.Begin(ref cx, row!, namesRoot(cx.Args)),
            ReplyBytes = namesRoot is null ? null : (args, view) => namesRoot(args) ? WholeDocuments.BytesOf(row!, args, view) : 0,
            Routing = new() { Crossing = name == "JSON.MGET" ? Crossing.SplitValues : Crossing.OneSlot },
        };
        return row;
    }

    /// <summary>The path behind the key; by default the legacy root.</summary>
    public static ReadOnlySpan<byte> PathOf(CommandArgs args) => args.Count > 2 ? args[2] : "."u8;

    /// <summary>Nothing but the root stands behind the key.</summary>
    public static bool NamesRoot(CommandArgs args) => args.Count <= 3 && JsonPath.NamesRoot(PathOf(args));

    /// <summary>Reads an optional argument. Without it the number stays.</summary>
    public static bool TryReadInteger(CommandArgs args, int at, ref long number) => at >= args.Count || CommandNumbers.TryParse(args[at], out number);

    /// <summary>The error for an option of RedisJSON that KvNode does not have; null for any other word.</summary>
    public static string? Lacks(ReadOnlySpan<byte> word, string option) => Ascii.EqualsIgnoreCase(word, option) ? $"ERR KvNode's JSON lacks the option {option}" : null;

    /// <summary>A short path can take any time. So a read gets a budget of its own where no script or transaction has set one.</summary>
    private static void ReadWithinBudget(ref ReadContext cx, ReadCommand row, JsonRead run)
    {
        var (meter, budget, replyAt) = (cx.Db.Meter, default(WorkBudget), cx.Reply.Length);
        if (!meter.IsOn && !NamesRoot(cx.Args))
        {
            (meter, budget) = (new WorkMeter(), WorkBudget.In(cx.Db, cx.State.OwnMemory));
            meter.Start(budget.WorkMax, budget.BytesMax);
        }

        try
        {
            if (run(ref cx, meter) is { } error)
            {
                cx.Reply.Truncate(replyAt);
                Refuse(cx.Reply, error);
            }
        }
        catch (OverBudgetException e) when (meter != cx.Db.Meter)
        {
            cx.Reply.Truncate(replyAt);
            cx.Reply.Error(budget.Refusal(row, e, BudgetStep.Read, ClientInfo.Behind(cx.Reply)));
        }
    }

    private static void Refuse(RespWriter reply, string? error)
    {
        if (ReferenceEquals(error, JsonBuffer.TooLong))
        {
            _ = reply.RefuseOverLimit(Encoding.Latin1.GetBytes(JsonBuffer.TooLong));
        }
        else if (error is not null)
        {
            reply.Error(Encoding.Latin1.GetBytes(error));
        }
    }
}
