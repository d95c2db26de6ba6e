using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>A client's choices for its connection: user, database, protocol, reply mode, subscriptions, tracking. Local commands see
/// and change it.</summary>
internal sealed class ClientState : IClientControl, ISubscriber, ITrackingOutput, IMonitor
{
    // It may run all commands of its table, whatever becomes of the cluster's users.
    private static readonly User OfSentinelPort = new(User.DefaultName, UserRights.OfDefault());

    private static readonly byte[] MonitorCommand = CommandArgs.Encode("MONITOR"u8.ToArray());
    private static readonly byte[][] ReplicaCommands = [CommandArgs.Encode("PSYNC"u8.ToArray(), "?"u8.ToArray(), "-1"u8.ToArray()), CommandArgs.Encode("SYNC"u8.ToArray())];

    private readonly SessionServices _services;
    private readonly ClientConnection _connection;
    private readonly Reader _reader;
    private ReplyMode _replyMode;
    private volatile bool _hasOtherRights;

    // The client needs no password, but its user has all connections that it may have.
    private bool _lacksRoom;

    // The user that the client's certificate names, until the first login. A node that starts or lags may not know that user yet.
    private byte[]? _certifiedName;

    // It listens to something that its user has lost. It hears nothing more, also while its session is busy and cannot end.
    private volatile bool _isBarred;

    public ClientState(SessionServices services, ClientConnection connection, Reader reader)
    {
        (_services, _connection, _reader) = (services, connection, reader);
        Info = connection.Info;
        Queued = new QueuedTransaction(services.RespLimits, new ClientWatches(services.Executor.Watches.Keys, Info));
        Users = services.Executor.State.Users;
        Logout();
    }

    public ClientInfo Info { get; }

    public QueuedTransaction Queued { get; }

    public CountedLogin Counted { get; } = new();

    /// <summary>The one that the client's next command speaks of, also after a queued SELECT.</summary>
    public int Database => Queued.IsOpen ? Queued.Database : Info.Database;

    /// <summary>The error for a command of a client that is not logged in.</summary>
    public ReadOnlySpan<byte> LoginRefusal => _lacksRoom ? LoginCommands.TooManyClients : RespError.AuthRequired;

    public Reader Reader => _reader;

    /// <summary>The user whose rights count: Nobody until the client has logged in.</summary>
    public User Login { get; private set; } = User.Nobody;

    public User User => IsLoggedIn ? Login : Users.Default;

    Caller IClientControl.User => User;

    public bool IsLoggedIn => !ReferenceEquals(Login, User.Nobody);

    /// <summary>2 or 3. Changes only while nothing is outstanding.</summary>
    public int Protocol => Info.Protocol;

    /// <summary>A front gets each invalidation as a push, and puts it into the form that its client needs.</summary>
    int ITrackingOutput.Protocol => Channel is null ? Protocol : 3;

    bool ISubscriber.HearsEventsOfAllShards => Channel is not null;

    /// <inheritdoc cref="ClientConnection.Channel"/>
    public SessionChannel? Channel => _connection.Channel;

    /// <inheritdoc cref="ClientConnection.FinishesForFront"/>
    public bool FinishesForFront => _connection.FinishesForFront;

    public bool WantsReplies => _replyMode == ReplyMode.On;

    public Subscriptions Subscriptions => Info.Subscriptions ??=
        new Subscriptions(Info.IsAtSentinelPort ? _services.Node.Sentinel.PortChannels : _services.Node.Channels, this);

    public bool IsSubscriber => Info.Subscriptions is { Total: > 0 };

    public TrackingClient Tracking => Info.Tracking ??= new TrackingClient(_services.Node.Channels.Tracking, this);

    public bool IsTracking => Info.Tracking is { IsOn: true };

    /// <summary>Gets the connection after the last reply; null: nobody.</summary>
    public Func<IHandedConnection, Task>? NextOwner { get; private set; }

    private UserDirectory Users { get; }

    /// <summary>The gate admits nothing that an entry of the cluster's present level would refuse.</summary>
    public AccessScope ScopeOf(int database) => Users.ScopeOf(database, Math.Max(_services.Engine.ClusterLevel, ClusterLevel.Minimum));

