namespace KvNode.Commands;

/// <summary>
/// The program's exit codes. The numbers 64 to 78 are those of sysexits.h; scripts depend on them, so a
/// number is never given another meaning.
/// </summary>
internal static class ExitCodes
{
    /// <summary>Done, or stopped by SHUTDOWN, SIGTERM or SIGINT.</summary>
    public const int Ok = 0;

    /// <summary>Two servers that were compared hold different keys, as <c>diff</c> says it.</summary>
    public const int Differs = 1;

    /// <summary>The server has answered <c>kvnode cli</c> with an error, as <c>redis-cli -e</c> says it.</summary>
    public const int ErrorReply = Differs;

    /// <summary><c>kvnode shards</c> has found a shard that serves nothing, or slots without a shard.</summary>
    public const int NotServed = Differs;

    /// <summary>An action of <c>kvnode shards</c> has no plan, or could not finish it.</summary>
    public const int NotDone = Differs;

    /// <summary><c>kvnode backup</c> has written the file of one shard, and nobody has asked for only one.</summary>
    public const int OneShard = Differs;

    /// <summary>EX_USAGE: a flag, a value or the content of a settings file is wrong; nothing was touched.</summary>
    public const int Usage = 64;

    /// <summary>EX_DATAERR: the log, the store or a snapshot is damaged or not ours.</summary>
    public const int BadData = 65;

    /// <summary>EX_NOINPUT: the file or directory to read is not there or cannot be read. A node that has lost files while it ran ends with it too.</summary>
    public const int NoInput = 66;

    /// <summary>EX_UNAVAILABLE: a system library is missing; the message names the Debian package.</summary>
    public const int LibraryMissing = 69;

    /// <summary>EX_SOFTWARE: a defect of KvNode; the message and the stack go into a bug report.</summary>
    public const int Internal = 70;

    /// <summary>EX_OSERR: the system refused something else than a file: an address that is not this machine's, open files, memory.</summary>
    public const int System = 71;

    /// <summary>EX_CANTCREAT: the data or log directory cannot be made.</summary>
    public const int CannotCreate = 73;

    /// <summary>EX_IOERR: reading or writing failed.</summary>
    public const int InputOutput = 74;

    /// <summary>EX_TEMPFAIL: another process has the data directory or the address; try again when it has gone.</summary>
    public const int InUse = 75;

    /// <summary>EX_PROTOCOL: the cluster does not take this node, for good, or needs a newer program; the message says why.</summary>
    public const int JoinRefused = 76;

    /// <summary>EX_NOPERM: this user may not open the directory, the file or the port.</summary>
    public const int NoPermission = 77;

    /// <summary>EX_CONFIG: the cluster has removed this node; it does not start again on this directory.</summary>
    public const int Removed = 78;

    /// <summary>
    /// Not in sysexits.h: a sync to disk failed, so what was written may be gone. The node stopped before it
    /// acknowledged anything the failed sync should have covered.
    /// </summary>
    public const int SyncFailed = 79;

    /// <summary>Not in sysexits.h: the file of <c>kvnode backup</c>, the archive or RDB file of a node that has stopped, or a key that
    /// <c>kvnode restore --into</c> has put back may lack acknowledged writes.</summary>
    public const int Stale = 80;

    /// <summary>Code, and what to tell people, in the order of the numbers; --help and docs/reference/configuration.md are made of this.</summary>
    public static IReadOnlyList<(int Code, string Meaning)> Table { get; } =
    [
        (Ok, "done, or stopped cleanly (SHUTDOWN, SIGTERM, SIGINT)"),
        (Differs, "the servers that were compared differ, the reply to kvnode cli is an error, a shard is down, a change of shards is not done, or a backup has only one shard"),
        (Usage, "wrong flag, value or settings file; nothing was touched"),
        (BadData, "log, store or snapshot corrupt, truncated or not ours"),
        (NoInput, "the file or directory to read is missing, or a running node has lost its files"),
        (LibraryMissing, "a system library is missing (the message names the Debian package)"),
        (Internal, "a bug in kvnode itself"),
        (System, "the system refused: an address that is not ours, too few open files, too little memory"),
        (CannotCreate, "the data or log directory cannot be created"),
        (InputOutput, "reading or writing failed"),
        (InUse, "another process has the data directory or the address"),
        (JoinRefused, "the cluster rejects this node, also as a copy of a member, or needs a newer version"),
        (NoPermission, "this user may not use the directory, file or port"),
        (Removed, "the cluster has removed this node"),
        (SyncFailed, "an fsync failed: nothing it should have covered was acknowledged"),
        (Stale, "the backup may be stale: its node has no leader, is behind, or stopped without its last upload or export; or restored keys need a check"),
    ];
}
