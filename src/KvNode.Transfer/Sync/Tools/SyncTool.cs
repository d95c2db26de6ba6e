using System.Diagnostics;
using System.Globalization;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Sync.Files;
using KvNode.Transfer.Sync.Scans;

namespace KvNode.Transfer.Sync.Tools;

/// <summary><c>kvnode sync SOURCE TARGET</c>: copies a running Redis, or its files, to another server, and then brings its writes
/// there.</summary>
/// <param name="output">Gets a line of progress every few seconds, unless its terminal has a status line.</param>
internal sealed class SyncTool(SyncOptions options, TextWriter output) : IDisposable
{
    private static readonly TimeSpan ReportPause = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly SyncRefusals _refusals = new(options.Pair.SkipsUnknown);
    private readonly CancellationTokenSource _stopping = new();
    private SyncProgress? _progress;
    private ScanSync? _scan;
    private TimeSpan _copyBegan;
    private SyncPhase _phase;
    private long _bytesAtBegin;

    // The timer must write no status line behind the result.
    private volatile bool _isOver;

    // For people: the slots of a source that is one shard of several.
    private string? _slots;

    public void Dispose() => _stopping.Dispose();

    /// <summary>Reports on the console.</summary>
    /// <returns>The process's exit code.</returns>
    public static int Run(SyncOptions options) => StatusWriter.RunOnConsole(console =>
    {
        using var tool = new SyncTool(options, console);
        return tool.Run();
    });

    /// <returns>Empty while the speed is unknown.</returns>
    public static string TimeLeftText(TimeSpan elapsed, long copiedBytes, long remainingBytes)
    {
        if (copiedBytes <= 0 || ByteProgress.After(elapsed, copiedBytes, copiedBytes + Math.Max(0, remainingBytes)).TimeLeft is not { } left)
        {
            return "";
        }

        return string.Create(CultureInfo.InvariantCulture, $", {(int)left.TotalHours:00}:{left:mm\\:ss} left");
    }

    private int Run()
    {
        _progress = new SyncProgress(Say, _stopping.Token);
        var status = output as StatusWriter;
        status?.Show(StatusText);
        var pause = status is { SharesTerminal: true } ? Timeout.InfiniteTimeSpan : ReportPause;
        using var timer = new Timer(_ => Report(), state: null, pause, pause);
        var file = options.File is null ? null : new FileSync(options, Path.GetTempPath(), _progress, _refusals);
        try
        {
            if (file is null)
            {
                CopyServer(_progress);
            }
            else
            {
                file.Run();
            }

            Report();
            _isOver = true;
            var result = file is { IsOneOfSeveral: true } ? "the target has this one file of the directory"
                : _scan is not null ? "the target has each key as it was read"
                : _slots is not null ? $"the target has the keys of this one shard ({_slots})"
                : "the target has everything";
            Say(_refusals.HasAny ? $"{result} except what was left out: {_refusals.Text}" : result);
            return ExitCodes.Ok;
        }
        catch (Exception e) when (Explain(e) is { } failure)
        {
            _isOver = true;
            Say(failure.Message);
            if ((file?.HasWritten ?? _scan?.HasWritten) is { } hasWritten)
            {
                Say(hasWritten ? "the target may have a part of the data" : "nothing was written to the target");
            }

            return failure.ExitCode;
        }
    }

    private void CopyServer(SyncProgress progress)
    {
        if (options.Pair.Scans)
        {
            Say("the keys of the source are copied by SCAN. Its writers must rest until the end");
        }
        else if (TryFollow(progress))
        {
            return;
        }

        _scan = new ScanSync(options, Path.GetTempPath(), progress, _refusals);
        _scan.Run();
    }

    /// <returns>False: the source forbids PSYNC, and one copy is enough.</returns>
    private bool TryFollow(SyncProgress progress)
    {
        try
        {
            new SyncJob(options, Path.GetTempPath(), progress, _refusals) { SourceHasSlots = NoteSlots }.Run();
            return true;
        }
        catch (PsyncForbiddenException e) when (!options.Pair.IsOnce)
        {
            throw new SyncException($"the source: {e.Message}\nno program can follow its writes. Allow PSYNC, or stop the writers and add --once, which copies by SCAN");
        }
        catch (PsyncForbiddenException e)
        {
            Say("the source forbids PSYNC, so its keys are copied by SCAN. Its writers must rest until the end");
            Say($"the source: {e.Message}");
            return false;
        }
    }

