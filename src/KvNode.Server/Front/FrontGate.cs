using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>The verdict of the <see cref="FrontGate"/>.</summary>
internal enum Admission
{
    Admitted,

    /// <summary>The reply has the error.</summary>
    Refused,

    /// <summary>This node may be behind. The command comes again after <see cref="FrontGate.CatchUpAsync"/>.</summary>
    Doubtful,
}

/// <summary>The refusals that a front gives itself: name, arity, login, rights and options, in the order of the <see cref="Gate"/>.</summary>
/// <remarks>Each session checks again. The front checks first, because it answers some commands itself, splits others, and must not let a user do at
/// another shard what this one has revoked.</remarks>
internal sealed class FrontGate(FrontParts front)
{
    private readonly SessionServices _services = front.Session.Services;
    private readonly ClientState _client = front.Session.Client;

    // The last login that all shards would have accepted. It outlasts its password.
    private ClientLogin? _vetted;

    /// <summary>The node has caught up since it received the last bytes, so each refusal is final.</summary>
    public bool HasCaughtUp { get; set; }

    /// <summary>The connection ends after this reply.</summary>
    public bool MustClose { get; private set; }

    /// <param name="args">Gets the command's true name.</param>
    /// <param name="spec">Null: it is not known.</param>
    /// <param name="database">The one in which the command would run.</param>
    public Admission Admit(scoped ref CommandArgs args, int database, RespWriter reply, out CommandSpec? spec)
    {
        spec = null;
        if (!_services.Startup.IsOpen && !(front.Fronts.ClientTable.TryFindForClients(args, out var health) && _services.Startup.LetsPass(health)))
        {
            MustClose = HasCaughtUp;
            return Doubt(reply, RespError.Loading);
        }

        if (_services.Executor.State.ClientRenames?.TryTranslate(ref args) == false)
        {
            RespError.UnknownCommand(reply, args);
            return Admission.Refused;
        }

        if (_services.Executor.State.ClientRenames?.RefusalOfTwin(args) is { } refusal)
        {
            reply.Error(refusal);
            return Admission.Refused;
        }

        spec = front.Fronts.ClientTable.Resolve(args, reply);
        if (spec is null)
        {
            return Admission.Refused;
        }

        if (!spec.Flags.HasFlag(CommandFlags.NoAuth) && _services.Startup.IsOpen
            && AdmitUser(spec, args, _client.ScopeOf(database), reply) is not Admission.Admitted and var verdict)
        {
            if (verdict == Admission.Refused)
            {
                _ = Interlocked.Increment(ref spec.Stats.Rejected);
            }

            return verdict;
        }

        var isAdmitted = CommandTable.AdmitResolved(spec, args, reply, _services.RespLimits.ValueBytesMax) is not null && AdmitsHere(spec, args, reply);
        return isAdmitted ? Admission.Admitted : Admission.Refused;
    }

    public async ValueTask CatchUpAsync()
    {
        if (!_services.Startup.IsOpen)
        {
            _ = await front.Channels.WaitAsync(_services.Startup.WaitAsync(front.Session.Connection.Gone));
        }

        if (_services.Startup.IsOpen)
        {
            _ = await front.AskAsync(new Request(), ChannelWords.Encode(ChannelWords.CatchUp));
        }

        if (_client.IsLoggedIn && !front.Fronts.Users.AreEqual)
        {
            _ = await front.Channels.TryWaitAsync(front.Fronts.Users.RefreshAsync(), front.Routes.All);
        }

        HasCaughtUp = true;
    }

    private Admission AdmitUser(CommandSpec spec, CommandArgs args, in AccessScope scope, RespWriter reply)
    {
        if (!_client.IsLoggedIn)
        {
            return Doubt(reply, _services.Executor.State.Users.IsPending ? RespError.Loading : _client.LoginRefusal);
        }

        var user = _client.Login;
        if (!user.IsUnrestricted && user.Rights.Check(spec, args, scope, out var at) is not Denial.None and var denial)
        {
            if (!HasCaughtUp)
            {
                return Admission.Doubtful;
            }

            _client.Refuse(denial, spec, args, at, reply);
            return Admission.Refused;
        }

        return AdmitAtOtherShards(spec, args, scope, reply);
    }

    private Admission AdmitAtOtherShards(CommandSpec spec, CommandArgs args, in AccessScope scope, RespWriter reply)
    {
        var (others, login) = (front.Fronts.Users, front.Session.Connection.Login);
        if (others.AreEqual)
        {
            _vetted = login;
            return Admission.Admitted;
        }

        // Health checks and the handshakes of client libraries reach no data.
        if (spec.Crossing is Crossing.Connection or Crossing.Report || spec is LocalCommand { IsIndependent: true })
        {
            return Admission.Admitted;
        }

        var refusing = ReferenceEquals(_vetted, login) ? null : others.FindRefusing(login);
        if (refusing is null)
        {
            _vetted = login;
            refusing = others.FindRefusing(login.User, spec, args, scope);
        }

        if (refusing is not { } shard)
        {
            return Admission.Admitted;
        }

        return !HasCaughtUp ? Admission.Doubtful : Refuse(
            reply,
            $"NOPERM Shard {front.Routes.NameOf(shard)} would refuse user {ByteText.Decode(login.User.Name)}: the shards have different users. "
            + "Repeat the last change of that user, at that shard's data port if need be");
    }

    private bool AdmitsHere(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        if (front.Messages.IsSubscriber && reply.Protocol == 2 && !spec.Routing.IsForSubscribers)
        {
            RespError.NotForSubscribers(reply, spec.DisplayName);
        }
        else if (spec.Crossing == Crossing.Cluster && _client.Info.IsAtBalancerPort)
        {
            reply.Error(RespError.ClusterDisabled);
        }
        else if (spec.Crossing == Crossing.Unstated || (spec.Crossing == Crossing.DataPort && _client.Info.IsAtBalancerPort))
        {
            _ = Refuse(reply, CrossingRules.OfDataPort(spec));
        }
        else if (spec.Routing.PrefixAt > 0 && front.Routes.IsSharded && CrossingRules.RefusalOfPrefix(spec, args, front.Scope) is { } refusal)
        {
            _ = Refuse(reply, refusal);
        }
        else
        {
            return true;
        }

        return false;
    }

    private Admission Doubt(RespWriter reply, ReadOnlySpan<byte> error)
    {
        if (!HasCaughtUp)
        {
            return Admission.Doubtful;
        }

        reply.Error(error);
        return Admission.Refused;
    }

    private Admission Refuse(RespWriter reply, string error)
    {
        _ = Interlocked.Increment(ref _services.Stats.Front.Errors);
        RespError.Say(reply, error);
        return Admission.Refused;
    }
}
