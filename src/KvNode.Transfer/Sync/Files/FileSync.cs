using KvNode.Commands.Settings;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync.Files;

/// <summary>Brings a dump, or append-only files, to a target. It checks the files and the target before it writes anything.</summary>
/// <param name="directory">For the copy of a pipe.</param>
internal sealed class FileSync(SyncOptions options, string directory, SyncProgress progress, SyncRefusals refusals)
{
    private bool _holdsTimes;
    private bool _holdsFieldTimes;

    /// <summary>The target may have a part of the data.</summary>
    public bool HasWritten { get; private set; }

    /// <inheritdoc cref="FileSet.IsOneOfSeveral"/>
    public bool IsOneOfSeveral { get; private set; }

    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    /// <exception cref="IOException">A file is truncated or missing, or the target is away.</exception>
    /// <exception cref="SyncException">Somebody has to do something first.</exception>
    public void Run()
    {
        using var files = FileSet.Open(options.File!, directory);
        var plan = FilePlan.Read(files, options.Rules.Keys);
        using var target = SyncJob.OpenTarget(options, new TargetAddresses(options.Target), refusals, progress);
        var (isEmpty, databases) = Check(files, plan, target);
        IsOneOfSeveral = files.IsOneOfSeveral;
        if (IsOneOfSeveral)
        {
            progress.Say($"{options.File} is only one file of an append-only directory; name the directory to apply all of them");
        }

        _ = progress.WhileBusy(target.Open);
        if (options.Pair.Flushes)
        {
            new TargetPlaces(target, options).CheckFlush(databases);
        }

        (HasWritten, progress.Phase, progress.BytesInAll) = (true, SyncPhase.Copy, files.Length);
        try
        {
            Write(files, plan, target, deletesKeys: plan.HasCommands && !isEmpty && !files.IsIncrement);
        }
        catch (Exception e) when (e is SyncException { IsTaken: false } or IOException or RdbFormatException)
        {
            TryReleaseTimes(target);
            throw;
        }

        ReleaseTimes(target);
        progress.Bytes = files.Length;
        SyncJob.Close(target, forgets: true, progress);
    }

    /// <summary>Finds what the rules or the target would refuse.</summary>
    /// <returns>Whether the target is known to have no keys when the first one comes, and the databases that the files write to.</returns>
    private (bool IsEmpty, IEnumerable<int> Databases) Check(FileSet files, FilePlan plan, ISyncTarget target)
    {
        using var dry = new DryTarget(target);
        var refused = new SyncRefusals(options.Pair.SkipsUnknown);
        using (var replay = new AofReplay(files, plan, dry, options.Rules, refused, new SyncProgress(static _ => { }, default), SyncCheckpoint.Start(options.Number)))
        {
            _ = replay.Apply();
            _holdsTimes = plan.HasCommands && (replay.Times.HoldsKeys || plan.HasDumpTimes);

            // The value of a RESTORE may have times too, and it becomes commands then.
            _holdsFieldTimes = plan.HasCommands && target.HasFieldTimes && (replay.Times.HoldsFields || plan.HasDumpFieldTimes || dry.Names.Contains("HPEXPIREAT"));
        }

        if (RedisModule.All.Any(module => dry.Names.Any(module.HasCommand)))
        {
            progress.Say("WARNING: the file has writes of time series or Bloom filters, and their results depend on the settings ts-* and bf-*. "
                + "No file has these, so the target needs the values of the Redis that wrote it");
        }

        dry.Databases.UnionWith(plan.DumpDatabases.Select(database => options.Rules.DatabaseOf(plan.LastNumberOf(database), dry)));
        dry.Names.UnionWith(plan.HasLibraries ? ["FUNCTION"] : []);
        using var server = RespClient.Open(options.Target);
        if (plan.UnknownType is { } type && server.Ask("INFO").Field("kvnode_version") is not null)
        {
            refused.Add(type, "the target does not take it");
        }

        foreach (var name in dry.Names.Where(server.Lacks))
        {
            refused.Add(name.ToUpperInvariant(), "the target does not know this command");
        }

        foreach (var database in dry.Databases.Where(database => ServerDatabases.Select(server, database) is { IsUnavailable: true, IsForbidden: false }))
        {
            throw new SyncException($"the target has no database {database}; --database {database}=0 puts its keys into another one");
        }

        var isEmpty = options.Pair.Flushes || (plan.HasCommands && !target.IsCluster && IsEmpty(server));
        return isEmpty || !(plan.SendsFlushDb || (files.IsIncrement && plan.HasFlushesOrSwaps)) ? (isEmpty, dry.Databases)
            : throw new SyncException("the file flushes or swaps databases, and that would hit the other keys of the target; "
                + "use an empty target, or delete all its keys by --flush");
    }

    private static bool IsEmpty(RespClient server)
    {
        try
        {
            return ServerDatabases.Select(server, 0) is null && ServerDatabases.WithKeys(server).Count == 0;
        }
        catch (IOException)
        {
            // A user who only writes cannot tell.
            return false;
        }
    }

    private void Write(FileSet files, FilePlan plan, ISyncTarget target, bool deletesKeys)
    {
        var checkpoint = SyncCheckpoint.Start(options.Number);
        target.Commit(checkpoint);
        if (options.Pair.Flushes)
        {
            target.AddForAll(0, "*1\r\n$8\r\nFLUSHALL\r\n"u8);
        }

        if (deletesKeys)
        {
            // The deletions are no commands of the file, so they are not counted.
            using var replay = new AofReplay(files, plan, target, options.Rules, refusals, new SyncProgress(progress.Say, default), checkpoint);
            checkpoint = replay.DeleteKeys();
        }

        if (plan.HasDump)
        {
            checkpoint = WriteDump(files.Parts[0], plan, target, checkpoint);
        }

        using var commands = new AofReplay(files, plan, target, options.Rules, refusals, progress, checkpoint);
        _ = commands.Apply();
    }

    private SyncCheckpoint WriteDump(FilePart part, FilePlan plan, ISyncTarget target, SyncCheckpoint checkpoint)
    {
        var input = part.From(0);
        var rules = options.Rules with
        {
            Databases = plan.DumpDatabases.ToDictionary(static database => database, database => options.Rules.DatabaseOf(plan.LastNumberOf(database), target)),
        };
        using var file = new RdbFile(input, TransferLimits.SourcePieceBytes, DataType.EncodingOf)
        {
            CopiesUnknown = true,
            KeyBytesMax = target.KeyBytesMax,
            Spool = SyncCopy.NewSpool(directory),
            LongValue = FilePieces.NewLongValue(directory),
            Wants = item => item.IsLibrary ? plan.KeepsFunctions(0) : plan.Keeps(item.Database, 0),
        };
        using var copy = new SyncCopy(target, rules, refusals, progress, checkpoint, () => progress.Bytes = input.Taken, _holdsFieldTimes);
        return copy.Run(file, flushes: false, _holdsTimes);
    }

    private void ReleaseTimes(ISyncTarget target)
    {
        if (_holdsTimes)
        {
            SuspendedTtls.Release(target, isFinal: true);
        }

        if (_holdsFieldTimes)
        {
            SuspendedFieldTtls.Release(target);
        }
    }

    private void TryReleaseTimes(ISyncTarget target)
    {
        try
        {
            ReleaseTimes(target);
        }
        catch (IOException)
        {
            progress.Say("some keys or fields of the target have times of expiry in a far future until a run with this file is complete");
        }
    }
}
