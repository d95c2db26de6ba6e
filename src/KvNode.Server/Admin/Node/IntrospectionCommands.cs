using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>COMMAND: the table about itself.</summary>
internal static class IntrospectionCommands
{
    private const CommandFlags Anytime = CommandFlags.Loading | CommandFlags.Stale;

    public static CommandSpec[] Table { get; } =
    [
        new LocalCommand("COMMAND", -1, Anytime, "server", "Describes every command.", DescribeAll)
        {
            Since = "2.8.13",
            Complexity = "O(N) where N is the number of commands.",
            Acl = AclCategories.Connection,
            Tips = ["nondeterministic_output_order"],
            Subcommands = Subcommands(),
        },
    ];

    private static CommandSpec[] Subcommands() =>
    [
        new LocalCommand("COMMAND|COUNT", 2, Anytime, "server", "Returns the number of commands.",
            (ref LocalContext cx) => cx.Reply.Integer(RowsOf(cx.Node).Length))
        {
            Acl = AclCategories.Connection,
        },
        Listing("INFO", "[command-name [command-name ...]]", "2.8.13", "Describes the commands named, or all.", Describe),
        Listing("DOCS", "[command-name [command-name ...]]", "7.0.0", "Documents the commands named, or all.", Document),
        Listing("LIST", "[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]", "7.0.0",
            "Returns the names of all commands, or of those of a category or a pattern.", List),
        KeysRow("GETKEYS", "2.8.13", ClusterLevel.First, "Returns the keys a whole command names.", static (ref cx) => GetKeys(ref cx, hasFlags: false)),
        KeysRow("GETKEYSANDFLAGS", "7.0.0", Since.Redis8Commands, "Returns the keys a whole command names, and its access to each.",
            static (ref cx) => GetKeys(ref cx, hasFlags: true)),
        new LocalCommand("COMMAND|HELP", 2, Anytime, "server", "Prints this help.",
            (ref LocalContext cx) => CommandHelp.Write(cx.Reply, "COMMAND"))
        {
            Since = "5.0.0",
            Acl = AclCategories.Connection,
        },
    ];

    private static LocalCommand Listing(string name, string syntax, string since, string summary, LocalHandler run) =>
        new($"COMMAND|{name}", -2, Anytime, "server", summary, run)
        {
            Syntax = syntax,
            Since = since,
            Complexity = "O(N) where N is the number of commands.",
            Acl = AclCategories.Connection,
            Tips = ["nondeterministic_output_order"],
        };

    private static LocalCommand KeysRow(string name, string since, int level, string summary, LocalHandler run) =>
        new($"COMMAND|{name}", -3, Anytime, "server", summary, run)
        {
            Syntax = "command [arg [arg ...]]",
            Since = since,
            Level = level,
            Complexity = "O(N) where N is the number of arguments.",
            Acl = AclCategories.Connection,
        };

    private static Func<CommandSpec, bool> Enabled(IFeatureHost node) =>
        node.State.ClientRenames is { } renames ? row => !renames.IsDisabled(row.Name) : static _ => true;

    private static CommandSpec[] RowsOf(IFeatureHost node) => [.. CommandTable.Default.Rows.ToArray().Where(Enabled(node))];

    /// <summary>As in Redis, a renamed command is found by its new name, and is described by its real one.</summary>
    private static CommandSpec? Find(IFeatureHost node, ReadOnlySpan<byte> name)
    {
        var end = name.IndexOf((byte)'|') is >= 0 and var bar ? bar : name.Length;
        byte[]? real = null;
        return node.State.ClientRenames?.TryFind(name[..end], out real) != false
            && CommandTable.Default.TryFindFull(real is null ? name : [.. real, .. name[end..]], out var row) ? row : null;
    }

    private static void DescribeAll(ref LocalContext cx)
    {
        var rows = RowsOf(cx.Node);
        cx.Reply.ArrayHeader(rows.Length);
        foreach (var row in rows)
        {
            CommandDescription.WriteInfo(cx.Reply, row);
        }
    }

