using KvNode.Commands.Table;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Runs a command or a transaction whose keys have several slots, in parts.</summary>
/// <remarks>Reads are one snapshot. Loose keys need none, and only they may be written so.</remarks>
internal sealed class SplitCalls(FrontParts front)
{
    private static readonly byte[] Exec = ChannelWords.Encode("EXEC");

    /// <summary>Its row <see cref="Crossings.extension(Crossing).MaySplit"/>, and it reads or has only loose keys.</summary>
    public async ValueTask RunAsync(PendingCommand command, bool isLoose)
    {
        if (command.Spec is not WriteCommand)
        {
            await ReadAsync([command], isLoose, isTransaction: false);
            return;
        }

        var parts = KeySplit.Cut(command.Spec, command.Args, front.Scope);
        using var pipeline = PipelineOf(parts, isWrite: true, isLoose);
        if (await TryRunAsync(pipeline, isLoose) && !TryAnswerFailure(pipeline))
        {
            Join(command, parts, RepliesOf(pipeline));
        }
    }

    /// <summary>Runs plain reads. Each shard gets one part of a command, unless one of its slots has just left.</summary>
    public async ValueTask ReadAsync(IReadOnlyList<PendingCommand> commands, bool isLoose, bool isTransaction)
    {
        if (!await TryAnswerReadsAsync(commands, isLoose, isTransaction, front.Routes.OwnerOf))
        {
            _ = await TryAnswerReadsAsync(commands, isLoose, isTransaction, shardOf: null);
        }
    }

    /// <summary>A transaction of loose keys becomes one transaction for each slot.</summary>
    public async ValueTask WriteAsync(IReadOnlyList<PendingCommand> commands)
    {
        var parts = commands.Select(command => KeySplit.Cut(command.Spec, command.Args, front.Scope)).ToArray();
        var bySlot = parts.SelectMany(static ofCommand => ofCommand).GroupBy(static part => part.Slot).ToArray();
        using var pipeline = new Pipeline();
        foreach (var ofSlot in bySlot)
        {
            var leadingReplies = ofSlot.Count() + 1 + (front.Caching.Length > 0 ? 1 : 0);
            var request = new Request { Slot = ofSlot.Key, IsWrite = true, IsLogged = true, IsLoose = true, LeadingReplies = leadingReplies };
            _ = pipeline.Add(request, Exec, [.. front.Caching, .. ChannelWords.MultiCommand, .. ofSlot.SelectMany(static part => part.Raw)]);
            pipeline.MakerBytes += ofSlot.Sum(static part => part.HeldBytes);
        }

        await front.Forwarder.RunAsync(pipeline, emits: false);
        if (!TryAnswerFailure(pipeline))
        {
            var replies = bySlot.Index().ToDictionary(static slot => slot.Item.Key, slot => new Queue<ReadOnlyMemory<byte>>(KeySplit.ElementsOf(pipeline.ReplyOf(slot.Index))));
            Join(commands, parts, part => replies[part.Slot].Dequeue());
        }
    }

    private static ReadOnlyMemory<byte>[] RepliesOf(Pipeline pipeline) => [.. Enumerable.Range(0, pipeline.Count).Select(pipeline.ReplyOf)];

    /// <returns>False: a shard has refused a part of several slots, and the client has no reply yet.</returns>
    private async ValueTask<bool> TryAnswerReadsAsync(IReadOnlyList<PendingCommand> commands, bool isLoose, bool isTransaction, Func<int, ulong>? shardOf)
    {
        var parts = commands.Select(command => KeySplit.Cut(command.Spec, command.Args, front.Scope, shardOf)).ToArray();
        using var pipeline = PipelineOf(parts.SelectMany(static ofCommand => ofCommand), isWrite: false, isLoose);
        if (!await TryReadAsync(pipeline, isLoose))
        {
            return true;
        }

        var replies = RepliesOf(pipeline);
        if (shardOf is not null && Array.Exists(replies, static reply => reply.Span.StartsWith("-CROSSSLOT "u8)))
        {
            return false;
        }

        var next = 0;
        if (!isTransaction)
        {
            Join(commands[0], parts[0], replies);
        }
        else if (Array.Find(replies, static reply => FrontErrors.IsOfShard(reply.Span)) is { IsEmpty: false } error)
        {
            front.Output.Reply(error.Span);
        }
        else
        {
            Join(commands, parts, _ => replies[next++]);
        }

        return true;
    }

