using System.Buffers;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>The rights and the passwords of a user. Rules make it; it never changes once a <see cref="User"/> has it.</summary>
/// <param name="isStrict">Commands that this program does not know are errors. The log may hold some that only a later version
/// knows, and all nodes must make the same of it.</param>
/// <param name="level">The cluster level that decides which rules there are.</param>
/// <remarks>Names, patterns and rules are text here, one character for each byte.</remarks>
internal sealed class UserRights(bool isStrict = false, int level = ClusterLevel.OfThisProgram)
{
    /// <summary>Stands for the password's hash in a login by a client's certificate. No password has it. ON THE WIRE.</summary>
    public const string CertifiedHash = "certificate";

    private const string BudgetRule = "work-budget=";
    private const string ClientsRule = "maxclients=";
    private const string Sanitizes = "sanitize-payload";
    private const string SkipsSanitizing = "skip-sanitize-payload";

    private static readonly SearchValues<char> Blanks = SearchValues.Create(" \t\n\v\f\r\0");

    private readonly List<string> _passwords = [];
    private string _sanitizing = "";

    /// <summary><c>acl-pubsub-default allchannels</c> holds for the rules that follow. The stored rules never depend on it.</summary>
    public bool GrantsAllChannels { get; set; }

    /// <summary>One may log in.</summary>
    public bool IsOn { get; private set; }

    /// <summary>Any password will do.</summary>
    public bool HasNoPassword { get; private set; }

    /// <summary>A client can be this user without knowing a password.</summary>
    public bool IsOpen => IsOn && HasNoPassword;

    /// <summary>The hashes, in the order in which they came.</summary>
    public IReadOnlyList<string> Passwords => _passwords;

    /// <summary>Lowers the setting <c>work-budget</c> for this user; 0: it does not.</summary>
    public long WorkBudgetMs { get; private set; }

    /// <summary>The connections that the user may have at each node; 0: no limit.</summary>
    public long ClientsMax { get; private set; }

    /// <summary>The lowest cluster level at which all members know its rules.</summary>
    public int Level => Rules.Max(LevelOf);

    /// <summary>The first one has the rules that stand alone.</summary>
    public List<Selector> Selectors { get; } = [new(isStrict, level)];

    public bool IsUnrestricted => Selectors.Exists(static selector => selector.IsUnrestricted);

