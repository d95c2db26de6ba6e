using System.Diagnostics.CodeAnalysis;

namespace KvNode.Testing;

/// <summary>Checks that only the wall clock can make, such as "no election" or "within three seconds".</summary>
/// <remarks>A busy machine fails such a check now and then, and a fault fails it each time. Any other failure ends the test at once.</remarks>
public static class BusyMachine
{
    private const int Attempts = 5;

    /// <summary>Runs an attempt again while its <see cref="Require"/> fails, a few times at most.</summary>
    public static void Retry(Action attempt) => RetryAsync(() =>
    {
        attempt();
        return Task.CompletedTask;
    }).GetAwaiter().GetResult();

    /// <inheritdoc cref="Retry"/>
    public static async Task RetryAsync(Func<Task> attempt)
    {
        for (var number = 1; ; number++)
        {
            try
            {
                await attempt();
                return;
            }
            catch (TooSlowException failure) when (number < Attempts)
            {
                Console.WriteLine($"attempt {number}: {failure.Message}");
            }
        }
    }

    /// <summary>Ends the attempt unless the condition holds.</summary>
    public static void Require([DoesNotReturnIf(false)] bool condition, string otherwise)
    {
        if (!condition)
        {
            throw new TooSlowException(otherwise);
        }
    }
}

/// <summary>A failure that a busy machine can cause.</summary>
public sealed class TooSlowException(string message) : Exception(message);