    private Pipeline PipelineOf(IEnumerable<SlotPart> parts, bool isWrite, bool isLoose)
    {
        var pipeline = new Pipeline();
        foreach (var part in parts)
        {
            var request = new Request { Slot = part.Slot, IsWrite = isWrite, IsLogged = isWrite, IsLoose = isLoose, LeadingReplies = front.Caching.Length > 0 ? 1 : 0 };
            _ = pipeline.Add(request, part.Raw, front.Caching);
            pipeline.MakerBytes += part.HeldBytes;
        }

        return pipeline;
    }

    /// <summary>Runs the parts of a read within the <see cref="PartRoom"/>.</summary>
    /// <inheritdoc cref="TryRunAsync" path="/returns"/>
    private async ValueTask<bool> TryReadAsync(Pipeline pipeline, bool isLoose)
    {
        var room = front.Fronts.PartRoom;
        var hasRead = await (room.SharesOfNext is > 0 and var shares ? TryReadReservedAsync(pipeline, isLoose, shares) : TryRunAsync(pipeline, isLoose));
        room.NoteReply(pipeline.ReplyBytes);
        return hasRead;
    }

    private async ValueTask<bool> TryReadReservedAsync(Pipeline pipeline, bool isLoose, long shares)
    {
        // Other clients wait for this reservation, so the front must have nothing to send meanwhile to a client that may not read.
        pipeline.CountIn(front.Exchange.Memory);
        await front.Output.FlushAsync();
        front.Messages.Hold();
        var reservation = front.Fronts.PartRoom.TryReserveAsync(shares, front.Session.Connection.Gone);
        try
        {
            _ = await front.Channels.WaitAsync(reservation);
            return await TryRunAsync(pipeline, isLoose);
        }
        finally
        {
            _ = front.Fronts.PartRoom.ReleaseAsync(reservation, shares);
            front.Messages.Release();
        }
    }

    /// <returns>False after the client has got an error.</returns>
    private async ValueTask<bool> TryRunAsync(Pipeline pipeline, bool isLoose)
    {
        if (isLoose)
        {
            await front.Forwarder.RunAsync(pipeline, emits: false);
            return true;
        }

        SnapshotAttempt attempt;
        do
        {
            pipeline.Restart(front.Routes.OwnerOf);
            attempt = await new KeySnapshot(front.Fronts, front.Exchange).ReadAsync(pipeline, 0, pipeline.Count);
        }
        while (attempt.MayRepeat && await front.Channels.TryRepeatAsync());

        if (!attempt.IsCurrent)
        {
            front.Output.Reply(attempt.ShardError ?? attempt.SetupError ?? front.ErrorOf(FrontErrors.StillChanging));
        }

        return attempt.IsCurrent;
    }

    /// <summary>An error of a write says that it had no effect. So the client gets a part's error only if no part can have had one.</summary>
    private bool TryAnswerFailure(Pipeline parts)
    {
        var replies = RepliesOf(parts);
        var failed = Array.FindAll(replies, static reply => reply.Span[0] == '-');
        if (failed.Length == 0)
        {
            return false;
        }

        var hasNoEffect = failed.Length == replies.Length && !Array.Exists(failed, static reply => reply.Span.StartsWith("-UNKNOWN "u8));
        front.Output.Reply(hasNoEffect ? failed[0].Span : front.ErrorOf(FrontErrors.PartlyDone(failed[0].Span)));
        return true;
    }

    private void Join(PendingCommand command, SlotPart[] parts, ReadOnlyMemory<byte>[] replies)
    {
        var reply = front.Output.BeginOwn();
        KeySplit.Join(command.Spec, parts, replies, reply);
        front.Output.Reply(reply.Written);
    }

    /// <param name="replyOf">It is called for each part, in their order.</param>
    private void Join(IReadOnlyList<PendingCommand> commands, SlotPart[][] parts, Func<SlotPart, ReadOnlyMemory<byte>> replyOf)
    {
        var reply = front.Output.BeginOwn();
        reply.ArrayHeader(commands.Count);
        foreach (var (command, ofCommand) in commands.Zip(parts))
        {
            KeySplit.Join(command.Spec, ofCommand, Array.ConvertAll(ofCommand, part => replyOf(part)), reply);
        }

        front.Output.Reply(reply.Written);
    }
}
