using System.Buffers;
using System.Diagnostics;
using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Records;

/// <summary>Brings the messages of PUBLISH to the other shards, in their order. It sends none again that may have arrived. Any thread.</summary>
internal sealed class MessageRelay(IFeatureHost host)
{
    private const string Name = "SHARD.PUBLISH";
    private const int RetryMillisecondsMin = 10;
    private const int RetryMillisecondsMax = 250;
    private const int SlowLinkBytesPerMillisecond = 1000;

    // An outbox ends after so long without a message. The log has one line about lost messages in this time.
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, Outbox> _outboxes = [];
    private long _sent;
    private long _lost;
    private long _loggedAt;

    /// <summary>The command between shards is that of the log.</summary>
    public static ShardCommand Row { get; } = new(Name, -3, static request => request.Host.ProposeAsync(CommandArgs.Encode(request.Args)).WaitAsync(request.Gone));

    public static CommandSpec Step { get; } = new WriteCommand(
        Name, -3, KeySpec.None, CommandFlags.PubSub | CommandFlags.NoScript, "pubsub", "Sends the messages of another shard to the subscribers of this one.", Publish)
    {
        Syntax = "channel message [channel message ...]",
        Level = Since.Shards,
    };

    /// <summary>Messages that another shard has confirmed.</summary>
    public long Sent => Volatile.Read(ref _sent);

    /// <summary>Messages that were dropped, or that the other shard has not confirmed.</summary>
    public long Lost => Volatile.Read(ref _lost);

    /// <param name="message">Channel and message, as two strings of RESP.</param>
    public void Add(ReadOnlySpan<byte> message)
    {
        var (map, copy) = (host.State.Shards, message.ToArray());
        lock (_lock)
        {
            foreach (var (shard, _) in map.Others)
            {
                var outbox = _outboxes.GetValueOrDefault(shard);
                if (map.Silent.Contains(shard) || (outbox?.Bytes > 0 && outbox.Bytes + copy.Length > ShardLimits.ShardMessagesWaitingBytesMax))
                {
                    Lose(shard, count: 1);
                    continue;
                }

                outbox ??= Begin(shard);
                outbox.Messages.Enqueue(copy);
                outbox.Bytes += copy.Length;
                _ = outbox.Filled?.TrySetResult();
            }
        }
    }

    private static void Publish(ref WriteContext cx)
    {
        for (var i = 1; i + 1 < cx.Args.Count; i += 2)
        {
            cx.State.Sink?.Publish(cx.Args[i], cx.Args[i + 1]);
            _ = cx.Channels.Publish(TopicKind.Channel, cx.Args[i], cx.Args[i + 1], isRelayed: true);
        }

        cx.Reply.Ok();
    }

    // Under the lock.
    private Outbox Begin(ulong shard)
    {
        var outbox = _outboxes[shard] = new Outbox(shard);
        _ = Task.Run(() => DeliverAsync(outbox));
        return outbox;
    }

    /// <summary>Runs until the outbox is idle, or its shard is silent. It outlives the leadership, so a transfer of that loses nothing.</summary>
    private async Task DeliverAsync(Outbox outbox)
    {
        var (retries, failingSince) = (new Backoff(RetryMillisecondsMin, RetryMillisecondsMax), 0L);
        while (true)
        {
            try
            {
                using var other = await ShardConnection.OpenAsync(host, outbox.Shard, CancellationToken.None);
                while (await TrySendAsync(outbox, other))
                {
                    failingSince = 0;
                    retries.Reset();
                }
            }
            catch (IOException)
            {
                failingSince = failingSince == 0 ? Stopwatch.GetTimestamp() : failingSince;
                await Task.Delay(retries.Next());
            }

            // A leader marks a silent shard. This node may lead no more.
            var map = host.State.Shards;
            var isSilent = map.Find(outbox.Shard) is null || map.Silent.Contains(outbox.Shard)
                || (!host.IsLeader && failingSince != 0 && Stopwatch.GetElapsedTime(failingSince).TotalMilliseconds > ShardLimits.ShardSilenceMilliseconds);
            lock (_lock)
            {
                if (isSilent || outbox.Messages.Count == 0)
                {
                    Lose(outbox.Shard, outbox.Messages.Count);
                    _ = _outboxes.Remove(outbox.Shard);
                    return;
                }
            }
        }
    }

