namespace KvNode.Protocol.Client;

/// <summary>A server cannot be reached, or it has ended or refused the connection. The message begins with its address.</summary>
internal sealed class ServerException(ServerAddress server, Exception cause) : IOException($"{server}: {cause.Message}", cause)
{
    public ServerAddress Server { get; } = server;

    /// <summary>The server's error reply to the login; null: the failure has another cause.</summary>
    public string? Refusal { get; init; }

    /// <summary>The server asks for a password, and has got none.</summary>
    public bool NeedsPassword => Refusal?.StartsWith("NOAUTH", StringComparison.Ordinal) == true;

    /// <summary>Another login may succeed. Redis has no error code for a password that it does not expect.</summary>
    public bool IsOfLogin => NeedsPassword
        || Refusal?.StartsWith("WRONGPASS", StringComparison.Ordinal) == true
        || Refusal?.Contains("without any password configured", StringComparison.Ordinal) == true;
}
