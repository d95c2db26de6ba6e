using System.Net;
using System.Net.Sockets;
using KvNode.Sockets;
using KvNode.Testing;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Two ends of a connection on the loop's thread.</summary>
public sealed class PolledSocketTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly PolledSocket _near;
    private readonly PolledSocket _far;

    public PolledSocketTests()
    {
        using var listener = new Socket(SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.IPv6Loopback, 0));
        listener.Listen();
        var caller = new Socket(SocketType.Stream, ProtocolType.Tcp);
        caller.Connect(listener.LocalEndPoint!);
        _near = new PolledSocket(caller);
        _far = new PolledSocket(listener.Accept());
    }

    public void Dispose()
    {
        _near.Close();
        _far.Close();
    }

    /// <summary>An event is told once. One that was missed, or a piece that was taken for all there was, would end the transfer.</summary>
    [Fact]
    public async Task EveryByteArrivesInOrderWhateverTheSizes()
    {
        var random = new Random(Seeds.Next(nameof(EveryByteArrivesInOrderWhateverTheSizes)));
        var sent = new byte[20_000_000];
        random.NextBytes(sent);
        var received = new byte[sent.Length];
        var sizes = new Random(random.Next());
        var sending = Task.Run(async () =>
        {
            for (var at = 0; at < sent.Length;)
            {
                var count = Math.Min(sent.Length - at, sizes.Next(1, sizes.Next(2, 2_000_000)));
                await _near.SendAsync(sent.AsMemory(at, count));
                at += count;
            }

            _near.Close();
        });
        var end = 0;
        while (true)
        {
            var room = received.AsMemory(end, Math.Min(received.Length - end, random.Next(1, random.Next(2, 200_000))));
            var count = await _far.ReceiveAsync(room.IsEmpty ? new byte[1] : room, CancellationToken.None).AsTask().WaitAsync(Patience);
            if (count == 0)
            {
                break;
            }

            end += count;
        }

        await sending.WaitAsync(Patience);
        Assert.Equal(sent.Length, end);
        Assert.True(sent.AsSpan().SequenceEqual(received));
    }

    [Fact]
    public async Task AnAnswerComesToEachOfManyQuestions()
    {
        var answering = Task.Run(async () =>
        {
            var question = new byte[8];
            while (await _far.ReceiveAsync(question, CancellationToken.None) is var count and > 0)
            {
                await _far.SendAsync(question.AsMemory(0, count));
            }
        });
        var answer = new byte[8];
        for (var i = 0; i < 20_000; i++)
        {
            await _near.SendAsync(new byte[] { (byte)i });
            Assert.Equal(1, await _near.ReceiveAsync(answer, CancellationToken.None).AsTask().WaitAsync(Patience));
            Assert.Equal((byte)i, answer[0]);
        }

        _near.Close();
        await answering.WaitAsync(Patience);
    }

    [Fact]
    public async Task ClosingEndsTheWaitsForBothWays()
    {
        var receiving = _near.ReceiveAsync(new byte[1], CancellationToken.None).AsTask();
        var sending = _near.SendAsync(new byte[64_000_000]).AsTask();
        Assert.False(receiving.IsCompleted || sending.IsCompleted);
        _near.Close();
        _ = await Assert.ThrowsAsync<IOException>(() => receiving.WaitAsync(Patience));
        _ = await Assert.ThrowsAsync<IOException>(() => sending.WaitAsync(Patience));
        _ = Assert.Throws<IOException>(() => _near.TrySend([1]));
    }

    [Fact]
    public async Task ACancelledWaitLeavesTheConnectionAsItWas()
    {
        using var cancellation = new CancellationTokenSource();
        var receiving = _near.ReceiveAsync(new byte[1], cancellation.Token).AsTask();
        await cancellation.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => receiving.WaitAsync(Patience));
        await _far.SendAsync(new byte[] { 7 });
        var bytes = new byte[2];
        Assert.Equal(1, await _near.ReceiveAsync(bytes, CancellationToken.None).AsTask().WaitAsync(Patience));
        Assert.Equal(7, bytes[0]);
    }

    /// <summary>A disk that hangs may hold up the work after a pass. Heartbeats and clients must go on.</summary>
    [Fact]
    public async Task AnotherThreadPollsWhileTheFirstIsHeldUp()
    {
        using var goOn = new ManualResetEventSlim();
        using var isHeldUp = new ManualResetEventSlim();
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        void HoldUp()
        {
            isHeldUp.Set();
            goOn.Wait();
            ended.SetResult();
        }

        await _far.SendAsync(new byte[] { 1 });
        await _near.WhenReadableAsync();
        // The loop's thread may be here, and the test must not wait on it.
        await SocketLoop.LeaveAsync();
        Assert.Equal(1, _near.TryReceive(new byte[2]));
        var waiting = HoldUpNextPassAsync(HoldUp);
        do
        {
            await _far.SendAsync(new byte[] { 2 });
        }
        while (!isHeldUp.Wait(1000));

        var next = _near.ReceiveAsync(new byte[2], CancellationToken.None).AsTask();
        await _far.SendAsync(new byte[] { 3 });
        while (!next.IsCompleted)
        {
            SocketLoop.ReplaceIfStuck();
            await Task.Delay(1);
        }

        Assert.False(ended.Task.IsCompleted);
        goOn.Set();
        await ended.Task.WaitAsync(Patience);
        await waiting;
    }

    [Fact]
    public async Task ACallerLeavesTheLoopHoweverLateItAwaits()
    {
        var started = new TaskCompletionSource<Task<int>>(TaskCreationOptions.RunContinuationsAsynchronously);
        _near.Loop.Post(new LoopWork(_ => started.SetResult(LeaveLateAsync()), State: null));
        Assert.Equal(-1, await started.Task.Unwrap().WaitAsync(Patience));

        static async Task<int> LeaveLateAsync()
        {
            var leaving = SocketLoop.LeaveAsync();
            _ = SpinWait.SpinUntil(static () => false, millisecondsTimeout: 20);
            await leaving;
            return SocketLoop.CurrentIndex;
        }
    }

    private async Task HoldUpNextPassAsync(Action work)
    {
        do
        {
            _ = await _near.ReceiveAsync(new byte[2], CancellationToken.None);
        }
        while (!SocketLoop.TryRunAfterPass(work)); // On a busy machine another thread may have taken over the polling already.
    }
}
