using System.Text;
using KvNode.Protocol.Rdb;

namespace KvNode.Transfer.Sync.Scans;

/// <summary>Copies a source without PSYNC, as a client reads it. No moment holds for all keys, so its writers must rest.</summary>
/// <param name="directory">For what does not fit into memory.</param>
internal sealed class ScanSync(SyncOptions options, string directory, SyncProgress progress, SyncRefusals refusals)
{
    private const string KeyChanges = "store_key_changes";

    private readonly Pipeline _pipeline = new();

    /// <summary>The target may have a part of the data.</summary>
    public bool HasWritten { get; private set; }

    /// <exception cref="IOException">A server is away, or the source refuses to list its keys.</exception>
    /// <exception cref="SyncException">Somebody has to do something first.</exception>
    public void Run()
    {
        using var source = new ScannedServer(options.Source!, _pipeline);
        source.Open();
        var (databases, writes) = (source.FindDatabases(), WritesOf(source));
        if (source.Masters > 1)
        {
            progress.Say($"the source is a Redis Cluster, and the keys of all its {source.Masters} masters are copied");
        }

        using var target = SyncJob.OpenTarget(options, new TargetAddresses(options.Target), refusals, progress);
        var (checkpoint, places) = Check(source, target, databases);
        using var extra = new ExtraKeys(target, places, source: null, options, progress, isRepeated: false);
        using var copy = new SyncCopy(target, options.Rules, refusals, progress, checkpoint, copied: static () => { });
        using var keys = new ScanCopy(source, target, copy, options.Rules, refusals, progress);
        var (payload, sources) = ReadLibraries(source);
        progress.KeysInAll = databases.Sum(database => source.TrySelect(database) ? source.EstimateKeys() : 0);
        extra.Begin(directory);
        (HasWritten, progress.Phase) = (true, SyncPhase.Copy);
        copy.Begin(options.Pair.Flushes);
        Array.ForEach(sources, copy.AddLibrary);
        if (payload is not null)
        {
            keys.AddLibraries(payload);
        }

        foreach (var database in databases)
        {
            foreach (var page in source.TrySelect(database) ? source.Scan() : throw new IOException($"{source} has keys in database {database}, and refuses SELECT"))
            {
                Array.ForEach(page, key => extra.Add(database, Encoding.Latin1.GetBytes(key)));
                _pipeline.Run(page, key => keys.AddAsync(database, key));
            }
        }

        _ = copy.Finish();
        var haveSlotsMoved = source.HaveSlotsMoved();
        if (!haveSlotsMoved)
        {
            _ = extra.Finish(copy);
        }

        SyncJob.Close(target, forgets: true, progress);
        if (haveSlotsMoved)
        {
            throw new SyncException("slots of the source have moved meanwhile, so keys may be missing; copy again");
        }

        CheckChanges(source, keys.Vanished, WritesOf(source) - writes);
    }

    /// <summary>A snapshot of a Redis sets this number back, so it can only prove that somebody has written.</summary>
    private static long? WritesOf(ScannedServer source) =>
        source.IsBalancerPort ? null : source.Sum("persistence", KeyChanges) ?? source.Sum("persistence", "rdb_changes_since_last_save");

    /// <summary>Finds what would end the copy halfway, or destroy the source.</summary>
    /// <returns>The checkpoint that the target has now, and the places of the copy.</returns>
    private (SyncCheckpoint Checkpoint, TargetPlaces Places) Check(ScannedServer source, ISyncTarget target, IEnumerable<int> databases)
    {
        var filled = databases.Select(database => options.Rules.DatabaseOf(database, target)).ToList();
        _ = progress.WhileBusy(target.Open);
        var places = progress.WhileBusy(() => new TargetPlaces(target, options));
        var (checkpoint, key) = (SyncCheckpoint.Start(options.Number), SyncKeys.OwnPrefix + options.Name);
        target.Commit(checkpoint);
        target.Wait();
        if (source.Ask(key, "GETRANGE", key, "0", "-1").ToString() == checkpoint.ToString())
        {
            SyncJob.Close(target, forgets: true, progress);
            throw new SyncException("the source and the target are the same server");
        }

        places.CheckFlush(filled);
        return (checkpoint, places);
    }

    /// <returns>The payload of FUNCTION DUMP, or the sources if the server gives none.</returns>
    private (byte[]? Payload, byte[][] Sources) ReadLibraries(ScannedServer source)
    {
        if (source.Ask(key: null, "FUNCTION", "DUMP") is { IsError: false } dump && RdbPayload.TryOpen(dump.Text, out _, RdbVersion.Newest))
        {
            return (dump.Text, []);
        }

        var libraries = ServerLibraries.Of(source);
        if (libraries is { Obstacle: { } reason, HasAny: true })
        {
            refusals.Add("functions", reason);
        }
        else if (libraries.Obstacle is { } obstacle)
        {
            progress.Say($"if the source has functions, they are not copied: {obstacle}");
        }

        return (null, [.. libraries.Masters.Take(1).SelectMany(static master => master.Values).Select(Encoding.Latin1.GetBytes)]);
    }

    private void CheckChanges(ScannedServer source, long vanished, long? writes)
    {
        if (vanished > 0)
        {
            progress.Say($"{vanished} keys expired or were deleted at the source before their turn");
        }

        if (source.IsBalancerPort)
        {
            progress.Say("a balancer port of shards does not count their changes, so the copy is whole only if all writers were stopped");
        }

        if (writes is null or <= 0)
        {
            return;
        }

        refusals.Add(
            "concurrent writes",
            $"the source has counted {writes} changes during the copy, and the target may lack them; stop the writers, and copy again with --delete-extra");
    }
}
