using System.Buffers;
using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Shards.Records;

/// <summary>Brings the messages of PUBLISH to the other shards, in their order. It never sends one again, so each arrives at most once. Any thread.</summary>
internal sealed class MessageRelay
{
    private const string Name = "SHARD.PUBLISH";

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, Outbox> _outboxes = [];
    private long _sent;
    private long _lost;

    /// <summary>The command between shards is that of the log.</summary>
    public static ShardCommand Row { get; } = new(Name, -3, static request => request.Host.ProposeAsync(CommandArgs.Encode(request.Args)).WaitAsync(request.Gone));

    public static CommandSpec Step { get; } = new WriteCommand(
        Name, -3, KeySpec.None, CommandFlags.PubSub | CommandFlags.NoScript, "pubsub", "Sends the messages of another shard to the subscribers of this one.", Publish)
    {
        Syntax = "channel message [channel message ...]",
        Level = ClusterLevel.Second,
    };

    /// <summary>Messages that another shard has confirmed.</summary>
    public long Sent => Volatile.Read(ref _sent);

    /// <summary>Messages that were dropped, or that the other shard has not confirmed.</summary>
    public long Lost => Volatile.Read(ref _lost);

    /// <param name="message">Channel and message, as two strings of RESP.</param>
    public void Add(ShardMap map, ReadOnlySpan<byte> message)
    {
        var copy = message.ToArray();
        lock (_lock)
        {
            foreach (var (shard, _) in map.Others)
            {
                var outbox = OutboxOf(shard);
                if (map.Silent.Contains(shard) || (outbox.Bytes > 0 && outbox.Bytes + copy.Length > TransferLimits.ShardMessagesWaitingBytesMax))
                {
                    _lost++;
                    continue;
                }

                outbox.Messages.Enqueue(copy);
                outbox.Bytes += copy.Length;
                _ = outbox.Filled?.TrySetResult();
            }
        }
    }

    /// <summary>Drops the messages that wait for a shard.</summary>
    public void Drop(ulong shard)
    {
        lock (_lock)
        {
            _lost += _outboxes.Remove(shard, out var outbox) ? outbox.Messages.Count : 0;
        }
    }

    /// <summary>Sends until it is cancelled or the connection fails. It connects with the first message.</summary>
    public async Task SendAsync(IFeatureHost host, ulong shard, CancellationToken cancellation)
    {
        var inFlight = 0;
        try
        {
            await WaitAsync(shard).WaitAsync(cancellation);
            using var other = await ShardConnection.OpenAsync(host, shard, cancellation);
            while (true)
            {
                await other.SendAsync(Take(shard, out inFlight), cancellation);
                _ = ShardWords.Require(await other.ReadAsync(cancellation));
                _ = Interlocked.Add(ref _sent, inFlight);
                inFlight = 0;
                await WaitAsync(shard).WaitAsync(cancellation);
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            lock (_lock)
            {
                _lost += inFlight;
            }

            if (inFlight > 0)
            {
                TransferLog.ShardMessagesLost(host.Logger, ShardRecord.NameOf(shard), Lost);
            }
        }
    }

    private static void Publish(ref WriteContext cx)
    {
        for (var i = 1; i + 1 < cx.Args.Count; i += 2)
        {
            cx.State.Sink?.Publish(cx.Args[i], cx.Args[i + 1]);
            _ = cx.Channels.Publish(TopicKind.Channel, cx.Args[i], cx.Args[i + 1]);
        }

        cx.Reply.Ok();
    }

    private Task WaitAsync(ulong shard)
    {
        lock (_lock)
        {
            var outbox = OutboxOf(shard);
            return outbox.Messages.Count > 0 ? Task.CompletedTask : (outbox.Filled = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>The oldest messages as one command.</summary>
    private ReadOnlyMemory<byte> Take(ulong shard, out int count)
    {
        var messages = new List<byte[]>();
        lock (_lock)
        {
            var outbox = OutboxOf(shard);
            for (var rest = outbox.Bytes - TransferLimits.ShardMessagesEntryBytes; outbox.Bytes > rest && outbox.Messages.TryDequeue(out var message);)
            {
                messages.Add(message);
                outbox.Bytes -= message.Length;
            }
        }

        count = messages.Count;
        var command = new ArrayBufferWriter<byte>();
        command.Write(ShardWords.Of($"*{1 + (2 * count)}\r\n${Name.Length}\r\n{Name}\r\n"));
        messages.ForEach(message => command.Write(message));
        return command.WrittenMemory;
    }

    // Under the lock.
    private Outbox OutboxOf(ulong shard) => _outboxes.TryGetValue(shard, out var outbox) ? outbox : _outboxes[shard] = new Outbox();

    private sealed class Outbox
    {
        public Queue<byte[]> Messages { get; } = new();

        public long Bytes { get; set; }

        /// <summary>The sender waits for it while there is no message.</summary>
        public TaskCompletionSource? Filled { get; set; }
    }
}
