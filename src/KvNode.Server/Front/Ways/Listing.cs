using KvNode.Commands.Keys;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>KEYS over shards: one snapshot, merged in key order while the shards' lists arrive. There is never a partial list.</summary>
/// <remarks>Each shard gets the client's own command, so it sends at most one page. <see cref="ListingPart"/> is the other end.</remarks>
internal sealed class Listing(FrontParts front, PendingCommand command)
{
    private readonly KeysRequest _request = KeysRequest.Read(command.Args)!;
    private readonly List<Part> _parts = [];

    // Of the present attempt.
    private SpreadRule _rule = SpreadRule.Everything;
    private long _pageBytes;

    private enum Outcome
    {
        /// <summary>The client has its reply, which may be an error.</summary>
        Answered,

        Changed,

        /// <summary>The step has succeeded.</summary>
        Next,
    }

    public async ValueTask RunAsync()
    {
        while (await AttemptAsync(front.ScopeOfLists) != Outcome.Answered)
        {
            _ = Interlocked.Increment(ref front.Session.Services.Stats.Front.RepeatedReads);
            if (!await front.Channels.TryRepeatAsync())
            {
                var setupError = _parts.Find(static part => part.Channel.SetupError is not null)?.Channel.SetupError;
                front.Output.Reply(setupError ?? front.ErrorOf(FrontErrors.StillChanging));
                return;
            }
        }
    }

    private async ValueTask<Outcome> AttemptAsync(KeyScope scope)
    {
        var needed = scope.Rule.SlotsOf(command.Spec, command.Args, scope.Database);
        _rule = scope.Rule;
        _parts.Clear();
        if (await OpenAsync(needed) is not Outcome.Next and var failure)
        {
            return failure;
        }

        var isProbed = _parts.Count > 1 && !scope.LooseKeys.Cover(SpreadRule.PrefixOf(command.Spec, command.Args));
        var outcome = isProbed ? await BeginProbedAsync() : await BeginAsync(isProbed: false);
        if (outcome == Outcome.Next)
        {
            outcome = SnapshotRules.CoverOnce(needed, _parts.Select(static part => part.Served)) ? await MergeAsync() : Outcome.Changed;
        }

        front.Exchange.Memory.Report(ref _pageBytes, 0);
        await EndAsync();
        return outcome;
    }

    private async ValueTask<Outcome> OpenAsync(SlotSet needed)
    {
        if (front.Routes.FindOwnerless(needed) is not null)
        {
            front.Refuse(FrontErrors.Ownerless);
            return Outcome.Answered;
        }

        foreach (var shard in front.Routes.OwnersOf(needed))
        {
            if (front.Channels.Failures.IsDown(shard, isRead: true) || await front.Channels.OpenAsync(shard, Purpose.Listings) is not { } channel)
            {
                front.Output.Reply(front.Channels.Failures.Unreachable(shard));
                return Outcome.Answered;
            }

            front.Channels.FollowDatabase(channel);
            _parts.Add(new Part(channel));
        }

        return Outcome.Next;
    }

    private async ValueTask<Outcome> BeginProbedAsync()
    {
        // Other clients wait for this one's turn, so the front must have nothing to send to it meanwhile. It may read nothing.
        await front.Output.FlushAsync();
        front.Messages.Hold();
        var turns = front.Fronts.ProbedListings;
        var turn = turns.WaitAsync();
        try
        {
            await front.Channels.WaitAsync(turn);
            return await BeginAsync(isProbed: true);
        }
        finally
        {
            // The client may have gone before its turn.
            turn.GetAwaiter().UnsafeOnCompleted(() => turns.Release());
            front.Messages.Release();
        }
    }

    /// <summary>Both rounds, as far as the verdicts and the lengths of the lists.</summary>
    private async ValueTask<Outcome> BeginAsync(bool isProbed)
    {
        var list = command.Args.Behind(1, ChannelWords.Of(ChannelWords.List), ChannelWords.Of(isProbed ? 1UL : 0));
        if (isProbed)
        {
            Send(list);
            if (await TakeFromEachAsync(Cut.Whole, static (_, _) => true) is not Outcome.Next and var failure)
            {
                return failure;
            }
        }
        else
        {
            _parts.ForEach(part => part.Channel.SendSetup(list));
        }

        Send(command.Raw);
        var outcome = await TakeFromEachAsync(Cut.Whole, (part, verdict) => part.TryTakeVerdict(verdict, _rule));
        return outcome != Outcome.Next ? outcome : await TakeFromEachAsync(Cut.Header, TakeLength);
    }

    private void Send(byte[] request)
    {
        _parts.ForEach(part => part.Channel.Send(request));
        _ = front.Session.Services.Stats.Front.Forwarded.Add(_parts.Count(static part => part.Channel.Shard != ShardRoutes.Own));
        front.Channels.Flush();
    }

    private bool TakeLength(Part part, ReadOnlySpan<byte> header)
    {
        part.KeysLeft = KeySplit.IntegerIn(header) / ValuesOfKey;
        return true;
    }