    /// <summary>Checks the user's rights for the client's next command.</summary>
    /// <param name="at">The database, the key or the channel that is the reason.</param>
    public Denial Check(CommandSpec spec, CommandArgs args, out int at) => Login.Rights.Check(spec, args, ScopeOf(Database), out at);

    public bool MayHear(ReadOnlySpan<byte> body)
    {
        var user = Login;
        if (user.IsUnrestricted)
        {
            return true;
        }

        var message = new ReplyReader(body);
        var channel = message.ReadText();
        return EventRights.MayHear(user.Rights, channel, message.ReadText(), Users.IsStrict);
    }

    public bool HearsAllDatabases => Login.Rights.Selectors.TrueForAll(static selector => selector.Databases.IsAll);

    public bool MayHear(int database, ReadOnlySpan<byte> key) => EventRights.MayHearOfKey(Login.Rights, database, key, Users.IsStrict);

    public LoginOutcome LogIn(ReadOnlySpan<byte> name, ReadOnlySpan<byte> password)
    {
        var user = Users.Find(name) ?? User.Nobody;
        var hash = PasswordHash.Of(password);
        if (Users.IsPending || !user.Rights.Accepts(hash))
        {
            return LoginOutcome.WrongPassword;
        }

        if (!TryCountFor(user))
        {
            return LoginOutcome.TooManyClients;
        }

        LogIn(user, hash);
        return LoginOutcome.Accepted;
    }

    /// <summary>Takes the login that a client has at the node of its front.</summary>
    /// <param name="passwordHash">Null: it has sent no AUTH.</param>
    /// <param name="confirmedBy">The <see cref="ClientLogin.PasswordsOf"/> that node's user, if the login is confirmed there; else empty. As in Redis, a
    /// login outlasts its password. But a shard that has missed a change of the passwords must not vouch for anybody.</param>
    public bool TryLoginAsAtFront(ReadOnlySpan<byte> name, string? passwordHash, ReadOnlySpan<byte> confirmedBy)
    {
        if (Users.IsPending || Users.Find(name) is not { } user)
        {
            return false;
        }

        var isVouched = !confirmedBy.IsEmpty && confirmedBy.SequenceEqual(ClientLogin.PasswordsOf(user.Rights));
        if (!isVouched && !user.Rights.AcceptsHash(passwordHash))
        {
            return false;
        }

        LogIn(user, passwordHash);
        if (isVouched)
        {
            _connection.Login.Confirm();
        }

        return true;
    }

    public void NoteFailedLogin(ReadOnlySpan<byte> command, ReadOnlySpan<byte> name) => Users.Refusals.Add(
        Denial.Login, Queued.IsOpen, Encoding.Latin1.GetString(command), Encoding.Latin1.GetString(name), Info);

    /// <summary>Writes the error for a command that the user may not run, and adds it to ACL LOG. Any thread.</summary>
    /// <param name="at">The key or the channel that is the reason.</param>
    public void Refuse(Denial denial, CommandSpec spec, CommandArgs args, int at, RespWriter reply)
    {
        Users.Refusals.Add(denial, Queued.IsOpen, AccessLog.SubjectOf(denial, spec, args, at), Login.Name, Info);
        Refusals.Write(reply, denial, spec, Login.Name);
    }

    /// <summary>Before the first command. As in Redis, the client stays the user <c>default</c> if the certificate's user is missing or off.</summary>
    public void LogInByCertificate(byte[] name)
    {
        _certifiedName = name;
        if (!TryLoginAsCertified() && _services.Startup.IsOpen)
        {
            Users.Refusals.Add(Denial.Certificate, isWithinTransaction: false, subject: "", Encoding.Latin1.GetString(name), Info);
        }
    }

    public void Logout()
    {
        if (!TryLoginAsCertified())
        {
            Become(FirstUser());
        }
    }

    /// <summary>Before commands are admitted. Ends a login that this node has accepted only because it lagged.</summary>
    /// <returns>True: users have changed since the last call.</returns>
    public bool RefreshLogin()
    {
        var login = _connection.Login;
        var before = login.UsersRevision;
        login.UsersRevision = Users.Revision;
        if (!login.IsValid && IsLoggedIn && !Login.IsDeleted)
        {
            // An anonymous client may be about to send AUTH.
            if (!login.IsAnonymous || IsSubscriber || IsTracking || Info.IsMonitor)
            {
                _connection.CutOff("it logged in before this node knew the cluster's present passwords");
            }

            Become(User.Nobody);
        }

        return login.UsersRevision != before;
    }

