using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>A client's subscriptions. Its channels and patterns are at the shard that has all channels, and a shard channel is at the owner of its slot.</summary>
/// <remarks>A name that can match keyspace events is at every shard, because each tells only of its own keys. The front sends one command for each name,
/// so that each has one reply, and writes the confirmations with its own counts.</remarks>
internal sealed class FrontSubscriptions(FrontParts front) : IDisposable
{
    private readonly SubscribedNames _names = new();
    private ShardRoutes.Layout? _layout;
    private CancellationTokenRegistration _moved;
    private CancellationTokenRegistration _changed;

    // The shards that were down when the client subscribed.
    private readonly Dictionary<ulong, CancellationTokenRegistration> _awaited = [];

    public long HeldBytes => _names.HeldBytes;

    private LostChannels Lost => front.Channels.Lost;

    /// <summary>The confirmation of a subscription has the command's name.</summary>
    public static bool Subscribes(CommandSpec spec) => !spec.Name.Contains("UNSUB", StringComparison.Ordinal);

    /// <param name="names">Of one command, or of several of the same row that follow each other.</param>
    public async ValueTask RunAsync(CommandSpec spec, IReadOnlyList<byte[]> names)
    {
        var (kind, subscribes) = (spec.Routing.Topics!.Value, Subscribes(spec));
        Lost.ResumeSubscriptions ??= new SubscriptionResume(front, _names).RunAsync;
        Lost.IsPaused = true;
        _ = front.Channels.PassMessages(awaited: null, isIdle: false);
        names = names.Count > 0 ? names : _names.AllOf(kind);
        if (names.Count == 0)
        {
            Confirm(spec, kind, name: null);
        }

        foreach (var part in names.Chunk(FrontLimits.PipelineRequestsMax))
        {
            await (subscribes ? SubscribeAsync(spec, kind, part) : RepeatAsync(part, rest => TryUnsubscribeAsync(spec, kind, rest)));
        }

        Lost.IsPaused = false;
        if (_names.IsEmpty)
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
        foreach (var registration in _awaited.Values)
        {
            registration.Dispose();
        }

        _awaited.Clear();
        _names.Clear();
        front.Messages.IsSubscriber = false;
        front.Channels.CloseAll(static channel => channel.Purpose == Purpose.Messages);
    }

    private async ValueTask SubscribeAsync(CommandSpec spec, TopicKind kind, byte[][] names)
    {
        front.Messages.Hold();
        await RepeatAsync(names, rest => TrySubscribeAsync(spec, kind, rest));
        front.Messages.Release();
    }

    /// <summary>After a refusal or a lost channel, the rest of the names is sent again. That changes nothing where it has succeeded.</summary>
    /// <param name="attempt">Returns how many of the first names it has answered.</param>
    private async ValueTask RepeatAsync(byte[][] names, Func<byte[][], ValueTask<int>> attempt)
    {
        while (true)
        {
            await Lost.ResumeAsync();
            names = names[await attempt(names)..];
            if (names.Length == 0)
            {
                return;
            }

            if (!await front.Channels.TryRepeatAsync())
            {
                throw new FrontClosedException("no shard serves its subscription");
            }
        }
    }

    /// <summary>The client gets no confirmation before each other shard has told the position from which another member could go on.</summary>
    private async ValueTask<int> TrySubscribeAsync(CommandSpec spec, TopicKind kind, byte[][] names)
    {
        var sent = new List<ShardChannel[]>();
        foreach (var name in names)
        {
            sent.Add(await ChannelsForAsync(kind, name));
        }

        if (!Lost.IsEmpty)
        {
            // The lost channel's successor must not have the new names yet, or the client would get their earlier messages.
            return 0;
        }

        ShardChannel[] far = [.. sent.SelectMany(static channels => channels).Where(static channel => channel.Shard != ShardRoutes.Own).Distinct()];
        Send(spec, names, sent);
        Array.ForEach(far, static channel => channel.Send(ChannelWords.Encode(ChannelWords.Mark)));
        front.Channels.Flush();
        var errors = new List<byte[]?>();
        foreach (var channels in sent)
        {
            errors.Add(await TakeRepliesAsync(channels));
        }

        var positions = new List<ulong>();
        foreach (var channel in far)
        {
            positions.Add(await TakePositionAsync(channel));
        }

        if (!Lost.IsEmpty)
        {
            return 0;
        }

        foreach (var (channel, position) in far.Zip(positions))
        {
            channel.Progress!.SubscribedAt = position;
        }

        var answered = errors.TakeWhile(static error => error is null || !FrontErrors.IsRefusal(error)).Count();
        for (var i = 0; i < answered; i++)
        {
            NoteSubscribed(spec, kind, names[i], sent[i], errors[i]);
        }

        return answered;
    }