    private void NoteSlots(SlotSet? slots)
    {
        var before = _slots;
        _slots = slots is null ? "CLUSTER NODES does not tell its slots"
            : slots.Count < ClusterSlots.Count ? $"{slots.Count} of {ClusterSlots.Count} slots: {(slots.IsEmpty ? "none" : slots)}"
            : null;
        if (_slots is not null && _slots != before)
        {
            Say($"WARNING: {options.Source} is one shard ({_slots}). This copy lacks the keys of the others, and each of them needs its own kvnode sync");
        }
    }

    private (int ExitCode, string Message)? Explain(Exception exception) => exception switch
    {
        SyncException { IsTaken: var isTaken } => (isTaken ? ExitCodes.InUse : ExitCodes.InputOutput, exception.Message),
        RdbFormatException => (ExitCodes.BadData, $"the keys of the source: {exception.Message}"),
        InvalidDataException or TextFileException => (ExitCodes.BadData, exception.Message),
        FileNotFoundException => (ExitCodes.NoInput, exception.Message),
        UnauthorizedAccessException => (ExitCodes.NoPermission, exception.Message),

        // A word without a port may be a mistyped file name.
        ServerException { Server: var server } when server == options.Source && !options.Pair.Source.AsSpan().ContainsAny(':', '@') =>
            (ExitCodes.InputOutput, $"there is no such file as '{options.Pair.Source}', and no such server: {exception.Message}"),
        IOException => (ExitCodes.InputOutput, exception.Message),
        _ => null,
    };

    private void Say(string text)
    {
        lock (_lock)
        {
            output.WriteLine(PrintableText.OfLines(text));
        }
    }

    private void Report()
    {
        lock (_lock)
        {
            if (!_isOver)
            {
                output.WriteLine(StatusText());
                output.Flush();
            }
        }
    }

    private string StatusText()
    {
        var progress = _progress!;
        lock (_lock)
        {
            var now = _clock.Elapsed;
            if (progress.Phase != _phase)
            {
                (_phase, _copyBegan, _bytesAtBegin) = (progress.Phase, now, progress.Bytes);
            }

            var text = _phase switch
            {
                SyncPhase.Copy => CopyText(progress, now - _copyBegan),
                SyncPhase.Follow => $"follow: {progress.Keys} keys copied, {progress.Commands} commands since, {LagText(progress)}",
                _ => options.File is null ? "connect" : "check the file",
            };
            if (progress.SettingsProblem is [_, ..] and var problem)
            {
                text += $"; settings: {problem}";
            }

            var skipped = _refusals.Text;
            return skipped.Length > 0 ? $"{text}; left out: {skipped}" : text;
        }
    }

    private static string LagText(SyncProgress progress) => progress switch
    {
        { Trouble: [_, ..] and var trouble } => string.Create(CultureInfo.InvariantCulture, $"stalled for {progress.Lag.TotalSeconds:f0} s: {trouble}"),
        { Doubt: [_, ..] and var doubt } => $"not ready for cutover: {doubt}",
        { IsRepairing: true } => "copying single keys anew",
        _ => string.Create(CultureInfo.InvariantCulture, $"{Size(progress.Behind)} or {progress.Lag.TotalSeconds:f0} s behind"),
    };

    private string CopyText(SyncProgress progress, TimeSpan time)
    {
        var text = $"copy: {progress.Keys} keys, {(options.File is not null && progress.Commands > 0 ? $"{progress.Commands} commands, " : "")}{Size(progress.Bytes)}";

        // A source may count fewer keys than it has.
        if (progress.KeysInAll > 0 && progress.KeysInAll >= progress.Keys + progress.KeysLeftOut)
        {
            return $"{text}, {100 * (progress.Keys + progress.KeysLeftOut) / progress.KeysInAll} % of {progress.KeysInAll} keys";
        }

        if (progress.BytesInAll == 0 || progress.Bytes == 0)
        {
            return text;
        }

        var left = TimeLeftText(time, progress.Bytes - _bytesAtBegin, progress.BytesInAll - progress.Bytes);
        return string.Create(CultureInfo.InvariantCulture, $"{text} of {Size(progress.BytesInAll)}, {100.0 * progress.Bytes / progress.BytesInAll:f0} %{left}");
    }

    private static string Size(long bytes) => string.Create(CultureInfo.InvariantCulture, $"{bytes / (1024.0 * 1024):f1} MB");
}
