using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>The user of a running write, for a handler whose rights depend on stored state. The log names that user, so all nodes decide alike.</summary>
internal static class CommandUser
{
    /// <returns>Null: no rights apply, because a node has given the command, or its entry is below cluster level 6.</returns>
    public static Caller? Of(in WriteContext cx)
    {
        if (cx.Level < Since.RightsToUnnamedKeys)
        {
            return null;
        }

        return cx.User ?? (cx.State.FindSender?.Invoke() is { } name ? Find(cx.State, cx.Db, name) : null);
    }

    /// <summary>The user of a read outside a script. Another member has no client for the reads of a transaction whose reply it keeps, so it asks the log.</summary>
    public static User OfRead(ClusterState state, KeyspaceView view, RespWriter reply) =>
        Find(state, view, ClientInfo.Behind(reply)?.User ?? (view is WriteView ? state.FindSender?.Invoke() : null) ?? User.DefaultName);

    /// <summary>The rule <c>work-budget=</c> of the user who has sent the present write of the entry; 0: there is none. Apply thread.</summary>
    public static long BudgetMsOfSender(ClusterState state) =>
        state.Users.HasBudgets && state.FindSender?.Invoke() is { } name ? state.Users.Find(name)?.Rights.WorkBudgetMs ?? 0 : 0;

    /// <summary>The same for the user of a write, also within a script.</summary>
    public static long BudgetMsOf(in WriteContext cx) => cx.State.Users.HasBudgets && Of(cx) is User user ? user.Rights.WorkBudgetMs : 0;

    /// <summary>The budget of a script that only reads, or of a transaction's reads.</summary>
    /// <param name="user">Null: see <see cref="OfRead"/>.</param>
    public static WorkBudget BudgetOfRead(ClusterState state, KeyspaceView view, RespWriter reply, Caller? user = null)
    {
        var budget = WorkBudget.In(view, state.OwnMemory);
        return state.Users.HasBudgets ? budget.LoweredTo(((User?)user ?? OfRead(state, view, reply)).Rights.WorkBudgetMs) : budget;
    }

    public static User Find(ClusterState state, KeyspaceView view, string name) => state.Users.In(view).GetValueOrDefault(name) ?? User.Nobody;

    /// <summary>The user could send the running command, which has one key, for this key too.</summary>
    public static bool MayRunOn(in WriteContext cx, byte[] key)
    {
        if (Of(cx) is not User { Rights: var rights } || rights.IsUnrestrictedAt(cx.Level))
        {
            return true;
        }

        cx.Db.Meter.Visit((long)rights.StepsPerKey * key.Length, rights.StepsPerKey);
        var args = CommandReader.Parse(CommandArgs.Encode(cx.Args[0].ToArray(), key));
        var isKnown = cx.State.Table.TryFindRow(args, out var command);
        Invariant.Check(isKnown, "a command that runs has a row");
        return rights.Check(command!, args, cx.State.Users.ScopeOf(cx.Db.Database, cx.Level), out _) == Denial.None;
    }
}
