using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using KvNode.Server.Network;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using KvNode.Testing;
using Microsoft.AspNetCore.Connections;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The reader and the writer of an accepted socket, with clients that are slow, half-closed or gone.</summary>
public sealed class SocketConnectionTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly Socket _client = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
    private SocketConnection? _connection;

    private PipeReader Input => _connection!.Transport.Input;

    private PipeWriter Output => _connection!.Transport.Output;

    public void Dispose()
    {
        _connection?.Abort();
        _client.Dispose();
    }

    /// <summary>The reader keeps a part of each result and pauses with it, so the loop moves the bytes to larger arrays and reaches its limit.</summary>
    [Fact]
    public async Task EveryByteArrivesInOrderHoweverLittleTheReaderTakes()
    {
        Connect(loops: 3);
        var random = new Random(Seeds.Next(nameof(EveryByteArrivesInOrderHoweverLittleTheReaderTakes)));
        var sent = RandomBytes(random, 30_000_000);
        var sending = SendAndFinishAsync(sent);
        var at = 0;
        for (var isOver = false; !isOver;)
        {
            var result = await Input.ReadAsync().AsTask().WaitAsync(Patience);
            await (random.Next(20) == 0 ? Task.Delay(5) : Task.CompletedTask);
            var bytes = result.Buffer;
            Assert.True(bytes.FirstSpan.SequenceEqual(sent.AsSpan(at, (int)bytes.Length)), $"at byte {at}");
            var taken = result.IsCompleted ? (int)bytes.Length : random.Next((int)bytes.Length / 2, (int)bytes.Length + 1);
            Input.AdvanceTo(bytes.GetPosition(taken), random.Next(2) == 0 ? bytes.End : bytes.GetPosition(taken));
            (at, isOver) = (at + taken, result.IsCompleted);
        }

        await sending.WaitAsync(Patience);
        Assert.Equal(sent.Length, at);
    }

    /// <summary>A session adds replies while a flush is pending.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task ASlowClientHoldsUpTheFlushAndGetsEveryByteBeforeTheClose(int loops)
    {
        Connect(loops);
        var random = new Random(Seeds.Next(nameof(ASlowClientHoldsUpTheFlushAndGetsEveryByteBeforeTheClose)));
        var sent = RandomBytes(random, 40_000_000);
        var (flush, waits) = (Task.FromResult(default(FlushResult)), 0);
        for (var at = 0; at < sent.Length;)
        {
            var count = Math.Min(sent.Length - at, random.Next(1, random.Next(2, 300_000)));
            var room = Output.GetSpan(random.Next(2) * count);
            count = Math.Min(count, room.Length);
            sent.AsSpan(at, count).CopyTo(room);
            Output.Advance(count);
            at += count;
            if (flush.IsCompleted)
            {
                flush = Output.FlushAsync().AsTask();
                waits += flush.IsCompleted ? 0 : 1;
            }
        }

        Assert.True(waits > 0);
        var receiving = ReceiveToEndAsync();
        Assert.False((await flush.WaitAsync(Patience)).IsCompleted);
        await _connection!.DisposeAsync().AsTask().WaitAsync(Patience);
        var received = await receiving.WaitAsync(Patience);
        Assert.True(sent.AsSpan().SequenceEqual(received));
    }

    [Fact]
    public async Task ADirectSendPassesNoEarlierByte()
    {
        Connect(loops: 1);
        var direct = (IDirectOutput)Output;
        Assert.Equal(1, direct.SendDirectly("a"u8));
        Output.Write("b"u8);
        Assert.Equal(0, direct.SendDirectly("x"u8));

        // Bytes that are flushed within a pass wait for its end.
        var sent = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        Loop.Post(new LoopWork(
            _ =>
            {
                _ = Output.FlushAsync().AsTask();
                sent.SetResult(direct.SendDirectly("y"u8));
            },
            State: null));
        Assert.Equal(0, await sent.Task.WaitAsync(Patience));
        await _connection!.DisposeAsync().AsTask().WaitAsync(Patience);
        Assert.Equal("ab"u8.ToArray(), await ReceiveToEndAsync().WaitAsync(Patience));
    }

    [Fact]
    public void AnotherThreadSendsNothingDirectlyWithSeveralLoops()
    {
        Connect(loops: 3);
        Assert.Equal(0, ((IDirectOutput)Output).SendDirectly("a"u8));
    }

    /// <summary>As in BLPOP: the session holds its bytes, and does not read. More is behind them than the socket's own buffer takes.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task AHalfClosedClientIsNoticedWhileNobodyReadsAndStillGetsReplies(int loops)
    {
        Connect(loops);
        _ = await _client.SendAsync("a"u8.ToArray());
        var first = (await Input.ReadAsync().AsTask().WaitAsync(Patience)).Buffer;
        await SendAndFinishAsync(new byte[900_000]).WaitAsync(Patience);
        await WhenClosedAsync();
        Assert.Equal("a"u8.ToArray(), first.ToArray());
        Input.AdvanceTo(first.End);
        var rest = await Input.ReadAsync();
        Assert.Equal((900_000, true), (rest.Buffer.Length, rest.IsCompleted));
        _ = await Output.WriteAsync("reply"u8.ToArray());
        await _connection!.DisposeAsync().AsTask().WaitAsync(Patience);
        Assert.Equal("reply"u8.ToArray(), await ReceiveToEndAsync().WaitAsync(Patience));
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(1, true)]
    [InlineData(3, true)]
    public async Task AResetOrAnAbortEndsThePendingReadAndFlush(int loops, bool aborts)
    {
        Connect(loops);
        var reading = Input.ReadAsync().AsTask();
        var flushing = Output.WriteAsync(new byte[40_000_000]).AsTask();
        Assert.False(reading.IsCompleted || flushing.IsCompleted);
        if (aborts)
        {
            _connection!.Abort(new ConnectionAbortedException("cut off"));
            Assert.Equal("cut off", (await Assert.ThrowsAsync<ConnectionAbortedException>(() => reading.WaitAsync(Patience))).Message);
        }
        else
        {
            _client.Close(timeout: 0);

            // The call that meets the reset takes the error with it, and the other one finds the connection closed.
            var failure = await Record.ExceptionAsync(async () => Assert.True((await reading.WaitAsync(Patience)).IsCompleted));
            Assert.True(failure is null or ConnectionResetException, $"{failure}");
        }

        Assert.True((await flushing.WaitAsync(Patience)).IsCompleted);
        Assert.True((await Output.WriteAsync(new byte[1])).IsCompleted);
        await WhenClosedAsync();
        await _connection!.DisposeAsync().AsTask().WaitAsync(Patience);
    }

    [Fact]
    public async Task CancelledWaitsLeaveTheConnectionAsItWas()
    {
        Connect(loops: 3);
        using var cancellation = new CancellationTokenSource();
        var reading = Input.ReadAsync(cancellation.Token).AsTask();
        var flushing = Output.WriteAsync(new byte[40_000_000], cancellation.Token).AsTask();
        await cancellation.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading.WaitAsync(Patience));
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => flushing.WaitAsync(Patience));

        (reading, flushing) = (Input.ReadAsync().AsTask(), Output.FlushAsync().AsTask());
        Input.CancelPendingRead();
        Output.CancelPendingFlush();
        Assert.True((await reading.WaitAsync(Patience)).IsCanceled && (await flushing.WaitAsync(Patience)).IsCanceled);

        _ = await _client.SendAsync("a"u8.ToArray());
        var result = await Input.ReadAsync().AsTask().WaitAsync(Patience);
        Assert.Equal((1, false), (result.Buffer.Length, result.IsCanceled));
        var receiving = ReceiveToEndAsync();
        await _connection!.DisposeAsync().AsTask().WaitAsync(Patience);
        Assert.Equal(40_000_000, (await receiving.WaitAsync(Patience)).Length);
    }

    /// <summary>An acknowledgement must not be lost because a later command of the same pass ends the connection.</summary>
    [Fact]
    public async Task RepliesWaitForTheEndOfThePassButNotBeyondAnAbort()
    {
        Connect(loops: 1);
        var early = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        Loop.Post(new LoopWork(
            _ =>
            {
                _ = Output.WriteAsync("+OK"u8.ToArray()).AsTask();
                early.SetResult(_client.Available);
                _connection!.Abort();
            },
            State: null));
        Assert.Equal(0, await early.Task.WaitAsync(Patience));
        Assert.Equal("+OK"u8.ToArray(), await ReceiveToEndAsync().WaitAsync(Patience));
    }

    /// <summary>The applier's time cannot be shared out, and a send is the largest cost of a request.</summary>
    [Theory]
    [InlineData(1, true)]
    [InlineData(3, false)]
    public async Task AnotherThreadSendsOnlyWhileThereIsOneLoop(int loops, bool sends)
    {
        Connect(loops);
        var early = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        Loop.Post(new LoopWork(
            _ =>
            {
                // The loop is held up meanwhile, unless another thread has taken its place.
                var applier = new Thread(() => _ = Output.WriteAsync("+OK"u8.ToArray()).AsTask());
                applier.Start();
                applier.Join();
                early.SetResult(sends ? _client.Poll(Patience, SelectMode.SelectRead) : _client.Available > 0 && !HasStalled());
            },
            State: null));
        Assert.Equal(sends, await early.Task.WaitAsync(Patience));
        Assert.Equal(3, await _client.ReceiveAsync(new byte[8]).WaitAsync(Patience));

        static bool HasStalled() => System.Diagnostics.Stopwatch.GetElapsedTime(SocketLoop.PassBegan).TotalMilliseconds > 40;
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 1)]
    [InlineData(4, 2)]
    [InlineData(16, 8)]
    [InlineData(192, 8)]
    public void TheDefaultIsALoopForTwoProcessors(int processors, int loops) => Assert.Equal(loops, Limits.DefaultThreads(processors));

    private SocketLoop Loop => _connection!.Features.Get<PolledSocket>()!.Loop;

    private static byte[] RandomBytes(Random random, int count)
    {
        var bytes = new byte[count];
        random.NextBytes(bytes);
        return bytes;
    }

    private void Connect(int loops)
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        _client.Connect(listener.LocalEndPoint!);
        var room = new ConnectionLimiter(1);
        Assert.True(room.TakeAsync(CancellationToken.None).AsTask().IsCompletedSuccessfully);
        _connection = new SocketConnection(listener.Accept(), room, loops);
    }

    private async Task SendAndFinishAsync(byte[] bytes)
    {
        await using var stream = new NetworkStream(_client, ownsSocket: false);
        await stream.WriteAsync(bytes);
        _client.Shutdown(SocketShutdown.Send);
    }

    private async Task<byte[]> ReceiveToEndAsync()
    {
        using var received = new MemoryStream();
        var piece = new byte[1 << 16];
        while (await _client.ReceiveAsync(piece) is > 0 and var count)
        {
            received.Write(piece, 0, count);
        }

        return received.ToArray();
    }

    private async Task WhenClosedAsync()
    {
        var closed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = _connection!.ConnectionClosed.Register(closed.SetResult);
        await closed.Task.WaitAsync(Patience);
    }
}
