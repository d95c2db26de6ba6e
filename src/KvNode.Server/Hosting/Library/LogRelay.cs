using System.Threading.Channels;

namespace KvNode.Server.Hosting;

/// <summary>Hands log lines to the host's logger on the thread pool. That logger may block or throw, and the node's threads must not notice.</summary>
internal sealed class LogRelay : ILogger, IAsyncDisposable
{
    private readonly Channel<Action> _lines = Channel.CreateBounded<Action>(Limits.LogLinesQueuedMax);
    private readonly ILogger _target;
    private readonly Task _relaying;
    private long _lost;

    public LogRelay(ILogger target)
    {
        _target = target;
        _relaying = RelayAsync();
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel != LogLevel.None;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (IsEnabled(logLevel) && !_lines.Writer.TryWrite(() => _target.Log(logLevel, eventId, state, exception, formatter)))
        {
            _ = Interlocked.Increment(ref _lost);
        }
    }

    /// <summary>Takes no more lines, and waits a moment for the last ones.</summary>
    public async ValueTask DisposeAsync()
    {
        _ = _lines.Writer.TryComplete();
        await _relaying.WaitAsync(TimeSpan.FromMilliseconds(Limits.LogDrainMillisecondsMax)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task RelayAsync()
    {
        await foreach (var write in _lines.Reader.ReadAllAsync())
        {
            try
            {
                write();
                if (Interlocked.Exchange(ref _lost, 0) is > 0 and var lost)
                {
                    Server.Log.LinesNotTaken(_target, lost);
                }
            }
            catch (Exception)
            {
                _ = Interlocked.Increment(ref _lost);
            }
        }
    }
}
