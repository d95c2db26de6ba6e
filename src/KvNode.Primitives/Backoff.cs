namespace KvNode;

/// <summary>The pauses between retries: each is twice as long as the last one, up to a maximum. The caller does the waiting.</summary>
/// <remarks>A mutable struct, so that a loop that seldom waits allocates nothing. Do not keep it in a readonly field.</remarks>
public struct Backoff(TimeSpan min, TimeSpan max)
{
    private long _failures;

    public Backoff(int minMs, int maxMs)
        : this(TimeSpan.FromMilliseconds(minMs), TimeSpan.FromMilliseconds(maxMs))
    {
    }

    /// <summary>The pause that <see cref="Next"/> will return.</summary>
    public readonly TimeSpan Pause => After(_failures);

    /// <summary>The pause for a caller that counts by itself.</summary>
    /// <param name="failures">In a row, without the present one.</param>
    public readonly TimeSpan After(long failures) => TimeSpan.FromTicks((long)Math.Min(Math.ScaleB(min.Ticks, (int)Math.Min(failures, 63)), max.Ticks));

    /// <summary>Counts a failure, and returns the pause that follows it.</summary>
    public TimeSpan Next() => After(_failures++);

    /// <summary>The next pause is the shortest again.</summary>
    public void Reset() => _failures = 0;
}
