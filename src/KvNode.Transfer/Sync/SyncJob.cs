using KvNode.Commands.Settings;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>Copies one server to another, and then brings its writes there. It begins where the target says.</summary>
/// <param name="directory">For what has come from the source and does not fit into memory.</param>
internal sealed class SyncJob(SyncOptions options, string directory, SyncProgress progress, SyncRefusals refusals)
{
    // A source that hangs up so often in a row has not just failed.
    private const int HangUpsMax = 3;

    private readonly TargetAddresses _targets = new(options.Target);
    private volatile PsyncConnection? _connection;
    private volatile bool _isSourceKvNode;
    private volatile bool _isInterrupted;
    private bool _hasWorked;

    // The source's stream has shown that it is a shard of KvNode, or was one.
    private bool _hasSlotNotes;
    private int _streamDatabase;

    /// <summary>Hears the slots of a source in a Redis Cluster whenever its stream begins; null: the source does not say them.</summary>
    public Action<SlotSet?>? SourceHasSlots { get; init; }

    /// <summary>Goes on until it is enough, also when a server is away for a while.</summary>
    /// <exception cref="SyncException">Somebody has to do something first.</exception>
    /// <exception cref="IOException">One of the servers cannot be reached, and never could.</exception>
    /// <exception cref="OperationCanceledException">Nobody wants it any more.</exception>
    public void Run()
    {
        var backoff = new Backoff(minMs: 100, maxMs: 10_000);
        while (true)
        {
            (_hasWorked, refusals.Mend) = (false, null);
            var phase = progress.Phase;
            try
            {
                RunOnce();
                return;
            }
            catch (SourceException e)
            {
                throw new SyncException($"the source: {e.Message}");
            }
            catch (RdbFormatException e) when (e.IsOfImport)
            {
                // Each attempt makes the source write all its keys, so the pauses grow.
                _hasWorked = false;
                progress.Note("the source is importing slots, and the full sync waits for the end of that migration");
            }
            catch (KeyExpiredException e)
            {
                progress.Note(e.Message);
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException && (_hasWorked || phase != SyncPhase.Connect))
            {
                progress.Pause(TimeSpan.Zero);
                progress.Note(e.Message);
            }

            if (_hasWorked)
            {
                backoff.Reset();
            }

            progress.Pause(backoff.Next());
        }
    }

    /// <summary>Makes <see cref="Run"/> look whether it is to end. Any thread.</summary>
    public void Interrupt()
    {
        _isInterrupted = true;
        _connection?.Dispose();
    }

    public static ISyncTarget OpenTarget(SyncOptions options, TargetAddresses addresses, SyncRefusals refusals, SyncProgress progress)
    {
        var key = SyncKeys.OwnPrefix + options.Name;
        using var connection = progress.WhileBusy(() => addresses.Connect(out _));
        var (hasFieldTimes, hasNewestStreams) = (!connection.Lacks("HPEXPIREAT"), !connection.Lacks("XNACK"));
        var info = connection.Ask("INFO");
        if (ClusterNodes.HasAnchor(info))
        {
            throw new SyncException("the target has shards with spread-keys, so no transaction can hold a copy's checkpoint: copy into one cluster, and add shards afterwards");
        }

        if (ClusterNodes.IsBalancerPort(info))
        {
            throw new SyncException("the target is the balancer port of shards: name a data port");
        }

        var isRedis = info.Field("kvnode_version") is null;
        if (!isRedis && !progress.HasNamedOrder && connection.Ask("CONFIG", "GET", ClusterSettings.CollectionOrderName).Texts().Contains("bytes", StringComparer.Ordinal))
        {
            progress.HasNamedOrder = true;
            progress.Say("the target has collection-order bytes, so small hashes and sets lose their order. To keep it, set collection-order redis there before the copy");
        }

        var keyBytesMax = isRedis ? long.MaxValue : TransferLimits.SyncKeyBytesMax;
        return ClusterNodes.IsMember(info) == true
            ? new ClusterTarget(addresses, key, refusals, progress) { HasFieldTimes = hasFieldTimes, HasNewestStreams = hasNewestStreams, KeyBytesMax = keyBytesMax }
            : new ServerTarget(addresses, key, refusals, progress)
            {
                HasFieldTimes = hasFieldTimes,
                HasNewestStreams = hasNewestStreams,
                IsRedis = isRedis,
                KeyBytesMax = keyBytesMax,
            };
    }

