using System.Runtime.CompilerServices;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>One attempt of some requests: sends each to its shard, and finds out its <see cref="Fate"/>. It repeats nothing.</summary>
internal sealed class Exchange(Fronts fronts, Session session, ClientChannels channels, FrontOutput output, MessageOutlet messages)
{
    // Messages wait for the replies that the pipeline keeps.
    private bool _holdsMessages;

    /// <summary>Counts each pipeline from its first attempt on.</summary>
    public CommandMemory Memory { get; } = new();

    public async ValueTask RunAsync(Pipeline pipeline)
    {
        await SendAsync(pipeline, 0, pipeline.Count);
        await CollectAsync(pipeline, 0, pipeline.Count);
    }

    /// <summary>Sends the unsent ones to their <see cref="Request.Shard"/>. One whose shard does not answer gets the error.</summary>
    /// <param name="earlier">Its requests are in flight, so a shard of theirs keeps its channel.</param>
    public async ValueTask SendAsync(Pipeline pipeline, int first, int end, params Pipeline[] earlier)
    {
        pipeline.CountIn(Memory);

        // A channel that closes meanwhile must still get the rest of its run. A second one would change the order.
        var (lastShard, last) = (0UL, (ShardChannel?)null);
        Dictionary<ulong, ShardChannel>? used = earlier.Length > 0 ? ChannelsOf(earlier) : null;
        for (var i = first; i < end; i++)
        {
            if (pipeline[i].Fate != Fate.Unsent)
            {
                continue;
            }

            var shard = pipeline[i].Shard;
            if (last is not null && shard != lastShard)
            {
                (used ??= [])[lastShard] = last;
                last = null;
            }

            lastShard = shard;
            var channel = IsDown(pipeline, i) ? null : last ??= used?.GetValueOrDefault(shard) ?? channels.Find(shard) ?? await OpenAsync(shard, IsTieBreaker(pipeline, i));
            if (channel is null && channels.Blocked is { IsRepeated: true })
            {
                throw new FrontClosedException("the shard of its blocked command has gone");
            }

            if (channel is null)
            {
                pipeline.Answer(i, pipeline[i].IsPublish ? FrontErrors.NoReceivers : channels.Failures.Unreachable(shard));
                pipeline[i].HasFailed = true;
                continue;
            }

            Send(pipeline, i, channel);
        }

        channels.Flush();
    }

    /// <summary>Sends a request on a channel of the caller's choice, who flushes it.</summary>
    /// <exception cref="FrontClosedException">It is a write, and <see cref="ClientChannels.HasClientGivenUp"/>.</exception>
    public void Send(Pipeline pipeline, int index, ShardChannel channel)
    {
        if (pipeline[index].IsWrite && channels.HasClientGivenUp)
        {
            throw new FrontClosedException("it has closed after a long wait, and may have sent its writes again");
        }

        channels.Waits.HasWrite |= pipeline[index].IsLogged;
        channels.FollowDatabase(channel);
        pipeline.Send(index, channel);
        if (channel.Shard != ShardRoutes.Own)
        {
            _ = session.Services.Stats.Front.Forwarded.Add();
        }
    }

    /// <summary>Waits for the replies of the sent ones, and keeps them in the pipeline.</summary>
    /// <param name="emits">A reply goes to the client instead, if all before it have.</param>
    /// <param name="bytesMax">Once the kept replies are longer, the remaining requests count as refused. For reads only.</param>
    /// <exception cref="FrontClosedException">The kept replies are beyond the client's limit.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask CollectAsync(Pipeline pipeline, int first, int end, bool emits = false, long bytesMax = long.MaxValue)
    {
        pipeline.CountIn(Memory);
        var hasLoss = false;
        for (var i = first; i < end; i++)
        {
            if (emits)
            {
                EmitAnswered(pipeline, i);
            }

            if (pipeline[i].Fate != Fate.Sent)
            {
                continue;
            }

            var channel = pipeline.ChannelOf(i)!;
            var leadingError = pipeline[i].LeadingReplies > 0 ? await SkipLeadingAsync(channel, pipeline[i].LeadingReplies) : null;
            var isDirect = emits && pipeline.Emitted == i;
            while (pipeline[i].Fate == Fate.Sent)
            {
                var arrival = await channels.NextAsync(channel, Cut.Pieces);
                if (arrival == Arrival.Closed)
                {
                    NoteLoss(pipeline, i, channel);
                    hasLoss = true;
                    break;
                }

                if (channel.IsWithinReply || channel.Current[0] != '-' || !TryTakeError(pipeline, i, channel.Current, leadingError))
                {
                    TakePiece(pipeline, i, channel.Current, arrival == Arrival.Reply, isDirect, bytesMax);
                }

                channel.Take();
                if (output.IsFull)
                {
                    await output.FlushAsync();
                }
            }
        }

        if (hasLoss)
        {
            await RecoverAsync(pipeline, first, end);
        }
    }

