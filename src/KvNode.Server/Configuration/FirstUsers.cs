using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Users;
using KvNode.Server.Execution;
using KvNode.Server.Options;

namespace KvNode.Server.Configuration;

/// <summary>The users that <c>--requirepass</c>, <c>--acl-file</c> and the <c>user</c> lines of <c>--config</c> describe.</summary>
/// <remarks>The start reads them once, so the users that it stores are those that it has checked.</remarks>
internal sealed class FirstUsers
{
    private readonly IReadOnlyList<ListedUser> _listed;

    // The rule with the hash of --requirepass; null without that flag.
    private readonly string? _password;

    // The rights that the flags give to the user default; null when they say nothing about it.
    private readonly UserRights? _default;

    private readonly HashSet<LineSource> _sources;

    /// <param name="sources">Of each listed user.</param>
    private FirstUsers(IReadOnlyList<ListedUser> listed, List<LineSource> sources, string? password, string file)
    {
        _listed = listed;
        _sources = [.. sources];
        _password = password;
        _default = listed.FirstOrDefault(IsDefault)?.Rights ?? (password is null ? null : UserRights.From([.. UserRights.OfDefault().Rules, password]));
        File = file;
        List<AccessLine> lines = [.. listed.Zip(sources, AccessLine.Of)];
        if (password is not null && !listed.Any(IsDefault))
        {
            lines.Add(AccessLine.Of(LineRecord.KeyOf(User.DefaultName), LineSource.Flag, password));
        }

        Lines = lines;
    }

    /// <summary>One for each user.</summary>
    public IReadOnlyList<AccessLine> Lines { get; }

    /// <summary>The file that has the users; empty when there is none.</summary>
    public string File { get; }

    public bool IsEmpty => _listed.Count == 0 && _password is null;

    /// <summary>Why no cluster may begin with these users; null if one may.</summary>
    public string? Objection => IsEmpty && File.Length > 0
        ? $"--acl-file: {File}: the file names no user, so nobody would need a password. If that is right, write the line 'user default on nopass ~* &* +@all'."
        : null;

    public bool HasDefault => _default is not null;

    /// <summary>The ACL file gives <c>default</c> other passwords than that of <c>--requirepass</c>.</summary>
    public bool OverridesPassword { get; private init; }

    /// <summary>Of all these users, beginning with <c>default</c>.</summary>
    public IEnumerable<UserRights> Rights => _listed.Select(static user => user.Rights).Prepend(_default).OfType<UserRights>();

    /// <exception cref="TextFileException">A line is wrong.</exception>
    public static FirstUsers Read(SecurityOptions options)
    {
        var password = options.Password.Length == 0 ? null : PasswordHash.Rule(Encoding.UTF8.GetBytes(options.Password));
        if (options.UserFile.Length > 0)
        {
            return OfFile(options, password);
        }

        var lines = new UserList(options.GrantsAllChannels);
        foreach (var line in options.UserLines)
        {
            lines.Add(line);
        }

        var listed = lines.Finish();

        // Redis's CONFIG REWRITE writes both.
        if (password is not null && listed.Index().FirstOrDefault(static one => IsDefault(one.Item)) is (var at, { } ofDefault)
            && !ofDefault.Rights.Passwords.Contains(password[1..], StringComparer.Ordinal))
        {
            throw new TextFileException($"{options.UserLines[at].Source}: the user default does not have the password of requirepass. Remove one of the two.");
        }

        List<LineSource> sources = [.. options.UserLines.Select(static line => line.Source == "--user" ? LineSource.Flag : LineSource.ConfigFile)];
        return new FirstUsers(listed, sources, password, options.UserLines is [{ Source: var source }, ..] ? source[..Math.Max(0, source.LastIndexOf(':'))] : "");
    }