    public static void Close(ISyncTarget target, bool forgets, SyncProgress progress)
    {
        try
        {
            target.Close(forgets);
        }
        catch (IOException e)
        {
            // The target has all data. The rest there does no harm.
            progress.Say(e.Message);
        }
    }

    private void RunOnce()
    {
        using var target = OpenTarget(options, _targets, refusals, progress);
        var checkpoint = Resumable(SyncCheckpoint.Parse(progress.WhileBusy(target.Open)));
        var places = progress.WhileBusy(() => new TargetPlaces(target, options));
        using var connection = Connect(checkpoint, out var start);
        var (isFullSync, id, offset) = start;
        (_hasWorked, progress.Id, progress.Waiting) = (true, id, () => connection.Waiting);
        progress.Offset = isFullSync ? 0 : offset;
        progress.FullSyncs += isFullSync ? 1 : 0;
        progress.PartialResyncs += isFullSync ? 0 : 1;
        using var timer = new Timer(NodeWork.Guard(_ => Acknowledge(connection)), state: null, 1000, 1000);
        var modules = CheckModules([.. target.Masters]);
        try
        {
            checkpoint = isFullSync ? RunFullSync(connection, target, places, checkpoint is not null) with { Id = id, Offset = offset, Database = _streamDatabase }
                : checkpoint! with { Id = id };
            Follow(connection, target, places, checkpoint, isFullSync, modules);
        }
        catch (Exception e) when (_isInterrupted && e is (IOException and not CheckpointLostException) or ObjectDisposedException or OperationCanceledException)
        {
            // A batch in flight would change the target after the sync has ended.
            refusals.Mend = null;
            target.Wait();
            throw;
        }
    }

    private ModuleSettingsCheck CheckModules(ServerAddress[] masters)
    {
        var check = new ModuleSettingsCheck(
            isInUse => ServerModules.Read(options.Source!, isInUse),
            () => Array.ConvertAll(masters, static master => ServerModules.Read(master, isInUse: true)),
            problem => progress.SettingsProblem = problem);
        check.Run();
        return check;
    }

    /// <returns>Null: a full sync is due.</returns>
    private SyncCheckpoint? Resumable(SyncCheckpoint? checkpoint) => checkpoint switch
    {
        _ when checkpoint?.IsOf(options.Number) != true => null,
        { MayHaveExpired: true } when options.Pair.IsOnce || progress.Phase == SyncPhase.Connect => null,
        { IsShared: true, IsSharedElsewhere: false } or { Places: "" } when options.Pair.DeletesExtra => null,
        { IsShared: true } when options.Pair is { DeletesExtra: true, IsWholeTarget: true } => null,
        { MayHaveDeleted: true } when options.Pair.Flushes => null,
        { MayHaveDeleted: true } when options.Pair.KeepsExtra => checkpoint with { MayHaveDeleted = false },
        _ => checkpoint,
    };

