using System.Collections.Immutable;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>All users of the cluster, as the log has made them up to now. The apply thread changes them; any thread reads.</summary>
/// <remarks>PERSISTED, in <see cref="KeyspaceView.SystemDatabase"/>:
/// <code>
/// 'u' name  -> the user's rules, each with a line feed behind it
/// 'U'       -> nothing; from cluster level 4 on, it has the revision of the last entry that changed a user
/// </code>
/// The user <c>default</c> has a record once its rules have changed.</remarks>
internal sealed class UserDirectory : IFeature
{
    private const byte Kind = (byte)'u';

    private volatile ImmutableSortedDictionary<string, User> _users = ImmutableSortedDictionary.Create<string, User>(StringComparer.Ordinal);
    private long _bytes;

    // The changes of a transaction that may still be undone, and the users as it sees them. Null rights: the user is deleted.
    private readonly List<(string Name, UserRights? Rights)> _staged = [];
    private ImmutableSortedDictionary<string, User>? _stagedUsers;
    private long _bytesBefore;
    private volatile bool _isPending;
    private long _revision;
    private bool _hasChanged;
    private volatile bool _isStrict;
    private volatile int _databases = StoreLimits.Databases;
    private volatile int _usersWithBudget;

    // These two settings at the end of the last entry.
    private (bool IsStrict, int Databases) _settledRules = (false, StoreLimits.Databases);

    public static CommandSpec[] Commands => [.. LoginCommands.Table, .. AclCommands.Table];

    public static CommandSpec[] NodeCommands => [.. RunAsCommands.Table, .. AclFileCommands.OfNodes, .. LineRecord.Commands];

    public UserDirectory()
    {
        Default = new User(User.DefaultName, UserRights.OfDefault());
        _users = _users.Add(Default.Name, Default);
    }

    /// <summary>A user's rights have changed, or it is deleted. The apply thread; must not block.</summary>
    public event Action<User>? Changed;

    /// <summary>The same, or a user is new.</summary>
    public event Action? Edited;

    /// <summary>A line about users for this node's log. Any thread.</summary>
    public event Action<string>? Warned;

    /// <summary>ACL LOAD or ACL SAVE has made the cluster's users and this node's file equal. It has the users of the file. A thread that may block.</summary>
    public event Action<IReadOnlyList<ListedUser>>? FileMatched;

    /// <summary>The key of the user <c>default</c> in the system's database.</summary>
    public static ReadOnlySpan<byte> KeyOfDefault => "udefault"u8;

    /// <summary>The user of connections that have not logged in.</summary>
    public User Default { get; }

    /// <summary>The refusals of this node.</summary>
    public AccessLog Refusals { get; } = new();

    /// <summary>In the order of their names.</summary>
    public IEnumerable<User> All => _users.Values;

    /// <summary>Of the names and rules in the store. The limit refuses by it, so it is equal on all nodes, also after a restart.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>This node's flags restrict the user <c>default</c>, and its users do not yet. Nobody can log in. Not replicated.</summary>
    public bool IsPending
    {
        get => _isPending;
        set => _isPending = value;
    }

    /// <summary><c>acl-strict-keyspace</c> is in force: a user neither lists nor flushes the keys of others.</summary>
    public bool IsStrict => _isStrict;

    /// <summary>False: no user has the rule <c>work-budget=</c>, so no write has to look for its user.</summary>
    public bool HasBudgets => _usersWithBudget > 0;

    /// <summary>The users have all changes up to this revision of the store. It grows when a user changes or is deleted. Read it before their rights.</summary>
    public long Revision => Volatile.Read(ref _revision);

    /// <summary>The revision of the last change from cluster level 4 on. It is the same on all nodes. Apply thread.</summary>
    public long StoredRevision { get; private set; }

    public static ReadOnlySpan<byte> KeyOfRevision => "U"u8;

    /// <returns>0: nobody has ever set that user.</returns>
    public static long RevisionOfDefault(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        return view.TryGetInfo(KeyOfDefault, out var info) ? info.Revision : 0;
    }

    /// <summary>The rules as the store keeps them.</summary>
    public static byte[] RecordOf(UserRights rights) => Encoding.Latin1.GetBytes(string.Join('\n', rights.Rules));

    /// <summary>Whether a key of the system's database is that of a user.</summary>
    public static bool IsUser(ReadOnlySpan<byte> key) => key is [Kind, ..];

    /// <param name="level">Within a log entry, its cluster level.</param>
    public AccessScope ScopeOf(int database, int level = ClusterLevel.OfThisProgram) => new(database, level, _isStrict, _databases);

    public void TakeSettings(ClusterSettings settings)
    {
        _isStrict = settings.IsKeyspaceStrict;
        _databases = settings.Databases;
    }

    public User? Find(ReadOnlySpan<byte> name) => _users.GetValueOrDefault(Encoding.Latin1.GetString(name));

    public User? Find(string name) => _users.GetValueOrDefault(name);

