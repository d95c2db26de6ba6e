using KvNode.Commands.Stats;

namespace KvNode.Server.Admin;

/// <summary>A recording passes these in their order, and never goes back. ON THE WIRE.</summary>
internal enum RecordingPhase : byte
{
    Active,
    Stopped,

    /// <summary>After RESET. Members remember it, so that one which has missed the RESET cannot bring the recording back.</summary>
    Forgotten,
}

/// <summary>One recording of hot keys, as members tell each other of it.</summary>
/// <param name="Id">A later recording has a greater one.</param>
/// <param name="StartMs">Since 1970.</param>
/// <param name="ElapsedMs">For how long it has run.</param>
internal sealed record HotKeyRecording(ulong Id, long StartMs, HotKeyPlan Plan, RecordingPhase Phase, long ElapsedMs);

/// <summary>One member's counts of its newest recording, or the sum of several members or shards.</summary>
/// <param name="Recording">Null: there has been none.</param>
internal sealed record HotKeyReport(HotKeyRecording? Recording)
{
    public static HotKeyReport None { get; } = new(Recording: null);

    public HotKeyTotals Totals { get; init; }

    /// <summary>The CPU time of the whole process during the recording.</summary>
    public (long UserMs, long SystemMs) Cpu { get; init; }

    /// <summary>Empty unless the asker has wanted them.</summary>
    public HotKey[] Keys { get; init; } = [];

    /// <summary>The member has not counted from the start.</summary>
    public bool IsLate { get; init; }

    /// <summary>A sentence for each member or shard whose commands the counts lack.</summary>
    public string[] Missing { get; init; } = [];

    public bool IsActive => Recording?.Phase == RecordingPhase.Active;

    /// <summary>Adds up the reports of the newest recording, and names the sources that have no whole report of it.</summary>
    /// <param name="sources">Each with its name. A null stands for a source that has not answered, and whose name then says so.</param>
    public static HotKeyReport Merge((string Name, HotKeyReport? Report)[] sources)
    {
        var newest = sources.Select(static source => source.Report?.Recording).OfType<HotKeyRecording>().MaxBy(static recording => recording.Id);
        if (newest is null)
        {
            return None;
        }

        HotKeyReport[] reports = [.. sources.Select(static source => source.Report).OfType<HotKeyReport>().Where(report => report.Recording?.Id == newest.Id)];

        // While any source still records, the operator must see that, and repeat the STOP.
        var phases = reports.Select(static report => report.Recording!.Phase).ToArray();
        var phase = phases.Contains(RecordingPhase.Forgotten) ? RecordingPhase.Forgotten : phases.Min();
        return new HotKeyReport(newest with { Phase = phase, ElapsedMs = reports.Max(static report => report.Recording!.ElapsedMs) })
        {
            Totals = reports.Aggregate(default(HotKeyTotals), static (sum, report) => sum.Plus(report.Totals)),
            Cpu = (reports.Sum(static report => report.Cpu.UserMs), reports.Sum(static report => report.Cpu.SystemMs)),
            Keys = HotKey.Merge(reports.SelectMany(static report => report.Keys)),
            Missing = [.. sources.SelectMany(source => GapsOf(source.Name, source.Report, newest.Id))],
        };
    }

    private static string[] GapsOf(string name, HotKeyReport? report, ulong id) => report switch
    {
        null => [name],
        _ when report.Recording?.Id != id => [$"{name} has no counts of this recording"],
        { IsLate: true } => [$"{name} has missed the beginning of this recording"],
        _ => report.Missing,
    };
}