    /// <summary>Connects as a replica. A proxy hangs up at a command that it does not know, and that is a refusal too.</summary>
    private PsyncConnection Connect(SyncCheckpoint? checkpoint, out (bool IsFullSync, string Id, long Offset) start)
    {
        for (var hangUps = 1; ; hangUps++)
        {
            PsyncConnection? connection = null;
            try
            {
                _connection = connection = new PsyncConnection(options.Source!, directory);
                progress.Pause(TimeSpan.Zero);
                connection.Greet(port: 0, capability: SlotNote.Capability);
                start = connection.Follow(checkpoint?.Id, checkpoint?.Offset ?? 0);
                (var connected, connection) = (connection, null);
                return connected;
            }
            catch (IOException e) when (connection is { IsInHandshake: true } && !PsyncConnection.IsSilence(e))
            {
                if (hangUps == HangUpsMax)
                {
                    throw new PsyncForbiddenException("it hangs up at REPLCONF or PSYNC");
                }
            }
            catch (IOException e) when (e is not PsyncForbiddenException)
            {
                throw new ServerException(options.Source!, e);
            }
            finally
            {
                connection?.Dispose();
            }
        }
    }

    private SyncCheckpoint RunFullSync(PsyncConnection connection, ISyncTarget target, TargetPlaces places, bool isFurther)
    {
        if (isFurther)
        {
            progress.Say("the source does not have all of its writes since the last time any more, so all keys are copied anew");
        }

        var file = new SourceFile(connection);
        file.Open();
        progress.BytesInAll = file.BytesInAll;
        var checkpoint = Copy(target, places, connection.Input, () => progress.Bytes = file.Bytes);
        file.Close();
        return checkpoint;
    }

    private SyncCheckpoint Copy(ISyncTarget target, TargetPlaces places, RdbInput input, Action copied)
    {
        (progress.Phase, progress.Keys, progress.KeysLeftOut, progress.Offset) = (SyncPhase.Copy, 0, 0, 0);
        using var file = new RdbFile(input, TransferLimits.SourcePieceBytes, DataType.EncodingOf)
        {
            CopiesUnknown = true,
            KeyBytesMax = target.KeyBytesMax,
            RefusesImport = true,
            Spool = SyncCopy.NewSpool(directory),
            LongValue = FilePieces.NewLongValue(directory),
        };
        using var source = OpenSource();
        var isRepeated = target.Ask("GET", SyncKeys.OwnPrefix + options.Name).ToString().Length > 0;
        using var repairs = source is { IsCluster: true, IsReadable: true } ? new SyncRepairs(source, target, places, options, refusals, progress) : null;
        using var extra = new ExtraKeys(target, places, source, options, progress, isRepeated)
        {
            Cluster = repairs is null ? null : (new SyncedSlots(target, source, options), repairs),
        };
        using var copy = new SyncCopy(target, options.Rules, refusals, progress, SyncCheckpoint.Start(options.Number), copied) { Extra = extra };
        places.CheckFlush(databases: []);
        extra.Begin(directory);
        _ = copy.Run(file, options.Pair.Flushes, holds: true);
        _streamDatabase = file.StreamDatabase;
        return extra.Finish(copy);
    }

