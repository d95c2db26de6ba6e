namespace KvNode.Transfer.Sync;

/// <summary>Copies one server to another, and then brings its writes there. It begins where the target says.</summary>
/// <param name="directory">For what has come from the source and does not fit into memory.</param>
internal sealed class SyncJob(SyncOptions options, string directory, SyncProgress progress, SyncRefusals refusals)
{
    private readonly TargetAddresses _targets = new(options.Target);
    private volatile PsyncConnection? _line;
    private volatile bool _isSourceKvNode;
    private bool _hasWorked;
    private int _streamDatabase;

    private string Leftovers => options.Pair.Flushes ? "" : "; the target may keep keys that the source has deleted since";

    /// <summary>Goes on until it is enough, also when a server is away for a while.</summary>
    /// <exception cref="SyncException">Somebody has to do something first.</exception>
    /// <exception cref="IOException">One of the servers cannot be reached, and never could.</exception>
    /// <exception cref="OperationCanceledException">Nobody wants it any more.</exception>
    public void Run()
    {
        var backoff = new Backoff(minMs: 100, maxMs: 10_000);
        while (true)
        {
            _hasWorked = false;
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
            catch (KeyExpiredException e)
            {
                progress.Note(e.Message + Leftovers);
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
    public void Interrupt() => _line?.Dispose();

    public static ISyncTarget OpenTarget(SyncOptions options, TargetAddresses addresses, SyncRefusals refusals, SyncProgress progress)
    {
        var key = SyncKeys.OwnPrefix + options.Name;
        using var connection = progress.WhileBusy(() => addresses.Connect(out _));

        // A KvNode with --cluster-mode has no slots of its own.
        var about = connection.Ask("INFO");
        var hasFieldTimes = !connection.Lacks("HPEXPIREAT");
        return about.Field("cluster_enabled") == "1" && about.Field("kvnode_version") is null
            ? new ClusterTarget(addresses, key, refusals, progress) { HasFieldTimes = hasFieldTimes }
            : new ServerTarget(addresses, key, refusals, progress) { HasFieldTimes = hasFieldTimes };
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
        var place = SyncCheckpoint.Parse(progress.WhileBusy(target.Open)) is { } known && known.IsOf(options.Number) ? known : null;
        using var line = Connect(options.Source!);
        _line = line;
        progress.Pause(TimeSpan.Zero);
        var (isCopy, id, offset) = line.Follow(place?.Id, place?.Offset ?? 0);
        (_hasWorked, progress.Id, progress.Waiting) = (true, id, () => line.Waiting);
        progress.Offset = isCopy ? 0 : offset;
        progress.Copies += isCopy ? 1 : 0;
        progress.Continuations += isCopy ? 0 : 1;
        using var timer = new Timer(_ => Acknowledge(line), state: null, 1000, 1000);
        place = isCopy ? CopyFrom(line, target, place is not null) with { Id = id, Offset = offset, Database = _streamDatabase } : place! with { Id = id };
        Follow(line, target, place, isCopy);
    }

    private PsyncConnection Connect(ServerAddress source)
    {
        PsyncConnection? line = null;
        try
        {
            line = new PsyncConnection(source, directory);
            line.Greet(port: 0);
            return line;
        }
        catch (IOException e)
        {
            line?.Dispose();
            throw new IOException($"{source}: {e.Message}", e);
        }
    }

    private SyncCheckpoint CopyFrom(PsyncConnection line, ISyncTarget target, bool isFurther)
    {
        if (isFurther)
        {
            progress.Say("the source does not have all of its writes since the last time any more, so all keys are copied anew" + Leftovers);
        }

        var file = new SourceFile(line);
        file.Open();
        progress.BytesInAll = file.BytesInAll;
        var place = Copy(target, line.Input, () => progress.Bytes = file.Bytes);
        file.Close();
        return place;
    }

    private SyncCheckpoint Copy(ISyncTarget target, RdbInput input, Action copied)
    {
        (progress.Phase, progress.Keys, progress.KeysLeftOut, progress.Offset) = (SyncPhase.Copy, 0, 0, 0);
        using var file = new RdbFile(input, Limits.SourcePieceBytes, DataType.EncodingOf) { CopiesUnknown = true };
        using var copy = new SyncCopy(target, options.Rules, refusals, progress, SyncCheckpoint.Start(options.Number), copied);
        var place = copy.Run(file, options.Pair.Flushes, holds: true);
        _streamDatabase = file.StreamDatabase;
        return place;
    }

    private void Follow(PsyncConnection line, ISyncTarget target, SyncCheckpoint place, bool isCopy)
    {
        if (isCopy)
        {
            // From here on the copy goes on where it was.
            target.Commit(place);
            target.Wait();
        }

        using var source = OpenSource();
        var sourceOffset = source.Offset ?? (options.Pair.IsOnce ? throw new IOException("the source does not say how much it has written") : 0);
        var shift = place.Offset - line.Input.Taken;
        (progress.Offset, progress.Waiting) = (place.Offset, () => Math.Max(sourceOffset, line.Received + shift) - progress.Offset);
        progress.BeginStream();
        using var repairs = source.IsReadable ? new SyncRepairs(source, target, options, refusals, progress) : null;
        using var writes = new SyncWrites(target, options.Rules, refusals, progress, place, goal: options.Pair.IsOnce ? sourceOffset : long.MaxValue)
        {
            Repairs = repairs,
            CheckSource = source.Ping,
            SourceOffset = sourceOffset,
        };
        using var moved = source.IsCluster && repairs is not null ? new MovedKeys(writes, source, repairs, options.Rules.Keys) : null;
        using var stream = new SourceStream(line, place.Offset, place.Database, (IStreamTarget?)moved ?? writes, static () => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds())
        {
            HasFieldTimes = target.HasFieldTimes,
        };
        stream.Run();
        Close(target, forgets: false, progress);
    }

    private SourceKeys OpenSource()
    {
        var source = new SourceKeys(options.Source!);
        try
        {
            source.Open();
        }
        catch (IOException)
        {
            source.Dispose();
            throw;
        }

        _isSourceKvNode = source.IsKvNode;
        if (source is { IsCluster: true, IsReadable: false })
        {
            progress.Say("the target loses the keys of a slot that moves, because the source's user lacks one of EXISTS, DUMP, PTTL, MULTI, EXEC, ASKING and CLUSTER MYID");
        }

        return source;
    }

    /// <summary>Tells the source each second how far the target is. Until all keys are copied, it only hears that somebody is there.</summary>
    /// <remarks>FAILOVER hands over to the first replica that confirms the whole stream, so a Redis hears of one byte less. WAIT asks by
    /// itself, and gets the exact offset. KvNode has no FAILOVER, and its WAIT does not ask.</remarks>
    private void Acknowledge(PsyncConnection line)
    {
        try
        {
            line.Acknowledge(Math.Max(0, progress.Offset - (_isSourceKvNode ? 0 : 1)));
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The thread that reads finds out too.
        }
    }
}
