using System.IO.Pipelines;
using System.Net.Sockets;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace KvNode.Server.Network;

/// <summary>An accepted socket: a <see cref="SocketReader"/>, a <see cref="SocketWriter"/>, and the end of both.</summary>
internal sealed class SocketConnection : DefaultConnectionContext, IConnectionSocketFeature, ISocketEvents
{
    private readonly ConnectionLimiter _room;
    private readonly PolledSocket _socket;
    private readonly SocketReader _input;
    private readonly SocketWriter _output;
    private readonly CancellationTokenSource _closed = new();
    private readonly Task _receiving;

    /// <param name="loops">The number of the node's loops.</param>
    /// <exception cref="IOException">The socket cannot be polled; it is closed.</exception>
    public SocketConnection(Socket socket, ConnectionLimiter room, int loops)
        : base(id: "") // Nobody reads the id, and a random one costs a system call.
    {
        _room = room;
        Socket = socket;
        LocalEndPoint = socket.LocalEndPoint;
        RemoteEndPoint = socket.RemoteEndPoint;
        ConnectionClosed = _closed.Token;
        _socket = new PolledSocket(socket, SocketLoop.LeastBusy(loops));
        _input = new SocketReader(_socket, isOutputStalled: () => _output!.IsStalled);
        _output = new SocketWriter(_socket, sendsOnLoop: loops > 1, onStalled: _input.ReceiveLater);
        Transport = new Duplex(_input, _output);
        base.Features.Set<IConnectionSocketFeature>(this);
        base.Features.Set<IBackloggedInput>(_input);
        base.Features.Set(_socket);
        base.Features.Set(room.PendingConnections);
        base.Features.Set(loops > 1 ? new LoopScheduler(_socket.Loop) : PipeScheduler.Inline);
        _socket.Start(this);
        _receiving = TellEndAsync();
    }

    public Socket Socket { get; }

    public override void Abort(ConnectionAbortedException abortReason)
    {
        _input.NoteAbort(abortReason);
        _output.Abort();
    }

    /// <summary>Sends what is unsent, closes, and makes room for another connection. Its server calls it once.</summary>
    public override async ValueTask DisposeAsync()
    {
        _socket.Loop.Scope.Enter();
        try
        {
            await _input.CompleteAsync();
            await _output.CompleteAsync();
            if (!_output.Ended.IsCompleted)
            {
                await AwaitLastRepliesAsync();
            }

            if (!_socket.IsClosed)
            {
                await LingerAsync();
            }

            await _receiving;
            _closed.Dispose();
            await base.DisposeAsync();
        }
        finally
        {
            _room.Return();
        }
    }

    void ISocketEvents.OnReadable() => _input.Receive();

    void ISocketEvents.OnWritable() => _output.OnWritable();

    /// <summary>The session is over, so nobody else cuts off a client that does not take its last replies.</summary>
    private async Task AwaitLastRepliesAsync()
    {
        await using var patience = new Timer(
            NodeWork.Guard(static socket => ((PolledSocket)socket!).Close()), _socket, Limits.StreamLagMillisecondsMax, Timeout.Infinite);
        await _output.Ended;
    }

    /// <summary>Waits for the client's close. The wait ends early when the node stops, or when new connections need the room.</summary>
    private async Task LingerAsync()
    {
        using var time = new CancellationTokenSource(Limits.LingerMilliseconds);
        using var stay = _room.PendingConnections.Enter(time);
        var stopping = Features.Get<ListenerStop>()?.Token ?? default;
        await using var hurry = stopping.UnsafeRegister(static time => ((CancellationTokenSource)time!).CancelAfter(Limits.StopLingerMilliseconds), time);
        await _socket.LingerAsync(time.Token);
    }

    private async Task TellEndAsync()
    {
        await _input.Ended;
        await _closed.CancelAsync();
    }

    /// <summary>Moves the work that belongs to a send, such as encryption, to the connection's loop.</summary>
    private sealed class LoopScheduler(SocketLoop loop) : PipeScheduler
    {
        public override void Schedule(Action<object?> action, object? state)
        {
            if (loop.IsCurrent)
            {
                action(state);
            }
            else
            {
                loop.Post(new LoopWork(action, state));
            }
        }
    }
}

/// <summary>Both directions of a connection.</summary>
internal sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
