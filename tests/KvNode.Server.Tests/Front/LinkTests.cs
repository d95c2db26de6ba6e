using System.Buffers;
using System.Diagnostics;
using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using KvNode.Raft.Transport;
using KvNode.Server.Front;
using KvNode.Sockets;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Two ends of a <see cref="Link"/> on pipes in memory, and the channels on it.</summary>
public sealed class LinkTests : IDisposable
{
    private const int Window = FrontLimits.WindowBytes;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly Channel<User> _accepted = Channel.CreateUnbounded<User>();
    private readonly Wire _calling;
    private readonly Wire _called;
    private readonly Link _caller;
    private readonly Link _callee;

    public LinkTests()
    {
        var (there, back) = (new Pipe(), new Pipe());
        _calling = new Wire(back, there);
        _called = new Wire(there, back);
        _caller = new Link(_calling, SocketLoop.At(0), accept: null);
        _callee = new Link(_called, SocketLoop.At(0), (end, remote, local) => _accepted.Writer.TryWrite(new User { Name = $"{remote} {local}" }.At(end)));
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _caller.Close();
        _callee.Close();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(10)]
    [InlineData(65_545)]
    public async Task FramesMayComeInPiecesOfAnyLength(int pieceBytes)
    {
        _calling.PieceBytes = pieceBytes;
        _called.PieceBytes = pieceBytes;
        Run();
        var (front, session) = await OpenAsync();
        var bytes = Noise(FrontLimits.FrameBytesMax + 100);
        front.Send(bytes);
        Assert.Equal("client:1 node:2", session.Name);
        Assert.Equal(bytes, await session.ReadAsync(bytes.Length));

        session.Send("+OK\r\n"u8);
        Assert.Equal("+OK\r\n"u8.ToArray(), await front.ReadAsync(5));
        front.End.Signal(ChannelSignal.Unblock);
        Assert.Equal(ChannelSignal.Unblock, await session.Signal.Task.WaitAsync(Patience, Cancellation));
    }

    [Fact]
    public async Task AStalledChannelGetsOneWindowAndHoldsUpNoOther()
    {
        Run();
        var (stalled, stalledSession) = await OpenAsync();
        var (busy, busySession) = await OpenAsync();
        var bytes = Noise(3 * Window);
        stalledSession.End.Outbox.Write(bytes);
        var flush = stalledSession.End.Outbox.FlushAsync(Cancellation).AsTask();
        for (var i = 0; i < 3; i++)
        {
            busySession.Send(bytes);
            Assert.Equal(bytes, await busy.ReadAsync(bytes.Length));
        }

        Assert.False(flush.IsCompleted);
        Assert.Equal(2 * Window, stalledSession.End.Outbox.HeldBytes);
        Assert.Equal(bytes, await stalled.ReadAsync(bytes.Length));
        Assert.False((await flush.WaitAsync(Patience, Cancellation)).IsCompleted);
    }

    [Fact]
    public async Task ChannelsThatHaveWaitedForRoomInTheLinkSendAllTheirBytes()
    {
        Run();
        var pairs = new List<(User Front, User Session, byte[] Bytes)>();
        for (var i = 0; i < 8; i++)
        {
            var (front, session) = await OpenAsync();
            pairs.Add((front, session, Noise((2 * Window) + i)));
        }

        pairs.ForEach(static pair => pair.Front.Send(pair.Bytes));
        foreach (var (_, session, bytes) in Enumerable.Reverse(pairs))
        {
            Assert.Equal(bytes, await session.ReadAsync(bytes.Length));
        }
    }

    [Fact]
    public async Task ASessionThatClosesItsChannelSaysHowMuchItHasSeen()
    {
        Run();
        var (front, session) = await OpenAsync();
        front.Send("seen"u8);
        _ = await session.ReadAsync(4);
        front.Send("unseen"u8);
        session.Send("last"u8);
        session.End.Close();

        await front.Closed.Task.WaitAsync(Patience, Cancellation);
        Assert.Equal(4, front.End.SeenByOther);
        Assert.Equal("last"u8.ToArray(), await front.ReadAsync(4));
        Assert.False(session.End.Inbox.TryRefill(out _));
    }

    [Fact]
    public async Task AfterABrokenLinkNobodyKnowsWhatTheSessionHasSeen()
    {
        Run();
        var (front, session) = await OpenAsync();
        session.End.Outbox.Write(Noise(2 * Window));
        var flush = session.End.Outbox.FlushAsync(Cancellation).AsTask();
        _called.Close();

        await Task.WhenAll(front.Closed.Task, session.Closed.Task).WaitAsync(Patience, Cancellation);
        Assert.Equal(long.MaxValue, front.End.SeenByOther);
        Assert.True((await flush.WaitAsync(Patience, Cancellation)).IsCompleted);
        Assert.Null(_caller.TryOpen(new User(), "client:1", "node:2"));
    }