    /// <summary>The rights of a user have changed. Any thread.</summary>
    public void NoteChange(User user)
    {
        if (ReferenceEquals(Login, user))
        {
            BarIfForbidden();
            _hasOtherRights = true;
            _connection.Input.CancelPendingRead();
        }
    }

    /// <summary>A deleted user's connection ends when it begins to wait: otherwise it would take the next element.</summary>
    public void EndForbiddenWait()
    {
        if (Login.IsDeleted)
        {
            BarIfForbidden();
        }
    }

    /// <summary>After a pass, which may have subscribed by the rights from before a <see cref="NoteChange"/>.</summary>
    public void CheckChangedRights()
    {
        if (_hasOtherRights)
        {
            _hasOtherRights = false;
            BarIfForbidden();
        }
    }

    /// <summary>The bytes of a command as they go into the log, or among the reads of a transaction.</summary>
    /// <returns>Null: as the client sent it.</returns>
    public byte[]? LogFormOf(CommandSpec spec, CommandArgs args)
    {
        var form = spec.LogForm?.Invoke(args, Login);
        if (Channel is not null && spec.RunsScript)
        {
            form = RunAsCommands.InOneSlot(form is null ? args : CommandReader.Parse(form), isRead: spec is ReadCommand);
        }

        var isScript = spec is WriteCommand { Cost.AppliesSlowly: true, KeyRules.CountAt: > 0 };
        if (isScript && _services.Stats.Settings.Namespaces.HasLimits)
        {
            return NamespaceCheck.LogFormOfScript(_services, this, spec, args, form);
        }

        return isScript && _services.Node.IsFull ? RunAsCommands.WithoutSpace(form is null ? args : CommandReader.Parse(form)) : form;
    }

    public async ValueTask<byte[]?> WriteAsNodeAsync(IReadOnlyList<byte[][]> commands)
    {
        var inner = new InnerReply(_services, _connection, _reader);
        _services.Proposer.AddLoneWrite(inner, OwnTransaction.Encode(commands), WriteCost.Of(0, isLong: true));
        return OwnTransaction.FailureIn(await inner.WaitAsync());
    }

    public void SetProtocol(int version) => Info.Protocol = version;

    public void SelectDatabase(int database) => Info.Database = database;

    public void SetReadOnly(bool readOnly) => _reader.IsReadOnly = readOnly;

    public void EndTurn() => _connection.EndTurn();

    public void CloseAfterReply() => _connection.CloseAfterReply();

    public void Dismiss(string reason) => _connection.Dismiss(reason);

    public void HandOver(Func<IHandedConnection, Task> serve)
    {
        NextOwner = serve;
        CloseAfterReply();
    }

    /// <summary>Ends the session without its connection. See <see cref="CarriedConnections"/>.</summary>
    public bool TryCarry()
    {
        if (!_connection.IsOverHttp)
        {
            _connection.IsCarried = true;
            CloseAfterReply();
        }

        return _connection.IsCarried;
    }

    /// <summary>Ends the session, and leaves its connection open until the process ends.</summary>
    /// <param name="error">The client gets its result, unless that is null.</param>
    public void HoldUntilExit(Task<string?> error)
    {
        _connection.LastError = error;
        _ = TryCarry();
    }

    /// <summary>Takes the user and the protocol of a carried client.</summary>
    public void Resume(ClientState? earlier)
    {
        if (earlier is not null)
        {
            SetProtocol(earlier.Protocol);
            _certifiedName = earlier._certifiedName;
            if (Users.Find(earlier.Login.Name) is { } user && !Users.IsPending && user.Rights.IsSameAs(earlier.Login.Rights))
            {
                var isCertified = earlier._connection.Login.PasswordHash == UserRights.CertifiedHash;
                var firstPassword = user.Rights.Passwords is [var first, ..] ? first : null;
                Become(user, isCertified ? UserRights.CertifiedHash : firstPassword);
            }
        }
    }

