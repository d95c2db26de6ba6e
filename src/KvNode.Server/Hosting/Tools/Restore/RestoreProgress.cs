using System.Diagnostics;

namespace KvNode.Server.Hosting;

/// <summary>Says how far one step of a restore is, every few seconds.</summary>
/// <param name="step">Such as <c>verifying the backup</c>.</param>
/// <param name="total">In the unit.</param>
internal sealed class RestoreProgress(TextWriter output, string step, long total, string unit)
{
    // The first requests are much slower than the rest.
    private const int EstimatedPercentMin = 5;

    private readonly long _began = Stopwatch.GetTimestamp();
    private long _nextMs = Environment.TickCount64 + Limits.RestoreProgressMilliseconds;

    public void Note(long done)
    {
        if (Environment.TickCount64 >= _nextMs && ByteProgress.After(Stopwatch.GetElapsedTime(_began), done, Math.Max(done, total)) is { TimeLeft: { } left } progress)
        {
            _nextMs = Environment.TickCount64 + Limits.RestoreProgressMilliseconds;
            var estimate = progress.Percent < EstimatedPercentMin ? "" : $", about {(long)left.TotalSeconds} s left";
            output.WriteLine($"{step}: {done} of {progress.TotalBytes} {unit}, {progress.Percent} %{estimate}");
        }
    }
}
