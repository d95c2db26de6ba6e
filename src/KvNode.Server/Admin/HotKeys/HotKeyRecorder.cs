using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Shards;

namespace KvNode.Server.Admin;

/// <summary>This node's part of a recording of hot keys. It follows the newest recording that it has heard of. Any thread but a socket loop.</summary>
internal sealed class HotKeyRecorder(ServerStats stats)
{
    private readonly Lock _lock = new();

    // While it is active: the recording as this node has first heard of it. The counts are then in the statistics, and the CPU time is that at its beginning.
    private HotKeyReport _report = HotKeyReport.None;

    /// <summary>Follows the news of the request, and reports.</summary>
    public HotKeyReport Answer(HotKeyRequest request)
    {
        using var locked = _lock.EnterScope();
        if (stats.HotKeys?.IsOverAt(Stopwatch.GetTimestamp()) == true)
        {
            Stop();
        }

        if (request.News is { } news)
        {
            Follow(news);
        }

        var wantsKeys = request.FirstHash is not null;
        var report = stats.HotKeys is { } counts ? Measure(counts, wantsKeys) : _report;
        return wantsKeys ? report : report with { Keys = [] };
    }

    private static (long UserMs, long SystemMs) ReadCpu()
    {
        var usage = Environment.CpuUsage;
        return ((long)usage.UserTime.TotalMilliseconds, (long)usage.PrivilegedTime.TotalMilliseconds);
    }

    private void Follow(HotKeyRecording news)
    {
        if (news.Id > (_report.Recording?.Id ?? 0))
        {
            Begin(news);
        }
        else if (news.Id == _report.Recording?.Id && news.Phase > _report.Recording.Phase)
        {
            Stop();
            if (news.Phase == RecordingPhase.Forgotten)
            {
                _report = new HotKeyReport(news);
            }
        }
    }

    private void Begin(HotKeyRecording recording)
    {
        if (recording.Phase != RecordingPhase.Active)
        {
            stats.HotKeys = null;
            _report = new HotKeyReport(recording) { IsLate = true };
            return;
        }

        var plan = recording.Plan;
        var rest = TimeSpan.FromSeconds(plan.Seconds) - TimeSpan.FromMilliseconds(recording.ElapsedMs);
        Func<ReadOnlySpan<byte>, bool>? isSelected = plan.Slots is { } slots ? key => slots.Contains(ClusterSlots.Of(key)) : null;
        _report = new HotKeyReport(recording) { IsLate = recording.ElapsedMs > Limits.HotKeyLateMilliseconds, Cpu = ReadCpu() };
        stats.HotKeys = new HotKeyCounts(plan.RanksTime, plan.RanksBytes, plan.SampleRatio, isSelected, rest);
    }

    /// <summary>Keeps the heaviest keys, and releases the tables.</summary>
    private void Stop()
    {
        if (stats.HotKeys is { } counts)
        {
            stats.HotKeys = null;
            var report = Measure(counts, wantsKeys: true);
            _report = report with { Recording = report.Recording! with { Phase = RecordingPhase.Stopped } };
        }
    }

    private HotKeyReport Measure(HotKeyCounts counts, bool wantsKeys)
    {
        var recording = _report.Recording!;
        var elapsedMs = Math.Min(recording.ElapsedMs + (long)Stopwatch.GetElapsedTime(counts.Began).TotalMilliseconds, recording.Plan.Seconds * 1000L);
        var (totals, keys) = wantsKeys ? counts.Read() : (default, []);
        var (userMs, systemMs) = ReadCpu();
        return _report with
        {
            Recording = recording with { ElapsedMs = elapsedMs },
            Totals = totals,
            Keys = keys,
            Cpu = (userMs - _report.Cpu.UserMs, systemMs - _report.Cpu.SystemMs),
        };
    }
}
