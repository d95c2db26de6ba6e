using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>Why a command is refused. Of several reasons the highest one is told.</summary>
internal enum Denial
{
    None,
    Command,
    Key,
    Login,
    Channel,
    Certificate,
}

/// <summary>Commands with the keys and the channels for which a user may run them. A user has one or more of these.</summary>
/// <param name="isStrict">Commands that this program does not know are errors.</param>
/// <param name="level">The cluster level that decides which rules there are.</param>
internal sealed class Selector(bool isStrict, int level)
{
    private readonly List<AccessPattern> _keys = [];
    private readonly List<AccessPattern> _channels = [];

    public CommandSet Commands { get; } = new();

    public bool HasAllKeys { get; private set; }

    public bool HasAllChannels { get; private set; }

    public bool ReadsAllKeys => HasAllKeys || _keys.Exists(static pattern => pattern is { Reads: true, Text: "*" });

    public int Patterns => _keys.Count + _channels.Count;

    public bool IsUnrestricted => HasAllKeys && HasAllChannels && Commands.IsAll;

    /// <summary>The rules of the keys, as Redis shows them.</summary>
    public string KeyRules => HasAllKeys ? "~*" : string.Join(' ', _keys.Select(static key => key.KeyRule));

    /// <summary>The rules of the channels, as Redis shows them.</summary>
    public string ChannelRules => HasAllChannels ? "&*" : string.Join(' ', _channels.Select(static channel => "&" + channel.Text));

    /// <summary>The rules that make this selector anew.</summary>
    public IEnumerable<string> Rules =>
        [.. Words(KeyRules), .. Words(ChannelRules), .. Commands.Rules];

    /// <summary>All of it, as ACL LIST shows it.</summary>
    public string Description => Describe(Commands.Description);

    /// <summary>All of it, as ACL SAVE writes it.</summary>
    public string Written => Describe(Commands.Written);

    /// <summary>Equal for selectors that allow the same, in whichever order their rules came.</summary>
    public string Canonical => string.Join(' ', [.. Words(KeyRules).Concat(Words(ChannelRules)).Order(StringComparer.Ordinal), Commands.Canonical]);

    /// <summary>Takes a rule.</summary>
    /// <returns>A <see cref="RuleProblem"/>, or null.</returns>
    public string? Apply(string rule)
    {
        switch (rule.ToLowerInvariant())
        {
            case "allkeys" or "~*":
                HasAllKeys = true;
                _keys.Clear();
                return null;
            case "resetkeys":
                HasAllKeys = false;
                _keys.Clear();
                return null;
            case "allchannels" or "&*":
                HasAllChannels = true;
                _channels.Clear();
                return null;
            case "resetchannels":
                HasAllChannels = false;
                _channels.Clear();
                return null;
            case "allcommands":
                return Commands.Apply("+@all");
            case "nocommands":
                return Commands.Apply("-@all");
            case "alldbs" when level >= ClusterLevel.Second:
                // Valkey writes it for every user, and it is true of every user here.
                return null;
            case "resetdbs" or ['d', 'b', '=', ..] when level >= ClusterLevel.Second:
                return RuleProblem.Databases;
            default:
                return rule[0] switch
                {
                    '~' or '%' => ApplyKey(rule),
                    '&' => ApplyChannel(rule[1..]),
                    // The store keeps a line for each rule.
                    '+' or '-' when UserRights.HasBlanks(rule) => RuleProblem.Syntax,
                    '+' or '-' => Commands.Apply(rule) is { } problem && isStrict ? problem : null,
                    _ => RuleProblem.Syntax,
                };
        }
    }

    /// <param name="at">The key or the channel that is the reason: see <see cref="CommandKeys.NameAt"/>.</param>
    public Denial Check(CommandSpec command, CommandArgs args, int entryLevel, out int at)
    {
        at = 0;
        if (!command.Flags.HasFlag(CommandFlags.NoAuth) && !Commands.Contains(command, args))
        {
            return Denial.Command;
        }

        if (command.Reach.InnerCommandAt > 0 && !HasInner(args.From(command.Reach.InnerCommandAt), entryLevel))
        {
            return Denial.Command;
        }

        if (!HasAllKeys && !HasKeys(command, args, entryLevel, ref at))
        {
            return Denial.Key;
        }

        return HasAllChannels || HasChannels(command, args, ref at) ? Denial.None : Denial.Channel;
    }

    public bool Reads(ReadOnlySpan<byte> key) => HasAllKeys || HasKey(key, isRead: true, isWritten: false);

    /// <summary>One pattern allows every key that begins so.</summary>
    public bool HasPrefix(byte[] prefix, bool isWritten) => HasAllKeys || _keys.Exists(pattern => (isWritten ? pattern.Writes : pattern.Reads) && pattern.Covers(prefix));

    /// <param name="isPattern">The user listens by this pattern, so it must be one of the rules itself.</param>
    public bool HasChannel(ReadOnlySpan<byte> name, bool isPattern)
    {
        foreach (var channel in _channels)
        {
            if (isPattern ? channel.IsSame(name) : channel.Matches(name))
            {
                return true;
            }
        }

        return HasAllChannels;
    }

    /// <inheritdoc cref="CommandSet.IsAllAt"/>
    public bool IsUnrestrictedAt(int entryLevel) => HasAllKeys && HasAllChannels && Commands.IsAllAt(entryLevel);

    /// <summary>Whether the user may run a command that stands within another one.</summary>
    /// <remarks>A script in there would run with all rights, because nothing tells it the user. The outer command itself refuses one that
    /// has a further one within.</remarks>
    private bool HasInner(CommandArgs args, int entryLevel) =>
        !CommandTable.Default.TryFindAtLevel(args, entryLevel, out var inner) || !FirstArity.Fits(inner, args.Count, entryLevel) || inner.Reach.InnerCommandAt > 0
        || (inner.Acl.HasFlag(AclCategories.Scripting) ? IsUnrestrictedAt(entryLevel) : Check(inner, args, entryLevel, out _) == Denial.None);

