using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Front;

/// <summary>A client's subscriptions. Its channels and patterns are at the shard that has all channels, and a shard channel is at the owner of its slot.</summary>
/// <remarks>A name that can match keyspace events is at every shard, because each tells only of its own keys. The front sends one command for each name,
/// so that each has one reply, and writes the confirmations with its own counts.</remarks>
internal sealed class FrontSubscriptions(FrontParts front) : IDisposable
{
    // For each kind: the names, and the channels whose sessions have them.
    private readonly Dictionary<byte[], ShardChannel[]>[] _names = [new(KeyComparer.Instance), new(KeyComparer.Instance), new(KeyComparer.Instance)];
    private ShardRoutes.Layout? _layout;
    private CancellationTokenRegistration _moved;
    private CancellationTokenRegistration _changed;

    public long HeldBytes { get; private set; }

    /// <summary>The confirmation of a subscription has the command's name.</summary>
    public static bool Subscribes(CommandSpec spec) => !spec.Name.Contains("UNSUB", StringComparison.Ordinal);

    /// <param name="names">Of one command, or of several of the same row that follow each other.</param>
    public async ValueTask RunAsync(CommandSpec spec, IReadOnlyList<byte[]> names)
    {
        var kind = spec.Name switch
        {
            "SUBSCRIBE" or "UNSUBSCRIBE" => TopicKind.Channel,
            "PSUBSCRIBE" or "PUNSUBSCRIBE" => TopicKind.Pattern,
            _ => TopicKind.ShardChannel,
        };
        await (Subscribes(spec) ? SubscribeAsync(spec, kind, names) : UnsubscribeAsync(spec, kind, names));
        front.Messages.IsSubscriber = Array.Exists(_names, static ofKind => ofKind.Count > 0);
        if (!front.Messages.IsSubscriber)
        {
            Dispose();
        }
    }

    /// <summary>Ends all subscriptions.</summary>
    public void Dispose()
    {
        _moved.Dispose();
        _changed.Dispose();
        _moved = default;
        _changed = default;
        _layout = null;
        Array.ForEach(_names, static ofKind => ofKind.Clear());
        HeldBytes = 0;
        front.Messages.IsSubscriber = false;
        front.Channels.CloseAll(static channel => channel.Purpose == Purpose.Messages);
    }

    private static bool HearsEvents(TopicKind kind, byte[] name)
    {
        var prefix = kind == TopicKind.Pattern ? SnapshotRules.PrefixOf(name) : name;
        return kind != TopicKind.ShardChannel && (KeyEvents.IsEventChannel(prefix)
            || (kind == TopicKind.Pattern && ("__keyspace@"u8.StartsWith(prefix) || "__keyevent@"u8.StartsWith(prefix))));
    }

    private Dictionary<byte[], ShardChannel[]> NamesOf(TopicKind kind) => _names[(int)kind];

    private async ValueTask SubscribeAsync(CommandSpec spec, TopicKind kind, IReadOnlyList<byte[]> names)
    {
        front.Messages.Hold();
        var patience = front.NewPatience();
        for (var next = 0; next < names.Count;)
        {
            var sent = new List<ShardChannel[]>();
            foreach (var name in names.Skip(next).Take(FrontLimits.PipelineRequestsMax))
            {
                sent.Add(await ChannelsForAsync(kind, name));
                Array.ForEach(sent[^1], channel => channel.Send(ChannelWords.Encode(spec.Name, name)));
            }

            front.Channels.Flush();
            var isRefused = false;
            foreach (var channels in sent)
            {
                // After a refusal the rest is sent again, which changes nothing where it has succeeded.
                var error = await TakeRepliesAsync(channels);
                isRefused |= error is not null && FrontErrors.IsRefusal(error);
                if (!isRefused)
                {
                    NoteSubscribed(spec, kind, names[next++], channels, error);
                }
            }

            if (isRefused && !await patience.TryRepeatAsync())
            {
                throw new FrontClosedException("the slot of its shard channel is being handed over");
            }
        }

        front.Messages.Release();
    }

    private void NoteSubscribed(CommandSpec spec, TopicKind kind, byte[] name, ShardChannel[] channels, byte[]? error)
    {
        if (error is null)
        {
            HeldBytes += NamesOf(kind).ContainsKey(name) ? 0 : name.Length + FrontLimits.QueuedCommandBytes;
            NamesOf(kind)[name] = channels;
            front.Messages.IsSubscriber = true;
            Confirm(spec, kind, name);
            return;
        }

        front.Output.Message(error);
        if (channels.Length > 1)
        {
            throw new FrontClosedException("only some shards have taken its subscription");
        }
    }

