using System.IO.Pipelines;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A session between two pipes: what one pass over a client's commands may answer before the client has taken it.</summary>
public sealed class SessionPassTests : IDisposable
{
    private const int PauseBytes = 64 * 1024;
    private const int OutputBytesMax = 256 * 1024;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly Pipe _commands = Inline(long.MaxValue);
    private readonly Pipe _replies = Inline(PauseBytes);
    private readonly ServerStats _stats = new();
    private readonly LoneNode _node = new();
    private string? _aborted;

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("COMMAND\r\n", 200)]
    [InlineData("COMMAND DOCS\r\n", 200)]
    [InlineData("INFO\r\n", 1_000)]
    [InlineData("ECHO 0123456789\r\n", 100_000)]
    [InlineData("nosuchcommand\r\n", 20_000)]
    [InlineData("GET\r\n", 20_000)]
    public async Task AClientThatDoesNotReadIsHeldWithinAPassWhateverItAsksFor(string command, int count)
    {
        using var session = Session();
        await _commands.Writer.WriteAsync(Ask(string.Concat(Enumerable.Repeat(command, count))));
        var running = session.RunAsync();

        // It has had them all: it stops with one piece and the reply that filled it.
        using var patience = new CancellationTokenSource(Patience);
        while (session.Connection.Output.UnsentBytes == 0)
        {
            await Task.Delay(1, patience.Token);
        }

        Assert.InRange(session.Connection.Output.UnsentBytes, 1, 4 * CommandLimits.ReplyChunkBytes);
        Assert.Null(_aborted);

        await _commands.Writer.CompleteAsync();
        await TakeAllAsync(running);
        Assert.Equal(count, session.Info.Commands);
    }

    /// <summary>A busy machine makes a turn end with each command. Such a client was cut off then.</summary>
    [Fact]
    public async Task AClientThatDoesNotReadIsHeldAlsoWhereEachCommandEndsTheTurn()
    {
        using var session = Session();
        await _commands.Writer.WriteAsync(Ask(string.Concat(Enumerable.Repeat("COMMAND DOCS\r\n", 50))));
        await _commands.Writer.CompleteAsync();
        using var ended = new CancellationTokenSource();
        var hurry = Task.Run(() =>
        {
            while (!ended.IsCancellationRequested)
            {
                session.Connection.EndTurn();
            }
        });
        var running = session.RunAsync();
        using var patience = new CancellationTokenSource(Patience);
        while (session.Connection.Output.UnsentBytes == 0)
        {
            await Task.Delay(1, patience.Token);
        }

        await Task.Delay(100);
        _ = await TakeAllAsync(running);
        await ended.CancelAsync();
        await hurry;
        Assert.Equal((50, null), (session.Info.Commands, _aborted));
    }

    [Fact]
    public async Task AnInterruptedPassGoesOnInOrder()
    {
        const int Count = 20_000;
        using var session = Session();
        var asked = Enumerable.Range(0, Count).Select(static i => $"ECHO {i}\r\nnosuch\r\nPING\r\n");
        await _commands.Writer.WriteAsync(Ask(string.Concat(asked)));
        await _commands.Writer.CompleteAsync();
        var said = await TakeAllAsync(session.RunAsync());

        const string Refused = "-ERR unknown command 'nosuch', with args beginning with: \r\n";
        var expected = Enumerable.Range(0, Count).Select(static i => $"${$"{i}".Length}\r\n{i}\r\n{Refused}+PONG\r\n");
        Assert.Equal(string.Concat(expected), said);
        Assert.Equal(Count, _stats.Errors.Total);
        Assert.Null(_aborted);
    }

    [Fact]
    public async Task AReplyLongerThanTheClientsBufferCutsItOff()
    {
        using var session = Session();
        await _commands.Writer.WriteAsync(Ask($"*2\r\n$4\r\nECHO\r\n${OutputBytesMax}\r\n{new string('x', OutputBytesMax)}\r\n"));
        await session.RunAsync().WaitAsync(Patience);

        Assert.Equal("output buffer limit reached", _aborted);
        Assert.Equal(1, Interlocked.Read(ref _stats.ClientsClosedByLimit));
    }

    /// <summary>The bytes of a large write take a way of their own, on which they would pass the writes before it.</summary>
    [Fact]
    public async Task ALargeWriteDoesNotPassTheWritesBeforeIt()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        node.HoldBatches();
        var asked = Task.Run(
            () => client.Ask(
                Ask("SET k small\r\n"), Ask("APPEND n 123\r\n"), Wire.Encode(Wire.Bytes("SET"), Wire.Bytes("k"), new byte[CommandLimits.LargeCommandBytes]).Raw,
                Ask("STRLEN k\r\n")),
            TestContext.Current.CancellationToken);
        node.ReleaseBatches();
        Assert.Equal($"+OK\r\n:3\r\n+OK\r\n:{CommandLimits.LargeCommandBytes}\r\n", await asked.WaitAsync(Patience, TestContext.Current.CancellationToken));
    }

    [Fact]
    public void AMessageNeverCutsAReplyOfWhichAPartWasPutAside()
    {
        using var session = Session();
        Assert.True(session.Sink.Hold(6));
        session.Sink.Release("begin "u8);
        session.Client.Push("!"u8);
        session.Sink.Deliver("end"u8, 1, isPart: false);
        Assert.True(_replies.Reader.TryRead(out var sent));
        Assert.Equal("begin end!", Encoding.ASCII.GetString(sent.Buffer));
    }

    /// <summary>A renewal that this node has not applied yet comes before the entry that moves the clock.</summary>
    [Fact]
    public void ALocalReadOfAnExpiredKeyWaitsForTheLogWhereThereIsALeader()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal("+OK\r\n+OK\r\n", client.Ask(Ask("SET a 1 PX 100\r\n"), Ask("READONLY\r\n")));
        var applied = node.Store.AppliedIndex;
        node.PresentMs = node.TimeMs = 1_000_000;
        Assert.Equal("$-1\r\n", client.Ask(Ask("GET a\r\n")));
        Assert.Equal(applied + 1, node.Store.AppliedIndex);
    }

    /// <summary>A read of an expired key moves the state's clock where it can. Without a leader and with a full disk it cannot.</summary>
    [Theory]
    [InlineData("READONLY\r\n", null, true)]
    [InlineData("PING\r\n", "full", true)]
    [InlineData("PING\r\n", "full", false)]
    public async Task AnExpiredKeyIsGoneWithoutAnEntry(string first, string? refusal, bool readsLocally)
    {
        using var node = new LoneNode(readsLocally);
        using var client = node.Connect();
        Assert.Equal("+OK\r\n+OK\r\n", client.Ask(Ask("SET a 1 PX 100\r\n"), Ask("SET b 2\r\n")));
        var applied = node.Store.AppliedIndex;
        node.PresentMs = 1_000_000;
        node.WriteRefusal = refusal;
        node.HasLeader = refusal is not null;
        _ = client.Ask(Ask(first));

        // It needs none of the threads for long commands.
        using (var isOver = new ManualResetEventSlim())
        {
            var running = Enumerable.Range(0, Limits.SlowCommandsMax).Select(_ => node.Services.SlowCommandPool.RunAsync(
                SlowQueue.Short, () => isOver.Wait(Patience), CancellationToken.None).AsTask()).ToArray();
            Assert.Equal("$-1\r\n$1\r\n2\r\n", client.Ask(Ask("GET a\r\n"), Ask("GET b\r\n")));
            Assert.DoesNotContain(running, static command => command.IsCompleted);
            isOver.Set();
            await Task.WhenAll(running);
        }

        Assert.Equal("*1\r\n$1\r\nb\r\n", client.Ask(Ask("KEYS *\r\n")));
        Assert.Equal("+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:0\r\n", client.Ask(Ask("WATCH a\r\n"), Ask("MULTI\r\n"), Ask("EXISTS a\r\n"), Ask("EXEC\r\n")));
        Assert.Equal(applied, node.Store.AppliedIndex);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void AReadBesideARefusedWriteIsAnswered(bool readsLocally)
    {
        const string Refused = "-MISCONF Errors writing to the AOF file: full\r\n";
        using var node = new LoneNode(readsLocally);
        using var client = node.Connect();
        Assert.Equal("+OK\r\n:1\r\n", client.Ask(Ask("SET a 1\r\n"), Ask("RPUSH q 1\r\n")));
        var applied = node.Store.AppliedIndex;
        node.WriteRefusal = "full";
        Assert.Equal(
            $"$1\r\n1\r\n{Refused}$1\r\n1\r\n{Refused}",
            client.Ask(Ask("GET a\r\n"), Ask("SET a 2\r\n"), Ask("GET a\r\n"), Ask("BLPOP q 0\r\n")));
        Assert.Equal(applied, node.Store.AppliedIndex);
    }

    /// <summary>The node itself writes, too. A follower hears of the leader's full disk when a write is refused.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task AReadDoesNotFailWithTheWritesOfOthers(bool leads)
    {
        using var node = new LoneNode(readsLocally: false);
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Ask(Ask("SET a 1\r\n")));
        node.WriteRefusal = leads ? "full" : null;
        node.LeaderRefusal = "full";
        Assert.StartsWith("-MISCONF", client.Ask(Ask("SET a 2\r\n")), StringComparison.Ordinal);
        node.HoldBatches();
        node.Services.Proposer.MoveClock(new OwnReply());
        var read = client.Begin(Ask("GET a\r\n"));
        node.ReleaseBatches();
        Assert.Equal("$1\r\n1\r\n", await read.WaitAsync(Patience, TestContext.Current.CancellationToken));

        node.WriteRefusal = node.LeaderRefusal = null;
        Assert.Equal("+OK\r\n$1\r\n3\r\n", client.Ask(Ask("SET a 3\r\n"), Ask("GET a\r\n")));
        Assert.False(node.Services.Proposer.ExpectsRefusal);
    }

    [Fact]
    public void AFollowerFindsAnExpiredKeyGoneWhileTheLeaderRefusesWrites()
    {
        using var node = new LoneNode(readsLocally: false);
        using var client = node.Connect();
        Assert.Equal("+OK\r\n+OK\r\n", client.Ask(Ask("SET a 1 PX 100\r\n"), Ask("SET b 2\r\n")));
        node.PresentMs = 1_000_000;
        node.LeaderRefusal = "full";
        Assert.StartsWith("-MISCONF", client.Ask(Ask("SET b 3\r\n")), StringComparison.Ordinal);
        Assert.Equal("$-1\r\n*1\r\n$1\r\nb\r\n", client.Ask(Ask("GET a\r\n"), Ask("KEYS *\r\n")));
        Assert.Equal("+OK\r\n+QUEUED\r\n*1\r\n:0\r\n", client.Ask(Ask("MULTI\r\n"), Ask("EXISTS a\r\n"), Ask("EXEC\r\n")));

        // Now an entry can move the clock again, and must.
        node.LeaderRefusal = null;
        node.TimeMs = 1_000_000;
        var applied = node.Store.AppliedIndex;
        Assert.Equal("$-1\r\n", client.Ask(Ask("GET a\r\n")));
        Assert.Equal(applied + 1, node.Store.AppliedIndex);
    }

    /// <summary>Some clients do not try again. They would hear nothing for ever.</summary>
    [Theory]
    [InlineData(ProposalStatus.NoLeader)]
    [InlineData(ProposalStatus.Dropped)]
    public void ASubscriberIsWelcomeWhateverTheStateOfTheCluster(ProposalStatus barrier)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        using var publisher = node.Connect();
        node.Barrier = barrier;
        Assert.Equal("*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n", client.AskUntil(":1\r\n", Ask("SUBSCRIBE news\r\n")));
        Assert.Equal(":1\r\n", publisher.Ask(Ask("PUBLISH news 1\r\n")));
    }

    private static Pipe Inline(long pauseBytes) => new(new PipeOptions(
        readerScheduler: PipeScheduler.Inline,
        writerScheduler: PipeScheduler.Inline,
        pauseWriterThreshold: pauseBytes,
        resumeWriterThreshold: pauseBytes / 2,
        useSynchronizationContext: false));

    private static byte[] Ask(string commands) => Encoding.ASCII.GetBytes(commands);

    // Reads like a client, to the end of the session.
    private async Task<string> TakeAllAsync(Task running)
    {
        using var said = new MemoryStream();
        await _replies.Reader.CopyToAsync(said).WaitAsync(Patience);
        await running.WaitAsync(Patience);
        return Encoding.ASCII.GetString(said.ToArray());
    }

    private Session Session()
    {
        var services = new SessionServices(
            CommandTable.Default,
            _node.Store,
            _node.Services.Engine,
            new Proposer(null!, new FailureReplies(CommandTable.Default, moved: false)),
            new Executor(CommandTable.Default, _stats),
            new FakeNode(),
            _stats,
            new RespLimits(),
            new SessionSettings(OutputBytesMax, ReadLevel.Local, ClientsMax: 1, TimeSpan.Zero),
            ChunkedReplies: null!);
        var info = new ClientInfo { Id = 1, RemoteAddress = "c", LocalAddress = "s", FileDescriptor = -1, ConnectedAtMs = 0, Stats = _stats };
        return new Session(
            services, new ClientConnection(services, new Ends(_commands.Reader, _replies.Writer), info, reason => _aborted = reason, CancellationToken.None));
    }

    private sealed record Ends(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