    private string Describe(string commands) => string.Join(
        ' ', [.. Words(KeyRules), .. HasAllChannels ? [] : (string[])["resetchannels"], .. Words(ChannelRules), commands]);

    private static string[] Words(string text) => text.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private string? ApplyKey(string rule)
    {
        if (HasAllKeys)
        {
            return RuleProblem.AfterAllKeys;
        }

        // Redis takes a rule without its tilde for one with the empty pattern.
        var tilde = rule.IndexOf('~', StringComparison.Ordinal);
        var access = (tilde < 0 ? rule : rule[..tilde]).ToUpperInvariant();
        if (access is not ("" or "%R" or "%W" or "%RW" or "%WR") || UserRights.HasBlanks(rule))
        {
            return RuleProblem.Syntax;
        }

        var text = tilde < 0 ? "" : rule[(tilde + 1)..];
        var at = _keys.FindIndex(key => key.Text == text);
        var reads = access != "%W";
        var writes = access != "%R";
        if (at < 0)
        {
            _keys.Add(new AccessPattern(text, reads, writes));
        }
        else
        {
            _keys[at] = new AccessPattern(text, reads || _keys[at].Reads, writes || _keys[at].Writes);
        }

        return null;
    }

    private string? ApplyChannel(string pattern)
    {
        if (HasAllChannels)
        {
            return RuleProblem.AfterAllChannels;
        }

        if (UserRights.HasBlanks(pattern))
        {
            return RuleProblem.Syntax;
        }

        if (!_channels.Exists(channel => channel.Text == pattern))
        {
            _channels.Add(new AccessPattern(pattern));
        }

        return null;
    }

    private bool HasKeys(CommandSpec command, CommandArgs args, int entryLevel, ref int at)
    {
        if (command.Reach.NeedsAllKeys?.Invoke(args) == true && !HasUnnamed(command.Reach.Right, entryLevel))
        {
            return false;
        }

        foreach (var place in CommandKeys.Of(command, args, entryLevel))
        {
            at = place.At;
            if (!HasKey(args[at], place.IsRead, place.IsWritten))
            {
                return false;
            }
        }

        at = args.Count;
        foreach (var key in new LinkedKeyWalk(command, args, entryLevel))
        {
            if (!Reads(key) || !HasKey(key, isRead: false, isWritten: true))
            {
                return false;
            }

            at++;
        }

        return true;
    }

    private bool HasUnnamed(UnnamedRight right, int entryLevel) =>
        entryLevel >= ClusterLevel.Sixth && (right == UnnamedRight.ReadFound || (right == UnnamedRight.ReadAll && ReadsAllKeys));

    private bool HasKey(ReadOnlySpan<byte> key, bool isRead, bool isWritten)
    {
        foreach (var pattern in _keys)
        {
            if ((pattern.Reads || !isRead) && (pattern.Writes || !isWritten) && pattern.Matches(key))
            {
                return true;
            }
        }

        return false;
    }

    private bool HasChannels(CommandSpec command, CommandArgs args, ref int at)
    {
        var end = command.Name switch
        {
            "PUBLISH" or "SPUBLISH" => 2,
            "SUBSCRIBE" or "SSUBSCRIBE" or "PSUBSCRIBE" => args.Count,
            _ => 0,
        };
        for (at = 1; at < end; at++)
        {
            if (!HasChannel(args[at], isPattern: command.Name[0] == 'P' && command.Name[1] == 'S'))
            {
                return false;
            }
        }

        return true;
    }
}

/// <summary>The problems that a user's rule can have, in Redis's words.</summary>
internal static class RuleProblem
{
    public const string UnknownCommand = "Unknown command or category name in ACL";

    public const string Syntax = "Syntax error";

    public const string SubcommandArgument = "Allowing first-arg of a subcommand is not supported";

    public const string AfterAllKeys =
        "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. "
        + "Try 'resetkeys' to start with an empty list of patterns";

    public const string AfterAllChannels =
        "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. "
        + "Try 'resetchannels' to start with an empty list of channels";

    public const string Databases = "KvNode cannot restrict a user to some databases. Use key patterns, or write alldbs to allow all";

    public const string NoSuchPassword = "The password you are trying to remove from the user does not exist";

    public const string TooLong = "the rules of this user, or of all users, are too long";

    public const string Hash = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters";

    public static string Of(string rule, string problem) => $"Error in ACL SETUSER modifier '{rule}': {problem}";
}

/// <summary>A pattern of keys or channels in a user's rules, prepared when it is needed first. Any thread.</summary>
internal sealed class AccessPattern(string text, bool reads = true, bool writes = true)
{
    private readonly byte[] _bytes = Encoding.Latin1.GetBytes(text);
    private KeyMatcher? _matcher;

    public string Text { get; } = text;

    public bool Reads { get; } = reads;

    public bool Writes { get; } = writes;

    /// <summary>The rule that brings it, for a pattern of keys.</summary>
    public string KeyRule => (Reads && Writes ? "~" : Reads ? "%R~" : "%W~") + Text;

    public bool Matches(ReadOnlySpan<byte> name) => (_matcher ??= new KeyMatcher(_bytes)).Matches(name);

    /// <summary>It matches the prefix with any ending.</summary>
    public bool Covers(ReadOnlySpan<byte> prefix) => KeyPattern.MatchesAll(_bytes) || (Matches(prefix) && _matcher!.EndsWithStar);

    public bool IsSame(ReadOnlySpan<byte> pattern) => pattern.SequenceEqual(_bytes);
}
