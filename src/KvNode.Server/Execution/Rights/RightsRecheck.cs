using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>Checks a command again where it runs, because the users have changed since its node admitted it. A method that refuses has
/// written the error. Any thread.</summary>
internal sealed class RightsRecheck(CommandTable table, UserDirectory users)
{
    private readonly CommandsAhead _commands = new(table);

    public static ReadOnlySpan<byte> TransactionRefused => "EXECABORT Transaction discarded because the rights of its user have changed"u8;

    /// <summary>For a command that only its client's node runs.</summary>
    /// <param name="rest">After a <see cref="TransactionHeader"/>, it begins with that transaction's commands.</param>
    public bool Admits(ClientLogin login, CommandSpec command, CommandArgs args, int database, RespWriter reply, ReadOnlySpan<byte> rest = default)
    {
        if (command.Flags.HasFlag(CommandFlags.NoAuth))
        {
            return true;
        }

        return login.IsValid ? Permits(login.User, login.Client, command, args, rest, reply, users.ScopeOf(database)) : reply.Refuse(RespError.AuthRequired);
    }

    /// <summary>For a command of an entry. All nodes decide alike.</summary>
    /// <param name="login">Null at other nodes. It only chooses the error, and names the client for ACL LOG.</param>
    public bool Admits(LoggedUser logged, ClientLogin? login, CommandSpec command, CommandArgs args, RespWriter reply, ReadOnlySpan<byte> rest, in AccessScope scope)
    {
        if (logged.Login == LoginState.Unchecked)
        {
            return true;
        }

        // The log has no password by which to check the login itself.
        var user = users.Find(logged.Name) ?? new User(logged.Name, new UserRights());
        if (logged.Login == LoginState.Unconfirmed && !user.Rights.IsOpen)
        {
            return reply.Refuse(login is { IsValid: true } ? "TRYAGAIN The users changed before the command was executed"u8 : RespError.AuthRequired);
        }

        return Permits(user, login?.Client, command, args, rest, reply, scope);
    }

    /// <summary>For a transaction that its session discards because the user's rights have changed. The first command that they forbid goes into ACL LOG.</summary>
    /// <returns>False: they forbid none of these commands.</returns>
    public bool TryLogDenial(ClientLogin login, ReadOnlySpan<byte> commands, int database) =>
        !PermitsAll(login.User, login.Client, uint.MaxValue, commands, users.ScopeOf(database));

    /// <summary>Whether the user may still run the queued commands of a transaction. It logs nothing.</summary>
    public bool Permits(User user, ReadOnlySpan<byte> commands, int database) => PermitsAll(user, client: null, uint.MaxValue, commands, users.ScopeOf(database));

    /// <param name="client">Null: no client of this node has sent the command, so a denial is not logged here.</param>
    private bool Permits(User user, ClientInfo? client, CommandSpec command, CommandArgs args, ReadOnlySpan<byte> rest, RespWriter reply, in AccessScope scope)
    {
        if (command is TransactionCommand { Step: TransactionStep.Execute })
        {
            return PermitsAll(user, client, TransactionHeader.ReadCount(args), rest, scope) || reply.Refuse(TransactionRefused);
        }

        var sent = RunAsCommands.SentBy(command, ref args);
        var denial = Check(user, sent, args, scope, out var at);
        if (denial == Denial.None || IsPermittedAsWrite(user, sent, args, scope.Database))
        {
            return true;
        }

        if (client is not null)
        {
            _ = Interlocked.Increment(ref sent.Stats.Rejected);
            users.Refusals.Add(denial, isWithinTransaction: false, AccessLog.SubjectOf(denial, sent, args, at), user.Name, client);
        }

        Refusals.Write(reply, denial, sent, user.Name);
        return false;
    }

    private bool PermitsAll(User user, ClientInfo? client, uint count, ReadOnlySpan<byte> commands, in AccessScope scope)
    {
        var ranges = new ArgRange[16];
        var database = scope.Database;
        for (; count > 0 && _commands.Parse(ref commands, ref ranges, ref database, out var args) is { } command; count--)
        {
            var sent = RunAsCommands.SentBy(command, ref args);
            var denial = Check(user, sent, args, scope with { Database = database }, out var at);
            if (denial == Denial.None)
            {
                continue;
            }

            if (client is not null)
            {
                users.Refusals.Add(denial, isWithinTransaction: true, AccessLog.SubjectOf(denial, sent, args, at), user.Name, client);
            }

            return false;
        }

        return true;
    }

    /// <summary>The client may have sent a write that runs as its <see cref="ReadForm"/>.</summary>
    private bool IsPermittedAsWrite(User user, CommandSpec read, CommandArgs args, int database) =>
        ReadForm.NameOfWrite(read) is { } name && table.TryFind(name, out var write) && user.Rights.Check(write, args, users.ScopeOf(database), out _) == Denial.None;

    private static Denial Check(User user, CommandSpec command, CommandArgs args, in AccessScope scope, out int at)
    {
        at = 0;
        return user.Rights.IsUnrestrictedAt(scope.Level) ? Denial.None : user.Rights.Check(command, args, scope, out at);
    }
}
