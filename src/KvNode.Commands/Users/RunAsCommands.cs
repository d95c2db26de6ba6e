using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>Scripts run commands with the rights of their user, on every node. In the log and among reads, <c>AS user</c> stands before the
/// script of a user that is not <c>default</c>, and before each client's command that changes rights or settings. No client can send these
/// commands.</summary>
internal static class RunAsCommands
{
    private const int CommandAt = 2;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("AS", -3, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Runs a script with the rights of a user.", Run)
        {
            Syntax = "username command [arg [arg ...]]",
            HiddenFlags = CommandFlags.Write,
            Cost = new() { Work = CommandCost.OfScript },
            IsSecret = static (args, at) => at >= CommandAt && CommandTable.Default.TryFindRow(args.From(CommandAt), out var inner)
                && inner.IsSecret?.Invoke(args.From(CommandAt), at - CommandAt) == true,
            Budget = BudgetRule.Always,
            Space = SpaceUse.Delegates,
        },
        new WriteCommand("NOSPACE", -2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Runs a script whose commands cannot take more space.", RunWithoutSpace)
        {
            Syntax = "command [arg [arg ...]]",
            HiddenFlags = CommandFlags.Write,
            Cost = new() { Work = CommandCost.OfScript },
            Budget = BudgetRule.Always,
            Space = SpaceUse.Delegates,
        },
        new WriteCommand("ONESLOT", -2, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "server",
            "Runs a script that may reach only the slot of its declared keys.", RunInOneSlot)
        {
            Syntax = "command [arg [arg ...]]",
            HiddenFlags = CommandFlags.Write,
            Cost = new() { Work = CommandCost.OfScript },
            Budget = BudgetRule.Always,
            Space = SpaceUse.Delegates,
            Level = Since.Front,
        },
        new ReadCommand("ONESLOT_RO", -2, KeySpec.None, CommandFlags.NoScript, "server",
            "Runs a script that only reads, and may reach only the slot of its declared keys.", RunInOneSlot)
        {
            Syntax = "command [arg [arg ...]]",
            Level = Since.Front,
        },
        new ReadCommand("AS_RO", -3, KeySpec.None, CommandFlags.NoScript, "server",
            "Runs a script that only reads with the rights of a user.", Run)
        {
            Syntax = "username command [arg [arg ...]]",
        },
    ];

    /// <summary>The form in which a script of this user stands in the log; null: as the client sent it.</summary>
    public static byte[]? LogForm(CommandArgs args, Caller user) => user.Name == User.DefaultName ? null : Write("AS"u8, args, user);

    /// <summary>The same for a command that changes rights. The client's node may not know yet that the user has lost its own.</summary>
    /// <param name="form">Enters the log in place of the arguments; null: they do.</param>
    public static byte[]? LogForm(CommandArgs args, byte[]? form, Caller user) =>
        ReferenceEquals(user, User.OfNode) ? form : Write("AS"u8, form is null ? args : CommandReader.Parse(form), user);

    /// <inheritdoc cref="LogForm(CommandArgs, Caller)"/>
    public static byte[]? ReadForm(CommandArgs args, Caller user) => user.Name == User.DefaultName ? null : Write("AS_RO"u8, args, user);

    /// <summary>The form of a script when the store has outgrown <c>maxmemory</c>. All nodes must refuse the same of its commands.</summary>
    public static byte[] WithoutSpace(CommandArgs args) => args.Behind(0, "NOSPACE"u8.ToArray());

    /// <summary>The form of a script that a front has passed on. Its client takes all shards for one server, so KEYS must not answer for one of them.</summary>
    public static byte[] InOneSlot(CommandArgs args, bool isRead) => args.Behind(0, isRead ? "ONESLOT_RO"u8.ToArray() : "ONESLOT"u8.ToArray());

    private static byte[] Write(ReadOnlySpan<byte> name, CommandArgs args, Caller user) =>
        args.Behind(0, name.ToArray(), Encoding.Latin1.GetBytes(user.Name));

    /// <summary>The name of the user that stands before a command; null if there is none.</summary>
    public static string? UserOf(CommandSpec command, CommandArgs args) => command.Name switch
    {
        "AS" => Encoding.Latin1.GetString(args[1]),
        "ONESLOT" => UserOf(Find(args.From(1)), args.From(1)),
        _ => null,
    };

    /// <summary>The command that the client has sent: its user's name may stand before it.</summary>
    public static CommandSpec SentBy(CommandSpec command, ref CommandArgs args)
    {
        while (command.Name is "AS" or "AS_RO" or "NOSPACE" or "ONESLOT" or "ONESLOT_RO")
        {
            args = args.From(InnerAt(command, args));
            command = command is ReadCommand ? FindRead(args) : Find(args);
        }

        return command;
    }

    private static void Run(ref WriteContext cx)
    {
        var args = cx.Args.From(CommandAt);
        var command = Find(args);
        var user = cx.State.Users.Find(cx.Db, cx.Args[1]) ?? User.Nobody;
        if (user.Rights.Check(command, args, cx.State.Users.ScopeOf(cx.Db.Database, cx.Level), out var at) is var denial and not Denial.None)
        {
            if (ClientInfo.Behind(cx.Reply) is { } client)
            {
                cx.State.Users.Refusals.Add(denial, isWithinTransaction: cx.ScriptBudget is not null, AccessLog.SubjectOf(denial, command, args, at), client.User, client);
            }

            Refusals.Write(cx.Reply, denial, command, Encoding.Latin1.GetString(cx.Args[1]));
            return;
        }

        Run(ref cx, command, args, user, cx.HasNoSpace, cx.IsInOneSlot);
    }

    private static int InnerAt(CommandSpec command, CommandArgs args) => command.Name switch
    {
        "AS" or "AS_RO" => CommandAt,
        "NOSPACE" when FullNamespaces.AreNamedBy(args) => FullNamespaces.CommandAt,
        _ => 1,
    };

    private static void RunBesideFullNamespaces(ref WriteContext cx)
    {
        var args = cx.Args.From(FullNamespaces.CommandAt);
        var full = cx.State.FullNamespaces = new FullNamespaces(cx.State.Settings.Namespaces, cx.Args);
        try
        {
            Run(ref cx, Find(args), args, cx.User, hasNoSpace: false, cx.IsInOneSlot);
        }
        finally
        {
            cx.State.FullNamespaces = null;
        }

        if (full.Exceeded is { } name && ClientInfo.Behind(cx.Reply) is not null)
        {
            cx.Stats?.Namespaces.CountRefusal(name);
        }
    }

    private static void RunWithoutSpace(ref WriteContext cx)
    {
        if (cx.Level >= Since.Namespaces && FullNamespaces.AreNamedBy(cx.Args))
        {
            RunBesideFullNamespaces(ref cx);
            return;
        }

        var args = cx.Args.From(1);
        Run(ref cx, Find(args), args, cx.User, hasNoSpace: true, cx.IsInOneSlot);
    }

    private static void RunInOneSlot(ref WriteContext cx)
    {
        var args = cx.Args.From(1);
        Run(ref cx, Find(args), args, cx.User, cx.HasNoSpace, isInOneSlot: true);
    }

    /// <exception cref="InvalidDataException">Another version of the program has made the entry.</exception>
    private static WriteCommand Find(CommandArgs args) =>
        CommandTable.Default.TryFindRow(args, out var row) && row is WriteCommand { Cost.AppliesSlowly: true } or WriteCommand { Name: "AS" or "ONESLOT" }
            && row.ArityFits(args.Count)
            ? (WriteCommand)row
            : throw new InvalidDataException("a log entry holds a script that this program does not know; it is too old for this log");

    private static ReadCommand FindRead(CommandArgs args)
    {
        var isKnown = CommandTable.Default.TryFindRow(args, out var row);
        Invariant.Check(isKnown, "a read that was accepted is still known");
        return (ReadCommand)row!;
    }

    private static void Run(ref WriteContext cx, WriteCommand command, CommandArgs args, Caller? user, bool hasNoSpace, bool isInOneSlot)
    {
        _ = command.Stats.Calls.Add();
        var inner = cx.ForInner(args) with { Stats = cx.Stats, User = user, HasNoSpace = hasNoSpace, IsInOneSlot = isInOneSlot };
        command.RunMetered(ref inner);
    }

    private static void Run(ref ReadContext cx) => Run(ref cx, cx.Args.From(CommandAt), cx.State.Users.Find(cx.Db, cx.Args[1]) ?? User.Nobody, cx.IsInOneSlot);

    private static void RunInOneSlot(ref ReadContext cx) => Run(ref cx, cx.Args.From(1), cx.User, isInOneSlot: true);

    private static void Run(ref ReadContext cx, CommandArgs args, Caller? user, bool isInOneSlot)
    {
        var command = FindRead(args);
        _ = command.Stats.Calls.Add();
        var inner = new ReadContext(args, cx.Db, cx.Reply, cx.Cursors)
        {
            ClusterMs = cx.ClusterMs,
            State = cx.State,
            ScriptBudget = cx.ScriptBudget,
            User = user,
            IsInOneSlot = isInOneSlot,
        };
        command.Run(ref inner);
    }
}
