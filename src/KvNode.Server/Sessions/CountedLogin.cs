using KvNode.Commands.Users;

namespace KvNode.Server.Sessions;

/// <summary>The user for whose rule <c>maxclients=</c> a connection counts. Any thread, because CLIENT KILL ends the count at once.</summary>
internal sealed class CountedLogin
{
    private readonly Lock _lock = new();
    private User? _user;
    private bool _hasEnded;

    /// <param name="user">Null: the connection counts for nobody.</param>
    /// <returns>False: the user has no room, and the connection counts as before.</returns>
    public bool TryMoveTo(User? user)
    {
        lock (_lock)
        {
            if (_hasEnded || ReferenceEquals(user, _user))
            {
                return true;
            }

            if (user?.TryAddClient() == false)
            {
                return false;
            }

            _user?.RemoveClient();
            _user = user;
            return true;
        }
    }

    public void End()
    {
        lock (_lock)
        {
            _user?.RemoveClient();
            _user = null;
            _hasEnded = true;
        }
    }
}
