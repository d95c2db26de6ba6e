using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>ACL: the users of the cluster and their rights. Changes go through the log, so all nodes have the same users.</summary>
internal static class AclCommands
{
    private const CommandFlags Anytime = CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;
    private const CommandFlags Admin = Anytime | CommandFlags.Admin;
    private const int PasswordBitsMax = 4096;
    private const int PasswordBits = 256;
    private const int EntriesShown = 10;

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("ACL", "server", "Users and their rights.")
        {
            Since = "6.0.0",
            Subcommands = [.. Reads(), .. Writes(), .. Locals()],
        },
    ];

    private static CommandSpec[] Reads() =>
    [
        Read("ACL|LIST", 2, "", "Lists the users, with the rules that make them.", static (ref cx) => List(ref cx, isNames: false)),
        Read("ACL|USERS", 2, "", "Lists the names of the users.", static (ref cx) => List(ref cx, isNames: true)),
        Read("ACL|GETUSER", 3, "username", "Returns the rules of a user.", GetUser),
        Read("ACL|DRYRUN", -4, "username command [arg [arg ...]]", "Says whether a user may run a command, and does not run it.", DryRun),
    ];

    private static ReadCommand Read(string name, int arity, string syntax, string summary, ReadHandler run) =>
        new(name, arity, KeySpec.None, Admin, "server", summary, run)
        {
            Syntax = syntax,
            Since = name == "ACL|DRYRUN" ? "7.0.0" : "6.0.0",
            Complexity = "O(N) where N is the number of users and rules.",
            HiddenFlags = CommandFlags.ReadOnly,
            Cost = new() { Work = name == "ACL|DRYRUN" ? EstimateDryRun : null },
        };

    /// <summary>The dry run of a query by label finds all its series.</summary>
    private static long EstimateDryRun(CommandArgs args, KeyspaceView view) =>
        CommandTable.Default.TryFindForClients(args.From(3), out var row) && row.Reach.Right == UnnamedRight.ReadFound ? CommandLimits.PromptCostMax + 1 : 0;

    private static CommandSpec[] Writes() =>
    [
        new WriteCommand("ACL|SETUSER", -3, KeySpec.None, Admin | CommandFlags.AnyKey, "server", "Makes a user, or changes its rules.", SetUser)
        {
            Syntax = "username [rule [rule ...]]",
            Complexity = "O(N) where N is the number of rules.",
            HiddenFlags = CommandFlags.Write,
            Check = RulesFit,
            Cost = new() { AppliesSlowly = true },
            LogForm = static (args, user) => RunAsCommands.LogForm(args, WithoutPasswords(args), user),
            Event = KeyEvent.None,
            IsSecret = static (_, at) => at > 2,
            Budget = BudgetRule.Exempt,
            Space = SpaceUse.Frees,
            Routing = new() { Crossing = Crossing.Users },
        },
        new WriteCommand("ACL|DELUSER", -3, KeySpec.None, Admin | CommandFlags.AnyKey, "server",
            "Deletes users, and closes their connections.", DeleteUsers)
        {
            Syntax = "username [username ...]",
            HiddenFlags = CommandFlags.Write,
            Cost = new() { AppliesSlowly = true },
            LogForm = static (args, user) => RunAsCommands.LogForm(args, form: null, user),
            Event = KeyEvent.None,
            Budget = BudgetRule.Exempt,
            Space = SpaceUse.Frees,
            Routing = new() { Crossing = Crossing.Users },
        },
    ];

    private static CommandSpec[] Locals() =>
    [
        new LocalCommand("ACL|WHOAMI", 2, Anytime, "server", "Returns the name of this connection's user.",
            static (ref cx) => cx.Reply.Bulk(Encoding.Latin1.GetBytes(cx.Client.User.Name))),
        new LocalCommand("ACL|CAT", -2, Anytime, "server", "Lists the categories of commands, or the commands of one.", Categories)
        {
            Syntax = "[categoryname]",
        },
        new LocalCommand("ACL|GENPASS", -2, Anytime, "server", "Makes a random password.", MakePassword)
        {
            Syntax = "[bits]",
        },
        new LocalCommand("ACL|LOG", -2, Admin, "server", "Lists what this node has refused lately, or forgets it.", ShowLog)
        {
            Syntax = "[count | RESET]",
            Complexity = "O(N) where N is the number of entries.",
        },
        new AsyncCommand("ACL|LOAD", 2, KeySpec.None, Admin, "server",
            "Makes the users those of this node's --acl-file.", static cx => AclFileCommands.LoadAsync(cx))
        {
            Complexity = "O(N) where N is the number of users.",
            Routing = new() { Crossing = Crossing.DataPort },
        },
        new AsyncCommand("ACL|SAVE", 2, KeySpec.None, Admin, "server",
            "Writes the users to this node's --acl-file. The cluster keeps them without it.", static cx => AclFileCommands.SaveAsync(cx))
        {
            Complexity = "O(N) where N is the number of users.",
        },
        CommandHelp.Row("ACL", "server", "6.0.0"),
    ];

    private static void List(ref ReadContext cx, bool isNames) =>
        cx.Reply.Bulks(
            cx.State.Users.In(cx.Db).Values.Select(user => isNames ? user.Name : $"user {user.Name} {user.Rights.Description}"), Encoding.Latin1);

    private static void GetUser(ref ReadContext cx)
    {
        if (cx.State.Users.Find(cx.Db, cx.Args[2]) is not { Rights: var rights })
        {
            cx.Reply.Null();
            return;
        }

        // Strict clients fail on fields that Redis lacks, so only a user with such a rule has its field.
        var limits = new[] { (Name: "work-budget", Value: rights.WorkBudgetMs), (Name: "maxclients", Value: rights.ClientsMax) }
            .Where(static limit => limit.Value > 0).ToList();
        cx.Reply.MapHeader(3 + CountFields(rights.Selectors[0]) + limits.Count);
        Bulk(cx.Reply, "flags");
        cx.Reply.Bulks(rights.Flags, Encoding.Latin1, isSet: true);

        Bulk(cx.Reply, "passwords");
        cx.Reply.Bulks(rights.Passwords, Encoding.Latin1);

        Describe(cx.Reply, rights.Selectors[0]);
        Bulk(cx.Reply, "selectors");
        cx.Reply.ArrayHeader(rights.Selectors.Count - 1);
        foreach (var selector in rights.Selectors.Skip(1))
        {
            cx.Reply.MapHeader(CountFields(selector));
            Describe(cx.Reply, selector);
        }

        foreach (var (name, value) in limits)
        {
            cx.Reply.Pair(Encoding.ASCII.GetBytes(name), value);
        }
    }

    private static int CountFields(Selector selector) => selector.Databases.IsAll ? 3 : 4;

    private static void Describe(RespWriter reply, Selector selector)
    {
        Pair(reply, "commands"u8, selector.Commands.Description);
        Pair(reply, "keys"u8, selector.KeyRules);
        Pair(reply, "channels"u8, selector.ChannelRules);
        if (!selector.Databases.IsAll)
        {
            Pair(reply, "databases"u8, selector.Databases == DatabaseSet.None ? "" : selector.Databases.Rule);
        }
    }

    private static void DryRun(ref ReadContext cx)
    {
        var command = cx.Args.From(3);
        if (cx.State.Users.Find(cx.Db, cx.Args[2]) is not { } user)
        {
            RespError.Because(cx.Reply, $"User '{Text(cx.Args[2])}' not found");
        }
        else if (!CommandTable.Default.TryFindForClients(command, out var row))
        {
            RespError.Because(cx.Reply, $"Command '{Text(command[0])}' not found");
        }
        else if (!row.ArityFits(command.Count))
        {
            RespError.WrongArity(cx.Reply, row.Name);
        }
        else if (user.Rights.Check(row, command, cx.State.Users.ScopeOf(cx.Db.Database), out var at) is not Denial.None and var denial)
        {
            Bulk(cx.Reply, Refusals.OfDryRun(denial, row, command, at, user.Name, cx.Db.Database));
        }
        else if (row.Reach.DryRun?.Invoke(cx, user, command) is { } reason)
        {
            Bulk(cx.Reply, reason);
        }
        else
        {
            cx.Reply.Ok();
        }
    }

    private static bool RulesFit(CommandArgs args, RespWriter reply)
    {
        if (UserRights.ProblemOfName(Text(args[2])) is { } wrongName)
        {
            RespError.Because(reply, wrongName);
            return false;
        }

        // Each rule is compared with all before it.
        var bytes = 0L;
        for (var i = 3; i < args.Count; i++)
        {
            bytes += args[i].Length;
        }

        if (bytes > CommandLimits.UserBytesMax)
        {
            RespError.Because(reply, RuleProblem.TooLong);
            return false;
        }

        if (!TryGetRules(args, ClusterLevel.OfThisProgram, reply, out var rules))
        {
            return false;
        }

        var rights = new UserRights(isStrict: true);
        foreach (var rule in rules)
        {
            // The user may have the password that is to go.
            if (rights.Apply(rule) is not (null or RuleProblem.NoSuchPassword) and var problem)
            {
                if (rule[0] is not ('+' or '-' or '('))
                {
                    // It is refused when it is applied: the rules that the user has may give another reason. Unknown commands are not.
                    return true;
                }

                RespError.Because(reply, RuleProblem.Of(rule, problem));
                return false;
            }
        }

        return true;
    }

    private static bool TryGetRules(CommandArgs args, int level, RespWriter reply, out List<string> rules)
    {
        var problem = UserRights.JoinSelectors(args.CopyFrom(3).Select(Encoding.Latin1.GetString), level, out rules);
        if (problem is not null)
        {
            RespError.Because(reply, problem + ".");
        }

        return problem is null;
    }

    /// <summary>The log is no place for passwords: it has their hashes.</summary>
    private static byte[] WithoutPasswords(CommandArgs args) => CommandArgs.Encode([.. args.CopyFrom(0).Select(static (word, at) =>
        at > 2 && word is [(byte)'>' or (byte)'<', .. var password] ? Encoding.ASCII.GetBytes((word[0] == '>' ? "#" : "!") + PasswordHash.Of(password)) : word)]);

    private static void SetUser(ref WriteContext cx)
    {
        if (!TryGetRules(cx.Args, cx.Level, cx.Reply, out var rules))
        {
            return;
        }

        if (cx.State.Users.TryChange(cx.Db, cx.Args[2], rules, cx.Level) is { } problem)
        {
            RespError.Because(cx.Reply, problem);
        }
        else
        {
            cx.Reply.Ok();
        }
    }

    private static void DeleteUsers(ref WriteContext cx)
    {
        for (var i = 2; i < cx.Args.Count; i++)
        {
            if (Text(cx.Args[i]) == User.DefaultName)
            {
                cx.Reply.Error("ERR The 'default' user cannot be removed"u8);
                return;
            }
        }

        var deleted = 0;
        for (var i = 2; i < cx.Args.Count; i++)
        {
            deleted += cx.State.Users.TryDelete(cx.Db, cx.Args[i]) ? 1 : 0;
        }

        cx.Reply.Integer(deleted);
    }

    private static void Categories(ref LocalContext cx)
    {
        if (cx.Args.Count > 3)
        {
            RespError.WrongSubcommandArity(cx.Reply, "ACL"u8, cx.Args[1]);
        }
        else if (cx.Args.Count == 2)
        {
            cx.Reply.Bulks(CommandDescription.Categories.Select(static category => category.Name), Encoding.ASCII);
        }
        else if (CommandDescription.CategoryOf(cx.Args[2]) is { } category)
        {
            CommandDescription.WriteNames(cx.Reply, row => row.AllCategories.HasFlag(category));
        }
        else
        {
            RespError.Because(cx.Reply, $"Unknown category '{Text(cx.Args[2])}'");
        }
    }

    private static void MakePassword(ref LocalContext cx)
    {
        long bits = PasswordBits;
        if (cx.Args.Count > 3)
        {
            RespError.WrongSubcommandArity(cx.Reply, "ACL"u8, cx.Args[1]);
        }
        else if (cx.Args.Count == 3 && !CommandNumbers.TryParse(cx.Args[2], out bits))
        {
            cx.Reply.Error(RespError.NotInteger);
        }
        else if (bits is <= 0 or > PasswordBitsMax)
        {
            cx.Reply.Error(RespError.Compose(
                "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to "u8, PasswordBitsMax, default));
        }
        else
        {
            Bulk(cx.Reply, RandomNumberGenerator.GetHexString((int)(bits + 3) / 4, lowercase: true));
        }
    }

    private static void ShowLog(ref LocalContext cx)
    {
        long count = EntriesShown;
        if (cx.Args.Count > 3)
        {
            RespError.WrongSubcommandArity(cx.Reply, "ACL"u8, cx.Args[1]);
            return;
        }

        if (cx.Args.Count == 3 && Ascii.EqualsIgnoreCase(cx.Args[2], "RESET"u8))
        {
            cx.Node.Users.Refusals.Clear();
            cx.Reply.Ok();
            return;
        }

        if (cx.Args.Count == 3 && !CommandNumbers.TryParse(cx.Args[2], out count))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        var entries = cx.Node.Users.Refusals.Newest((int)Math.Clamp(count, 0, CommandLimits.RefusalsMax));
        cx.Reply.ArrayHeader(entries.Length);
        foreach (var entry in entries)
        {
            Show(cx.Reply, entry);
        }
    }

    private static void Show(RespWriter reply, AccessLog.Entry entry)
    {
        reply.MapHeader(10);
        reply.Pair("count"u8, entry.Count);
        Pair(reply, "reason"u8, entry.Reason switch
        {
            Denial.Login => "auth",
            Denial.Certificate => "tls-cert",
            _ => entry.Reason.ToString().ToLowerInvariant(),
        });
        Pair(reply, "context"u8, entry.Context);
        Pair(reply, "object"u8, entry.Subject);
        Pair(reply, "username"u8, entry.User);
        Bulk(reply, "age-seconds");
        reply.Double(Encoding.ASCII.GetBytes(((Environment.TickCount64 - entry.AtMs) / 1000.0).ToString(CultureInfo.InvariantCulture)));
        Pair(reply, "client-info"u8, entry.Client);
        reply.Pair("entry-id"u8, entry.Id);
        reply.Pair("timestamp-created"u8, entry.CreatedMs);
        reply.Pair("timestamp-last-updated"u8, entry.UpdatedMs);
    }

    private static string Text(ReadOnlySpan<byte> bytes) => Encoding.Latin1.GetString(bytes);

    private static void Pair(RespWriter reply, ReadOnlySpan<byte> name, string text) => reply.Pair(name, Encoding.Latin1.GetBytes(text));

    private static void Bulk(RespWriter reply, string text) => reply.Bulk(Encoding.Latin1.GetBytes(text));
}
