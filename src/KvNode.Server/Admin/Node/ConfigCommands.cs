using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>The rows of CONFIG, and the settings of the cluster, which CONFIG SET changes on all nodes. <see cref="OwnConfigCommands"/> has those of one node.</summary>
internal static class ConfigCommands
{
    private const CommandFlags OfAll = CommandFlags.Loading | CommandFlags.Stale;

    private static readonly ConditionalWeakTable<IReadOnlyList<KeyValuePair<string, string>>, SettingList> Lists = [];

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("CONFIG", "server", "Settings.")
        {
            Since = "2.0.0",
            Subcommands = Subcommands(),
        },
    ];

    private static CommandSpec[] Subcommands() =>
    [
        new LocalCommand("CONFIG|GET", -3, OfAll | CommandFlags.Admin | CommandFlags.NoScript, "server",
            "Returns names and values of the settings whose names match.", Get)
        {
            Syntax = "parameter [parameter ...]",
            Complexity = "O(N) where N is the number of patterns.",
            Routing = new() { CatchesUp = static _ => true, IsRepeatable = true, PromptBytesMax = 128 },
        },
        SetRow(),
        new LocalCommand("CONFIG|RESETSTAT", 2, OfAll | CommandFlags.Admin | CommandFlags.NoScript, "server",
            "Lets this node's statistics begin anew.", ResetStatistics),
        new AsyncCommand("CONFIG|REWRITE", 2, KeySpec.None, OfAll | CommandFlags.Admin | CommandFlags.NoScript, "server",
            "Writes the present settings into this node's configuration file.", OwnConfigCommands.RewriteAsync)
        {
            Routing = new() { CatchesUp = static _ => true },
            Since = "2.8.0",
        },
        CommandHelp.Row("CONFIG", "server", "5.0.0"),
    ];

    private static WriteCommand SetRow()
    {
        const CommandFlags Flags = OfAll | CommandFlags.Admin | CommandFlags.NoScript;
        const string Summary = "Changes settings of the cluster on all nodes, and those of a node at this one.";
        AsyncCommand? ofNode = null;
        var row = new WriteCommand("CONFIG|SET", -4, KeySpec.None, Flags | CommandFlags.AnyKey, "server", Summary, Set)
        {
            Syntax = "parameter value [parameter value ...]",
            Complexity = "O(N) where N is the number of settings.",
            HiddenFlags = CommandFlags.Write,
            Tips = ["request_policy:all_nodes", "response_policy:all_succeeded"],
            Cost = new() { AppliesSlowly = true },
            LogForm = static (args, user) => RunAsCommands.LogForm(args, WithoutPassword(args), user),
            Check = static (args, reply) => OwnConfigCommands.NamesOwnSetting(args)
                || (NamesOnlyChangeable(args, reply) && Change(ClusterSettings.Default, args, ClusterLevel.OfThisProgram, reply) is not null),
            Routing = new() { Variant = args => OwnConfigCommands.NamesOwnSetting(args) || NamespaceChange.IsNamedBy(args) ? ofNode : null, Crossing = Crossing.Settings },
            Event = KeyEvent.None,
            IsSecret = static (args, at) => args.IsBehind(at, "requirepass"u8) || args.IsBehind(at, "masterauth"u8) || args.IsBehind(at, "sync-pairs"u8)
                || args.IsBehind(at, "rename-command"u8),
            Budget = BudgetRule.Exempt,
            Space = SpaceUse.Frees,
        };
        ofNode = new AsyncCommand(row.Name, row.Arity, KeySpec.None, Flags, "server", Summary, OwnConfigCommands.SetAsync)
        {
            IsSecret = row.IsSecret,

            // The user may just have lost the right at another node.
            Routing = new() { StandsFor = row, CatchesUp = static _ => true, ReportsLag = true },
        };
        return row;
    }

    private static void Get(ref LocalContext cx)
    {
        var (_, settings, names) = ListOf(cx.Node);
        if (cx.Client.Info.IsAtBalancerPort)
        {
            settings = Array.ConvertAll(settings, static setting => setting.Key == "cluster-enabled" ? KeyValuePair.Create(setting.Key, "no") : setting);
        }

        WriteMatching(ref cx, first: 2, settings, names);
    }

    /// <param name="first">The arguments from this one on are patterns for the names.</param>
    /// <param name="settings">A value has one character for each byte.</param>
    /// <param name="names">From <see cref="NamesOf"/>, if the caller has them.</param>
    public static void WriteMatching(ref LocalContext cx, int first, KeyValuePair<string, string>[] settings, byte[][]? names = null)
    {
        var wanted = new bool[settings.Length];
        names ??= NamesOf(settings);
        var patterns = new HashSet<string>(StringComparer.Ordinal);
        for (var i = first; i < cx.Args.Count; i++)
        {
            if (!CommandGlob.Fits(cx.Args[i], cx.Reply))
            {
                return;
            }

            if (!patterns.Add(Encoding.Latin1.GetString(cx.Args[i])))
            {
                continue;
            }

            if (patterns.Count > CommandLimits.PromptArgumentsMax)
            {
                patterns.Clear();
            }

            ReadQuota.Current?.Spend(((long)names.Length + cx.Args[i].Length) * WorkMeter.VisitPrice);
            var glob = new CommandGlob(cx.Args[i]);
            for (var s = 0; s < wanted.Length; s++)
            {
                wanted[s] = wanted[s] || glob.Matches(names[s]);
            }
        }

        cx.Reply.MapHeader(wanted.Count(static isWanted => isWanted));
        for (var s = 0; s < wanted.Length; s++)
        {
            if (wanted[s])
            {
                cx.Reply.Bulk(Encoding.UTF8.GetBytes(settings[s].Key));
                cx.Reply.Bulk(Encoding.Latin1.GetBytes(settings[s].Value));
            }
        }
    }

    private static byte[][] NamesOf(KeyValuePair<string, string>[] settings) => Array.ConvertAll(settings, static setting => CommandGlob.Encode(setting.Key));

    /// <summary>Monitors ask often, so the list is kept until a setting of the cluster or of the node changes. Each change makes a new object.</summary>
    private static SettingList ListOf(IFeatureHost node)
    {
        using var view = node.OpenView();
        var (ofCluster, ofNode) = (ClusterSettings.In(view), node.Settings);
        if (!Lists.TryGetValue(ofNode, out var list) || !ReferenceEquals(list.OfCluster, ofCluster))
        {
            var settings = AllSettings(ofCluster, ofNode);
            list = new SettingList(ofCluster, settings, NamesOf(settings));
            Lists.AddOrUpdate(ofNode, list);
        }

        return list;
    }

    private static KeyValuePair<string, string>[] AllSettings(ClusterSettings ofCluster, IReadOnlyList<KeyValuePair<string, string>> ofNode)
    {
        var rows = ofCluster.PresentRows.Concat(IdleSettings.Rows).Where(static row => !row.IsHidden)
            .Select(row => KeyValuePair.Create(row.Name, row.TextOf(ofCluster))).ToArray();

        // Some can also be set by a flag, which counts until CONFIG SET says something else. For save, an empty value says so too.
        var flags = ofNode.Where(flag => !ofCluster.Idle.ContainsKey(flag.Key))
            .Select(static flag => KeyValuePair.Create(flag.Key, ByteText.Encode(flag.Value))).ToArray();
        return
        [
            .. flags.Where(flag => !Array.Exists(rows, row => row.Key == flag.Key && row.Value.Length > 0)),
            .. rows.Where(row => row.Value.Length > 0 || !Array.Exists(flags, flag => flag.Key == row.Key)),
        ];
    }

    private static void Set(ref WriteContext cx)
    {
        if (NewerThan(cx.Level, cx.Args) is { } newer)
        {
            // Older nodes do not know the setting, and change nothing either.
            RespError.SettingRefused(cx.Reply, newer.Name, $"it needs cluster level {newer.Level}");
        }
        else if (Change(ClusterSettings.In(cx.Db), cx.Args, cx.Level, cx.Reply) is { } changed)
        {
            var newRule = changed.SpreadKeys.Text == cx.State.SpreadKeys.Text ? null : new SpreadRule(changed.SpreadKeys);
            if (newRule is not null && SpreadChange.RefusalOf(cx, newRule) is { } refusal)
            {
                RespError.SettingRefused(cx.Reply, ClusterSettings.SpreadKeysName, refusal);
                return;
            }

            if (cx.Level >= Since.SettingObjections && ObjectionOfFeatures(cx, changed) is var (name, reason))
            {
                RespError.SettingRefused(cx.Reply, name, reason);
                return;
            }

            if (cx.Level >= Since.CheckedAclChanges && TrySetPassword(ref cx, changed) is { } problem)
            {
                RespError.SettingRefused(cx.Reply, "requirepass", problem);
                return;
            }

            changed = cx.Level < Since.StoredIdleDefaults ? changed.WithoutIdleDefaults() : changed;
            changed.Save(cx.Db);
            if (newRule is not null && SlotTable.In(cx.Db) is { } table)
            {
                // The leader then brings the shard's record in line, and the other shards learn the prefixes from it.
                table.WithRule(newRule).Save(cx.Db);
            }

            cx.State.TakeSettings(changed, cx.Db, cx.Channels, cx.Stats);
            if (cx.Level < Since.CheckedAclChanges)
            {
                // Level 1 ignores a password for which the users have no room.
                _ = TrySetPassword(ref cx, changed);
            }

            cx.Reply.Ok();
        }
    }

    private static (string Name, string Reason)? ObjectionOfFeatures(scoped in WriteContext cx, ClusterSettings changed)
    {
        var view = cx.Db;
        var before = ClusterSettings.In(view);
        return NamespaceSet.FindProblem(before, changed)
            ?? cx.State.Features.Select(feature => feature.ObjectToSettings(view, before, changed)).FirstOrDefault(static objection => objection is not null);
    }

    /// <summary>Only the gate asks this, so a node can still give an immutable setting to the log.</summary>
    private static bool NamesOnlyChangeable(CommandArgs args, RespWriter reply)
    {
        for (var i = 2; i < args.Count; i += 2)
        {
            var row = ClusterSettings.Find(args[i]);
            if (row is { IsImmutable: true })
            {
                RespError.SettingRefused(reply, row.Name, ClusterSetting.Immutable);
                return false;
            }

            if (row is null && RedisNames.All.FirstOrDefault(Encoding.Latin1.GetString(args[i]).ToLowerInvariant().Equals) is { } name)
            {
                RespError.SettingRefused(reply, name, RedisNames.RefusalOf(name));
                return false;
            }
        }

        return true;
    }

    private static ClusterSetting? NewerThan(int level, CommandArgs args)
    {
        for (var i = 2; i < args.Count; i += 2)
        {
            if (ClusterSettings.Find(args[i]) is { } row && row.Level > level)
            {
                return row;
            }
        }

        return null;
    }

    /// <returns>The problem, or null.</returns>
    private static string? TrySetPassword(ref WriteContext cx, ClusterSettings settings) => PasswordAt(cx.Args) == 0 ? null
        : cx.State.Users.TryChange(cx.Db, "default"u8, settings.Password.Length > 0 ? ["resetpass", settings.Password] : ["nopass"]);

    private static void ResetStatistics(ref LocalContext cx)
    {
        cx.Node.Stats.Clear(cx.Control.StoreStatus.ExpiredKeys);
        UserReport.Clear(cx.Control);
        cx.Reply.Ok();
    }

    private static int PasswordAt(CommandArgs args)
    {
        var at = args.Count - 1;
        while (at > 2 && !Ascii.EqualsIgnoreCase(args[at - 1], "requirepass"u8))
        {
            at -= 2;
        }

        return at > 2 ? at : 0;
    }

    /// <summary>The log is no place for a password: it has the hash.</summary>
    private static byte[]? WithoutPassword(CommandArgs args)
    {
        var at = PasswordAt(args);
        if (at == 0)
        {
            return null;
        }

        var words = args.CopyFrom(0);
        words[at] = Encoding.Latin1.GetBytes(PasswordHash.Rule(args[at]));
        return CommandArgs.Encode(words);
    }

    /// <summary>All changes, or null after the error has been written.</summary>
    private static ClusterSettings? Change(ClusterSettings settings, CommandArgs args, int level, RespWriter reply)
    {
        if (args.Count % 2 != 0)
        {
            reply.Error(RespError.Syntax);
            return null;
        }

        var rows = new List<ClusterSetting>();
        for (var i = 2; i < args.Count; i += 2)
        {
            if (ClusterSettings.Find(args[i]) is not { } row)
            {
                RespError.Quoting(reply, "ERR Unknown option or number of arguments for CONFIG SET - '"u8, args[i]);
                return null;
            }

            if (rows.Exists(earlier => earlier.Name == row.Name))
            {
                RespError.SettingRefused(reply, row.Name, "duplicate parameter");
                return null;
            }

            rows.Add(row);
        }

        for (var i = 0; i < rows.Count; i++)
        {
            var text = Encoding.Latin1.GetString(args[3 + (2 * i)]);
            var (changed, problem) = rows[i].Check?.Invoke(text, level) is { } refusal ? (null, refusal) : rows[i].Change(settings, text);
            if (changed is null || rows[i].TextOf(changed).Contains('\n', StringComparison.Ordinal))
            {
                // The store keeps a line for each setting.
                RespError.SettingRefused(reply, rows[i].Name, changed is null ? ByteText.Decode(problem) : "argument must be one line");
                return null;
            }

            settings = changed;
        }

        return settings;
    }

    private sealed record SettingList(ClusterSettings OfCluster, KeyValuePair<string, string>[] Settings, byte[][] Names);
}
