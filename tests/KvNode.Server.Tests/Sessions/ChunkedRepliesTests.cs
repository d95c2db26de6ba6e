using KvNode.Commands.Stats;
using KvNode.Commands.Types;
using KvNode.Server.Sessions;
using KvNode.Storage;
using KvNode.Testing;
using Microsoft.Extensions.Logging;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Which long answers are cut off, by a clock that the test turns and a real store.</summary>
public sealed class ChunkedRepliesTests : IDisposable
{
    private const int MiB = 1 << 20;
    private const int PieceBytes = 64 * 1024;
    private const int KeptBytesFloor = 4 * MiB;

    private readonly TempDirectory _directory = new("answers");
    private readonly Store _store;
    private readonly TurnedClock _clock = new();
    private readonly ServerStats _stats = new();
    private readonly LineLog _log = new();
    private readonly ChunkedReplies _answers;
    private readonly List<string> _cutOff = [];
    private ulong _index;

    public ChunkedRepliesTests()
    {
        _store = Store.Open(_directory.Sub("data"), new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            WriteBufferBytes = MiB,
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
        _answers = new ChunkedReplies(_store, static () => KeptBytesFloor, _stats, _log, _clock);
    }

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task AClientThatTakesALittleNowAndThenIsCutOffAndOneOnASlowLinkIsNot()
    {
        var trickling = await BeginAsync("trickling");
        var slowLink = await BeginAsync("10 Mbit/s");
        for (var second = 0; second < 30; second += 5)
        {
            Take(trickling, PieceBytes, seconds: 5);
        }

        Assert.Empty(_cutOff);
        Take(trickling, PieceBytes, seconds: 5);
        Assert.Equal(["trickling"], _cutOff);
        Assert.Contains("Client trickling cut off in the middle of a long answer (0 more before)", Assert.Single(_log.Lines), StringComparison.Ordinal);
        _answers.End(trickling);

        // One value of 64 MiB takes it a minute, and an hour of that is no reason either.
        for (var minute = 0; minute < 60; minute++)
        {
            Take(slowLink, 64 * MiB, seconds: 60);
        }

        Assert.Equal(["trickling"], _cutOff);
        Assert.Equal(1, _stats.ClientsClosedByLimit);
    }

    [Fact]
    public async Task ASlowClientIsCutOffOnceWritesHaveReplacedTooMuchAndAFastOneIsNot()
    {
        var slow = await BeginAsync("slow");
        var fast = await BeginAsync("fast");
        Take(slow, MiB, seconds: 3);
        for (var round = 0; _store.ReplacedBytes <= KeptBytesFloor; round++)
        {
            Assert.Empty(_cutOff);
            Write(MiB);
            _answers.Sweep();
            Assert.True(round < 100, "overwriting replaces nothing");
        }

        _answers.Sweep();
        Assert.Equal(["slow"], _cutOff);
        _answers.End(slow);
        _answers.End(fast);
    }

    [Fact]
    public async Task InALargeStoreAnAnswerMayKeepAsMuchAsTheStoreHasUnlessItIsMemory()
    {
        for (var i = 0; i < 20; i++)
        {
            Write(MiB, key: $"value {i}");
        }

        var slow = await BeginAsync("slow");
        Take(slow, MiB, seconds: 3);
        for (var i = 0; i < 4; i++)
        {
            Write(MiB);
        }

        Assert.InRange(_store.ReplacedBytes - slow.BeganAt, KeptBytesFloor + 1, _store.LiveBytes);
        _answers.Sweep();
        Assert.Empty(_cutOff);

        var views = new List<StoreReadView>();
        while (_store.KeptBufferBytes <= KeptBytesFloor)
        {
            views.Add(_store.OpenView());
            Write(MiB);
        }

        _answers.Sweep();
        Assert.Equal(["slow"], _cutOff);
        views.ForEach(static view => view.Dispose());
        Assert.Equal(0, _store.KeptBufferBytes);
        _answers.End(slow);
    }

    [Fact]
    public async Task WithEveryPlaceTakenTheSlowestMakesRoomAndNobodyWhoKeepsUp()
    {
        var taken = new List<ChunkedReply>();
        for (var i = 0; i < Limits.StreamsMax; i++)
        {
            taken.Add(await BeginAsync($"{i}"));
        }

        var next = BeginAsync("next").AsTask();
        Assert.False(next.IsCompleted);
        Assert.Empty(_cutOff);

        taken[7].Sent(PieceBytes);
        _clock.Turn(seconds: 1);
        taken[8].Sent(PieceBytes);
        _clock.Turn(seconds: 1);
        _answers.Sweep();
        Assert.Equal(["7"], _cutOff);
        _answers.End(taken[7]);
        _ = await next.WaitAsync(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);

        var last = BeginAsync("last").AsTask();
        Assert.Equal(["7", "8"], _cutOff);
        _answers.End(taken[8]);
        _ = await last.WaitAsync(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
    }

    private ValueTask<ChunkedReply> BeginAsync(string client) =>
        _answers.BeginAsync(client, _ => _cutOff.Add(client), TestContext.Current.CancellationToken);

    // The node looks every second.
    private void Take(ChunkedReply answer, long bytes, int seconds)
    {
        answer.Sent(bytes);
        for (var i = 0; i < seconds; i++)
        {
            _clock.Turn(seconds: 1);
            _answers.Sweep();
        }

        answer.Taken();
    }

    private void Write(int bytes, string key = "overwritten")
    {
        _store.BeginBatch().SetString(System.Text.Encoding.ASCII.GetBytes(key), new byte[bytes]);
        _store.Publish(++_index, term: 1, clockMs: 0);
        _store.Checkpoint();
    }

    private sealed class TurnedClock : TimeProvider
    {
        private long _now;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => _now;

        public void Turn(int seconds) => _now += seconds * TimestampFrequency;
    }

    private sealed class LineLog : ILogger
    {
        public List<string> Lines { get; } = [];

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Lines.Add(formatter(state, exception));
    }
}
