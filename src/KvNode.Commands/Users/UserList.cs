using System.Text;

namespace KvNode.Commands.Users;

/// <summary>A user that a file describes.</summary>
/// <param name="Name">One character for each byte.</param>
internal sealed record ListedUser(string Name, UserRights Rights)
{
    /// <summary>The rules as the store keeps them.</summary>
    public byte[] Record { get; } = UserDirectory.RecordOf(Rights);

    /// <summary>Its share of <see cref="UserDirectory.Bytes"/>.</summary>
    public int Bytes => 1 + Name.Length + Record.Length;

    /// <summary>The command that makes this user at any cluster level, whatever <c>acl-pubsub-default</c> is. It holds no password, only hashes.</summary>
    public byte[][] Command =>
    [
        .. ((string[])["ACL", "SETUSER", Name, "reset", "resetchannels"])
            .Concat(Rights.Rules.Select(static rule => rule is ['(', .. var rest] ? "(resetchannels " + rest : rule)).Select(Encoding.Latin1.GetBytes),
    ];
}

/// <summary>Checks the <c>user</c> lines of a file as a whole. The log then refuses none of the users.</summary>
/// <param name="grantsAllChannels">See <see cref="UserRights.GrantsAllChannels"/>.</param>
internal sealed class UserList(bool grantsAllChannels)
{
    private const int ProblemsShown = 10;

    private readonly List<ListedUser> _users = [];
    private readonly Dictionary<string, string> _sources = new(StringComparer.Ordinal);
    private readonly List<string> _problems = [];
    private long _bytes;

    /// <summary>Notes a line that is wrong.</summary>
    public void AddProblem(string problem) => _problems.Add(problem);

    public void Add(UserLine line)
    {
        if (TryAdd(line) is { } problem)
        {
            AddProblem($"{line.Source}: {problem}");
        }
    }

    /// <summary>Returns the users, in the order of their lines.</summary>
    /// <exception cref="TextFileException">Some lines are wrong. The message names them.</exception>
    public IReadOnlyList<ListedUser> Finish()
    {
        if (!_sources.ContainsKey(User.DefaultName) && _sources.Keys.FirstOrDefault(LooksLikeDefault) is { } name)
        {
            AddProblem($"{_sources[name]}: '{ByteText.Decode(name)}' is another user than 'default', which would need no password. "
                + "Correct the name, or add a line for 'default'");
        }

        if (_problems.Count == 0)
        {
            return _users;
        }

        var more = _problems.Count > ProblemsShown ? $" {_problems.Count - ProblemsShown} more lines are wrong." : "";
        throw new TextFileException(string.Join(". ", _problems.Take(ProblemsShown)) + "." + more);
    }

    /// <summary>It differs only by letter case, by quotes, or by a character such as a no-break space.</summary>
    private static bool LooksLikeDefault(string name) => string.Concat(name.Select(static c => c is '"' or '\'' or > '~' or < ' ' ? ' ' : c))
        .Split(' ', StringSplitOptions.RemoveEmptyEntries) is [var first, ..] && first.Equals(User.DefaultName, StringComparison.OrdinalIgnoreCase);

    /// <returns>The problem, or null.</returns>
    private static string? Apply(UserRights rights, List<string> rules)
    {
        _ = rights.Apply("reset");
        for (var i = 0; i < rules.Count; i++)
        {
            if (rights.Apply(rules[i]) is { } problem)
            {
                // The message goes into logs. The word after a password may be the rest of that password.
                var isSecret = rules[i].AsSpan().ContainsAny("><")
                    || (i > 0 && rules[i - 1] is ['>' or '<', ..] && problem == RuleProblem.Syntax);
                return isSecret ? $"Error in rule {i + 1} of the user: {problem}" : RuleProblem.Of(ByteText.Decode(rules[i]), problem);
            }
        }

        return null;
    }

    private string? TryAdd(UserLine line)
    {
        if (line.Words.Count == 0)
        {
            return "the word user must be followed by the username";
        }

        var name = Encoding.Latin1.GetString(line.Words[0]);
        if (UserRights.ProblemOfName(name) is { } wrongName)
        {
            return wrongName;
        }

        if (!_sources.TryAdd(name, line.Source))
        {
            return $"Duplicate user '{ByteText.Decode(name)}' found, first at {_sources[name]}";
        }

        if (line.Words.Skip(1).Sum(static word => (long)word.Length) > CommandLimits.UserBytesMax)
        {
            return RuleProblem.TooLong;
        }

        var rights = new UserRights(isStrict: true) { GrantsAllChannels = grantsAllChannels };
        if (UserRights.JoinSelectors(line.Words.Skip(1).Select(Encoding.Latin1.GetString), ClusterLevel.OfThisProgram, out var rules) is { } open)
        {
            return ByteText.Decode(open);
        }

        return Apply(rights, rules) ?? TryAdd(name, rights);
    }

    private string? TryAdd(string name, UserRights rights)
    {
        // The store keeps %RW~* as ~*, and no pattern may follow that one.
        var user = new ListedUser(name, UserRights.From(rights.Rules));
        if (user.Rights.Selectors.Count != rights.Selectors.Count)
        {
            return RuleProblem.AfterAllKeys;
        }

        if (user.Record.Length > CommandLimits.UserBytesMax)
        {
            return RuleProblem.TooLong;
        }

        _users.Add(user);
        var hadRoom = _bytes <= CommandLimits.UsersBytesMax;
        _bytes += user.Bytes;
        return hadRoom && _bytes > CommandLimits.UsersBytesMax ? $"the names and rules up to this line have more than {CommandLimits.UsersBytesMax} bytes" : null;
    }
}
