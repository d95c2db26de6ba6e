using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>AUTH, and what HELLO does of it.</summary>
internal static class LoginCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new AsyncCommand("AUTH", -2, KeySpec.None,
            CommandFlags.Loading | CommandFlags.Stale | CommandFlags.Fast | CommandFlags.NoScript | CommandFlags.NoAuth | CommandFlags.AllowBusy,
            "connection", "Logs in.", LoginAsync)
        {
            Syntax = "[username] password",
            Complexity = "O(N) where N is the number of passwords of the user.",
            Routing = new() { CatchesUp = static _ => true, Crossing = Crossing.Connection },
            IsSecret = static (_, at) => at > 0,
        },
    ];

    public static ReadOnlySpan<byte> TooManyClients => "ERR max number of clients reached for this user"u8;

    /// <summary>Makes the connection that of a user. A wrong password costs time.</summary>
    public static async ValueTask<bool> TryLoginAsync(AsyncContext cx, byte[] name, byte[] password) =>
        await LogInAsync(cx, name, password) switch
        {
            LoginOutcome.Accepted => true,
            LoginOutcome.TooManyClients => cx.Reply.Refuse(TooManyClients),
            _ => cx.Reply.Refuse(RespError.WrongPassword),
        };

    /// <summary>The same without an error in the reply.</summary>
    public static async ValueTask<LoginOutcome> LogInAsync(AsyncContext cx, byte[] name, byte[] password)
    {
        var outcome = cx.Connection.LogIn(name, password);
        if (outcome == LoginOutcome.Accepted)
        {
            return outcome;
        }

        await Task.Delay(CommandLimits.FailedLoginMilliseconds, cx.Gone);

        // This node may be behind, and the user new. It is not once it has read what is newest.
        _ = await cx.RunAsync(BarrierCommand.Name);
        outcome = cx.Connection.LogIn(name, password);
        if (outcome == LoginOutcome.WrongPassword)
        {
            cx.Connection.NoteFailedLogin(cx.Args[0], name);
        }
        else if (outcome == LoginOutcome.TooManyClients)
        {
            _ = Interlocked.Increment(ref cx.Node.Stats.ConnectionsRejected);
            cx.Node.Users.Find(name)?.Load.CountRefusal();
        }

        return outcome;
    }

    private static async ValueTask LoginAsync(AsyncContext cx)
    {
        if (cx.Args.Length > 3)
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else if (cx.Args.Length == 2 && cx.Node.Users.Default.Rights.HasNoPassword)
        {
            cx.Reply.Error(RespError.AuthWithoutPassword);
        }
        else if (await TryLoginAsync(cx, cx.Args.Length == 2 ? "default"u8.ToArray() : cx.Args[1], cx.Args[^1]))
        {
            cx.Reply.Ok();
        }
    }
}
