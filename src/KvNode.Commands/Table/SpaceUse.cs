namespace KvNode.Commands.Table;

/// <summary>Says what a write does to the space on disk, and so whether a leader on its disk reserve admits it. Redis's flag <c>denyoom</c> cannot
/// serve: LMOVE has it, while a script, a RENAME or a step of a mirror lacks it and may still fill the disk.</summary>
/// <remarks>PERSISTED from cluster level 6 on, because it decides whether a script or a transaction stays within its allowance.</remarks>
internal enum SpaceUse
{
    /// <summary>The write may store any amount.</summary>
    Adds,

    /// <summary>The write stores data too, and a worker cannot start without it: it joins a set or a group, takes a lock, or loads a script.</summary>
    Registers,

    /// <summary>The write only removes or acknowledges, stores nothing as PUBLISH does, or is an operator's change of settings or users.</summary>
    Frees,

    /// <summary>As <see cref="Frees"/>, and the write hands out jobs. Its client may hold their only copy afterwards, and must be able to store it again.</summary>
    Takes,

    /// <summary>The write runs other commands, as a script does, and these decide.</summary>
    Delegates,
}