    private static void Describe(ref LocalContext cx)
    {
        if (cx.Args.Count == 2)
        {
            DescribeAll(ref cx);
            return;
        }

        cx.Reply.ArrayHeader(cx.Args.Count - 2);
        for (var i = 2; i < cx.Args.Count; i++)
        {
            if (Find(cx.Node, cx.Args[i]) is { } row)
            {
                CommandDescription.WriteInfo(cx.Reply, row);
            }
            else
            {
                cx.Reply.Null();
            }
        }
    }

    private static void Document(ref LocalContext cx)
    {
        var rows = new List<CommandSpec>();
        if (cx.Args.Count == 2)
        {
            rows.AddRange(RowsOf(cx.Node));
        }

        for (var i = 2; i < cx.Args.Count; i++)
        {
            // Unknown names are left out, as in Redis.
            if (Find(cx.Node, cx.Args[i]) is { } row)
            {
                rows.Add(row);
            }
        }

        cx.Reply.MapHeader(rows.Count);
        foreach (var row in rows)
        {
            CommandDescription.WriteDocs(cx.Reply, row);
        }
    }

    private static void List(ref LocalContext cx)
    {
        var filter = cx.Args.Count == 5 && Ascii.EqualsIgnoreCase(cx.Args[2], "FILTERBY"u8) ? cx.Args[3] : default;
        var isEnabled = Enabled(cx.Node);
        if (cx.Args.Count == 2)
        {
            CommandDescription.WriteNames(cx.Reply, isEnabled);
        }
        else if (Ascii.EqualsIgnoreCase(filter, "MODULE"u8))
        {
            var category = ModuleCommands.CategoryOf(Encoding.Latin1.GetString(cx.Args[4]));
            CommandDescription.WriteNames(cx.Reply, row => isEnabled(row) && (row.Acl & category) != AclCategories.None);
        }
        else if (Ascii.EqualsIgnoreCase(filter, "ACLCAT"u8))
        {
            var wanted = CommandDescription.CategoryOf(cx.Args[4]);
            CommandDescription.WriteNames(cx.Reply, row => isEnabled(row) && wanted is { } category && row.AllCategories.HasFlag(category));
        }
        else if (!Ascii.EqualsIgnoreCase(filter, "PATTERN"u8))
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else if (CommandGlob.Fits(cx.Args[4], cx.Reply))
        {
            var glob = new CommandGlob(cx.Args[4]);
            CommandDescription.WriteNames(cx.Reply, row => isEnabled(row) && glob.Matches(row.DisplayName));
        }
    }

    private static void GetKeys(ref LocalContext cx, bool hasFlags)
    {
        var command = cx.Args.From(2);
        var error = !CommandTable.Default.TryFindForClients(command, out var row) ? RespError.GetKeysInvalidCommand
            : !row.HasKeys || row.KeyAccess == KeyAccess.NotKey ? RespError.GetKeysNoKeys
            : !row.ArityFits(command.Count) ? RespError.GetKeysArity
            : default;
        var keys = error.IsEmpty ? KeysOf(row!, command) : [];
        if (keys.Count == 0 && !(error.IsEmpty && row!.Flags.HasFlag(CommandFlags.NoMandatoryKeys)))
        {
            cx.Reply.Error(error.IsEmpty ? RespError.GetKeysInvalidArguments : error);
            return;
        }

        cx.Reply.ArrayHeader(keys.Count);
        foreach (var key in keys)
        {
            if (hasFlags)
            {
                cx.Reply.ArrayHeader(2);
                cx.Reply.Bulk(command[key.At]);
                CommandDescription.WriteAccess(cx.Reply, key.Access & ~KeyAccess.Variable);
            }
            else
            {
                cx.Reply.Bulk(command[key.At]);
            }
        }
    }

    /// <returns>None if the arguments do not say where the keys are.</returns>
    private static List<CommandKeys.Place> KeysOf(CommandSpec row, CommandArgs command)
    {
        if (row.KeyRules.ListedAt?.Invoke(command) is { } first and not 0)
        {
            return first < 0 ? [] : [.. Enumerable.Range(first, command.Count - first).Select(at => new CommandKeys.Place(at, row.KeyAccess))];
        }

        var countAt = row.KeyRules.CountAt;
        if (countAt > 0 && !(CommandNumbers.TryParse(command[countAt], out var count) && count > 0 && count <= (command.Count - countAt - 1) / row.KeyRules.CountStep))
        {
            return [];
        }

        return CommandKeys.Of(row, command);
    }
}
