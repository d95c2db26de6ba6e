namespace KvNode.Server.Sessions;

/// <summary>The output of a connection that can send from its caller's memory. A long reply then needs no copy in the output's queue.</summary>
internal interface IDirectOutput
{
    /// <summary>Sends what the socket takes at once, unless earlier bytes are unsent. The caller writes the rest as usual.</summary>
    /// <returns>The number of bytes that are sent.</returns>
    int SendDirectly(ReadOnlySpan<byte> bytes);
}
