namespace KvNode.Server.Sessions;

/// <summary>The session's next step after a command, or after a pass. It has nothing to do with a turn of Raft.</summary>
internal enum Turn
{
    /// <summary>Go on with the next command. No pass ends so.</summary>
    Next,

    /// <summary>Everything received has been dealt with.</summary>
    NeedMore,

    /// <summary>The pass has taken long enough: others get their turn.</summary>
    Yield,

    /// <summary>The next pass begins after <see cref="Pass.Wait"/>.</summary>
    Wait,

    /// <summary>The connection is to be closed once the replies are out.</summary>
    Close,
}
