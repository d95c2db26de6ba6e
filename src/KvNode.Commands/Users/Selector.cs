using KvNode.Commands.Table;
using KvNode.Commands.Table.Level1;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>Why a command is refused. Of several reasons the highest one is told.</summary>
internal enum Denial
{
    None,
    Database,
    Command,
    Key,

    /// <summary>Only <c>acl-strict-keyspace</c> forbids it. ACL LOG shows it as <see cref="Key"/>.</summary>
    Keyspace,
    Login,
    Channel,
    Certificate,
}

/// <summary>Commands with the keys, channels and databases for which a user may run them. A user has one or more of these.</summary>
/// <param name="isStrict">Commands that this program does not know are errors.</param>
/// <param name="level">The cluster level that decides which rules there are.</param>
internal sealed class Selector(bool isStrict, int level)
{
    private readonly List<AccessPattern> _keys = [];
    private readonly List<AccessPattern> _channels = [];

    public CommandSet Commands { get; } = new();

    public DatabaseSet Databases { get; set; } = DatabaseSet.All;

    public bool HasAllKeys { get; private set; }

    public bool HasAllChannels { get; private set; }

    public bool ReadsAllKeys => HasAllKeys || _keys.Exists(static pattern => pattern is { Reads: true, Text: "*" });

    public bool HasSomeKeys => HasAllKeys || _keys.Count > 0;

    /// <summary>Each key that it <see cref="Lists"/> begins with one of these.</summary>
    public IEnumerable<byte[]> KeyPrefixes => HasAllKeys ? [[]] : _keys.Select(static pattern => pattern.Prefix);

    public int Patterns => _keys.Count + _channels.Count;

    public bool IsUnrestricted => HasAllKeys && HasAllChannels && Databases.IsAll && Commands.IsAll;

    /// <summary>The rules of the keys, as Redis shows them.</summary>
    public string KeyRules => HasAllKeys ? "~*" : string.Join(' ', _keys.Select(static key => key.KeyRule));

    /// <summary>The rules of the channels, as Redis shows them.</summary>
    public string ChannelRules => HasAllChannels ? "&*" : string.Join(' ', _channels.Select(static channel => "&" + channel.Text));

    /// <summary>The rules that make this selector anew.</summary>
    public IEnumerable<string> Rules =>
        [.. Words(KeyRules), .. Words(ChannelRules), .. Words(Databases.Rule), .. Commands.Rules];

    /// <summary>All of it, as ACL LIST shows it.</summary>
    public string Description => Describe(Commands.Description);

    /// <summary>All of it, as ACL SAVE writes it.</summary>
    public string Written => Describe(Commands.Written);

    /// <summary>Equal for selectors that allow the same, in whichever order their rules came.</summary>
    public string Canonical => string.Join(
        ' ', [.. Words(KeyRules).Concat(Words(ChannelRules)).Order(StringComparer.Ordinal), .. Words(Databases.Rule), Commands.Canonical]);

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
            case "alldbs" when level >= Since.CheckedAclChanges:
                Databases = DatabaseSet.All;
                return null;
            case "resetdbs":
                Databases = DatabaseSet.None;
                return null;
            case ['d', 'b', '=', .. var list]:
                return ApplyDatabases(list);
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

    /// <param name="at">The database, the key or the channel that is the reason: see <see cref="CommandKeys.NameAt"/>.</param>
    public Denial Check(CommandSpec command, CommandArgs args, in AccessScope scope, out int at)
    {
        at = 0;
        if (!Databases.IsAll && !Databases.Allows(command, args, scope, out at))
        {
            return Denial.Database;
        }

        if (!command.Flags.HasFlag(CommandFlags.NoAuth) && !Commands.Contains(command, args))
        {
            return Denial.Command;
        }

        if (command.Reach.InnerCommandAt > 0 && !HasInner(args.From(command.Reach.InnerCommandAt), scope))
        {
            return Denial.Command;
        }

        if (!HasAllKeys && !HasKeys(command, args, scope.Level, ref at))
        {
            return Denial.Key;
        }

        at = 0;
        if (scope.IsStrict && !UnnamedKeys.AllowsStrictly(this, command, args, scope.Databases))
        {
            return Denial.Keyspace;
        }

        return !command.Flags.HasFlag(CommandFlags.PubSub) || HasChannels(command, args, scope.IsStrict, ref at) ? Denial.None : Denial.Channel;
    }

    /// <summary>The user may learn that the key exists, because it may read or write that key.</summary>
    public bool Lists(ReadOnlySpan<byte> key) => HasKey(key, isRead: false, isWritten: false);

    public bool Reads(ReadOnlySpan<byte> key) => HasKey(key, isRead: true, isWritten: false);

    public bool HasKey(ReadOnlySpan<byte> key, bool isRead, bool isWritten)
    {
        foreach (var pattern in _keys)
        {
            if ((pattern.Reads || !isRead) && (pattern.Writes || !isWritten) && pattern.Matches(key))
            {
                return true;
            }
        }

        return HasAllKeys;
    }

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
    public bool IsUnrestrictedAt(int entryLevel) => HasAllKeys && HasAllChannels && Databases.IsAll && Commands.IsAllAt(entryLevel);

    /// <summary>Whether the user may run a command that stands within another one.</summary>
    /// <remarks>A script in there would run with all rights, because nothing tells it the user. The outer command itself refuses one that
    /// has a further one within.</remarks>
    private bool HasInner(CommandArgs args, in AccessScope scope) =>
        !CommandTable.Default.TryFindAtLevel(args, scope.Level, out var inner) || !FirstArity.Fits(inner, args.Count, scope.Level) || inner.Reach.InnerCommandAt > 0
        || (inner.Acl.HasFlag(AclCategories.Scripting) ? IsUnrestrictedAt(scope.Level) : Check(inner, args, scope, out _) == Denial.None);

    private string Describe(string commands) => string.Join(
        ' ', [.. Words(KeyRules), .. HasAllChannels ? [] : (string[])["resetchannels"], .. Words(ChannelRules), .. Words(Databases.Rule), commands]);

    private static string[] Words(string text) => text.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private string? ApplyDatabases(string list)
    {
        var problem = DatabaseSet.Parse(list, out var databases);
        if (problem is null)
        {
            Databases = databases;
        }

        return problem;
    }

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
        if (!UnnamedKeys.AllowsValues(this, command, args, entryLevel))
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

    private bool HasChannels(CommandSpec command, CommandArgs args, bool isKeyspaceStrict, ref int at)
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

            // A subscriber without keys would wait for events in vain.
            var isOfOthers = command is WriteCommand
                ? Forges(args[at], args[at + 1], isKeyspaceStrict)
                : isKeyspaceStrict && !HasSomeKeys && EventRights.IsForEvents(args[at]);
            if (isOfOthers)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>A forged keyspace event could end another application's session, and forged news of a failover all its connections.</summary>
    private bool Forges(ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message, bool isKeyspaceStrict) => EventRights.IsOfSentinel(channel)
        ? isKeyspaceStrict && !(HasAllKeys && Databases.IsAll)
        : !EventRights.Allows(this, channel, message, isKeyspaceStrict);
}
