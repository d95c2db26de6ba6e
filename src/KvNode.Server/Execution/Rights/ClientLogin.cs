using System.Security.Cryptography;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Users;

namespace KvNode.Server.Execution;

/// <summary>One login of a connection. A node that lags may accept it by users that have changed since. So it lasts through later changes
/// of the password, as in Redis, only once a state with all acknowledged writes has confirmed it. Any thread.</summary>
/// <param name="passwordHash">Null: the client is the user <c>default</c> without AUTH, or nobody.</param>
internal sealed class ClientLogin(User user, string? passwordHash = null)
{
    private volatile bool _isConfirmed;

    public User User => user;

    /// <summary>The client that ACL LOG names when a command of this login is denied after its admission.</summary>
    public ClientInfo? Client { get; init; }

    public string? PasswordHash => passwordHash;

    public bool IsAnonymous => passwordHash is null;

    public bool IsConfirmed => _isConfirmed;

    /// <summary>The <see cref="UserDirectory.Revision"/> by which the session has admitted its last commands.</summary>
    public long UsersRevision { get; set; }

    public bool IsValid => _isConfirmed || user.Rights.AcceptsHash(passwordHash);

    /// <summary>Equal for two users that accept the same logins. ON THE WIRE.</summary>
    public static byte[] PasswordsOf(UserRights rights)
    {
        string[] passwords = [.. rights.Passwords];
        Array.Sort(passwords, StringComparer.Ordinal);
        return SHA256.HashData(Encoding.ASCII.GetBytes($"{rights.IsOn} {rights.HasNoPassword} {string.Join(' ', passwords)}"));
    }

    /// <summary>The node of the client's front has confirmed it.</summary>
    public void Confirm() => _isConfirmed = true;

    /// <summary>This node has applied all writes that were acknowledged before the login.</summary>
    public void ConfirmIfValid()
    {
        if (!_isConfirmed && IsValid)
        {
            _isConfirmed = true;
        }
    }
}
