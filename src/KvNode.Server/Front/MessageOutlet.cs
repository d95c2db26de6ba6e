using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Events;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Brings a client the values that answer no command: messages, keyspace events, invalidations and the lines of MONITOR.</summary>
internal sealed class MessageOutlet(Session session, FrontOutput output)
{
    private List<(ShardChannel From, byte[] Message)>? _held;
    private long _heldBytes;
    private int _holds;

    /// <summary>The client has a subscription.</summary>
    public bool IsSubscriber { get; set; }

    public bool IsMonitor { get; set; }

    public bool IsListening => IsSubscriber || IsMonitor;

    /// <summary>The shard from which the client gets the messages of PUBLISH. Each other one has them too, and adds only its events.</summary>
    public ulong MessageShard { get; set; }

    public long HeldBytes => _heldBytes;

    /// <summary>Messages wait from now until the matching <see cref="Release"/>. An invalidation must not pass the reply with the old value, nor a message
    /// the confirmation of its subscription.</summary>
    public void Hold() => _holds++;

    public void Release()
    {
        if (--_holds == 0 && _held is { } held)
        {
            _held = null;
            _heldBytes = 0;
            held.ForEach(message => Pass(message.From, message.Message));
        }
    }

    /// <summary>Drops the waiting messages of a lost channel. Its <see cref="MessageProgress"/> has not counted them, so the next member sends them again.</summary>
    public void DropHeld(ShardChannel lost) => _held?.RemoveAll(message => message.From == lost);

    /// <summary>Tells a client that caches to drop all keys, as the channel's session would.</summary>
    public void InvalidateAll(ShardChannel from) => Pass(from, ">2\r\n$10\r\ninvalidate\r\n_\r\n"u8);

    /// <exception cref="FrontClosedException">Too many have waited.</exception>
    public void Pass(ShardChannel from, ReadOnlySpan<byte> message)
    {
        if (from.Purpose == Purpose.Commands && IdleMark.Push.TryRead(message, out var index))
        {
            from.IdleIndex = index;
        }
        else if (_holds > 0)
        {
            (_held ??= []).Add((from, message.ToArray()));

            // The client never gets a position, so its limit does not count one.
            _heldBytes += MessagePosition.Push.TryRead(message, out _) ? 0 : message.Length;
            if (_heldBytes > session.Connection.Output.SubscriberBytesMax)
            {
                throw new FrontClosedException("output buffer limit reached");
            }
        }
        else if (from.IsMonitoring)
        {
            output.Message(message);
        }
        else if (from.Purpose == Purpose.Commands)
        {
            PassInvalidation(from, message);
        }
        else if (from.Progress?.Admits(message) != false && (from.Shard == MessageShard || IsOfOwnShard(message)))
        {
            output.Push(message);
        }
    }

    /// <summary>It is an event, or a message of SPUBLISH.</summary>
    private static bool IsOfOwnShard(ReadOnlySpan<byte> message)
    {
        var reader = new ReplyReader(message);
        _ = reader.ReadText();
        var kind = reader.ReadText();
        if (kind[0] == 'p')
        {
            _ = reader.ReadText();
        }

        return kind[0] == 's' || KeyEvents.IsEventChannel(reader.ReadText());
    }

    private void PassInvalidation(ShardChannel from, ReadOnlySpan<byte> push)
    {
        var reader = new ReplyReader(push);
        _ = reader.ReadText();
        var isInvalidation = reader.ReadText().SequenceEqual("invalidate"u8);
        var keys = reader.Rest;
        if (from.Shard != ShardRoutes.Own && session.Info.Tracking is { Options.Redirect: not 0 } tracking)
        {
            // The other client's session at this node takes it to that client's front.
            tracking.Send([keys[0] == '_' ? null : keys.ToArray()]);
        }
        else if (session.Info.Protocol == 3)
        {
            output.Push(push);
        }
        else if (isInvalidation && IsSubscriber && from.Shard == ShardRoutes.Own)
        {
            output.Message("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"u8);
            output.Message(keys[0] == '_' ? "$-1\r\n"u8 : keys);
        }
    }
}