    public void Push(ReadOnlySpan<Delivery> deliveries)
    {
        // A dismissed subscriber may have missed a message, and must not get the ones after that gap.
        if (!_connection.IsDismissed)
        {
            _connection.Replies.Push(deliveries, Protocol, withPositions: Channel?.Link is not null);
        }
    }

    public void Push(ReadOnlySpan<byte> message)
    {
        // Another node's front would resume its subscriptions from a position after the gap.
        if (!_isBarred && !(_connection.IsDismissed && Channel?.Link is not null))
        {
            _connection.Replies.Push(message);
        }
    }

    public void AnswerFirst() => _connection.Replies.HoldMessages();

    public void Recount() => Info.Recount();

    public void NoteLeft() => _connection.Input.CancelPendingRead();

    public void Monitor()
    {
        if (!Info.IsMonitor)
        {
            Info.IsMonitor = true;
            _services.Node.Monitors.Add(this);
        }
    }

    public void EndMonitor()
    {
        if (Info.IsMonitor)
        {
            _services.Node.Monitors.Remove(this);
            Info.IsMonitor = false;
        }
    }

    public void Unwatch() => Queued.Watches.Clear();

    public void DiscardTransaction()
    {
        Queued.End();
        Queued.ShowIn(Info);
    }

    /// <summary>Nothing is outstanding.</summary>
    public void SetReplies(ReplyMode mode)
    {
        if (mode == _replyMode)
        {
            return;
        }

        // The replies before this one are sent or dropped as it was then.
        _connection.SendThreadReply();
        _replyMode = mode == ReplyMode.SkipNext && _replyMode == ReplyMode.Off ? ReplyMode.Off : mode;
        _connection.Output.IsMuted = _replyMode != ReplyMode.On;
        EndTurn();
    }

    /// <summary>The next command is SUBSCRIBE or its like, which is confirmed in every reply mode.</summary>
    public void UnmuteForConfirmation()
    {
        _replyMode = _replyMode == ReplyMode.Off ? ReplyMode.Confirming : ReplyMode.On;
        _connection.Output.IsMuted = false;
    }

    /// <summary>CLIENT REPLY SKIP and CLIENT CACHING speak of the next command only, which begins now. The latter lasts for a transaction.</summary>
    /// <returns>True: its reply is dropped.</returns>
    public bool BeginCommand()
    {
        if (Info.Tracking is { IsCaching: not null } tracking && !Queued.IsOpen && !Info.LastCommand.StartsWith("client|", StringComparison.Ordinal))
        {
            tracking.IsCaching = null;
        }

        var skips = _replyMode == ReplyMode.SkipNext;
        _replyMode = skips ? ReplyMode.Skipping : _replyMode;
        return skips;
    }

    /// <summary>Ends a reply mode of one command. It has been answered: a pass that runs such a command waits for its reply.</summary>
    public void BeginPass()
    {
        _connection.Parser.RefreshLimits();
        while (Info.Subscriptions?.RemoveLeft() is { } channel)
        {
            TellUnsubscribed(channel);
        }

        if (_replyMode is ReplyMode.Skipping or ReplyMode.Confirming)
        {
            _connection.Output.IsMuted = _replyMode == ReplyMode.Confirming;
            _replyMode = _connection.Output.IsMuted ? ReplyMode.Off : ReplyMode.On;
        }
    }

    /// <summary>Remembers what the client has cached, once all replies to its reads are on their way to it.</summary>
    public void EndPass()
    {
        if (Info.Tracking is { HasReads: true } tracking && _connection.Replies.Outstanding == 0)
        {
            tracking.RememberReads(_reader.OpenView, HiddenKeys.Hides);
        }
    }

    /// <summary>Everybody is the user <c>default</c> while that one needs no password.</summary>
    private User FirstUser()
    {
        if (Info.IsAtSentinelPort)
        {
            return OfSentinelPort;
        }

        // The last commands of a client that has lost its login must not run as another user.
        return !Users.IsPending && Users.Default.Rights.IsOpen && !_connection.Output.Closed ? Users.Default : User.Nobody;
    }