    private void NoteSubscribed(CommandSpec spec, TopicKind kind, byte[] name, ShardChannel[] channels, byte[]? error)
    {
        if (error is null)
        {
            _names.Add(kind, name, channels);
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

    private async ValueTask<int> TryUnsubscribeAsync(CommandSpec spec, TopicKind kind, byte[][] names)
    {
        List<ShardChannel[]> sent = [.. names.Select(name => _names.ChannelsOf(kind, name))];
        Send(spec, names, sent);
        front.Channels.Flush();
        var answered = 0;
        foreach (var (name, channels) in names.Zip(sent))
        {
            _ = await TakeRepliesAsync(channels);
            if (Lost.IsEmpty)
            {
                _names.Remove(kind, name);
                Confirm(spec, kind, name);
                answered++;
            }
        }

        return answered;
    }

    private static void Send(CommandSpec spec, byte[][] names, List<ShardChannel[]> channelsOfNames)
    {
        foreach (var (name, channels) in names.Zip(channelsOfNames))
        {
            Array.ForEach(channels, channel => channel.Send(ChannelWords.Encode(spec.Name, name)));
        }
    }

    /// <inheritdoc cref="AwaitReturn" path="/exception"/>
    private async ValueTask<ShardChannel[]> ChannelsForAsync(TopicKind kind, byte[] name)
    {
        var layout = _layout ??= front.Routes.CheckLayout();
        front.Messages.MessageShard = layout.MessageShard;
        ulong[] shards = [kind == TopicKind.ShardChannel ? front.Routes.OwnerOf(front.Routes.Rule.SlotOf(database: 0, name)) : layout.MessageShard];
        if (kind != TopicKind.ShardChannel && _moved == default)
        {
            _moved = layout.MessageShardMoved.UnsafeRegister(static session => ((Session)session!).Connection.Dismiss("its channels have moved to another shard"), front.Session);
        }

        if (SubscribedNames.HearsEvents(kind, name))
        {
            shards = layout.All;
            if (_changed == default)
            {
                _changed = layout.ShardsChanged.UnsafeRegister(static session => ((Session)session!).Connection.Dismiss("it would miss the events of a new shard"), front.Session);
            }
        }

        var channels = new List<ShardChannel>();
        foreach (var shard in shards)
        {
            if (!front.Channels.Failures.IsDown(shard, isRead: false) && await front.Channels.OpenAsync(shard, Purpose.Messages) is { } channel)
            {
                channel.IsVital = true;
                channels.Add(channel);
            }
            else
            {
                AwaitReturn(shard);
            }
        }

        return [.. channels];
    }

    /// <summary>Lets a subscription succeed without a shard that has failed, where nobody can publish. When the shard returns, the connection closes, so that
    /// the client subscribes again. StackExchange.Redis subscribes in its handshake, and could otherwise not reach the healthy shards.</summary>
    /// <exception cref="FrontClosedException">The shard is not marked <c>fail</c>, so another node may reach it. Redis never refuses a subscription, and some
    /// clients would not try again after an error.</exception>
    private void AwaitReturn(ulong shard)
    {
        if (front.Fronts.Outages.Find(shard) is not { } outage || !front.Routes.Others.Any(other => other.Id == shard && other.IsFailed))
        {
            throw new FrontClosedException("a shard that it would listen to does not answer");
        }

        if (!_awaited.ContainsKey(shard))
        {
            _awaited[shard] = outage.Ended.UnsafeRegister(static session => ((Session)session!).Connection.Dismiss("a shard that it listens to is back"), front.Session);
        }
    }

    /// <returns>The reply to FRONT.MARK; <see cref="ulong.MaxValue"/>: there is none.</returns>
    private async ValueTask<ulong> TakePositionAsync(ShardChannel channel)
    {
        if (await front.Channels.NextAsync(channel, Cut.Whole) == Arrival.Closed)
        {
            return ulong.MaxValue;
        }

        var position = MarkReply.Read(channel.Current) ?? ulong.MaxValue;
        channel.Take();
        return position;
    }

    /// <returns>The first error; null: there is none. A channel without a reply is among the <see cref="Lost"/> ones.</returns>
    private async ValueTask<byte[]?> TakeRepliesAsync(ShardChannel[] channels)
    {
        byte[]? error = null;
        foreach (var channel in channels)
        {
            if (await front.Channels.NextAsync(channel, Cut.Whole) == Arrival.Closed)
            {
                continue;
            }

            if (channel.Current[0] == '-')
            {
                error ??= front.Channels.Failures.Translate(channel.Shard, channel.Current) ?? channel.Current.ToArray();
                front.Exchange.NoteRefusal(channel, channel.Current);
            }

            channel.Take();
        }

        return error;
    }

    private void Confirm(CommandSpec spec, TopicKind kind, byte[]? name)
    {
        var reply = front.Output.BeginOwn();
        reply.PushHeader(3);
        reply.Bulk(ChannelWords.Of(spec.DisplayName));
        reply.BulkOrNull(name is not null, name);
        reply.Integer(_names.CountFor(kind));
        front.Output.Message(reply.Written);
    }
}

/// <summary>PUBSUB SHARDNUMSUB and SHARDCHANNELS. A shard channel has subscribers only at the owner of its slot, so the front adds all shards up.</summary>
internal static class ShardChannelCounts
{
    public static async ValueTask RunAsync(FrontParts front, PendingCommand command)
    {
        if (await new AllSlots(front).ReadAsync(static rule => rule.Slots, [command.Raw], static part => part) is not { } parts)
        {
            return;
        }

        var lists = Array.ConvertAll(parts, static part => KeySplit.ElementsOf(part.Reply));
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