    private void Follow(PsyncConnection connection, ISyncTarget target, TargetPlaces places, SyncCheckpoint checkpoint, bool isFullSync, ModuleSettingsCheck modules)
    {
        if (isFullSync)
        {
            // From here on the sync goes on where it was.
            target.Commit(checkpoint);
            target.Wait();
        }

        _hasSlotNotes |= checkpoint.Imports.Length > 0;
        using var source = OpenSource();
        if (source.IsPart)
        {
            SourceHasSlots?.Invoke(source.ReadSlots());
        }

        var sourceOffset = source.Offset ?? (options.Pair.IsOnce ? throw new IOException("the source does not say how much it has written") : 0);
        var shift = checkpoint.Offset - connection.Input.Taken;
        (progress.Offset, progress.Waiting) = (checkpoint.Offset, () => Math.Max(sourceOffset, connection.Received + shift) - progress.Offset);
        progress.Doubt = checkpoint.Doubt;
        progress.BeginStream(hasUnknownBacklog: !isFullSync && source.Offset is null);
        var copyEnd = isFullSync ? TrailingKeys.EndOf(checkpoint.Id, checkpoint.Offset) : null;
        using var repairs = source.IsReadable ? new SyncRepairs(source, target, places, options, refusals, progress) : null;
        using var writes = new SyncWrites(target, options.Rules, refusals, progress, checkpoint, goal: options.Pair.IsOnce ? sourceOffset : long.MaxValue)
        {
            Repairs = repairs,
            Places = places,
            Flushes = new SourceFlushes(target, places, source, repairs, options, progress),
            IsFresh = isFullSync,
            CheckSource = source.Ping,
            SourceOffset = sourceOffset,
            CopyEnd = copyEnd ?? long.MinValue,
        };
        using var moved = source.IsCluster && repairs is not null ? new MovedKeys(writes, source, repairs, options.Rules.Keys, new SyncedSlots(target, source, options)) : null;
        if (source is { IsKvNode: true, IsCluster: true } && repairs is not null)
        {
            (refusals.Mend, repairs.IsImporting) = (repairs.Mend, writes.Imports.IsShardImporting);
        }

        using var stream = new SourceStream(
            connection, checkpoint.Offset, checkpoint.Database, (IStreamTarget?)moved ?? writes, static () => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds())
        {
            HasFieldTimes = target.HasFieldTimes,
            Modules = modules,
            Trailing = copyEnd is { } end ? new TrailingKeys(end, CountKey) : null,
            SlotsChanged = !source.IsKvNode ? null : moved is null ? BeginAnewAsShard : moved.Add,
        };
        stream.Run();
        Close(target, forgets: false, progress);
        if (writes.Checkpoint.MayHaveExpired)
        {
            throw new KeyExpiredException();
        }

        if (writes.Checkpoint.MayHaveDeleted)
        {
            throw new SyncException("the target has all keys of the source, but it may differ from it");
        }
    }

    private void CountKey(ReadOnlySpan<byte> key)
    {
        if (options.Rules.Keys.Has(key))
        {
            progress.Keys++;
        }
        else
        {
            progress.KeysLeftOut++;
        }
    }

    /// <summary>The next attempt goes on at the checkpoint before this note.</summary>
    private void BeginAnewAsShard(SlotNote note)
    {
        if (!_hasSlotNotes)
        {
            _hasSlotNotes = true;
            throw new IOException("the source has begun to move slots, so the copy connects again");
        }
    }

    private SourceKeys OpenSource()
    {
        var source = new SourceKeys(options.Source!) { IsShard = _hasSlotNotes };
        try
        {
            source.Open();
            RequireMovesFollowed(source);
        }
        catch (Exception e) when (e is IOException or SyncException)
        {
            source.Dispose();
            throw;
        }

        _isSourceKvNode = source.IsKvNode;
        return source;
    }

    /// <summary>The stream shows a key's move as a deletion, and only the cluster can tell the two apart.</summary>
    private void RequireMovesFollowed(SourceKeys source)
    {
        if (!source.IsPart || source.IsReadable)
        {
            return;
        }

        var needed = source.IsKvNode ? "EXISTS, RAFT DUMP and CLUSTER MYSHARDID" : "INFO, EXISTS, DUMP, PTTL, MULTI, EXEC, ASKING and CLUSTER MYID";
        var text = $"the target would lose the keys of a slot that moves, because the source's user lacks one of {needed}";
        if (!options.Pair.SkipsUnknown)
        {
            throw new SyncException($"{text}; if no slot will move, --skip-unknown copies all the same, and leaves out what the target lacks");
        }

        progress.Say(text);
    }

    /// <summary>Tells the source each second how far the target is. Until all keys are copied, it only hears that somebody is there.</summary>
    /// <remarks>FAILOVER hands over to the first replica that confirms the whole stream, so a Redis hears of one byte less. WAIT asks by
    /// itself, and gets the exact offset. KvNode's FAILOVER chooses a member, and its WAIT does not ask.</remarks>
    private void Acknowledge(PsyncConnection connection)
    {
        try
        {
            connection.Acknowledge(Math.Max(0, progress.Offset - (_isSourceKvNode ? 0 : 1)));
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The thread that reads finds out too.
        }
    }
}
