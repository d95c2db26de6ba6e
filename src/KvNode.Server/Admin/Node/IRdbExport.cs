using KvNode.Commands.Clients;
using KvNode.Protocol.Rdb;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Redis's files at a node that stands in for <c>redis-server</c>. Any thread.</summary>
internal interface IRdbExport
{
    ExportStatus Status { get; }

    /// <summary>The version that the replaced server reads; null: it is not known.</summary>
    RdbFormat? Format { get; }

    /// <summary>Redis would keep append-only files, or has left some.</summary>
    bool HasAppendOnlyFiles { get; }

    /// <summary>SAVE: writes the export, and then a backup.</summary>
    Task<AdminOutcome> SaveAsync();

    /// <summary>BGSAVE.</summary>
    /// <returns>Redis's words for the reply.</returns>
    AdminOutcome SaveLater(bool maySchedule);

    /// <summary>BGREWRITEAOF.</summary>
    /// <inheritdoc cref="SaveLater"/>
    AdminOutcome RewriteLater();

    /// <summary>SHUTDOWN comes. As in Redis, its client's connection closes only when the files are complete.</summary>
    /// <param name="saves">SAVE or NOSAVE; null: neither.</param>
    void PrepareShutdown(bool? saves, IClientControl client);
}

/// <summary>The part of <c>INFO persistence</c> that only the export knows.</summary>
/// <param name="Error">Empty: the last export has not failed.</param>
/// <param name="Gaps">The parts of the data that the last export lacks, or that a plain Redis cannot load.</param>
internal sealed record ExportStatus(string Error = "", string Gaps = "")
{
    public bool IsRewriteScheduled { get; init; }

    public bool IsRewriting { get; init; }

    public bool HasRewriteFailed { get; init; }

    public long LastRewriteSeconds { get; init; } = -1;

    /// <summary>Stopwatch's time at which the present rewrite began.</summary>
    public long RewriteBegan { get; init; }
}
