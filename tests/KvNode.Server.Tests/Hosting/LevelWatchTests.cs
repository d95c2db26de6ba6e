using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class LevelWatchTests : ILogger
{
    private const int Newest = ClusterLevel.OfThisProgram;

    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _warnings = [];
    private readonly LevelWatch _watch;

    public LevelWatchTests() => _watch = new LevelWatch(this, _time);

    [Fact]
    public void ALevelThatStaysBehindIsAWarningOnEachDay()
    {
        var behind = StatusAt(Newest - 1);
        Stay(behind, hours: 24);
        Assert.Empty(_warnings);

        Stay(behind, hours: 24);
        Assert.Contains($"at level {Newest - 1} for 24 hours", Assert.Single(_warnings), StringComparison.Ordinal);
        Assert.Contains("at old:1", _warnings[0], StringComparison.Ordinal);
        Stay(behind, hours: 1);
        Assert.Equal(2, _warnings.Count);

        Stay(StatusAt(Newest), hours: 72);
        Assert.Equal(2, _warnings.Count);
    }

    [Fact]
    public void ANodeThatWaitsToBeAddedDoesNotWarn()
    {
        Stay(StatusAt(1) with { Members = [], IsBelowLevelMin = true }, hours: 72);
        Assert.Empty(_warnings);
    }

    [Fact]
    public void AMemberBelowTheMinimumNamesTheStepOnce()
    {
        Stay(StatusAt(ClusterLevel.Minimum - 1) with { IsBelowLevelMin = true }, hours: 3);
        Assert.Contains("Stop the members that run an older release", Assert.Single(_warnings), StringComparison.Ordinal);
    }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel == LogLevel.Warning;

    void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        _warnings.Add(formatter(state, exception));

    private static NodeStatus StatusAt(int level) => new()
    {
        NodeId = 1,
        Level = level,
        ProgramLevel = Newest,
        Members = [new RaftMember(1, "new:1", Voter: true, Role: null, Level: Newest), new RaftMember(2, "old:1", Voter: true, Role: null, Level: level)],
        Role = RaftRole.Follower,
        Term = 1,
        LeaderAddress = null,
        CommitIndex = 0,
        AppliedIndex = 0,
        DurableIndex = 0,
        LastLog = default,
        FirstLogIndex = 1,
        LastSnapshot = default,
        LogBytes = 0,
        WriteRefusal = null,
    };

    private void Stay(NodeStatus status, int hours)
    {
        for (var hour = 0; hour < hours; hour++)
        {
            _watch.Poll(status);
            _time.Advance(TimeSpan.FromHours(1));
        }
    }
}
