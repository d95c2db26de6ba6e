using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>The commands that a user may run, and the rules that say so: <c>+get</c>, <c>-@dangerous</c>, <c>+config|get</c>.</summary>
internal sealed class CommandSet
{
    // Commands that are not allowed, but with one of these first arguments.
    private readonly List<(CommandSpec Command, string Argument)> _firstArguments = [];

    // All rules since +@all or -@all. Of two rules for the same name only the later one counts.
    private readonly List<string> _rules = [];
    private CommandBits _allowed;
    private bool _namesForeignCommands;
    private string? _description;

    /// <summary>The user may run each command, also one that a later version brings.</summary>
    public bool IsAll { get; private set; }

    private static IReadOnlyList<CommandSpec> All => CommandTable.Default.All;

    private bool AllowsNewCommands { get; set; }

    /// <summary>The rules that make this set anew. They do not depend on the commands that this program knows.</summary>
    public IEnumerable<string> Rules => AllowsNewCommands ? ["+@all", .. _rules] : _rules;

    /// <summary>The rules as Redis shows them: the fewest categories and commands that say the same.</summary>
    /// <remarks>Nobody knows here which categories a foreign command has. Rules that name one are shown as they came, as by Redis 7.2.</remarks>
    public string Description => _description ??= _namesForeignCommands ? Written : Describe();

    /// <summary>The rules as they came. They mean the same to a server with other commands.</summary>
    public string Written => string.Join(' ', [AllowsNewCommands ? "+@all" : "-@all", .. _rules.Select(LowerCase)]);

    /// <summary>The <see cref="Description"/> with each run of rules of one sign sorted, because their order means nothing.</summary>
    public string Canonical
    {
        get
        {
            var rules = Description.Split(' ');
            for (int first = 1, end = 2; first < rules.Length; first = end++)
            {
                while (end < rules.Length && rules[end][0] == rules[first][0])
                {
                    end++;
                }

                rules.AsSpan(first..end).Sort(StringComparer.Ordinal);
            }

            return string.Join(' ', rules);
        }
    }

    /// <summary>Whether nothing is forbidden in an entry of this level. A restricted user's script pays more steps, and a rule such
    /// as <c>-@json</c> restricts nobody below the level of its commands.</summary>
    public bool IsAllAt(int entryLevel)
    {
        if (IsAll || !AllowsNewCommands || entryLevel >= ClusterLevel.OfThisProgram)
        {
            return IsAll;
        }

        // Release 1.1.0 judged the entries of level 1 by its own commands too.
        var known = CommandBits.UpToLevel(Math.Max(entryLevel, Since.CheckedAclChanges));
        return _allowed.CountShared(known) == known.Count;
    }

