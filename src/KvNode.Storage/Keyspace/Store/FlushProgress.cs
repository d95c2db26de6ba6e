using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>Counts the work of a <see cref="FlushPass"/> in records, and reports now and then which part is done.</summary>
internal sealed class FlushProgress(Action<double> report)
{
    private const int LongBytes = 8 << 10;

    private double _planned;
    private double _done;
    private long _steps;

    /// <summary>All work is planned before the first step.</summary>
    public void Plan(long records) => _planned += records;

    /// <summary>A part of the last step's work is left to a later step.</summary>
    public void Defer(double records) => _done -= records;

    /// <param name="bytes">The length of the record that is written next.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Step(double records = 1, int bytes = 0)
    {
        if (_steps++ % FlushWarmer.Keys == 0 || bytes >= LongBytes)
        {
            report(Math.Clamp(_done / Math.Max(_planned, 1), 0, 1));
        }

        _done += records;
    }

    public void End() => report(1);
}
