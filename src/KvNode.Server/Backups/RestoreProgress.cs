using System.Diagnostics;

namespace KvNode.Server.Backups;

/// <summary>Says how far one step of a restore is: in the status line of a terminal, and in any other output every few seconds.</summary>
/// <param name="step">Such as <c>verifying the backup</c>.</param>
/// <param name="total">In the unit.</param>
internal sealed class RestoreProgress(TextWriter output, string step, long total, string unit)
{
    private readonly long _began = Stopwatch.GetTimestamp();
    private long _nextMs = Environment.TickCount64 + Limits.RestoreProgressMilliseconds;
    private bool _hasBegun;

    public void Note(long done)
    {
        var status = output as StatusWriter;
        if (!_hasBegun)
        {
            _hasBegun = true;
            status?.Begin(step, unit, total);
        }

        status?.Note(done);
        if (status is not { SharesTerminal: true })
        {
            WriteIfDue(done);
        }
    }

    private void WriteIfDue(long done)
    {
        if (Environment.TickCount64 >= _nextMs && ByteProgress.After(Stopwatch.GetElapsedTime(_began), done, Math.Max(done, total)) is { TimeLeft: { } left } progress)
        {
            _nextMs = Environment.TickCount64 + Limits.RestoreProgressMilliseconds;
            var estimate = progress.Percent < StatusWriter.EstimatedPercentMin ? "" : $", about {(long)left.TotalSeconds} s left";
            output.WriteLine($"{step}: {done} of {progress.TotalBytes} {unit}, {progress.Percent} %{estimate}");
        }
    }
}
