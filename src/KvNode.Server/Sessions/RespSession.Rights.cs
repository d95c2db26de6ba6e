using System.Text;

namespace KvNode.Server.Sessions;

// The user of the connection. One that may do everything costs one comparison a command.
internal sealed partial class RespSession
{
    private User _user;
    private UserRights? _rightsAtMulti;
    private volatile bool _hasOtherRights;

    // A connection that has not logged in has the user Nobody.
    public User User => IsLoggedIn ? _user : Users.Default;

    Caller IClientControl.User => User;

    public bool IsLoggedIn => !ReferenceEquals(_user, User.Nobody);

    private UserDirectory Users => _services.Executor.State.Users;

    public bool TryLogin(ReadOnlySpan<byte> name, ReadOnlySpan<byte> password)
    {
        var user = Users.Find(name) ?? User.Nobody;
        if (Users.IsPending || !user.Rights.Accepts(password))
        {
            return false;
        }

        Become(user);
        return true;
    }

    public void NoteFailedLogin(ReadOnlySpan<byte> command, ReadOnlySpan<byte> name) => Users.Refusals.Add(
        Denial.Login, _transaction.IsOpen, Encoding.Latin1.GetString(command), Encoding.Latin1.GetString(name), Info);

    public void Logout() => Become(Newcomer());

    public async ValueTask<byte[]?> WriteAsNodeAsync(IReadOnlyList<byte[][]> commands)
    {
        var inner = new InnerReply(this);
        _services.Proposer.AddLoneWrite(inner, OwnTransaction.Encode(commands), isLong: true, cost: 0);
        return OwnTransaction.FailureIn(await inner.Reply.WaitAsync(_gone.Token));
    }

    /// <summary>The rights of a user have changed. Any thread.</summary>
    public void NoteChange(User user)
    {
        if (ReferenceEquals(_user, user))
        {
            _hasOtherRights = true;
            _input.CancelPendingRead();
            EndForbiddenWait();
        }
    }

    /// <summary>A deleted user's connection ends at once when it waits: otherwise it would take the next element. Any thread.</summary>
    private void EndForbiddenWait()
    {
        if (_user.IsDeleted && Info.Wait is not null)
        {
            CutOff("its user was deleted");
            Stop();
        }
    }

    /// <summary>Everybody is the user <c>default</c> while that one needs no password.</summary>
    private User Newcomer() => !Users.IsPending && Users.Default.Rights.IsOpen ? Users.Default : User.Nobody;

    private void Become(User user)
    {
        _user = user;
        _reader.IsOfStranger = !IsLoggedIn;
        Info.User = User.Name;
    }

    /// <returns>Null after the error has been written, or when the command is held until the node has caught up.</returns>
    private CommandSpec? AdmitWithinRights(CommandArgs args, RespWriter reply)
    {
        var spec = _services.Table.Resolve(args, reply);
        if (spec is null || IsPermitted(spec, args, reply))
        {
            return spec is null ? null : CommandTable.AdmitResolved(spec, args, reply, _services.RespLimits.ValueBytesMax);
        }

        Interlocked.Add(ref spec.Stats.Rejected, _mustCatchUp ? 0 : 1);
        return null;
    }

    private bool IsPermitted(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        if (!IsLoggedIn)
        {
            Logout();
            if (!IsLoggedIn)
            {
                return Users.IsPending ? spec.Name == "QUIT" || reply.Refuse(RespError.Loading)
                    : spec.Flags.HasFlag(CommandFlags.NoAuth) || reply.Refuse(RespError.AuthRequired);
            }
        }

        var denial = _user.Rights.Check(spec, args, out var at);
        if (denial == Denial.None || TryHoldRefused(args))
        {
            return denial == Denial.None;
        }

        var subject = denial == Denial.Command ? spec.DisplayName : Encoding.Latin1.GetString(args[at]);
        Users.Refusals.Add(denial, _transaction.IsOpen, subject, _user.Name, Info);
        Refusals.Write(reply, denial, spec);
        return false;
    }

    /// <summary>Whether the connection may go on: its user is still there, and may listen to all that it listens to.</summary>
    private bool KeepsRights()
    {
        _hasOtherRights = false;
        if (_user.IsDeleted)
        {
            return false;
        }

        var selectors = _user.Rights.Selectors;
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

    /// <summary>The bytes of a command as they go into the log, or among the reads of a transaction.</summary>
    private ReadOnlySpan<byte> LogFormOf(CommandSpec spec, byte[] raw) =>
        spec.LogForm is null ? raw : LogFormOf(spec, CommandReader.Parse(raw)) ?? raw;

    /// <returns>Null: as the client sent it.</returns>
    private byte[]? LogFormOf(CommandSpec spec, CommandArgs args)
    {
        var form = spec.LogForm?.Invoke(args, _user);
        var isScript = spec is WriteCommand { AppliesSlowly: true, KeyCountAt: > 0 };
        return isScript && _services.Node.IsFull ? RunAsCommands.WithoutSpace(form is null ? args : CommandReader.Parse(form)) : form;
    }

    private ref partial struct Pass
    {
        /// <summary>Adds a write that may stand in the log otherwise than the client sent it.</summary>
        private Turn WriteLogForm(CommandSpec spec, CommandArgs args, long cost = 0)
        {
            var isLong = spec.AppliesSlowly || cost > Limits.PromptCostMax;
            if (_session.LogFormOf(spec, args) is not { } raw)
            {
                return Write(args, isLong, cost);
            }

            return raw.Length >= Limits.LargeCommandBytes || _services.Proposer.ExpectsRefusal ? Defer(args) : Add(new CommandArgs(raw, []), isLong, cost);
        }
    }
}
