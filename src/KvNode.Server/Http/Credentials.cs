using System.Text;

namespace KvNode.Server.Http;

/// <summary>Users and passwords in an Authorization header.</summary>
internal static class Credentials
{
    private const string Basic = "Basic ";
    private const string Bearer = "Bearer ";

    /// <summary><c>Basic</c> names a user and a password. A <c>Bearer</c> token is the password of the user <c>default</c>, or
    /// <c>NAME:PASSWORD</c>.</summary>
    /// <returns>The logins to try, in this order.</returns>
    public static IEnumerable<(byte[] Name, byte[] Password)> Read(string header)
    {
        if (header.StartsWith(Basic, StringComparison.OrdinalIgnoreCase))
        {
            var text = new byte[header.Length];
            if (Convert.TryFromBase64String(header[Basic.Length..].Trim(), text, out var length)
                && TrySplit(text[..length], out var login))
            {
                yield return login;
            }
        }
        else if (IsBearer(header))
        {
            var token = Encoding.UTF8.GetBytes(header[Bearer.Length..].Trim());
            if (TrySplit(token, out var login))
            {
                yield return login;
            }

            yield return ("default"u8.ToArray(), token);
        }
    }

    public static bool IsBearer(string header) => header.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase);

    /// <summary>An empty name is that of the user <c>default</c>, as in the address of a Redis.</summary>
    private static bool TrySplit(byte[] text, out (byte[] Name, byte[] Password) login)
    {
        var colon = Array.IndexOf(text, (byte)':');
        login = colon < 0 ? default : (colon == 0 ? "default"u8.ToArray() : text[..colon], text[(colon + 1)..]);
        return colon >= 0;
    }
}