    public bool Contains(CommandSpec command, CommandArgs args)
    {
        command = command.Routing.StandsFor ?? command;
        if (IsAll || _allowed.Contains(command))
        {
            return true;
        }

        var at = command.Name.Contains('|', StringComparison.Ordinal) ? 2 : 1;
        foreach (var (allowed, argument) in _firstArguments)
        {
            if (ReferenceEquals(allowed, command) && args.Count > at && Ascii.EqualsIgnoreCase(args[at], argument))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Takes a rule that begins with <c>+</c> or <c>-</c>.</summary>
    /// <returns>The problem, as this program sees it, or null. The rule is kept all the same.</returns>
    public string? Apply(string rule)
    {
        _description = null;
        var isAllowed = rule[0] == '+';
        var name = rule[1..];
        if (name.Equals("@all", StringComparison.OrdinalIgnoreCase))
        {
            SetAll(isAllowed);
            return null;
        }

        _ = _rules.RemoveAll(other => other.AsSpan(1).Equals(name, StringComparison.OrdinalIgnoreCase));
        _rules.Add(rule);
        var problem = name.StartsWith('@') ? ApplyCategory(name[1..], isAllowed) : ApplyCommand(name, isAllowed);
        IsAll = AllowsNewCommands && _allowed.Count == All.Count;
        if (problem == RuleProblem.UnknownCommand && ForeignCommands.Contains(name, isAllowed))
        {
            _namesForeignCommands = true;
            return null;
        }

        return problem;
    }

    private static string LowerCase(string rule) => Ascii.IsValid(rule) ? rule.ToLowerInvariant() : rule;

    private static bool TryFind(string name, out CommandSpec? command) =>
        CommandTable.Default.TryFindFull(Encoding.Latin1.GetBytes(name), out command);

    private void SetAll(bool isAllowed)
    {
        _rules.Clear();
        _firstArguments.Clear();
        _namesForeignCommands = false;
        _allowed = isAllowed ? CommandBits.All : default;
        IsAll = AllowsNewCommands = isAllowed;
    }

    private string? ApplyCategory(string name, bool isAllowed)
    {
        if (CommandDescription.CategoryOf(Encoding.Latin1.GetBytes(name)) is not { } category)
        {
            return RuleProblem.UnknownCommand;
        }

        _ = _firstArguments.RemoveAll(first => first.Command.AllCategories.HasFlag(category));
        _allowed.Change(CommandBits.Of(category), isAllowed);
        return null;
    }

    private string? ApplyCommand(string name, bool isAllowed)
    {
        var bar = name.LastIndexOf('|');
        if (!isAllowed || bar < 0)
        {
            if (!TryFind(name, out var command))
            {
                return RuleProblem.UnknownCommand;
            }

            _ = _firstArguments.RemoveAll(first => ReferenceEquals(first.Command, command));
            _allowed.Change(CommandBits.Of(command!), isAllowed);
            return null;
        }

        if (!TryFind(name[..bar], out var container))
        {
            return RuleProblem.UnknownCommand;
        }

        if (container!.Name.Contains('|', StringComparison.Ordinal))
        {
            return RuleProblem.SubcommandArgument;
        }

        if (bar == name.Length - 1)
        {
            return RuleProblem.Syntax;
        }

        if (container.Subcommands.Length == 0)
        {
            var argument = name[(bar + 1)..];
            _ = _firstArguments.RemoveAll(first => first == (container, argument));
            _firstArguments.Add((container, argument));
            return null;
        }

        if (!TryFind(name, out var subcommand))
        {
            return RuleProblem.UnknownCommand;
        }

        _allowed.Change(CommandBits.Of(subcommand!), isIn: true);
        return null;
    }

    /// <summary>Takes the category that says most, again and again. Single commands make up for what is left.</summary>
    private string Describe()
    {
        var adds = !AllowsNewCommands;
        var text = new StringBuilder(adds ? "-@all" : "+@all");
        var shown = adds ? default : CommandBits.All;
        var rest = _allowed;
        var categories = CommandDescription.Categories.ToList();
        while (Best(categories, rest, adds) is >= 0 and var best)
        {
            var (category, name) = categories[best];
            _ = text.Append(adds ? " +@" : " -@").Append(name);
            shown.Change(CommandBits.Of(category), adds);
            rest.Change(CommandBits.Of(category), !adds);
            categories.RemoveAt(best);
        }

        for (var i = 0; i < All.Count; i++)
        {
            DescribeOne(text, ref shown, i);
        }

        return text.ToString();
    }

    /// <returns>The category most of whose commands have to be named, with the fewest others; -1: there is none.</returns>
    private static int Best(List<(AclCategories Category, string Name)> categories, in CommandBits rest, bool adds)
    {
        var best = -1;
        var (othersMin, wantedMax) = (int.MaxValue, 0);
        for (var i = 0; i < categories.Count; i++)
        {
            var members = CommandBits.MembersOf(categories[i].Category);
            var allowed = members.CountShared(rest);
            var denied = members.Count - allowed;
            var (others, wanted) = adds ? (denied, allowed) : (allowed, denied);
            if (wanted > others && (others < othersMin || (others == othersMin && wanted > wantedMax)))
            {
                (best, othersMin, wantedMax) = (i, others, wanted);
            }
        }

        return best;
    }

    private void DescribeOne(StringBuilder text, ref CommandBits shown, int index)
    {
        var command = All[index];
        var isAllowed = _allowed.Contains(index);
        if (isAllowed != shown.Contains(index))
        {
            _ = text.Append(isAllowed ? " +" : " -").Append(command.DisplayName);
            shown.Change(CommandBits.Of(command), isAllowed);
        }

        foreach (var (allowed, argument) in _firstArguments)
        {
            if (!isAllowed && ReferenceEquals(allowed, command))
            {
                _ = text.Append(" +").Append(command.DisplayName).Append('|').Append(argument);
            }
        }
    }
}