    /// <summary>Tells the client as if it had said SUNSUBSCRIBE, which is Redis's way.</summary>
    private void TellUnsubscribed(byte[] channel)
    {
        using var message = new RespWriter(Protocol);
        message.PushHeader(3);
        message.Bulk("sunsubscribe"u8);
        message.Bulk(channel);
        message.Integer(Subscriptions.Count(TopicKind.ShardChannel));
        Push(message.Written);
    }

    private bool TryLoginAsCertified()
    {
        if (_certifiedName is null || Users.IsPending || _connection.Output.Closed || Users.Find(_certifiedName) is not { Rights.IsOn: true } user)
        {
            return false;
        }

        // A client whose user has no room keeps its name for the next attempt, and must not become the user default meanwhile.
        var name = _certifiedName;
        LogIn(user, UserRights.CertifiedHash);
        if (_lacksRoom)
        {
            _certifiedName = name;
        }

        return true;
    }

    private void LogIn(User user, string? passwordHash)
    {
        _certifiedName = null;
        Become(user, passwordHash);
        if (Info.IsMonitor || IsSubscriber || Info.Tracking?.Options is { Prefixes.Length: > 0 })
        {
            // No later change of the former user reaches this connection.
            NoteChange(user);
        }
    }

    /// <summary>A client of a front counts at the node of that front, and not at each shard again.</summary>
    private bool TryCountFor(User user) =>
        Counted.TryMoveTo(_connection.IsFurtherChannel || Info.IsAtSentinelPort || ReferenceEquals(user, User.Nobody) ? null : user);

    private void Become(User user, string? passwordHash = null)
    {
        _lacksRoom = !TryCountFor(user);
        if (_lacksRoom)
        {
            (user, passwordHash) = (User.Nobody, null);
            _ = TryCountFor(user);
        }

        Login = user;
        _connection.Login = new ClientLogin(user, passwordHash) { Client = Info, UsersRevision = _connection.Login.UsersRevision };
        if (_services.Startup.IsOpen && _services.Engine.CanReadLocally(ReadLevel.Linearizable))
        {
            _connection.Login.ConfirmIfValid();
        }

        _connection.Parser.IsOfStranger = !IsLoggedIn;
        Info.User = User.Name;
        Info.Load?.MoveTo(IsLoggedIn ? user.Load : null);
    }

    private void BarIfForbidden()
    {
        if (!MayListen())
        {
            _isBarred = true;
            _connection.Dismiss(Login.IsDeleted ? "its user was deleted" : "its user has lost the right to what it listens to", isUrgent: true);
        }
    }

    private bool MayRun(byte[] command)
    {
        var args = CommandReader.Parse(command);
        return _services.Table.TryFindRow(args, out var row) && Login.Rights.Check(row, args, ScopeOf(Info.Database), out _) == Denial.None;
    }

    /// <summary>Each prefix may have come by a command of its own, which another selector has allowed.</summary>
    private bool MayTrack(TrackingOptions options)
    {
        byte[][] words = ["CLIENT"u8.ToArray(), "TRACKING"u8.ToArray(), "ON"u8.ToArray()];
        return MayRun(CommandArgs.Encode(words))
            && Array.TrueForAll(options.Prefixes, prefix => MayRun(CommandArgs.Encode([.. words, "BCAST"u8.ToArray(), "PREFIX"u8.ToArray(), prefix])));
    }

    private bool MayListen()
    {
        if (Login.IsDeleted || (Info.IsMonitor && !MayRun(MonitorCommand)) || (Info.Tracking?.Options is { } tracking && !MayTrack(tracking)))
        {
            return false;
        }

        if (Info.Replica is { IsReplica: true } && !Array.Exists(ReplicaCommands, MayRun))
        {
            return false;
        }

        var selectors = Login.Rights.Selectors;
        foreach (var kind in (ReadOnlySpan<TopicKind>)[TopicKind.Channel, TopicKind.Pattern, TopicKind.ShardChannel])
        {
            foreach (var name in Info.Subscriptions?.Names(kind) ?? [])
            {
                if (!selectors.Exists(selector => selector.HasChannel(name, kind == TopicKind.Pattern)))
                {
                    return false;
                }
            }
        }

        return true;
    }
}