    /// <summary>Gives the client the kept replies, as far as they follow each other before this index.</summary>
    public void EmitAnswered(Pipeline pipeline, int end)
    {
        for (; pipeline.Emitted < end && pipeline[pipeline.Emitted].Fate == Fate.Answered; pipeline.Emitted++)
        {
            output.IsMuted = pipeline[pipeline.Emitted].IsMuted;
            output.Reply(pipeline.ReplyOf(pipeline.Emitted).Span);
        }
    }

    /// <summary>The client has all replies that were kept, or they are dropped.</summary>
    public void ReleaseMessages()
    {
        if (_holdsMessages)
        {
            _holdsMessages = false;
            messages.Release();
        }
    }

    private static Dictionary<ulong, ShardChannel> ChannelsOf(Pipeline[] pipelines)
    {
        var used = new Dictionary<ulong, ShardChannel>();
        foreach (var pipeline in pipelines)
        {
            for (var i = 0; i < pipeline.Count; i++)
            {
                if (pipeline[i].Fate == Fate.Sent)
                {
                    used[pipeline[i].Shard] = pipeline.ChannelOf(i)!;
                }
            }
        }

        return used;
    }

    private bool IsDown(Pipeline pipeline, int index)
    {
        // A worker expects its blocking command to wait, and many end at an error. So it still goes to a member that has no leader.
        var request = pipeline[index];
        var needsShard = (request.Slot != Request.NoSlot || request.IsForShard) && channels.Blocked is null;
        return channels.Failures.IsDown(request.Shard, isRead: !request.IsWrite, needsShard)
            || (fronts.Outages.Find(request.Shard) is { DownAtMs: < long.MaxValue } && IsTieBreaker(pipeline, index));
    }

    private static bool IsTieBreaker(Pipeline pipeline, int index) => pipeline[index].IsPlainRead && ClientLibraries.IsTieBreaker(pipeline.ArgsOf(index));

    /// <summary>The requests so far need not wait for a shard that is down.</summary>
    private ValueTask<ShardChannel?> OpenAsync(ulong shard, bool triesOnce)
    {
        if (shard != ShardRoutes.Own && fronts.Links.Find(shard, channels.Loop) is null)
        {
            channels.Flush();
        }

        return channels.OpenAsync(shard, Purpose.Commands, triesOnce);
    }

    /// <returns>The first error among them; null: there is none, or the channel has closed.</returns>
    private async ValueTask<byte[]?> SkipLeadingAsync(ShardChannel channel, int replies)
    {
        byte[]? error = null;
        for (var i = 0; i < replies && await channels.NextAsync(channel, Cut.Whole) == Arrival.Reply; i++)
        {
            if (channel.Current[0] == '-')
            {
                error ??= channel.Current.ToArray();
            }

            channel.Take();
        }

        return error;
    }

    /// <returns>False: the client gets the error as it is.</returns>
    private bool TryTakeError(Pipeline pipeline, int index, ReadOnlySpan<byte> reply, byte[]? leadingError)
    {
        var error = leadingError ?? reply;
        if (FrontErrors.IsRefusal(error))
        {
            NoteRefusal(pipeline.ChannelOf(index)!, error);
            pipeline[index].Fate = Fate.Refused;
            CorrectSlot(ref pipeline[index], error);
            return true;
        }

        var reworded = channels.Failures.Translate(pipeline[index].Shard, error);
        var isAborted = reply.StartsWith("-EXECABORT "u8);
        pipeline[index].IsAbortedAsOwnerless = isAborted && FrontErrors.IsOwnerless(error);
        if (leadingError is not null && isAborted)
        {
            // The front has said QUEUED, so the client learns the cause only now.
            pipeline.Answer(index, [.. "-EXECABORT Transaction discarded because of: "u8, .. (reworded ?? leadingError).AsSpan(1)]);
            return true;
        }

        if (pipeline[index].NamesScript && FrontErrors.IsNoScript(error))
        {
            pipeline.Answer(index, error);
            pipeline[index].Fate = Fate.Refused;
            return true;
        }

        if (reworded is not null)
        {
            pipeline.Answer(index, reworded);
        }

        return reworded is not null;
    }

    /// <summary>A new prefix of <c>spread-keys</c> reaches the nodes one by one. Until it has, a shard may give a key another slot than this node did.</summary>
    private static void CorrectSlot(ref Request request, ReadOnlySpan<byte> refusal)
    {
        if (request.Slot == ClusterSlots.Anchor && FrontErrors.IsMoved(refusal))
        {
            request.Slot = ShardRoutes.SlotIn(refusal);
        }
        else if (request.Slot != Request.NoSlot && refusal.StartsWith(ShardCheck.AnchoredError))
        {
            request.Slot = ClusterSlots.Anchor;
        }
    }

