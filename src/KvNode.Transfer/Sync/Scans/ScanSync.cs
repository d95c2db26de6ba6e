using KvNode.Protocol.Rdb;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>Copies a source that forbids PSYNC, as a client reads it. No moment holds for all keys, so its writers must rest.</summary>
internal sealed class ScanSync(SyncOptions options, SyncProgress progress, SyncRefusals refusals)
{
    private readonly Pipeline _pipeline = new();

    /// <summary>The target may have a part of the data.</summary>
    public bool HasWritten { get; private set; }

    /// <exception cref="IOException">A server is away, or the source refuses to list its keys.</exception>
    /// <exception cref="SyncException">Somebody has to do something first.</exception>
    public void Run()
    {
        using var source = new ScannedServer(options.Source!, _pipeline);
        source.Open();
        var (counts, writes) = (source.CountKeys(), WritesOf(source));
        if (source.Masters > 1)
        {
            progress.Say($"the source is a Redis Cluster, and the keys of all its {source.Masters} masters are copied");
        }

        using var target = SyncJob.OpenTarget(options, new TargetAddresses(options.Target), refusals, progress);
        var checkpoint = Check(source, target, counts.Keys);
        using var copy = new SyncCopy(target, options.Rules, refusals, progress, checkpoint, copied: static () => { });
        using var keys = new ScanCopy(source, target, copy, options.Rules, refusals, progress);
        var libraries = ReadLibraries(source);
        (HasWritten, progress.KeysInAll, progress.Phase) = (true, counts.Values.Sum(), SyncPhase.Copy);
        copy.Begin(options.Pair.Flushes);
        if (libraries is not null)
        {
            keys.AddLibraries(libraries);
        }

        foreach (var database in counts.Keys)
        {
            foreach (var page in source.TrySelect(database) ? source.Scan() : throw new IOException($"{source} has keys in database {database}, and refuses SELECT"))
            {
                _pipeline.Run(page, key => keys.AddAsync(database, key));
            }
        }

        _ = copy.Finish();
        SyncJob.Close(target, forgets: true, progress);
        if (source.HaveSlotsMoved())
        {
            throw new SyncException("slots of the source have moved meanwhile, so keys may be missing; copy again");
        }

        SayChanges(keys.Vanished, WritesOf(source) - writes);
    }

    /// <summary>A snapshot of the source sets this number back, so it can only prove that somebody has written.</summary>
    private static long? WritesOf(ScannedServer source) => source.Sum("persistence", "rdb_changes_since_last_save");

    /// <summary>Finds what would end the copy halfway, or destroy the source.</summary>
    /// <returns>The checkpoint that the target has now.</returns>
    private SyncCheckpoint Check(ScannedServer source, ISyncTarget target, IEnumerable<int> databases)
    {
        foreach (var database in databases)
        {
            _ = options.Rules.DatabaseOf(database, target);
        }

        _ = source.Scan().FirstOrDefault();
        _ = progress.WhileBusy(target.Open);
        var (checkpoint, key) = (SyncCheckpoint.Start(options.Number), SyncKeys.OwnPrefix + options.Name);
        target.Commit(checkpoint);
        target.Wait();
        if (source.Ask(key, "GETRANGE", key, "0", "-1").ToString() == checkpoint.ToString())
        {
            SyncJob.Close(target, forgets: true, progress);
            throw new SyncException("the source and the target are the same server");
        }

        return checkpoint;
    }

    /// <returns>Null: there are none, or nobody can read them.</returns>
    private byte[]? ReadLibraries(ScannedServer source)
    {
        var dump = source.Ask(key: null, "FUNCTION", "DUMP");
        if (!dump.IsError && RdbPayload.TryOpen(dump.Text, out _, takesNewest: true))
        {
            return dump.Text;
        }

        var reason = dump.IsError ? $"{source} refuses FUNCTION DUMP: {ScannedServer.TextOf(dump)}" : "their payload is in a form that is not known";
        var libraries = source.Sum("memory", "number_of_libraries");
        if (libraries > 0)
        {
            refusals.Add("functions", reason);
        }
        else if (libraries is null && !ScannedServer.IsUnknown(dump))
        {
            progress.Say($"if the source has functions, they are not copied: {reason}");
        }

        return null;
    }

    private void SayChanges(long vanished, long? writes)
    {
        if (vanished > 0)
        {
            progress.Say($"{vanished} keys expired or were deleted at the source before their turn");
        }

        if (writes > 0)
        {
            progress.Say($"the source has counted {writes} changes during the copy, and the target may lack them; stop the writers, and copy again with --flush");
        }
    }
}
