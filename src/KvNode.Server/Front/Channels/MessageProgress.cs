using KvNode.Commands.PubSub;

namespace KvNode.Server.Front;

/// <summary>Says how far a subscriber has come in the messages of another shard. It passes from a lost channel to its successor. The front's task.</summary>
internal sealed class MessageProgress
{
    // A message comes once for each subscription that matches it. The client has got the one at the Position so often.
    private int _copies;

    // Of the next message; 0: it has none.
    private ulong _next;

    // The messages up to here have come by FRONT.MISSED, so the channel's own copies are dropped.
    private ulong _replayedThrough;

    /// <summary>The client has all earlier messages. See <see cref="MessagePosition"/>.</summary>
    public ulong Position { get; private set; }

    /// <summary>The client's last subscription began before this position. It must not get older messages.</summary>
    public ulong SubscribedAt { get; set; } = ulong.MaxValue;

    public bool MayResume => Position >= SubscribedAt;

    /// <summary>Looks at the channel's next push.</summary>
    /// <returns>True: the client gets it.</returns>
    public bool Admits(ReadOnlySpan<byte> push)
    {
        if (MessagePosition.Push.TryRead(push, out var position))
        {
            _next = MessagePosition.IsEnd(position) ? 0 : position;
            MoveTo(position);
            return false;
        }

        var isReplayed = _next != 0 && _next <= _replayedThrough;
        if (_next == Position)
        {
            _copies++;
        }

        _next = 0;
        return !isReplayed;
    }

    /// <summary>Takes the reply to a FRONT.MISSED from the <see cref="Position"/> on.</summary>
    /// <returns>The pushes that the client lacks; null: they are not known.</returns>
    public List<byte[]>? TakeMissed(ReadOnlySpan<byte> reply)
    {
        if (MissedList.Read(reply) is not { } missed)
        {
            return null;
        }

        var copies = missed.Messages.Count(message => message.Position == Position);
        if (_copies > 0 && _copies < copies)
        {
            // Members order the copies of one message differently, so nobody knows which ones the client has.
            return null;
        }

        List<byte[]> pushes = [.. missed.Messages.Skip(_copies > 0 ? copies : 0).Select(static message => message.Push)];
        _replayedThrough = missed.End;
        _next = 0;
        MoveTo(missed.End);
        return pushes;
    }

    private void MoveTo(ulong position)
    {
        if (position > Position)
        {
            Position = position;
            _copies = 0;
        }
    }
}
