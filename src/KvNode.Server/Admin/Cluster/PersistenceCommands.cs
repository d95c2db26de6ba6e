using System.Diagnostics;
using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Redis's commands for its files. Here every acknowledged write is on disk already, so SAVE writes a backup.
/// A node that stands in for <c>redis-server</c> leaves them to its <see cref="IRdbExport"/>.</summary>
internal static class PersistenceCommands
{
    private const CommandFlags Admin = CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.NoAsyncLoading;

    public static CommandSpec[] Table { get; } =
    [
        new AsyncCommand("SAVE", 1, KeySpec.None, Admin | CommandFlags.NoMulti, "server",
            "Writes a backup of this node's state, and answers when it is complete.",
            static async cx => MemberCommands.Answer(cx.Reply, await (cx.Control.Export?.SaveAsync() ?? WriteBackupAsync(cx.Control))))
        {
            Complexity = "O(N) where N is the number of keys.",
            Routing = new() { CatchesUp = static _ => true, Crossing = Crossing.DataPort },
        },
        new LocalCommand("BGSAVE", -1, Admin, "server", "Begins to write a backup of this node's state.", SaveLater)
        {
            Syntax = "[SCHEDULE]",
            Complexity = "O(N) where N is the number of keys.",
            Routing = new() { CatchesUp = static _ => true, Crossing = Crossing.DataPort },
        },
        new LocalCommand("BGREWRITEAOF", 1, Admin, "server", "Begins to flush the store, and to drop the log that it covers.", ShrinkLater)
        {
            Complexity = "O(N) where N is the number of keys not yet flushed.",
            Routing = new() { Crossing = Crossing.DataPort },
        },
        new LocalCommand("LASTSAVE", 1, CommandFlags.Loading | CommandFlags.Stale | CommandFlags.Fast, "server",
            "Returns when the last backup was made, in seconds since 1970; without one, when the node started.",
            (ref LocalContext cx) => cx.Reply.Integer(Interlocked.Read(ref cx.Node.Stats.LastSave)))
        {
            Acl = AclCategories.Admin | AclCategories.Dangerous,
            Tips = ["nondeterministic_output"],
        },
    ];

    private static void SaveLater(ref LocalContext cx)
    {
        if (cx.Args.Count > 2 || (cx.Args.Count == 2 && !Ascii.EqualsIgnoreCase(cx.Args[1], "SCHEDULE"u8)))
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        if (cx.Control.Export is { } export)
        {
            AnswerWords(cx.Reply, export.SaveLater(maySchedule: cx.Args.Count == 2));
            return;
        }

        var stats = cx.Node.Stats;
        if (Interlocked.Exchange(ref stats.IsSaving, 1) != 0)
        {
            cx.Reply.Error("ERR Background save already in progress"u8);
            return;
        }

        Volatile.Write(ref stats.SaveBegan, Stopwatch.GetTimestamp());
        _ = SaveInBackgroundAsync(cx.Control);
        cx.Reply.SimpleString("Background saving started"u8);
    }

    private static async Task SaveInBackgroundAsync(INodeControl node)
    {
        await Task.Yield();
        try
        {
            _ = await WriteBackupAsync(node);
        }
        finally
        {
            Volatile.Write(ref node.Stats.SaveBegan, 0);
            _ = Interlocked.Exchange(ref node.Stats.IsSaving, 0);
        }
    }

    /// <summary>Writes a backup, whichever command asks for it. At a node with an export, LASTSAVE moves only with Redis's files.</summary>
    internal static Task<AdminOutcome> WriteBackupAsync(INodeControl node) =>
        node.Export is null ? CountSaveAsync(node.Stats, () => node.SnapshotAsync().AsTask()) : node.SnapshotAsync().AsTask();

    /// <summary>Runs a save, and notes for INFO and LASTSAVE what became of it.</summary>
    internal static async Task<AdminOutcome> CountSaveAsync(ServerStats stats, Func<Task<AdminOutcome>> save)
    {
        var began = Stopwatch.GetTimestamp();
        var changes = stats.Entries.Changes;
        var outcome = await save();
        Volatile.Write(ref stats.HasSaveFailed, !outcome.Ok);
        if (outcome.Ok)
        {
            stats.Entries.NoteSave(changes);
            _ = Interlocked.Increment(ref stats.Saves);
            _ = Interlocked.Exchange(ref stats.LastSaveSeconds, (long)Stopwatch.GetElapsedTime(began).TotalSeconds);
            _ = Interlocked.Exchange(ref stats.LastSave, DateTimeOffset.UtcNow.ToUnixTimeSeconds());
        }

        return outcome;
    }

    private static void AnswerWords(RespWriter reply, AdminOutcome outcome)
    {
        if (outcome.Ok)
        {
            reply.SimpleString(Encoding.ASCII.GetBytes(outcome.Detail));
        }
        else
        {
            RespError.Because(reply, outcome.Detail);
        }
    }

    private static void ShrinkLater(ref LocalContext cx)
    {
        if (cx.Control.Export is { HasAppendOnlyFiles: true } export)
        {
            AnswerWords(cx.Reply, export.RewriteLater());
            return;
        }

        _ = ShrinkAsync(cx.Control);
        cx.Reply.SimpleString("Background append only file rewriting started"u8);
    }

    /// <summary>A failure shows in INFO: the disk is full, and the log stays as it is.</summary>
    internal static async Task ShrinkAsync(INodeControl node)
    {
        var stats = node.Stats;
        _ = Interlocked.Increment(ref stats.LogRewrites);
        var outcome = await node.ShrinkLogAsync();
        (stats.LogRewriteFailures, stats.LogBaseBytes) = outcome.Ok ? (0, node.Status.LogBytes) : (stats.LogRewriteFailures + 1, stats.LogBaseBytes);
    }
}