    [Fact]
    public async Task ARetiredLinkServesItsChannelsAndOpensNoOther()
    {
        Run();
        var (front, session) = await OpenAsync();
        _callee.Retire();
        session.Send("after"u8);

        Assert.Equal("after"u8.ToArray(), await front.ReadAsync(5));
        Assert.True(front.End.IsRetired);
        front.Send("late"u8);
        _ = await session.ReadAsync(4);
        Assert.True(_callee.IsRetiredAtBothEnds);
        Assert.Null(_caller.TryOpen(new User(), "client:1", "node:2"));
    }

    [Fact]
    public async Task ASilentLinkEndsAfterTwoSeconds()
    {
        var clock = Stopwatch.StartNew();
        var front = new User();
        _ = front.At(_caller.TryOpen(front, "client:1", "node:2")!);
        await _caller.RunAsync(Cancellation).WaitAsync(Patience, Cancellation);

        Assert.InRange(clock.ElapsedMilliseconds, FrontLimits.SilentBeatsMin * FrontLimits.BeatMilliseconds, long.MaxValue);
        Assert.True(_caller.HasGoneSilent);
        await front.Closed.Task.WaitAsync(Patience, Cancellation);
        Assert.Equal(long.MaxValue, front.End.SeenByOther);
    }

    [Theory]
    [InlineData("090000000000000000")]
    [InlineData("020100000001000100")]
    [InlineData("01070000000100000078")]
    [InlineData("05010000000100000000")]
    public async Task AMalformedFrameEndsTheLink(string frame)
    {
        var front = new User();
        _ = front.At(_caller.TryOpen(front, "client:1", "node:2")!);
        await _called.SendAsync(Convert.FromHexString(frame), Cancellation);
        await _caller.RunAsync(Cancellation).WaitAsync(Patience, Cancellation);

        Assert.False(_caller.HasGoneSilent);
        Assert.True(front.End.IsClosed);
    }

    private static byte[] Noise(int length)
    {
        var bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return bytes;
    }

    private void Run()
    {
        _ = _caller.RunAsync(Cancellation);
        _ = _callee.RunAsync(Cancellation);
    }

    private async Task<(User Front, User Session)> OpenAsync()
    {
        var front = new User();
        return (front.At(_caller.TryOpen(front, "client:1", "node:2")!), await _accepted.Reader.ReadAsync(Cancellation).AsTask().WaitAsync(Patience, Cancellation));
    }

    private sealed class User : IChannelUser
    {
        private readonly Channel<bool> _inputs = Channel.CreateUnbounded<bool>();

        public string Name { get; init; } = "";

        public ChannelEnd End { get; private set; } = null!;

        public TaskCompletionSource Closed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource<ChannelSignal> Signal { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public User At(ChannelEnd end)
        {
            End = end;
            end.User = this;
            return this;
        }

        public void Send(ReadOnlySpan<byte> bytes)
        {
            End.Outbox.Write(bytes);
            End.Outbox.Push();
        }

        public async Task<byte[]> ReadAsync(int length)
        {
            while (End.Inbox.Bytes.Length < length)
            {
                if (!End.Inbox.TryRefill(out _))
                {
                    _ = await _inputs.Reader.ReadAsync(Cancellation).AsTask().WaitAsync(Patience, Cancellation);
                }
            }

            var bytes = End.Inbox.Bytes[..length].ToArray();
            End.Inbox.Remove(length);
            return bytes;
        }

        public void OnInput(bool mayRunHere) => _inputs.Writer.TryWrite(true);

        public void OnSignal(ChannelSignal signal) => Signal.TrySetResult(signal);

        public void OnClosed() => Closed.TrySetResult();
    }

    private sealed class Wire(Pipe input, Pipe output) : PeerChannel
    {
        public int PieceBytes { get; set; } = int.MaxValue;

        public override EndPoint? Remote => null;

        public override bool IsCertified => false;

        public override int TrySend(ReadOnlySpan<byte> bytes) => 0;

        public override async ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
        {
            if ((await output.Writer.WriteAsync(bytes, cancellation)).IsCanceled)
            {
                throw new IOException("closed");
            }
        }

        public override async ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation)
        {
            var result = await input.Reader.ReadAsync(cancellation);
            var piece = result.Buffer.Slice(0, result.IsCanceled ? 0 : Math.Min(result.Buffer.Length, Math.Min(PieceBytes, buffer.Length)));
            var length = (int)piece.Length;
            piece.CopyTo(buffer.Span);
            input.Reader.AdvanceTo(piece.End);
            return length;
        }

        public override void Close()
        {
            input.Reader.CancelPendingRead();
            output.Reader.CancelPendingRead();
            output.Writer.CancelPendingFlush();
        }
    }
}
