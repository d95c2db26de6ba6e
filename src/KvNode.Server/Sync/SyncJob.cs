using KvNode.Server.Commands;
using KvNode.Server.Rdb;
using KvNode.Server.Sources;

namespace KvNode.Server.Sync;

/// <summary>Copies one server to another, and then brings its writes there. It begins where the target says.</summary>
/// <param name="directory">For what has come from the source and does not fit into memory.</param>
internal sealed class SyncJob(SyncOptions options, string directory, SyncProgress progress, SyncRefusals refusals)
{
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(10);

    private volatile SourceLine? _line;
    private bool _hasWorked;
    private int _streamDatabase;

    /// <summary>Goes on until it is enough, also when a server is away for a while.</summary>
    /// <exception cref="SyncException">Somebody has to do something first.</exception>
    /// <exception cref="IOException">One of the servers cannot be reached, and never could.</exception>
    /// <exception cref="OperationCanceledException">Nobody wants it any more.</exception>
    public void Run()
    {
        for (var pause = TimeSpan.FromMilliseconds(100); ; pause = pause * 2 < PauseMax ? pause * 2 : PauseMax)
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
                progress.Say(e.Message);
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException && (_hasWorked || phase != SyncPhase.Connect))
            {
                progress.Pause(TimeSpan.Zero);
                progress.Note(e.Message);
            }

            pause = _hasWorked ? TimeSpan.FromMilliseconds(100) : pause;
            progress.Pause(pause);
        }
    }

    /// <summary>Makes <see cref="Run"/> look whether it is to end. Any thread.</summary>
    public void Interrupt() => _line?.Dispose();

    public static ISyncTarget OpenTarget(SyncOptions options, SyncRefusals refusals, SyncProgress progress)
    {
        var key = SyncKeys.OwnPrefix + options.Name;
        using var connection = ServerConnection.Open(options.Target);

        // A KvNode with --cluster-mode has no slots of its own.
        var about = connection.Ask("INFO").ToString();
        return about.Contains("\ncluster_enabled:1", StringComparison.Ordinal) && !about.Contains("\nkvnode_version:", StringComparison.Ordinal)
            ? new ClusterTarget(options.Target, key, refusals, progress)
            : new ServerTarget(options.Target, key, refusals, progress);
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
            progress.Note(e.Message);
        }
    }

    private void RunOnce()
    {
        using var target = OpenTarget(options, refusals, progress);
        var place = SyncPlace.Parse(target.Open()) is { } known && known.IsOf(options.Number) ? known : null;
        using var line = Connect(options.Source!);
        _line = line;
        progress.Pause(TimeSpan.Zero);
        var (isCopy, id, offset) = line.Follow(place?.Id, place?.Offset ?? 0);
        (_hasWorked, progress.Id, progress.Waiting) = (true, id, () => line.Waiting);
        progress.Copies += isCopy ? 1 : 0;
        progress.Continuations += isCopy ? 0 : 1;
        using var timer = new Timer(_ => Acknowledge(line), state: null, 1000, 1000);
        place = isCopy ? CopyFrom(line, target, place is not null) with { Id = id, Offset = offset, Database = _streamDatabase } : place! with { Id = id };
        Follow(line, target, place, isCopy);
    }

    private SourceLine Connect(ServerAddress source)
    {
        SourceLine? line = null;
        try
        {
            line = new SourceLine(source, directory);
            line.Greet(source.User, source.Password, port: 0);
            return line;
        }
        catch (IOException e)
        {
            line?.Dispose();
            throw new IOException($"{source}: {e.Message}", e);
        }
    }

    private SyncPlace CopyFrom(SourceLine line, ISyncTarget target, bool isFurther)
    {
        if (isFurther)
        {
            progress.Say("the source does not have all of its writes since the last time any more, so all keys are copied anew"
                + (options.Pair.Flushes ? "" : "; the target may keep keys that the source has deleted since"));
        }

        var file = new SourceFile(line);
        file.Open();
        progress.BytesInAll = file.BytesInAll;
        var place = Copy(target, line.Input, () => progress.Bytes = file.Bytes);
        file.Close();
        return place;
    }

    private SyncPlace Copy(ISyncTarget target, RdbInput input, Action copied)
    {
        (progress.Phase, progress.Keys, progress.KeysLeftOut, progress.Offset) = (SyncPhase.Copy, 0, 0, 0);
        using var file = new RdbFile(input, Limits.SourcePieceBytes) { CopiesUnknown = true };
        using var copy = new SyncCopy(target, options.Rules, refusals, progress, SyncPlace.Start(options.Number), copied);
        var place = copy.Run(file, options.Pair.Flushes, holds: true);
        _streamDatabase = file.StreamDatabase;
        return place;
    }

    private void Follow(SourceLine line, ISyncTarget target, SyncPlace place, bool isCopy)
    {
        if (isCopy)
        {
            // From here on the copy goes on where it was.
            target.Commit(place);
            target.Wait();
        }

        (progress.Phase, progress.Offset) = (SyncPhase.Follow, place.Offset);
        var goal = options.Pair.IsOnce ? OffsetOfSource() : long.MaxValue;
        using var writes = new SyncWrites(target, options.Rules, refusals, progress, place, goal);
        using var stream = new SourceStream(line, place.Offset, place.Database, writes, static () => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        stream.Run();
        Close(target, forgets: false, progress);
    }

    private long OffsetOfSource()
    {
        const string Field = "master_repl_offset:";
        using var connection = ServerConnection.Open(options.Source!);
        var line = connection.Require("INFO", "replication").ToString().Split('\n').FirstOrDefault(static line => line.StartsWith(Field, StringComparison.Ordinal));
        return long.TryParse(line?[Field.Length..].Trim(), out var offset) ? offset : throw new IOException("the source does not say how much it has written");
    }

    /// <summary>Tells the source each second how far the target is. Until all keys are copied, it only hears that somebody is there.</summary>
    private void Acknowledge(SourceLine line)
    {
        try
        {
            line.Acknowledge(progress.Offset);
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The thread that reads finds out too.
        }
    }
}
