using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Front;

/// <summary>The front of one connection at the balancer port: the loop that reads its commands, and the end of its channels. The README explains it.</summary>
internal sealed class ClientFront : IFront
{
    private readonly Fronts _fronts;
    private readonly ConnectionContext _connection;
    private readonly ChannelEnd _frontEnd;
    private readonly ChannelEnd _sessionEnd;
    private Func<long>? _measure;

    // The read of the client's input that is under way.
    private ValueTask<ReadResult> _reading;
    private volatile bool _isReading;
    private long _arrivedMs;
    private Action? _noteRead;

    public ClientFront(Fronts fronts, ConnectionContext connection)
    {
        _fronts = fronts;
        _connection = connection;
        (_frontEnd, _sessionEnd) = MemoryChannelEnd.CreatePair();
        Channel = new SessionChannel(fronts.Services, () => _sessionEnd.HeldBytes + (_measure?.Invoke() ?? 0)) { IsOwn = true };
    }

    public IDuplexPipe Transport => _sessionEnd;

    public SessionChannel Channel { get; }

    public async Task RunAsync(Session session)
    {
        var alarm = new Alarm(session.Connection.Socket?.Loop ?? SocketLoop.At(0));
        var own = new ShardChannel(ShardRoutes.Own, Purpose.Commands, alarm) { End = _frontEnd };
        _frontEnd.User = own;
        _noteRead = NodeWork.Guard(() =>
        {
            _arrivedMs = Environment.TickCount64;
            _isReading = false;
            alarm.Set(mayRunHere: true);
        });
        using var output = new FrontOutput(_connection.Transport.Output, session.Info, session.Services.Stats.Front);
        var messages = new MessageOutlet(session, output);
        var serving = new ChannelSession(_sessionEnd, session).RunAsync();
        try
        {
            using var channels = new ClientChannels(_fronts, session, own, alarm, output, messages);
            var exchange = new Exchange(_fronts, session, channels, output, messages);
            var parts = new FrontParts(_fronts, session, output, messages, channels, exchange, new Forwarder(_fronts, session, channels, exchange, output));
            using var dispatcher = new FrontDispatcher(parts);
            _measure = () => dispatcher.HeldBytes + exchange.Memory.Bytes + channels.HeldBytes + messages.HeldBytes + output.UnsentBytes;
            await using var ended = session.Info.Ended.UnsafeRegister(static alarm => ((Alarm)alarm!).Set(mayRunHere: false), alarm);
            await using var gone = session.Connection.Gone.UnsafeRegister(static alarm => ((Alarm)alarm!).Set(mayRunHere: false), alarm);
            await ServeAsync(parts, dispatcher);
        }
        catch (FrontClosedException e)
        {
            Log.ClientClosed(_fronts.Logger, session.Info.RemoteAddress, e.Message);
        }
        finally
        {
            await EndReadAsync(alarm);
            await serving;
            await _fronts.Departure.WhenPortRefusesAsync();
            await _connection.Transport.Output.CompleteAsync();
        }
    }

    private async Task ServeAsync(FrontParts front, FrontDispatcher dispatcher)
    {
        var input = _connection.Transport.Input;
        while (true)
        {
            ReadResult result;
            if (!front.Channels.Failures.IsSentAway)
            {
                result = await ReadAsync(input, front);
            }
            else if (!input.TryRead(out result))
            {
                // The own session may take long to end.
                await front.Output.FlushAsync();
                return;
            }

            front.Session.Info.LastActiveMs = Environment.TickCount64;
            front.Session.Connection.Channel!.IsServedElsewhere = false;
            try
            {
                if (front.Session.IsTooLate || !await dispatcher.TryServeAsync(result.Buffer) || result.IsCompleted)
                {
                    return;
                }
            }
            finally
            {
                input.AdvanceTo(result.Buffer.End);
            }
        }
    }

    /// <summary>Sends the replies, and passes messages on until the client says something.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> ReadAsync(PipeReader input, FrontParts front)
    {
        if (front.Output.HasUnflushed)
        {
            await front.Output.FlushAsync();
        }

        front.Channels.EndIfDismissed(isIdle: true);
        if (front.Session.Connection is { IsEnding: true, FinishesForFront: false })
        {
            throw new FrontClosedException("its session has ended");
        }

        _reading = input.ReadAsync();
        if (_reading.IsCompleted)
        {
            // A client that never pauses would get no message, and would keep the thread.
            _ = front.Channels.PassMessages(awaited: null, isIdle: true);
            await Task.Yield();
        }
        else
        {
            _isReading = true;
            front.Channels.Failures.IsIdle = true;
            _reading.GetAwaiter().UnsafeOnCompleted(_noteRead!);
            while (_isReading)
            {
                await front.Channels.PauseAsync(awaited: null, isIdle: true);
            }

            // The commands of a client that has closed may have lain unread while this node was frozen.
            var hasClosed = front.Session.Connection.Socket is { HasPeerEnded: true };
            front.Channels.Waits = new WaitRules(hasClosed ? ClientChannels.ReceivedMsOf(front.Session) : _arrivedMs);
            front.Channels.Failures.IsIdle = false;
        }

        return await _reading;
    }

    /// <summary>The connection cannot be closed while a read is under way.</summary>
    private async ValueTask EndReadAsync(Alarm alarm)
    {
        if (_isReading)
        {
            _connection.Transport.Input.CancelPendingRead();
        }

        while (_isReading)
        {
            await alarm.WaitAsync();
        }
    }
}