    /// <summary>Takes the hint of a MOVED.</summary>
    public void NoteRefusal(ShardChannel channel, ReadOnlySpan<byte> error)
    {
        channel.MustResume = true;
        if (FrontErrors.IsMoved(error) && fronts.Routes.Learn(error) is { } member && member.Shard == channel.Shard)
        {
            fronts.Links.Prefer(member.Shard, member.Address);
        }
    }

    private void TakePiece(Pipeline pipeline, int index, ReadOnlySpan<byte> piece, bool isEnd, bool isDirect, long bytesMax)
    {
        var isDropped = pipeline.ReplyBytes > bytesMax;
        if (isDirect)
        {
            output.IsMuted = pipeline[index].IsMuted;
            output.Reply(piece, isEnd);
            pipeline.Emitted += isEnd ? 1 : 0;
        }
        else if (!isDropped)
        {
            Keep(pipeline, index, piece);
        }

        if (isEnd)
        {
            pipeline[index].Fate = isDropped && !isDirect ? Fate.Refused : Fate.Answered;
        }
    }

    private void Keep(Pipeline pipeline, int index, ReadOnlySpan<byte> piece)
    {
        if (pipeline.ReplyBytes + (long)piece.Length > Math.Min(session.Services.Options.OutputBufferBytesMax, ProtocolLimits.ReplyBytesMax))
        {
            _ = Interlocked.Increment(ref session.Services.Stats.ClientsClosedByLimit);
            throw new FrontClosedException("output buffer limit reached");
        }

        HoldInvalidations();
        pipeline.AddToReply(index, piece);
    }

    private void HoldInvalidations()
    {
        if (!_holdsMessages && session.Client.IsTracking)
        {
            _holdsMessages = true;
            messages.Hold();
        }
    }

    private static void NoteLoss(Pipeline pipeline, int index, ShardChannel channel)
    {
        var hasNotRun = channel.HasNotSeen(pipeline.OffsetOf(index)) || channel.IsLoginRefused;
        pipeline[index].Fate = hasNotRun ? Fate.Refused : Fate.Lost;
    }

    /// <summary>Asks the shards for the outcomes of the writes whose links have broken. A write stays lost if nobody knows.</summary>
    private async ValueTask RecoverAsync(Pipeline pipeline, int first, int end)
    {
        int[] lost = [.. Enumerable.Range(first, end - first).Where(i => pipeline[i].Fate == Fate.Lost)];
        foreach (var writes in lost.Where(i => pipeline[i].IsLogged).GroupBy(pipeline.ChannelOf))
        {
            var (channel, oldest) = (writes.Key!, writes.First());
            if (channel.End.BrokenLink is not { } link)
            {
                continue;
            }

            var index = Math.Max(pipeline.CommittedIndexOf(oldest), channel.IdleIndex);
            var asking = LostWrites.AskAsync(fronts, channel.Shard, link, channel.End.Id, pipeline.OffsetOf(oldest), index);
            if (await channels.TryWaitAsync(asking, channel.Shard) && await asking is { } outcomes)
            {
                TakeOutcomes(pipeline, writes, outcomes);
                if (session.Client.IsTracking && writes.Any(i => pipeline[i].Fate == Fate.Answered))
                {
                    // A transaction or script may have read keys, and the session that remembered them has gone.
                    HoldInvalidations();
                    messages.InvalidateAll(channel);
                }
            }
        }

        // A blocked read is repeated, unless its member has closed only its channel.
        if (channels.Blocked is not null && Array.Exists(lost, i => pipeline[i].Fate == Fate.Lost && (pipeline[i].IsWrite || !pipeline.ChannelOf(i)!.End.IsRetired)))
        {
            // As at a node that has lost its leader. A worker connects again, and many would end at an error.
            throw new FrontClosedException("the link of its blocked command broke");
        }
    }

    private void TakeOutcomes(Pipeline pipeline, IEnumerable<int> writes, ChannelOutcomes outcomes)
    {
        foreach (var index in writes)
        {
            if (!outcomes.Replies.TryGetValue(pipeline.EndOf(index), out var reply))
            {
                pipeline[index].Fate = outcomes.IsComplete ? Fate.Refused : Fate.Lost;
            }
            else if (reply.Length > 0 && (reply[0] != '-' || !TryTakeError(pipeline, index, reply, leadingError: null)))
            {
                pipeline.Answer(index, reply);
            }
        }
    }
}
