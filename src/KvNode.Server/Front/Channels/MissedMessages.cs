using System.Collections.Concurrent;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Front;

/// <summary>A member's side of subscriptions that outlive their link. It tells each front how far its subscriber has come, and returns the messages
/// that a subscriber has missed at another member. Any thread.</summary>
internal sealed class MissedMessages(SessionServices services)
{
    // A subscriber of quiet channels needs a new position now and then, or the members would drop the messages after its last one.
    private const int MarkSeconds = 10;

    private readonly ConcurrentDictionary<ClientState, bool> _subscribers = new();
    private (ulong Position, long Turnover) _marked;
    private int _seconds;

    private KeptMessages Kept => services.Executor.Origins.Messages!;

    /// <summary>FRONT.MARK. The messages up to the position that it returns precede its reply, and so does the push of that position.</summary>
    public async ValueTask MarkAsync(AsyncContext cx)
    {
        var client = (ClientState)cx.Connection;
        _subscribers[client] = true;
        var position = Mark([client]);
        await WhenPushedAsync().WaitAsync(cx.Gone);
        MarkReply.Write(cx.Reply, position);
    }

    /// <summary>Gives all subscribers the present position before this member stops. In a rolling restart the next member may have started after their
    /// last one, and it keeps no messages from before its start.</summary>
    public Task MarkAllAsync()
    {
        _ = Mark(_subscribers.Keys);
        return WhenPushedAsync();
    }

    /// <summary>FRONT.MISSED, after the session has subscribed. It returns the messages for the session's subscriptions, from the given position on.</summary>
    public async ValueTask FindAsync(AsyncContext cx)
    {
        var client = (ClientState)cx.Connection;
        if (!await services.Engine.TryCatchUpAsync(ReadLevel.Linearizable))
        {
            OutcomeError.ClusterDown(cx.Reply, reason: null);
            return;
        }

        // The entry in progress may have published a message before the subscriptions began.
        for (var end = MessagePosition.EndOf(Kept.EntryIndex); Kept.Released < end;)
        {
            await Task.Delay(1, cx.Gone);
        }

        _subscribers[client] = true;
        MissedList.Write(cx.Reply, await services.SlowCommandPool.RunAsync(SlowQueue.Other, () => List(client.Subscriptions, ChannelWords.NumberIn(cx.Args[1])), cx.Gone));
    }

    /// <summary>Once a second.</summary>
    public void Poll()
    {
        Kept.Trim();
        foreach (var (client, _) in _subscribers.Where(static each => !each.Key.IsSubscriber))
        {
            _ = _subscribers.TryRemove(client, out _);
        }

        var isDue = ++_seconds >= MarkSeconds || Kept.Turnover != _marked.Turnover;
        if (isDue && Kept.Released != _marked.Position && !_subscribers.IsEmpty)
        {
            _seconds = 0;
            _marked.Turnover = Kept.Turnover;
            _marked.Position = Mark(_subscribers.Keys);
        }
    }

    private ulong Mark(ICollection<ClientState> clients)
    {
        var position = Kept.Released;
        services.Executor.Channels.AfterMessages(() =>
        {
            var push = MessagePosition.Push.Encode(position);
            foreach (var client in clients)
            {
                client.Push(push);
            }
        });
        return position;
    }

    private Task WhenPushedAsync()
    {
        var pushed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        services.Executor.Channels.AfterMessages(pushed.SetResult);
        return pushed.Task;
    }

    private MissedList? List(Subscriptions subscriptions, ulong first)
    {
        var last = Kept.Released;
        var patterns = Array.ConvertAll(subscriptions.Names(TopicKind.Pattern), static name => (Name: name, Matcher: new KeyMatcher(name)));
        using var push = new RespWriter(protocol: 3);
        var list = new MissedList(End: last, []);
        var isComplete = Kept.TryVisit(first, last, (position, kind, body) =>
        {
            if (!subscriptions.Subscriber.MayHear(body))
            {
                return;
            }

            var channel = new ReplyReader(body).ReadText();
            if (subscriptions.Has(kind, channel))
            {
                Add(position, kind, channel, body);
            }

            foreach (var (name, matcher) in patterns)
            {
                if (kind == TopicKind.Channel && matcher.Matches(channel))
                {
                    Add(position, TopicKind.Pattern, name, body);
                }
            }
        });
        return isComplete ? list : null;

        void Add(ulong position, TopicKind kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> body)
        {
            push.Reset();
            Delivery.Write(push, kind, name, body);
            list.Messages.Add((position, push.Written.ToArray()));
        }
    }
}
