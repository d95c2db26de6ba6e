using System.Diagnostics;

namespace KvNode.Testing;

/// <summary>Random tests of parsers. <c>tests/soak.sh MINUTES Parsers</c> runs all tests with the trait <c>Soak=Parsers</c>.</summary>
public static class Fuzz
{
    private const int FailuresMax = 20;

    // A round takes a few seconds at most, so the limit says nothing about the machine.
    private static readonly TimeSpan RoundTimeMax = TimeSpan.FromMinutes(10);

    /// <summary>Runs one round. In a long run it repeats the round with new seeds, also after a failure.</summary>
    public static void Run(string test, Action<Random> round)
    {
        var clock = Stopwatch.StartNew();
        var failures = new List<Exception>();
        var rounds = 0;
        do
        {
            rounds++;
            try
            {
                Seeds.Run(test, random => Task.Factory
                    .StartNew(() => round(random), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)
                    .WaitAsync(RoundTimeMax).GetAwaiter().GetResult());
            }
            catch (SeededFailureException failure) when (Soak.IsOn)
            {
                Console.WriteLine(failure);
                failures.Add(failure);
            }
        }
        while (clock.Elapsed < Soak.Time(TimeSpan.Zero) && failures.Count < FailuresMax);

        Console.WriteLine($"{test}: {rounds} rounds");
        if (failures.Count > 0)
        {
            throw new AggregateException(failures);
        }
    }

    /// <inheritdoc cref="Run(string, Action{Random})"/>
    public static Task RunAsync(string test, Func<Random, Task> round) => Task.Factory.StartNew(
        () => Run(test, random => round(random).GetAwaiter().GetResult()), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Gives damaged samples to a parser. A failure shows the input.</summary>
    /// <param name="parse">It catches the refusals that the parser documents. Any other exception is a failure.</param>
    /// <param name="bytesMax">The parser may allocate so much for one input, and a multiple of the input's length.</param>
    public static void Feed(Random random, byte[][] samples, int inputs, Action<byte[]> parse, long bytesMax = 16 << 20)
    {
        for (var i = 0; i < inputs; i++)
        {
            var input = Mutation.OfAny(random, samples);
            var before = GC.GetAllocatedBytesForCurrentThread();
            try
            {
                parse(input);
            }
            catch (Exception failure)
            {
                throw new InvalidOperationException($"{failure.Message}, for the input {Show(input)}", failure);
            }

            var allocated = GC.GetAllocatedBytesForCurrentThread() - before;
            if (allocated > bytesMax + (1000L * input.Length))
            {
                throw new InvalidOperationException($"{allocated} bytes allocated for the input {Show(input)}");
            }
        }
    }

    private static string Show(byte[] input) =>
        string.Concat(input.Take(4000).Select(static value => value is >= 0x20 and < 0x7F and not (byte)'\\' ? $"{(char)value}" : $"\\x{value:x2}"));
}
