using System.Runtime.CompilerServices;

namespace KvNode.Testing;

/// <summary>Checks limits on measured times. A busy machine exceeds such a limit now and then, and a fault exceeds it each time.</summary>
public static class BusyMachine
{
    /// <summary>Measures again while a time reaches its limit, a few times at most. An exception fails the test at once.</summary>
    /// <exception cref="TimeoutException">No attempt was within its limits.</exception>
    public static void RequireInTime(Func<MeasuredTime[]> measure, [CallerMemberName] string test = "", [CallerFilePath] string file = "") =>
        RequireInTimeAsync(() => Task.FromResult(measure()), test, file).GetAwaiter().GetResult();

    /// <inheritdoc cref="RequireInTime"/>
    public static async Task RequireInTimeAsync(Func<Task<MeasuredTime[]>> measure, [CallerMemberName] string test = "", [CallerFilePath] string file = "")
    {
        for (var attempt = 1; ; attempt++)
        {
            var late = Array.FindAll(await measure(), static time => time.IsLate);
            if (late.Length == 0)
            {
                return;
            }

            var reason = string.Join("; ", late);
            if (attempt == Retries.AttemptsMax)
            {
                throw new TimeoutException($"{attempt} attempts were too slow. The last one: {reason}");
            }

            Retries.Note(reason, test, file);
        }
    }
}

/// <summary>A time that must stay below its limit.</summary>
public readonly record struct MeasuredTime(string Name, TimeSpan Time, TimeSpan Limit)
{
    public bool IsLate => Time >= Limit;

    public override string ToString() => $"{Name}: {Time.TotalMilliseconds:F0} ms, limit {Limit.TotalMilliseconds:F0} ms";
}
