using System.Text;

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
            (ref LocalContext cx) => cx.Reply.Integer(CommandTable.Default.Rows.Length))
        {
            Acl = AclCategories.Connection,
        },
        Listing("INFO", "[command-name [command-name ...]]", "2.8.13", "Describes the commands named, or all.", Describe),
        Listing("DOCS", "[command-name [command-name ...]]", "7.0.0", "Documents the commands named, or all.", Document),
        Listing("LIST", "[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]", "7.0.0",
            "Returns the names of all commands, or of those of a category or a pattern.", List),
        new LocalCommand("COMMAND|GETKEYS", -4, Anytime, "server", "Returns the keys a whole command names.", GetKeys)
        {
            Syntax = "command arg [arg ...]",
            Complexity = "O(N) where N is the number of arguments.",
            Acl = AclCategories.Connection,
        },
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

    private static void DescribeAll(ref LocalContext cx)
    {
        var rows = CommandTable.Default.Rows;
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
            if (CommandTable.Default.TryFindFull(cx.Args[i], out var row))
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
            rows.AddRange(CommandTable.Default.Rows);
        }

        for (var i = 2; i < cx.Args.Count; i++)
        {
            // Unknown names are left out, as in Redis.
            if (CommandTable.Default.TryFindFull(cx.Args[i], out var row))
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
        var names = new List<string>();
        var filtered = cx.Args.Count == 5 && Ascii.EqualsIgnoreCase(cx.Args[2], "FILTERBY"u8);
        var filter = filtered ? FilterOf(cx.Args[3]) : cx.Args.Count == 2 ? NameFilter.All : NameFilter.Unknown;
        if (filter == NameFilter.Unknown)
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        var operand = filtered ? cx.Args[4] : default;
        if (filter == NameFilter.Pattern && !CommandGlob.Fits(operand, cx.Reply))
        {
            return;
        }

        var glob = filter == NameFilter.Pattern ? new CommandGlob(operand) : null;
        foreach (var row in CommandTable.Default.All)
        {
            var isWanted = filter switch
            {
                NameFilter.All => true,
                NameFilter.Category => CommandDescription.CategoryOf(operand) is { } category && row.AllCategories.HasFlag(category),
                NameFilter.Pattern => glob!.Matches(row.DisplayName),
                _ => false,
            };
            if (isWanted)
            {
                names.Add(row.DisplayName);
            }
        }

        cx.Reply.ArrayHeader(names.Count);
        foreach (var name in names)
        {
            cx.Reply.Bulk(Encoding.ASCII.GetBytes(name));
        }
    }

    private static NameFilter FilterOf(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "MODULE"u8) ? NameFilter.Module
        : Ascii.EqualsIgnoreCase(word, "ACLCAT"u8) ? NameFilter.Category
        : Ascii.EqualsIgnoreCase(word, "PATTERN"u8) ? NameFilter.Pattern
        : NameFilter.Unknown;

    private static void GetKeys(ref LocalContext cx)
    {
        const int Offset = 2;
        var count = cx.Args.Count - Offset;
        if (!CommandTable.Default.TryFind(cx.Args[Offset], out var row)
            || (row.SubcommandNames is { } names && !names.TryFind(cx.Args[Offset + 1], out row)))
        {
            cx.Reply.Error(RespError.GetKeysInvalidCommand);
            return;
        }

        if (row.TargetWordFrom > 0 || (row.KeyCountAt > 0 && row.Keys.First > 0))
        {
            GetKeysAndTarget(ref cx, row);
            return;
        }

        if (row.KeyCountAt > 0)
        {
            GetCountedKeys(ref cx, Offset + row.KeyCountAt);
            return;
        }

        if (row.KeyWordFrom > 0)
        {
            GetAnnouncedKeys(ref cx, row, cx.Args.From(Offset));
            return;
        }

        if (row.Keys.First == 0 || row.KeyAccess == KeyAccess.NotKey)
        {
            cx.Reply.Error(RespError.GetKeysNoKeys);
            return;
        }

        if (!row.ArityFits(count))
        {
            cx.Reply.Error(RespError.GetKeysArity);
            return;
        }

        var keys = row.Keys;
        var last = keys.Last < 0 ? count + keys.Last : keys.Last;
        cx.Reply.ArrayHeader(((last - keys.First) / keys.Step) + 1);
        for (var i = keys.First; i <= last; i += keys.Step)
        {
            cx.Reply.Bulk(cx.Args[Offset + i]);
        }
    }

    /// <summary>Some commands write to a key that stands apart from those that they read.</summary>
    private static void GetKeysAndTarget(ref LocalContext cx, CommandSpec row)
    {
        const int Offset = 2;
        var command = cx.Args.From(Offset);
        if (!row.ArityFits(command.Count))
        {
            cx.Reply.Error(RespError.GetKeysArity);
            return;
        }

        var keys = CommandKeys.Of(row, command);
        if (row.KeyCountAt > 0 && !TryReadCount(cx.Args, Offset + row.KeyCountAt, out _))
        {
            cx.Reply.Error("ERR Invalid arguments specified for command"u8);
            return;
        }

        cx.Reply.ArrayHeader(keys.Count);
        foreach (var key in keys)
        {
            cx.Reply.Bulk(command[key.At]);
        }
    }

    private static void GetAnnouncedKeys(ref LocalContext cx, CommandSpec row, CommandArgs command)
    {
        var start = cx.Reply.Length;
        var found = 0;
        foreach (var at in new KeyPositions(row, command))
        {
            cx.Reply.Bulk(command[at]);
            found++;
        }

        if (found == 0)
        {
            cx.Reply.Error(RespError.GetKeysArity);
            return;
        }

        cx.Reply.InsertArrayHeader(start, found);
    }

    /// <param name="countAt">The argument that says how many keys follow it.</param>
    private static void GetCountedKeys(ref LocalContext cx, int countAt)
    {
        if (!TryReadCount(cx.Args, countAt, out var count))
        {
            cx.Reply.Error(RespError.GetKeysArity);
            return;
        }

        cx.Reply.ArrayHeader(count);
        for (var i = countAt + 1; i <= countAt + count; i++)
        {
            cx.Reply.Bulk(cx.Args[i]);
        }
    }

    private static bool TryReadCount(CommandArgs args, int countAt, out long count)
    {
        count = 0;
        return args.Count > countAt && CommandNumbers.TryParse(args[countAt], out count) && count >= 0 && count <= args.Count - countAt - 1;
    }

    private enum NameFilter
    {
        All,

        /// <summary>There are no modules, so no command is of one.</summary>
        Module,
        Category,
        Pattern,
        Unknown,
    }
}
