namespace KvNode.Server.Sessions;

/// <summary>The session's next step after a command, or after a pass.</summary>
internal enum Turn
{
    /// <summary>Go on with the next command. No pass ends so.</summary>
    Next,

    /// <summary>Everything received has been dealt with.</summary>
    NeedMore,

    /// <summary>The pending command is to be run when nothing is outstanding.</summary>
    Deferred,

    /// <summary>Too much is outstanding, or a command is held: no further command is read before all is answered.</summary>
    Full,

    /// <summary>The held command waits for its pages.</summary>
    Cold,

    /// <summary>The held read waits for the read barrier of its loop.</summary>
    Round,

    /// <summary>The pass has taken long enough: others get their turn.</summary>
    Pause,

    /// <summary>The connection is to be closed once the replies are out.</summary>
    Close,
}