    /// <summary>The users for a command on this view. A transaction sees its own changes before any connection does.</summary>
    public ImmutableSortedDictionary<string, User> In(KeyspaceView view) => view is WriteView ? _stagedUsers ?? _users : _users;

    /// <inheritdoc cref="In"/>
    public User? Find(KeyspaceView view, ReadOnlySpan<byte> name) => In(view).GetValueOrDefault(Encoding.Latin1.GetString(name));

    /// <inheritdoc cref="In"/>
    public User DefaultIn(KeyspaceView view) => _staged.Count > 0 && view is WriteView ? In(view)[User.DefaultName] : Default;

    /// <summary>Changes reach connections only at <see cref="EndTransaction"/>, because nobody can open a closed connection again.</summary>
    public void BeginTransaction() => (_stagedUsers, _bytesBefore) = (_users, _bytes);

    public void EndTransaction()
    {
        _stagedUsers = null;
        foreach (var (name, rights) in _staged)
        {
            if (rights is null)
            {
                Delete(name);
            }
            else
            {
                Set(name, rights);
            }
        }

        _staged.Clear();
    }

    public void Undo(WriteView view)
    {
        _bytes = _stagedUsers is null ? _bytes : _bytesBefore;
        _stagedUsers = null;
        _staged.Clear();
    }

    /// <summary>After the commands of each entry, while the meter is paused.</summary>
    public void EndEntry(WriteView view, int level)
    {
        if (_settledRules != (_isStrict, _databases))
        {
            _hasChanged |= SettleRules();
        }

        if (!_hasChanged)
        {
            return;
        }

        _hasChanged = false;
        Volatile.Write(ref _revision, view.Revision);
        if (level >= Since.ChecksAtLogPosition)
        {
            using var system = new SystemDatabase(view);
            view.SetString(KeyOfRevision, []);
            StoredRevision = view.Revision;
        }
    }

    public void Warn(string text) => Warned?.Invoke(text);

    public void NoteFile(IReadOnlyList<ListedUser> users) => FileMatched?.Invoke(users);

    /// <summary>Takes users that no store holds in the place of all others, for a node that has no state.</summary>
    /// <param name="records">By name. See <see cref="RecordOf"/>.</param>
    public void Assume(IReadOnlyDictionary<string, byte[]> records)
    {
        foreach (var (name, record) in records)
        {
            Set(name, RightsOf(record));
        }

        foreach (var name in _users.Keys.Where(name => name != User.DefaultName && !records.ContainsKey(name)))
        {
            Delete(name);
        }
    }

    /// <summary>Takes the users of a store: at the start, and when a snapshot has replaced the state.</summary>
    public void Load(KeyspaceView view)
    {
        var found = new HashSet<string>(StringComparer.Ordinal) { User.DefaultName };
        var ofDefault = UserRights.OfDefault();
        _bytes = 0;
        TakeSettings(ClusterSettings.In(view));
        _settledRules = (_isStrict, _databases);
        using (var system = new SystemDatabase(view))
        using (var records = view.Scan(new KeyRange { Start = [Kind], End = [Kind + 1], HasEnd = true }))
        {
            StoredRevision = view.VersionOf(KeyOfRevision);
            while (records.MoveNext())
            {
                var name = Encoding.Latin1.GetString(records.Key[1..]);
                var rights = RightsOf(records.Value.Join());
                _bytes += records.Key.Length + records.Value.Length;
                _ = found.Add(name);
                ofDefault = name == User.DefaultName ? rights : ofDefault;
                Set(name, rights);
            }
        }

        Set(User.DefaultName, ofDefault);
        foreach (var (name, _) in _users)
        {
            if (!found.Contains(name))
            {
                Delete(name);
            }
        }

        _hasChanged = false;
        Volatile.Write(ref _revision, view.Revision);
    }

    /// <summary>Changes a user, or makes one, if all rules are right.</summary>
    /// <returns>The problem; null when it is done.</returns>
    public string? TryChange(WriteView view, ReadOnlySpan<byte> name, IEnumerable<string> rules, int level = ClusterLevel.First)
    {
        var user = Find(view, name);
        var grantsAllChannels = level >= Since.ClientSettings && ClusterSettings.In(view).GrantsAllChannels;
        var rights = UserRights.From(user?.Rights.Rules ?? (grantsAllChannels ? ["allchannels"] : []), level);
        rights.GrantsAllChannels = grantsAllChannels;
        foreach (var rule in rules)
        {
            if ((ProblemAtLevel(rule, level) ?? rights.Apply(rule)) is { } problem)
            {
                return RuleProblem.Of(rule, problem);
            }
        }

        var text = RecordOf(rights);
        using var system = new SystemDatabase(view);
        byte[] key = [Kind, .. name];
        var bytes = _bytes + text.Length - (view.TryGetRecord(key, out var before) ? before.Length : -key.Length);
        if (text.Length > CommandLimits.UserBytesMax || bytes > CommandLimits.UsersBytesMax)
        {
            return RuleProblem.TooLong;
        }

        _bytes = bytes;
        LineRecord.KeepGrants(view, user);
        view.SetString(key, text);

        // As a restart would make it: all nodes show the same.
        Set(Encoding.Latin1.GetString(name), UserRights.From(rights.Rules));
        return null;
    }

