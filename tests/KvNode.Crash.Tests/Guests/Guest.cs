using System.Collections.Concurrent;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Testing;
using Microsoft.Extensions.Logging;

namespace KvNode.Crash.Tests;

/// <summary>A node within an <see cref="OwnProcess"/>.</summary>
internal sealed class Guest : ILogger, IAsyncDisposable
{
    private readonly ConcurrentQueue<string> _stopErrors = new();
    private NodeRunner _runner = null!;
    private Task _life = null!;

    public required int Port { get; init; }

    /// <summary>The scope in which the node has logged first.</summary>
    public NodeScope Scope { get; private set; } = null!;

    public Storage.Store Store => _runner.Node!.Control.Store;

    public static async Task<Guest> StartAsync(string name, int port = 0, params string[] flags)
    {
        var guest = new Guest { Port = port == 0 ? Ports.Free() : port };
        var options = NodeFlags.Parse(["--data", OwnProcess.PathOf(name), "--addr", $"127.0.0.1:{guest.Port}", "--wal-segment-size", "1mb", .. flags]) with { IsGuest = true };
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        guest._runner = new NodeRunner(options, guest);
        guest._life = guest._runner.RunAsync(() => started.TrySetResult());
        await await Task.WhenAny(started.Task, guest._life);
        return guest;
    }

    public RespClient Connect() => new(Port);

    public string Ask(params ReadOnlySpan<RespArgument> args)
    {
        using var client = Connect();
        return client.Text(args);
    }

    /// <summary>Runs code as if it were the node's.</summary>
    public Task<T> RunAsync<T>(Func<T> code) => Task.Run(() =>
    {
        Scope.Enter();
        return code();
    });

    /// <summary>Waits until the node has stopped.</summary>
    /// <returns>Its fatal error.</returns>
    public async Task<Exception?> EndAsync(int failedSteps = 0)
    {
        var cause = await Record.ExceptionAsync(() => _life.WaitAsync(TimeSpan.FromMinutes(1)));
        Assert.True(_stopErrors.Count == failedSteps, string.Join('\n', _stopErrors));
        return cause;
    }

    public Task<Exception?> StopAsync()
    {
        _runner.Stop("the test is over");
        return EndAsync();
    }

    public async ValueTask DisposeAsync() => Assert.Null(await StopAsync());

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        Scope ??= NodeScope.Current;
        if (eventId.Name is "StopStepFailed" or "StopIsLate")
        {
            _stopErrors.Enqueue($"{formatter(state, exception)} {exception}");
        }
    }
}
