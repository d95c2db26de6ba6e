using KvNode.Commands.Clients;
using KvNode.Commands.Stats;

namespace KvNode.Commands.Users;

/// <summary>A user as connections know it. Its rights may change at any time. Any thread.</summary>
internal sealed class User(string name, UserRights rights) : Caller(name)
{
    private volatile UserRights _rights = rights;
    private int _clients;

    public const string DefaultName = "default";

    /// <summary>One that has no rights.</summary>
    public static User Nobody { get; } = new("", new UserRights());

    /// <summary>The node itself, as the log knows it.</summary>
    public static User OfNode { get; } = new(DefaultName, new UserRights());

    public UserRights Rights => _rights;

    /// <summary>It may do everything: nothing else has to be asked before a command.</summary>
    public bool IsUnrestricted { get; private set; } = rights.IsUnrestricted;

    /// <summary>Its connections end.</summary>
    public bool IsDeleted { get; private set; }

    /// <summary>Its connections at this node.</summary>
    public int Clients => Volatile.Read(ref _clients);

    public UserLoad Load { get; } = new();

    /// <summary>Counts a connection of this node, unless the user has all that its rule <c>maxclients=</c> allows.</summary>
    public bool TryAddClient()
    {
        var max = _rights.ClientsMax;
        while (true)
        {
            var clients = Volatile.Read(ref _clients);
            if (max > 0 && clients >= max)
            {
                return false;
            }

            if (Interlocked.CompareExchange(ref _clients, clients + 1, clients) == clients)
            {
                return true;
            }
        }
    }

    public void RemoveClient() => Interlocked.Decrement(ref _clients);

    public void Change(UserRights rights)
    {
        _rights = rights;
        IsUnrestricted = rights.IsUnrestricted;
    }

    public void Delete()
    {
        IsDeleted = true;
        Change(new UserRights());
    }
}