    /// <summary>Deletes all other users. A user whose record stays the same is not touched.</summary>
    /// <param name="records">The caller has checked them, and their size.</param>
    public void Replace(WriteView view, IReadOnlyList<(string Name, byte[] Record)> records)
    {
        var kept = records.Select(static user => user.Name).Append(User.DefaultName).ToHashSet(StringComparer.Ordinal);
        foreach (var name in In(view).Keys.Where(name => !kept.Contains(name)))
        {
            _ = TryDelete(view, Encoding.Latin1.GetBytes(name));
        }

        using var system = new SystemDatabase(view);
        foreach (var (name, record) in records)
        {
            byte[] key = [Kind, .. Encoding.Latin1.GetBytes(name)];
            var isKnown = view.TryGetRecord(key, out var before);
            if (!isKnown || !before.SequenceEqual(record))
            {
                _bytes += record.Length - (isKnown ? before.Length : -key.Length);
                LineRecord.KeepGrants(view, In(view).GetValueOrDefault(name));
                view.SetString(key, record);
                SetFromFile(name, RightsOf(record));
            }
        }
    }

    public bool TryDelete(WriteView view, ReadOnlySpan<byte> name)
    {
        using var system = new SystemDatabase(view);
        byte[] key = [Kind, .. name];
        if (!view.TryGetRecord(key, out var stored))
        {
            return false;
        }

        _bytes -= stored.Length + key.Length;
        LineRecord.KeepGrants(view, Find(view, name));
        _ = view.Remove(key);
        Delete(Encoding.Latin1.GetString(name));
        return true;
    }

    /// <summary>The result that release 1.5.0 has for a rule which it does not know.</summary>
    private static string? ProblemAtLevel(string rule, int level)
    {
        if (UserRights.LevelOf(rule) <= level)
        {
            return null;
        }

        return level >= Since.CheckedAclChanges && rule.Trim('(', ')').Split(' ').Any(UserRights.IsOfDatabases) ? RuleProblem.Databases : RuleProblem.Syntax;
    }

    /// <summary>A setting that decides about rights counts as a change of the users that it concerns. So a command that a lagging node has admitted is
    /// checked again, and so is each listener.</summary>
    /// <returns>True if it concerns a user.</returns>
    private bool SettleRules()
    {
        var isStrictnessNew = _settledRules.IsStrict != _isStrict;
        _settledRules = (_isStrict, _databases);
        var concerned = All.Where(user => isStrictnessNew ? !user.IsUnrestricted : user.Rights.Selectors.Exists(static selector => !selector.Databases.IsAll)).ToList();
        concerned.ForEach(user => Changed?.Invoke(user));
        return concerned.Count > 0;
    }

    private void CountBudgets(UserRights? before, UserRights? after) =>
        _usersWithBudget += (after?.WorkBudgetMs > 0 ? 1 : 0) - (before?.WorkBudgetMs > 0 ? 1 : 0);

    private static UserRights RightsOf(ReadOnlySpan<byte> record) => UserRights.From(Encoding.Latin1.GetString(record).Split('\n'));

    /// <summary>People revoke a user by writing <c>off</c> into its line. Its open connections could switch it on again, so they end, as those of a
    /// deleted user do. Connections of <c>default</c> stay, because they may not have logged in yet.</summary>
    private void SetFromFile(string name, UserRights rights)
    {
        if (!rights.IsOn && name != User.DefaultName && (_stagedUsers ?? _users).GetValueOrDefault(name) is { Rights.IsOn: true })
        {
            Delete(name);
        }

        Set(name, rights);
    }

    private void Set(string name, UserRights rights)
    {
        if (_stagedUsers is not null)
        {
            _stagedUsers = _stagedUsers.SetItem(name, new User(name, rights));
            _staged.Add((name, rights));
            return;
        }

        var user = _users.GetValueOrDefault(name);
        CountBudgets(user?.Rights, rights);
        if (user is not null)
        {
            _hasChanged = true;
            user.Change(rights);
            Changed?.Invoke(user);
        }
        else
        {
            _users = _users.Add(name, new User(name, rights));
        }

        Edited?.Invoke();
    }

    private void Delete(string name)
    {
        if (_stagedUsers is not null)
        {
            _stagedUsers = _stagedUsers.Remove(name);
            _staged.Add((name, null));
            return;
        }

        var user = _users[name];
        CountBudgets(user.Rights, after: null);
        _users = _users.Remove(name);
        _hasChanged = true;
        user.Delete();
        Changed?.Invoke(user);
        Edited?.Invoke();
    }
}

internal static class UserDirectoryAccess
{
    extension(ClusterState state)
    {
        public UserDirectory Users => state.Feature<UserDirectory>();
    }

    extension(IFeatureHost node)
    {
        public UserDirectory Users => node.State.Users;
    }
}
