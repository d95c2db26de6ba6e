namespace KvNode.Server.Hosting;

/// <summary>Passes on the lines from a level on, which CONFIG SET can change. Any thread.</summary>
internal sealed class LogFilter(ILogger target) : ILogger
{
    private volatile LogLevel _levelMin;

    public LogLevel LevelMin
    {
        get => _levelMin;
        set => _levelMin = value;
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= _levelMin && target.IsEnabled(logLevel);

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (IsEnabled(logLevel))
        {
            target.Log(logLevel, eventId, state, exception, formatter);
        }
    }
}