    /// <inheritdoc cref="CommandSet.IsAllAt"/>
    public bool IsUnrestrictedAt(int entryLevel)
    {
        foreach (var selector in Selectors)
        {
            if (selector.IsUnrestrictedAt(entryLevel))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>A script pays so many steps for each argument of a command, because all patterns may be compared with it.</summary>
    public int StepsPerKey => Selectors.Sum(static selector => 1 + selector.Patterns);

    /// <summary>As ACL GETUSER shows them.</summary>
    public IEnumerable<string> Flags => new[] { IsOn ? "on" : "off", HasNoPassword ? "nopass" : "", _sanitizing }.Where(static flag => flag.Length > 0);

    /// <summary>All of it, as ACL LIST shows it.</summary>
    public string Description => Describe(static selector => selector.Description);

    /// <summary>All of it, as ACL SAVE writes it.</summary>
    public string Written => Describe(static selector => selector.Written);

    /// <summary>Equal for users with the same logins and rights, in whichever order their rules came.</summary>
    public string Canonical => string.Join('\n',
    [
        IsOn ? "on" : "off", HasNoPassword ? "nopass" : "", .. _passwords.Order(StringComparer.Ordinal), .. LimitRules,
        .. Selectors.Select(static selector => selector.Canonical).Order(StringComparer.Ordinal),
    ]);

    /// <summary>Both allow the same commands, keys, channels and databases, whatever the passwords are.</summary>
    public bool HasReachOf(UserRights other) => ReferenceEquals(this, other)
        || Selectors.Select(static selector => selector.Description).SequenceEqual(other.Selectors.Select(static selector => selector.Description), StringComparer.Ordinal);

    /// <summary>Both accept the same logins, and allow the same.</summary>
    public bool IsSameAs(UserRights other) => IsOn == other.IsOn && HasNoPassword == other.HasNoPassword
        && _passwords.SequenceEqual(other._passwords, StringComparer.Ordinal) && HasReachOf(other)
        && WorkBudgetMs == other.WorkBudgetMs && ClientsMax == other.ClientsMax;

    /// <summary>The rules that make the user anew.</summary>
    public IEnumerable<string> Rules =>
    [
        .. Flags, .. _passwords.Select(static hash => "#" + hash), .. Selectors[0].Rules, .. LimitRules,
        .. Selectors.Skip(1).Select(static selector => $"({string.Join(' ', selector.Rules)})"),
    ];

    private IEnumerable<string> LimitRules =>
        new[] { (Name: BudgetRule, Value: WorkBudgetMs), (Name: ClientsRule, Value: ClientsMax) }
            .Where(static limit => limit.Value > 0).Select(static limit => limit.Name + limit.Value.ToString(CultureInfo.InvariantCulture));

    private string FirstChannels => GrantsAllChannels ? "allchannels" : "resetchannels";

    /// <summary>The user that there is before anybody has said anything: everybody is it, and may do all.</summary>
    public static UserRights OfDefault() => From(["on", "nopass", "~*", "&*", "+@all"]);

    /// <summary>Takes rules that were right when they were made.</summary>
    public static UserRights From(IEnumerable<string> rules, int level = ClusterLevel.OfThisProgram)
    {
        var rights = new UserRights(isStrict: false, level);
        foreach (var rule in rules)
        {
            _ = rights.Apply(rule);
        }

        return rights;
    }

    /// <summary>The cluster level that a rule needs, which may be a whole selector. Release 1.5.0 refuses the rules of level 7 in a command, but
    /// would skip them in a stored user, and so give that user more rights.</summary>
    public static int LevelOf(string rule)
    {
        var words = rule is ['(', .. var inner, ')'] ? inner.Split(' ') : [rule];
        return Array.Exists(words, static word => IsOfDatabases(word) || IsLimit(word)) ? Since.Namespaces : ClusterLevel.First;
    }

    public static bool IsOfDatabases(string rule) =>
        rule.StartsWith("db=", StringComparison.OrdinalIgnoreCase) || rule.Equals("resetdbs", StringComparison.OrdinalIgnoreCase);

    /// <summary>Joins the rules of a selector, which may be several words.</summary>
    /// <returns>The problem, or null.</returns>
    public static string? JoinSelectors(IEnumerable<string> words, int level, out List<string> rules)
    {
        rules = [];
        List<string>? selector = null;
        foreach (var word in words)
        {
            // At level 1 a second parenthesis drops the words of a selector that is still open.
            if (word is ['(', .., not ')'] or "(" && (selector is null || level < Since.CheckedAclChanges))
            {
                selector = [];
            }

            (selector ?? rules).Add(word);
            if (selector is not null && word.EndsWith(')'))
            {
                rules.Add(string.Join(' ', selector));
                selector = null;
            }
        }

        return selector is null ? null : $"Unmatched parenthesis in acl selector starting at '{selector[0]}'";
    }

    /// <returns>The reason why no user can have this name, or null.</returns>
    public static string? ProblemOfName(string name) =>
        HasBlanks(name) ? "Usernames can't contain spaces or null characters"
        : name.Length > CommandLimits.UserNameBytesMax ? $"a username has at most {CommandLimits.UserNameBytesMax} bytes"
        : null;

    /// <summary>Redis has none in names and patterns, so that all rules fit in a line.</summary>
    public static bool HasBlanks(string text) => text.AsSpan().ContainsAny(Blanks);

    /// <summary>Takes as long for each password.</summary>
    /// <param name="passwordHash">See <see cref="PasswordHash.Of(ReadOnlySpan{byte})"/>.</param>
    public bool Accepts(string passwordHash)
    {
        var hash = Encoding.ASCII.GetBytes(passwordHash);
        var isKnown = HasNoPassword;
        foreach (var own in _passwords)
        {
            isKnown |= CryptographicOperations.FixedTimeEquals(hash, Encoding.ASCII.GetBytes(own));
        }

        return isKnown && IsOn;
    }

    /// <summary>For a password that was accepted before; null: for a login without one.</summary>
    public bool AcceptsHash(string? hash) => IsOpen || (IsOn && hash is not null && (hash == CertifiedHash || _passwords.Contains(hash)));

    /// <summary>Takes a rule.</summary>
    /// <returns>A <see cref="RuleProblem"/>, or null.</returns>
    public string? Apply(string rule)
    {
        if (rule.Length == 0)
        {
            return null;
        }

        switch (rule.ToLowerInvariant())
        {
            case "on" or "off":
                IsOn = rule.Length == 2;
                return null;
            case Sanitizes or SkipsSanitizing:
                _sanitizing = rule.ToLowerInvariant();
                return null;
            case "nopass" or "resetpass":
                HasNoPassword = rule[0] is 'n' or 'N';
                _passwords.Clear();
                return null;
            case "clearselectors":
                Selectors.RemoveRange(1, Selectors.Count - 1);
                return null;
            case "reset":
                Reset();
                return null;
            default:
                return rule[0] switch
                {
                    '>' or '#' or '<' or '!' => ApplyPassword(rule),
                    '(' when rule[^1] == ')' => ApplySelector(rule[1..^1]),
                    _ when IsLimit(rule) => ApplyLimit(rule),
                    _ => Selectors[0].Apply(rule),
                };
        }
    }

    /// <summary>Whether the user may run a command with some keys or other. The arguments need not be complete.</summary>
    public bool MayRun(CommandSpec command, CommandArgs args)
    {
        foreach (var selector in Selectors)
        {
            if (selector.Commands.Contains(command, args))
            {
                return true;
            }
        }

        return false;
    }

    /// <param name="at">The database, the key or the channel that is the reason.</param>
    public Denial Check(CommandSpec command, CommandArgs args, in AccessScope scope, out int at)
    {
        var reason = Denial.None;
        at = 0;
        foreach (var selector in Selectors)
        {
            var denial = selector.Check(command, args, scope, out var place);
            if (denial == Denial.None)
            {
                return Denial.None;
            }

            if (denial > reason || (denial == reason && place > at))
            {
                (reason, at) = (denial, place);
            }
        }

        return reason;
    }

    private static bool IsLimit(string rule) =>
        rule.StartsWith(BudgetRule, StringComparison.OrdinalIgnoreCase) || rule.StartsWith(ClientsRule, StringComparison.OrdinalIgnoreCase);

    private string Describe(Func<Selector, string> textOf) => string.Join(' ',
    [
        .. Flags, .. _passwords.Select(static hash => "#" + hash), textOf(Selectors[0]), .. LimitRules,
        .. Selectors.Skip(1).Select(selector => $"({textOf(selector)})"),
    ]);

    private string? ApplyLimit(string rule)
    {
        var isBudget = rule.StartsWith(BudgetRule, StringComparison.OrdinalIgnoreCase);
        var max = isBudget ? CommandLimits.WorkBudgetMs.Max : int.MaxValue;
        var digits = rule[(isBudget ? BudgetRule : ClientsRule).Length..];
        if (HasBlanks(digits) || !long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var value) || value > max)
        {
            return RuleProblem.Outside(max);
        }

        if (isBudget)
        {
            WorkBudgetMs = value;
        }
        else
        {
            ClientsMax = value;
        }

        return null;
    }

    private void Reset()
    {
        WorkBudgetMs = 0;
        ClientsMax = 0;
        Selectors[0].Databases = DatabaseSet.All;
        foreach (var rule in (string[])["resetpass", "resetkeys", FirstChannels, "off", Sanitizes, "clearselectors", "-@all"])
        {
            _ = Apply(rule);
        }
    }

    private string? ApplyPassword(string rule)
    {
        var isClear = rule[0] is '>' or '<';
        if (!isClear && !PasswordHash.IsRule(rule))
        {
            return RuleProblem.Hash;
        }

        var hash = isClear ? PasswordHash.Of(Encoding.Latin1.GetBytes(rule[1..])) : rule[1..];

        if (rule[0] is '<' or '!')
        {
            return _passwords.Remove(hash) ? null : RuleProblem.NoSuchPassword;
        }

        HasNoPassword = false;
        if (!_passwords.Contains(hash))
        {
            _passwords.Add(hash);
        }

        return null;
    }

    private string? ApplySelector(string rules)
    {
        var selector = new Selector(isStrict, level);
        _ = selector.Apply(FirstChannels);
        foreach (var rule in rules.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            if (IsLimit(rule))
            {
                return RuleProblem.LimitInSelector;
            }

            if (selector.Apply(rule) is { } problem)
            {
                return problem;
            }
        }

        Selectors.Add(selector);
        return null;
    }
}
