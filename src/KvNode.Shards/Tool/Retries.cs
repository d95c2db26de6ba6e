namespace KvNode.Shards.Tool;

/// <summary>The tool cannot do its work, and another attempt would not help. The message is for the operator.</summary>
internal sealed class UnfinishedException(string message, Exception? cause = null) : Exception(message, cause);

/// <summary>A node has answered with an error. The message has its words unchanged.</summary>
internal sealed class RefusedException(string message) : IOException(message);

/// <summary>Repeats a step while nodes are unreachable or elect a leader, and tells the operator what it waits for.</summary>
/// <remarks>The errors of CLUSTER's subcommands all have the code ERR, whether a leader has just died or a rule forbids the change. So each attempt first
/// reads the state of the shards, which fails during an election. Only an error that then comes several times in a row is final.</remarks>
/// <param name="patience">Zero is no limit.</param>
internal sealed class Retries(TimeSpan patience, TextWriter output, TimeProvider time)
{
    private const int EqualRefusalsMax = 7;

    private static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(1);

    // Shorter waits are normal, and get no line.
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(4);

    public TimeProvider Time => time;

    /// <param name="attempt">It must be safe to repeat. It throws an <see cref="IOException"/> while its goal is not reached.</param>
    /// <exception cref="UnfinishedException">The patience is over, or a refusal is final.</exception>
    public T Until<T>(Func<T> attempt)
    {
        var began = time.GetTimestamp();
        var shown = new HashSet<string>(StringComparer.Ordinal);
        var (last, equalRefusals) = ("", 0);
        for (var pause = TimeSpan.Zero; ; pause = Pause(pause))
        {
            try
            {
                return attempt();
            }
            catch (IOException e)
            {
                equalRefusals = e is RefusedException && e.Message == last ? equalRefusals + 1 : 1;
                last = e.Message;
                if (equalRefusals == EqualRefusalsMax)
                {
                    throw new UnfinishedException(e.Message, e);
                }

                var waited = time.GetElapsedTime(began);
                if (patience > TimeSpan.Zero && waited >= patience)
                {
                    throw new UnfinishedException($"giving up after {(long)waited.TotalSeconds} s: {e.Message}", e);
                }

                if (waited >= SilenceMax && shown.Add(e.Message))
                {
                    output.WriteLine($"waiting: {e.Message}");
                }
            }
        }
    }

    /// <inheritdoc cref="Until{T}"/>
    public void Until(Action attempt) => Until(() =>
    {
        attempt();
        return true;
    });

    /// <summary>Sleeps twice as long as the last time, up to a second.</summary>
    /// <returns>The length of this pause.</returns>
    public TimeSpan Pause(TimeSpan last)
    {
        var pause = TimeSpan.FromTicks(Math.Clamp(2 * last.Ticks, FirstPause.Ticks, PauseMax.Ticks));
        Task.Delay(pause, time).GetAwaiter().GetResult();
        return pause;
    }
}
