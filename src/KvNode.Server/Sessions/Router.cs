using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>The way of an admitted command.</summary>
internal enum Route
{
    /// <summary>MULTI, EXEC, DISCARD or WATCH.</summary>
    TransactionStep,

    /// <summary>It joins the open transaction.</summary>
    Queue,

    /// <summary>It joins the proposer's batch. Its own length bounds its work.</summary>
    Write,

    /// <summary>It is estimated and paced.</summary>
    EstimatedWrite,

    /// <summary>A write whose time nobody knows before. A script that only reads needs no entry.</summary>
    Script,

    /// <summary>A write that only reads with these arguments: its <see cref="ReadForm"/> is routed instead.</summary>
    ReadForm,

    /// <summary>It runs on a view now, or in a batch: behind outstanding operations, or behind a read barrier.</summary>
    Read,

    /// <summary>It runs now, without the store.</summary>
    Local,

    /// <summary>It is deferred until nothing is outstanding. A blocking command may then wait for its keys.</summary>
    Alone,

    /// <summary>It is deferred, and gets a thread that keeps nobody waiting.</summary>
    Slow,
}

/// <summary>The facts that decide the route of a command, beside its row, its arguments and its size.</summary>
/// <param name="IsInTransaction">The client has said MULTI.</param>
/// <param name="HasOutstanding">Operations before it are not answered yet.</param>
/// <param name="HasManySubscriptions">To end all of them takes long.</param>
/// <param name="AreSubscribersBehind">A further message must wait.</param>
internal readonly record struct RouteFacts(bool IsInTransaction, bool HasOutstanding, bool HasManySubscriptions, bool AreSubscribersBehind);

/// <summary>Chooses the way of a command. It looks at no state: what needs a view, the <see cref="Dispatcher"/> decides on that way.</summary>
internal static class Router
{
    /// <summary>The short cut of GET, SET and their like. Outside of a transaction such a read has <see cref="Route.Read"/>. Such a write joins
    /// the batch while the store holds no long value, or if it <see cref="CommandSpec.IgnoresLongValues"/>.</summary>
    public static bool TakesShortCut(CommandSpec spec, CommandArgs args) =>
        spec.HasShortCut && args.Count <= CommandCost.FewArguments && args.Raw.Length <= CommandLimits.PromptBytesMax;

    public static Route Of(CommandSpec spec, CommandArgs args, in CallSize size, RouteFacts facts) => spec switch
    {
        TransactionCommand => Route.TransactionStep,
        not LocalCommand { IsNeverQueued: true } when facts.IsInTransaction => Route.Queue,
        WriteCommand => OfWrite(spec, args, size, facts),
        ReadCommand or LocalCommand when size.HasLongArguments || WalksMuch(spec, args, facts) => Route.Slow,
        ReadCommand { Cost.Work: not null, Wait: { } rule } when rule.TryReadTime(args, out _) => Route.Alone,
        ReadCommand => Route.Read,
        LocalCommand { Relay: not null } => Route.Alone,
        LocalCommand { IsAfterWrites: false, Routing: { CatchesUp: null, EndsWaits: false } } local when !facts.HasOutstanding || local.IsIndependent => Route.Local,
        _ => Route.Alone,
    };

    private static Route OfWrite(CommandSpec spec, CommandArgs args, in CallSize size, RouteFacts facts)
    {
        // A new setting, such as maxmemory, decides about the next command of the same pipeline.
        if ((facts.AreSubscribersBehind && spec.Flags.HasFlag(CommandFlags.PubSub)) || (!spec.HasKeys && spec.Flags.HasFlag(CommandFlags.Admin)))
        {
            return Route.Alone;
        }

        if ((spec.KeyRules.TargetWordFrom > 0 && KeyPositions.NextTarget(spec, args) <= 0) || spec.Routing.IsReadOnly?.Invoke(args) == true)
        {
            return Route.ReadForm;
        }

        if (!size.IsBounded && spec.Wait?.TryReadTime(args, out _) == true)
        {
            return Route.Alone;
        }

        if (spec.Cost.AppliesSlowly)
        {
            return Route.Script;
        }

        return size.IsBounded ? Route.Write : Route.EstimatedWrite;
    }

    /// <summary>The command walks many keys or many subscriptions. Of a subscriber's commands, only those without arguments may end every subscription.</summary>
    private static bool WalksMuch(CommandSpec spec, CommandArgs args, RouteFacts facts) =>
        spec.Flags.HasFlag(CommandFlags.Slow)
        || (facts.HasManySubscriptions && args.Count == 1 && spec.Routing.IsForSubscribers && spec is not LocalCommand { IsIndependent: true });
}
