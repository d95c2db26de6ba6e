using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A retry hides no failed assertion, and leaves a line for the summary.</summary>
public sealed class RetryTests : IDisposable
{
    private readonly TempDirectory _directory = new("retries");

    private string Log => _directory.Sub("retries");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void EachRetryLeavesOneLine()
    {
        Retries.RedirectTo(Log);
        var times = new Queue<int>([30, 20, 19]);
        BusyMachine.RequireInTime(() => [Took("GET", 1), Took("a\nPING", times.Dequeue())]);
        Assert.Equal(
            ["RetryTests.EachRetryLeavesOneLine: a PING: 30 ms, limit 20 ms", "RetryTests.EachRetryLeavesOneLine: a PING: 20 ms, limit 20 ms"],
            File.ReadAllLines(Log));
    }

    [Fact]
    public void ATimeThatIsAlwaysTooLongFails()
    {
        Retries.RedirectTo(Log);
        _ = Assert.Throws<TimeoutException>(static () => BusyMachine.RequireInTime(static () => [Took("PING", 30)]));
        Assert.Equal(Retries.AttemptsMax - 1, File.ReadAllLines(Log).Length);
    }

    [Fact]
    public void AnExceptionFailsAtOnce()
    {
        var attempts = 0;
        _ = Assert.Throws<TimeoutException>(() => BusyMachine.RequireInTime(() => throw new TimeoutException($"attempt {++attempts}")));
        Assert.Equal(1, attempts);
    }

    private static MeasuredTime Took(string name, int milliseconds) => new(name, TimeSpan.FromMilliseconds(milliseconds), TimeSpan.FromMilliseconds(20));
}