    private async ValueTask UnsubscribeAsync(CommandSpec spec, TopicKind kind, IReadOnlyList<byte[]> names)
    {
        var known = NamesOf(kind);
        if (names.Count == 0 && known.Count == 0)
        {
            Confirm(spec, kind, name: null);
        }

        foreach (var part in (names.Count > 0 ? names : [.. known.Keys]).Chunk(FrontLimits.PipelineRequestsMax))
        {
            var sent = Array.ConvertAll(part, name => known.GetValueOrDefault(name) ?? []);
            foreach (var (name, channels) in part.Zip(sent))
            {
                Array.ForEach(channels, channel => channel.Send(ChannelWords.Encode(spec.Name, name)));
            }

            front.Channels.Flush();
            foreach (var (name, channels) in part.Zip(sent))
            {
                _ = await TakeRepliesAsync(channels);
                HeldBytes -= known.Remove(name) ? name.Length + FrontLimits.QueuedCommandBytes : 0;
                Confirm(spec, kind, name);
            }
        }
    }

    /// <exception cref="FrontClosedException">A shard does not answer. Redis never refuses a subscription, and some clients would not try again after an error.</exception>
    private async ValueTask<ShardChannel[]> ChannelsForAsync(TopicKind kind, byte[] name)
    {
        var layout = _layout ??= front.Routes.CheckLayout();
        front.Messages.MessageShard = layout.MessageShard;
        ulong[] shards = [kind == TopicKind.ShardChannel ? front.Routes.OwnerOf(ClusterSlots.Of(name)) : layout.MessageShard];
        if (kind != TopicKind.ShardChannel && _moved == default)
        {
            _moved = layout.MessageShardMoved.UnsafeRegister(static session => ((Session)session!).Connection.CutOff("its channels have moved to another shard"), front.Session);
        }

        if (HearsEvents(kind, name))
        {
            shards = layout.All;
            if (_changed == default)
            {
                _changed = layout.ShardsChanged.UnsafeRegister(static session => ((Session)session!).Connection.CutOff("it would miss the events of a new shard"), front.Session);
            }
        }

        var channels = new ShardChannel[shards.Length];
        foreach (var (i, shard) in shards.Index())
        {
            channels[i] = await front.Channels.OpenAsync(shard, Purpose.Messages) ?? throw new FrontClosedException("a shard that it would listen to does not answer");
            channels[i].IsVital = true;
        }

        return channels;
    }

    /// <returns>The first error; null: there is none.</returns>
    private async ValueTask<byte[]?> TakeRepliesAsync(ShardChannel[] channels)
    {
        byte[]? error = null;
        foreach (var channel in channels)
        {
            _ = await front.Channels.NextAsync(channel, Cut.Whole);
            if (channel.Current[0] == '-')
            {
                error ??= channel.Current.ToArray();
                front.Exchange.NoteRefusal(channel, channel.Current);
            }

            channel.Take();
        }

        return error;
    }

    /// <summary>Redis counts channels and patterns together, and shard channels by themselves.</summary>
    private void Confirm(CommandSpec spec, TopicKind kind, byte[]? name)
    {
        var reply = front.Output.BeginOwn();
        reply.PushHeader(3);
        reply.Bulk(ChannelWords.Of(spec.DisplayName));
        reply.BulkOrNull(name is not null, name);
        reply.Integer(kind == TopicKind.ShardChannel ? NamesOf(kind).Count : NamesOf(TopicKind.Channel).Count + NamesOf(TopicKind.Pattern).Count);
        front.Output.Message(reply.Written);
    }
}

/// <summary>PUBSUB SHARDNUMSUB and SHARDCHANNELS. A shard channel has subscribers only at the owner of its slot, so the front adds all shards up.</summary>
internal static class ShardChannelCounts
{
    public static async ValueTask RunAsync(FrontParts front, PendingCommand command)
    {
        if (await new AllSlots(front).ReadAsync(SlotSet.All, [command.Raw]) is not { } replies)
        {
            return;
        }

        var lists = Array.ConvertAll(replies, static ofShard => KeySplit.ElementsOf(ofShard[0]));
        var reply = front.Output.BeginOwn();
        if (command.Spec.Name == "PUBSUB|SHARDCHANNELS")
        {
            reply.Bulks([.. lists.SelectMany(static names => names).Select(static name => new ReplyReader(name.Span).ReadText().ToArray())]);
        }
        else
        {
            reply.ArrayHeader(lists[0].Count);
            for (var i = 0; i < lists[0].Count; i += 2)
            {
                reply.Raw(lists[0][i].Span);
                reply.Integer(lists.Sum(list => KeySplit.IntegerIn(list[i + 1].Span)));
            }
        }

        front.Output.Reply(reply.Written);
    }
}
