using System.Diagnostics;
using KvNode.Commands.Clients;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>The front's part of a command such as BLPOP, which waits in the session of its shard.</summary>
/// <remarks>While that is another shard, the client's own node shows it as blocked, and CLIENT UNBLOCK works there. After a move or the death of a member
/// the command is sent again with its whole timeout, and the front ends it when the rest of its time is over.</remarks>
/// <param name="milliseconds">0: for ever.</param>
internal sealed class BlockedWait(Session session, long milliseconds) : IDisposable
{
    private readonly long _began = Stopwatch.GetTimestamp();
    private ClientWait? _wait;
    private CancellationTokenRegistration _unblocked;
    private long _nextLookAt;

    /// <summary>The command has been sent again, so the clock of its session began late.</summary>
    public bool IsRepeated { get; set; }

    /// <summary>The command that a repeat must send; null: the client's own. See <see cref="FixedRead"/>.</summary>
    public byte[]? FixedCommand { get; private set; }

    /// <returns>False: the push is for the client.</returns>
    public bool TryTakeFixed(ReadOnlySpan<byte> push)
    {
        var isFixed = FixedRead.TryRead(push, out var command);
        if (isFixed)
        {
            FixedCommand = command.ToArray();
        }

        return isFixed;
    }

    /// <summary>The front is about to wait for this channel's reply.</summary>
    public void Look(ShardChannel channel, Alarm alarm)
    {
        if (channel.Shard == ShardRoutes.Own)
        {
            Dispose();
        }
        else if (_wait is null)
        {
            _wait = new ClientWait(session.Info);
            _unblocked = _wait.Ended.UnsafeRegister(static alarm => ((Alarm)alarm!).Set(mayRunHere: false), alarm);
            session.Connection.Backlog?.NoteBlocked(true);
        }

        var isUnblocked = _wait is { Ended.IsCancellationRequested: true } && !session.Info.Ended.IsCancellationRequested;
        var isTimed = IsRepeated && milliseconds > 0;
        if ((isUnblocked || isTimed) && Stopwatch.GetTimestamp() >= _nextLookAt)
        {
            if (isUnblocked || Stopwatch.GetElapsedTime(_began).TotalMilliseconds >= milliseconds)
            {
                channel.End.Signal(isUnblocked && _wait!.IsError ? ChannelSignal.Unblock : ChannelSignal.TimeOut);
            }

            // The command may not be blocked there yet, so the signal is repeated until the reply comes.
            var pause = TimeSpan.FromMilliseconds(FrontLimits.CallPauseMilliseconds);
            _nextLookAt = Stopwatch.GetTimestamp() + (long)(pause.TotalSeconds * Stopwatch.Frequency);
            alarm.SetAfter(pause);
        }
    }

    public void Dispose()
    {
        if (_wait is not null)
        {
            _unblocked.Dispose();
            _wait.Dispose();
            _wait = null;
            session.Connection.Backlog?.NoteBlocked(false);
        }
    }
}
