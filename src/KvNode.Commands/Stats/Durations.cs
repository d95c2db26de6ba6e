using System.Globalization;

namespace KvNode.Commands.Stats;

/// <summary>A histogram of times with their sum. Any thread.</summary>
internal sealed class Durations
{
    private static readonly double[] BoundsSeconds =
        [0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

    // As in a LoopCounter.
    private readonly CallTimes?[] _parts = new CallTimes?[LoopCounter.Parts];
    private LoopCounter _ticks;

    public TimeSpan Sum => new(_ticks.Value);

    /// <summary>The times so far.</summary>
    public CallTimes CopyTimes() => CallTimes.SumOf(_parts);

    /// <param name="count">So many things took this time each.</param>
    public void Add(TimeSpan time, int count = 1)
    {
        LazyInitializer.EnsureInitialized(ref _parts[LoopCounter.OwnPart], static () => new CallTimes()).Add(time.Ticks * TimeSpan.NanosecondsPerTick, count);
        _ = _ticks.Add(Math.Max(0, time.Ticks) * count);
    }

    public void Clear()
    {
        Array.ForEach(_parts, static part => part?.Clear());
        _ticks.Clear();
    }

    /// <summary>Adds its samples to the histogram that <paramref name="text"/> has begun.</summary>
    public void Write(MetricsText text, string labels)
    {
        var times = CopyTimes();
        foreach (var bound in BoundsSeconds)
        {
            text.Add(string.Create(CultureInfo.InvariantCulture, $"{labels},le=\"{bound:0.#####}\""), times.CountUpTo((long)(bound * 1e9)), "_bucket");
        }

        text.Add($"{labels},le=\"+Inf\"", times.Total(), "_bucket");
        text.Add(labels, Sum.TotalSeconds, "_sum");
        text.Add(labels, times.Total(), "_count");
    }
}
