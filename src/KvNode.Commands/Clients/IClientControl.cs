using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Tracking;

namespace KvNode.Commands.Clients;

/// <summary>A command's own connection, to be asked and changed. The connection's thread.</summary>
internal interface IClientControl
{
    ClientInfo Info { get; }

    Caller User { get; }

    /// <summary>False: it may only log in.</summary>
    bool IsLoggedIn { get; }

    /// <summary>Makes it the connection of a user, if name and password are right. After a refusal the connection keeps its user.</summary>
    LoginOutcome LogIn(ReadOnlySpan<byte> name, ReadOnlySpan<byte> password);

    /// <summary>For ACL LOG.</summary>
    void NoteFailedLogin(ReadOnlySpan<byte> command, ReadOnlySpan<byte> name);

    /// <summary>Gives writes to the log as one transaction. The caller has checked them and the user's rights.</summary>
    /// <returns>The first error reply; null when all have succeeded.</returns>
    ValueTask<byte[]?> WriteAsNodeAsync(IReadOnlyList<byte[][]> commands);

    /// <summary>As it was when it began.</summary>
    void Logout();

    /// <summary>Sets the RESP version for this and the following replies.</summary>
    void SetProtocol(int version);

    /// <summary>Sets the database that the following commands speak of.</summary>
    void SelectDatabase(int database);

    /// <summary>Whether reads of this connection may be served from this node's own state, however old.</summary>
    void SetReadOnly(bool readOnly);

    /// <summary>All channels and patterns that this connection listens to.</summary>
    Subscriptions Subscriptions { get; }

    /// <summary>Whether it listens to anything.</summary>
    bool IsSubscriber { get; }

    /// <summary>The connection as a client that caches.</summary>
    TrackingClient Tracking { get; }

    /// <summary>Closes the connection once everything answered so far has been sent.</summary>
    void CloseAfterReply();

    /// <summary>Runs no further command. Once all replies have left, <paramref name="serve"/> gets the connection, which ends with its task.</summary>
    void HandOver(Func<IHandedConnection, Task> serve);

    /// <summary>Shows the connection the commands of all clients, until it says RESET.</summary>
    void Monitor();

    /// <summary>Ends <see cref="Monitor"/>.</summary>
    void EndMonitor();

    /// <summary>Whether the client gets the replies to its next commands, this one included.</summary>
    void SetReplies(ReplyMode mode);

    /// <summary>Lets the connection's next commands see what this one has changed for all clients.</summary>
    void EndTurn();

    /// <summary>Forgets the keys that WATCH named.</summary>
    void Unwatch();

    /// <summary>Forgets MULTI and the commands since, and the watched keys.</summary>
    void DiscardTransaction();
}

internal enum LoginOutcome
{
    WrongPassword,

    /// <summary>The user has all connections that its rule <c>maxclients=</c> allows.</summary>
    TooManyClients,
    Accepted,
}

/// <summary>CLIENT REPLY.</summary>
internal enum ReplyMode
{
    On,
    Off,

    /// <summary>The client does not want the reply to its next command.</summary>
    SkipNext,

    /// <summary>That command is under way.</summary>
    Skipping,

    /// <summary>The client wants no replies, but the present command is SUBSCRIBE or its like: they are confirmed all the same.</summary>
    Confirming,
}