    /// <summary>Waits for messages, and sends the oldest as one command.</summary>
    /// <returns>False: none has come, or the connection is of no use.</returns>
    private async Task<bool> TrySendAsync(Outbox outbox, ShardConnection other)
    {
        // A read that ends before the command shows that the other node is gone, and no message is lost to it.
        var reply = other.ReadAsync(CancellationToken.None);
        Task either = Task.WhenAny(reply, WaitAsync(outbox));
        await either.WaitAsync(IdleTime).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var messages = reply.IsCompleted ? [] : Oldest(outbox);
        if (messages.Count == 0)
        {
            return false;
        }

        if (host.State.Shards.Find(outbox.Shard)?.Leader != other.Peer.NodeId)
        {
            throw new IOException("the shard has another leader");
        }

        var answer = await TryAskAsync(other, reply, messages);
        if (answer is { IsError: true } && !answer.Text.AsSpan().StartsWith("UNKNOWN"u8))
        {
            throw new IOException("the shard has not logged the messages, so they can be sent again");
        }

        var isConfirmed = answer is { IsError: false };
        lock (_lock)
        {
            messages.ForEach(_ => outbox.Bytes -= outbox.Messages.Dequeue().Length);
            _sent += isConfirmed ? messages.Count : 0;
            Lose(outbox.Shard, isConfirmed ? 0 : messages.Count);
        }

        return isConfirmed;
    }

    /// <returns>Null: there is no reply.</returns>
    private static async Task<ServerReply?> TryAskAsync(ShardConnection other, Task<ServerReply> reply, List<byte[]> messages)
    {
        var command = new ArrayBufferWriter<byte>();
        command.Write(ShardWords.Of($"*{1 + (2 * messages.Count)}\r\n${Name.Length}\r\n{Name}\r\n"));
        messages.ForEach(message => command.Write(message));
        try
        {
            return await ShardConnection.WithinAsync(ShardLimits.ShardSilenceMilliseconds + (command.WrittenCount / SlowLinkBytesPerMillisecond), async token =>
            {
                await other.SendAsync(command.WrittenMemory, token);
                return await reply.WaitAsync(token);
            }, CancellationToken.None);
        }
        catch (IOException)
        {
            return null;
        }
    }

    private Task WaitAsync(Outbox outbox)
    {
        lock (_lock)
        {
            return outbox.Messages.Count > 0 ? Task.CompletedTask : (outbox.Filled = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>The messages for one entry. They stay in the outbox.</summary>
    private List<byte[]> Oldest(Outbox outbox)
    {
        lock (_lock)
        {
            var bytes = 0L;
            return [.. outbox.Messages.TakeWhile(message => (bytes += message.Length) - message.Length < ShardLimits.ShardMessagesEntryBytes)];
        }
    }

    // Under the lock.
    private void Lose(ulong shard, int count)
    {
        _lost += count;
        if (count > 0 && (_loggedAt == 0 || Stopwatch.GetElapsedTime(_loggedAt) > IdleTime))
        {
            _loggedAt = Stopwatch.GetTimestamp();
            ShardLog.ShardMessagesLost(host.Logger, ShardRecord.NameOf(shard), _lost);
        }
    }

    private sealed class Outbox(ulong shard)
    {
        public ulong Shard => shard;

        public Queue<byte[]> Messages { get; } = new();

        public long Bytes { get; set; }

        /// <summary>The sender waits for it while there is no message.</summary>
        public TaskCompletionSource? Filled { get; set; }
    }
}
