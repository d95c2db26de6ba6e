using System.Diagnostics;
using KvNode.Commands.Feeds;
using KvNode.Commands.Scripting;
using KvNode.Commands.Users;
using KvNode.Protocol.Rdb;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Storage;
using KvNode.Transfer.Replicas;

namespace KvNode.Server.RedisFiles;

/// <summary>Writes one export of the node's present state, and logs what became of it. One at a time.</summary>
/// <param name="isValkey">The command line names Valkey.</param>
internal sealed class ExportWriter(INodeControl node, ExportFiles files, bool isValkey)
{
    private volatile string _error = "";
    private volatile string _gaps = "";

    /// <inheritdoc cref="ExportStatus"/>
    public string Error => _error;

    /// <inheritdoc cref="ExportStatus"/>
    public string Gaps => _gaps;

    /// <summary>See <see cref="IncrementFile.KeepsTransactions"/>.</summary>
    public bool MayKeepTransactions => node.State.Users.Default.Rights.IsUnrestricted;

    /// <summary>No write follows the next export.</summary>
    public bool HasEngineStopped { get; set; }

    /// <summary>The node has nothing to export, and has never had files. It still loads a dump that somebody puts there, so it must write none unasked.</summary>
    public bool IsBlank
    {
        get
        {
            using var view = node.Store.OpenView();
            return !node.Store.HasKeys() && FunctionStore.Names(view).Count == 0 && !files.AreNoted;
        }
    }

    /// <summary>An export may take minutes, and the pool has few threads.</summary>
    /// <param name="follows">The append-only files must get the later writes.</param>
    /// <exception cref="OperationCanceledException">The files are as before.</exception>
    public Task<AdminOutcome> WriteAsync(ExportTargets targets, bool follows, CancellationToken end) => Task.Factory.StartNew(
        () => Write(targets, follows, end), end, TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously, TaskScheduler.Default);

    private AdminOutcome Write(ExportTargets targets, bool follows, CancellationToken end)
    {
        if (targets == ExportTargets.None)
        {
            return new AdminOutcome(true, "");
        }

        try
        {
            var clock = Stopwatch.StartNew();
            var gaps = "";
            var paths = files.Replace(targets, follows, node.ClusterId, (send, increment) => gaps = WriteState(send, increment, end));
            Log.Exported(node.Logger, string.Join("' and '", paths), clock.ElapsedMilliseconds);
            if (gaps.Length > 0 && gaps != _gaps)
            {
                Log.ExportHasGaps(node.Logger, gaps);
            }

            (_error, _gaps) = ("", gaps);
            return new AdminOutcome(true, "");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException or OutOfMemoryException)
        {
            // The schedule tries again every few seconds.
            var error = PrintableText.Of(e.Message);
            if (error != _error)
            {
                Log.ExportFailed(node.Logger, error);
            }

            _error = error;
            return new AdminOutcome(false, $"the RDB file is not written: {error}");
        }
    }

    /// <returns>The <see cref="Gaps"/>.</returns>
    private string WriteState(Action<ReadOnlySpan<byte>> send, IncrementFile? increment, CancellationToken end)
    {
        // While the cluster follows a Redis, this view has the keys whose time has come too, because that Redis may still extend it.
        using var view = node.Store.OpenView(out _);
        if (increment is not null)
        {
            var place = ReplicationPosition.In(view).Place;
            increment.Begin(place);
            if (!HasEngineStopped)
            {
                var tap = node.State.Replicas.OpenTap(place) ?? throw new IOException("the increment cannot begin, because the log takes no entry");
                increment.Follow(tap, MayKeepTransactions);
            }
        }

        var format = files.Note.Format ?? LowestFormatOf(view);
        var mark = MemberMark.Encode([.. node.Members.Select(static member => member.Address)], format);
        var gaps = FullSyncWriter.Export(view, format, mark, bytes =>
        {
            end.ThrowIfCancellationRequested();
            if (!bytes.IsEmpty)
            {
                send(bytes);
            }
        });
        if (node.State.HasIndexes)
        {
            gaps.Add("lacks search indexes");
        }

        if (node.State.Feature<FeedsFeature>().Count > 0)
        {
            gaps.Add("lacks the definitions of feeds");
        }

        return string.Join("; ", gaps.Order(StringComparer.Ordinal));
    }

    /// <summary>For a node that has found no file of a Redis.</summary>
    private RdbFormat LowestFormatOf(StoreReadView view)
    {
        foreach (var database in view.ListDatabases())
        {
            view.Database = database;
            if (view.TimedCounts.Keys > 0)
            {
                return isValkey ? RdbFormat.Valkey9 : RdbFormat.Redis74;
            }
        }

        return RdbFormat.Redis7;
    }
}