    /// <summary>A client without a password may do something that the flags forbid.</summary>
    public bool AreStricterThan(UserDirectory users) => _default is not null && users.Default.Rights is { IsOpen: true } present
        && (!_default.IsOpen || (present.IsUnrestricted && !_default.IsUnrestricted));

    /// <summary>The source has the line of at least one user.</summary>
    public bool Lists(LineSource source) => _sources.Contains(source);

    /// <returns>Null: there is no such user. The user <c>default</c> always exists.</returns>
    public UserRights? RightsOf(string name) => name == User.DefaultName ? _default ?? UserRights.OfDefault() : _listed.FirstOrDefault(user => user.Name == name)?.Rights;

    /// <summary>The commands that set the user default, and add the users that the cluster lacks.</summary>
    /// <param name="addsUsers">False: they only set the user default.</param>
    /// <returns>Null: together with those of the cluster they might exceed <see cref="CommandLimits.UsersBytesMax"/>.</returns>
    public List<byte[][]>? CommandsFor(UserDirectory users, bool addsUsers)
    {
        var added = _listed.Where(user => IsDefault(user) || (addsUsers && users.Find(user.Name) is null)).ToList();
        var commands = added.ConvertAll(static user => user.Command);
        if (_password is not null && !added.Exists(IsDefault))
        {
            commands.Add(OwnTransaction.Words("CONFIG", "SET", "requirepass", _password));
        }

        // This record can never be deleted. So a user of the file does not come back after ACL DELUSER and a restart.
        commands.Add(OwnTransaction.Words("ACL", "SETUSER", User.DefaultName));
        var ofDefault = new ListedUser(User.DefaultName, _default ?? users.Default.Rights);
        var bytes = users.Bytes + ofDefault.Bytes + added.Where(static user => !IsDefault(user)).Sum(static user => user.Bytes);
        return bytes <= CommandLimits.UsersBytesMax ? commands : null;
    }

    /// <summary>Many a redis.conf has both <c>requirepass</c> and <c>aclfile</c>, and Redis then goes by the file alone. Without a line for
    /// <c>default</c>, that leaves the server open, which the author of the password cannot have meant.</summary>
    private static FirstUsers OfFile(SecurityOptions options, string? password)
    {
        IReadOnlyList<ListedUser> listed;
        try
        {
            listed = ReadFile(options);
        }
        catch (TextFileException e)
        {
            throw new TextFileException("--acl-file: " + e.Message);
        }

        var ofDefault = listed.FirstOrDefault(IsDefault)?.Rights;
        if (password is not null && ofDefault is null or { IsOpen: true })
        {
            throw new TextFileException($"--requirepass and --acl-file: {options.UserFile} gives the user default no password, and the file decides. "
                + "Give it the line 'user default on >PASSWORD ~* &* +@all', or remove requirepass.");
        }

        return new FirstUsers(listed, [.. listed.Select(static _ => LineSource.AclFile)], password: null, options.UserFile)
        {
            OverridesPassword = password is not null && !ofDefault!.Passwords.Contains(password[1..], StringComparer.Ordinal),
        };
    }

    /// <summary>ACL LOAD and ACL SAVE keep the file in step with the cluster. So a restart reads it again, and takes the kept bytes only if it is unusable.</summary>
    private static IReadOnlyList<ListedUser> ReadFile(SecurityOptions options)
    {
        var (kept, path) = (options.Files, options.UserFile);
        try
        {
            if (kept.Has(path) && !kept.Pipes.Contains(Path.GetFullPath(path), StringComparer.Ordinal) && new FileInfo(path).Length > 0)
            {
                return kept.Renew(UsersIn);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or TextFileException)
        {
            // The node has run without this version of the file so far.
        }

        return UsersIn(kept);

        IReadOnlyList<ListedUser> UsersIn(SettingFiles files) => AclFile.Parse(files.ReadText(path, CommandLimits.UserFileBytesMax), options.GrantsAllChannels);
    }

    private static bool IsDefault(ListedUser? user) => user?.Name == User.DefaultName;
}
