using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync.Tools;

/// <summary>Gives REDISCLI_AUTH to one of two servers. The variable does not name its server, so it counts only if exactly one asks for a password.</summary>
internal static class CompareLogins
{
    /// <exception cref="IOException">A server does not answer, or both ask.</exception>
    public static (ServerAddress First, ServerAddress Second) Complete(ServerAddress first, ServerAddress second, string? password)
    {
        if (string.IsNullOrEmpty(password))
        {
            return (first, second);
        }

        return (AsksForPassword(first), AsksForPassword(second)) switch
        {
            (true, true) => throw new IOException(
                $"{first} and {second} both answer NOAUTH, and REDISCLI_AUTH goes to one server only. Write the other as redis://:PASSWORD@HOST:PORT"),
            (true, false) => (first.WithLogin(user: null, password), second),
            (false, true) => (first, second.WithLogin(user: null, password)),
            _ => (first, second),
        };
    }

    private static bool AsksForPassword(ServerAddress server)
    {
        if (server.Password.Length > 0)
        {
            return false;
        }

        try
        {
            RespClient.Open(server).Dispose();
            return false;
        }
        catch (ServerException e) when (e.NeedsPassword)
        {
            return true;
        }
    }
}