    /// <summary>In RESP2 a key and its value are two elements.</summary>
    private int ValuesOfKey => _request.WithValues && front.Session.Info.Protocol == 2 ? 2 : 1;

    /// <param name="take">Returns false if the attempt has failed.</param>
    private async ValueTask<Outcome> TakeFromEachAsync(Cut cut, Func<Part, ReadOnlySpan<byte>, bool> take)
    {
        foreach (var part in _parts)
        {
            if (await front.Channels.NextAsync(part.Channel, cut) == Arrival.Closed || FrontErrors.IsRefusal(part.Channel.Current))
            {
                return Outcome.Changed;
            }

            if (part.Channel.Current[0] == '-')
            {
                front.Output.Reply(front.Channels.Failures.Translate(part.Channel.Shard, part.Channel.Current) ?? part.Channel.Current);
                return Outcome.Answered;
            }

            if (!take(part, part.Channel.Current))
            {
                return Outcome.Changed;
            }

            part.Channel.Take();
        }

        return Outcome.Next;
    }

    private async ValueTask<Outcome> MergeAsync()
    {
        var isDescending = _request.Descending;
        var firstChange = _parts.Select(static part => part.FirstChange).OfType<byte[]>()
            .Order(Comparer<byte[]>.Create((left, right) => SnapshotRules.Compare(left, right, isDescending))).FirstOrDefault();
        var keys = _parts.Sum(static part => part.KeysLeft!.Value);
        if (!SnapshotRules.MayCount(keys, _request.Limit, firstChange))
        {
            return Outcome.Changed;
        }

        using var page = new RespWriter(front.Session.Info.Protocol);
        var left = Math.Min(keys, _request.Limit);
        KeyScan.WriteHeader(page, _request.WithValues, left);
        for (; left > 0; left--)
        {
            if (await FindNextAsync() is not { } next || !SnapshotRules.IsCurrent(next.Key, firstChange, isDescending) || !await TryTakeKeyAsync(next, page))
            {
                return Outcome.Changed;
            }

            front.Exchange.Memory.Report(ref _pageBytes, page.Length);

            // After a change only the last key shows whether the page counts.
            if (firstChange is not null && page.Length > front.Session.Services.Options.OutputBufferBytesMax)
            {
                return Outcome.Changed;
            }

            if (firstChange is null && page.Length >= FrontLimits.WholeReplyBytesMax)
            {
                front.Output.Reply(page.Written, isEnd: false);
                page.Reset();
                await front.Output.FlushAsync();
                await Task.Yield();
            }
        }

        front.Output.Reply(page.Written);
        return Outcome.Answered;
    }

    /// <returns>The part whose next key comes first; null: a channel has closed.</returns>
    private async ValueTask<Part?> FindNextAsync()
    {
        Part? first = null;
        foreach (var part in _parts)
        {
            if (part.KeysLeft == 0)
            {
                continue;
            }

            if (await front.Channels.NextAsync(part.Channel, Cut.Whole) == Arrival.Closed)
            {
                return null;
            }

            if (first is null || SnapshotRules.Compare(part.Key, first.Key, _request.Descending) < 0)
            {
                first = part;
            }
        }

        return first;
    }

    /// <param name="page">Null: the key is skipped.</param>
    private async ValueTask<bool> TryTakeKeyAsync(Part part, RespWriter? page)
    {
        for (var i = 0; i < ValuesOfKey; i++)
        {
            if (await front.Channels.NextAsync(part.Channel, Cut.Whole) == Arrival.Closed)
            {
                return false;
            }

            page?.Raw(part.Channel.Current);
            part.Channel.Take();
        }

        part.KeysLeft--;
        return true;
    }

    /// <summary>Leaves each channel without a reply that is due, or closes it.</summary>
    private async ValueTask EndAsync()
    {
        foreach (var part in _parts)
        {
            var isShort = part.KeysLeft == 0 || (part.KeysLeft <= FrontLimits.SkippedKeysMax && !_request.WithValues);
            while (isShort && part.KeysLeft > 0 && await TryTakeKeyAsync(part, page: null))
            {
                // A new channel would cost more.
            }

            if (part.KeysLeft != 0)
            {
                front.Channels.Close(part.Channel);
            }
        }
    }

    private sealed class Part(ShardChannel channel)
    {
        public ShardChannel Channel => channel;

        public SlotSet Served { get; private set; } = SlotSet.Empty;

        public byte[]? FirstChange { get; private set; }

        /// <summary>Null: its list has not begun.</summary>
        public long? KeysLeft { get; set; }

        /// <summary>Of the element that the channel shows. In RESP3 that may be a pair.</summary>
        public ReadOnlySpan<byte> Key
        {
            get
            {
                var reader = new ReplyReader(channel.Current);
                if (reader.Next == '*')
                {
                    _ = reader.ReadArray();
                }

                return reader.ReadText();
            }
        }

        public bool TryTakeVerdict(ReadOnlySpan<byte> reply, SpreadRule rule)
        {
            if (ListingVerdict.Read(reply, rule) is not { } verdict)
            {
                return false;
            }

            (Served, FirstChange) = verdict;
            return true;
        }
    }
}
