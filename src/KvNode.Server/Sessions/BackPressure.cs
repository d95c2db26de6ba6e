namespace KvNode.Server.Sessions;

/// <summary>The wait for a client's earlier replies. A client may pipeline millions of commands without reading a reply, and the node would hold
/// them all in memory. So the session reads no further command while too much is outstanding. The same wait serves each command that must not
/// overtake the replies before it.</summary>
internal sealed class BackPressure : IWait
{
    public static readonly BackPressure Wait = new();

    public bool EndsBarrier => false;

    /// <summary>Nothing is left to do: a wait that <see cref="IWait.FollowsReplies"/> begins only when these are out.</summary>
    public ValueTask WaitAsync(Session session) => default;
}
