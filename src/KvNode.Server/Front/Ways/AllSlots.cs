using System.Text;
using KvNode.Commands.Keys;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>One shard's part of an attempt of <see cref="AllSlots"/>.</summary>
/// <param name="Replies">To the caller's commands. One that has not come is empty.</param>
/// <param name="Served">The shard has served these slots all the while. Null: they have changed, or it has not said.</param>
internal sealed record ShardPart(byte[][] Replies, SlotSet? Served)
{
    /// <summary>To the only command.</summary>
    public byte[] Reply => Replies.Single();
}

/// <summary>Commands that need each slot exactly once, and promise no snapshot: DBSIZE, RANDOMKEY, MEMORY PREFIXES, PDEL, FLUSHALL, and a page of SCAN.</summary>
/// <remarks>Each shard runs the command between FRONT.WATCH and FRONT.CHECK, which say which slots it has served all the while.</remarks>
internal sealed class AllSlots(FrontParts front)
{
    /// <summary>Sends the same reads to the owners of the slots, until one attempt has covered each slot once.</summary>
    /// <param name="slotsBy">Names the slots. It is asked for each attempt, because the rule may gain a prefix.</param>
    /// <param name="read">Reads one shard's replies, none of which is an error. By null it asks for another attempt.</param>
    /// <param name="isResult">True for an error that is a shard's result, and does not end the command.</param>
    /// <returns>One result for each shard. Null after the client has got an error.</returns>
    public async ValueTask<T[]?> ReadAsync<T>(Func<SpreadRule, SlotSet> slotsBy, byte[][] commands, Func<ShardPart, T?> read, Predicate<byte[]>? isResult = null)
        where T : class
    {
        Attempt attempt;
        do
        {
            var rule = front.Routes.Rule;
            var needed = slotsBy(rule);
            if (front.Routes.FindOwnerless(needed) is not null)
            {
                front.Refuse(FrontErrors.Ownerless);
                return null;
            }

            attempt = await SendAsync(needed, rule, commands, isWrite: false, isResult);
            if (attempt.Error is { } error)
            {
                front.Output.Reply(error);
                return null;
            }

            if (attempt.IsComplete && attempt.Parts.Select(read).OfType<T>().ToArray() is var results && results.Length == attempt.Parts.Length)
            {
                return results;
            }

            _ = Interlocked.Increment(ref front.Session.Services.Stats.Front.RepeatedReads);
        }
        while (await front.Channels.TryRepeatAsync());

        front.Output.Reply(attempt.SetupError ?? front.ErrorOf(FrontErrors.StillMoving));
        return null;
    }

    /// <summary>The same for the slots in which a command finds keys.</summary>
    public ValueTask<T[]?> ReadAsync<T>(PendingCommand command, byte[][] commands, Func<ShardPart, T?> read, Predicate<byte[]>? isResult = null)
        where T : class => ReadAsync(rule => rule.SlotsOf(command.Spec, command.Args, front.Session.Info.Database), commands, read, isResult);

    public async ValueTask CountAsync(PendingCommand command)
    {
        if (await ReadAsync(command, [command.Raw], static part => part.Reply) is { } counts)
        {
            AnswerSum(counts);
        }
    }

    /// <summary>A prefix may be among the largest only in the sum, so each shard gives all its rows.</summary>
    public async ValueTask RankPrefixesAsync(PendingCommand command)
    {
        var error = front.Output.BeginOwn();
        if (!PrefixCommands.TryRead(command.Args, error, out var prefix, out var count))
        {
            front.Output.Reply(error.Written);
            return;
        }

        var forAll = ChannelWords.Encode("MEMORY", ChannelWords.Of("PREFIXES"), prefix, ChannelWords.Of("COUNT"), ChannelWords.Of(int.MaxValue));
        if (await ReadAsync(command, [forAll], static part => HasNoKeys(part.Reply) ? [] : PrefixSize.Parse(ServerReply.Parse(part.Reply)), HasNoKeys) is { } lists)
        {
            var reply = front.Output.BeginOwn();
            PrefixCommands.Write(reply, prefix, PrefixSize.Merge(lists, Encoding.Latin1.GetString(prefix)), count);
            front.Output.Reply(reply.Written);
        }

        // Another shard may have keys with the star.
        static bool HasNoKeys(byte[] reply) => RespError.Is(reply, PrefixCommands.StarError);
    }

    /// <summary>Each shard draws a key, and the front one of these. The keys are spread evenly over the slots, so a shard counts by its slots.
    /// The anchor slot counts as much as an average shard.</summary>
    public async ValueTask DrawKeyAsync(PendingCommand command)
    {
        if (await ReadAsync(command, [command.Raw], static part => part) is not { } parts)
        {
            return;
        }

        var found = Array.FindAll(parts, static part => ChannelWords.IsString(part.Reply));
        var weights = Array.ConvertAll(found, part => WeightOf(part.Served!));
        var drawn = Random.Shared.Next(Math.Max(1, weights.Sum()));
        var at = Array.FindIndex(weights, weight => (drawn -= weight) < 0);
        front.Output.Reply(at < 0 ? parts[0].Reply : found[at].Reply);

        int WeightOf(SlotSet slots) => Math.Max(1, slots.Count + (slots.HasAnchor ? ClusterSlots.Count / parts.Length : 0));
    }

    /// <summary>PDEL, FLUSHDB and FLUSHALL. Over shards they are not atomic, so their keys must be loose, or have one slot.</summary>
    public async ValueTask DeleteAsync(PendingCommand command)
    {
        if (IsRefused(command, front.ScopeOfLists))
        {
            return;
        }

        // Nothing is deleted unless all owners answer. This node may learn a new prefix meanwhile.
        var areReady = await ReadAsync(command, [], static part => part) is not null;
        var scope = front.ScopeOfLists;
        if (!areReady || IsRefused(command, scope))
        {
            return;
        }

        var needed = scope.Rule.SlotsOf(command.Spec, command.Args, scope.Database);
        var attempt = await SendAsync(needed, scope.Rule, [command.Raw], isWrite: true);
        var results = Array.ConvertAll(attempt.Parts, static part => part.Reply);
        var error = Array.Find(results, static result => result is [(byte)'-', ..]);
        if (Array.TrueForAll(results, static result => result is [(byte)'-', ..] && !result.AsSpan().StartsWith("-UNKNOWN "u8)))
        {
            front.Output.Reply(error);
        }
        else if (error is not null || !attempt.IsComplete)
        {
            front.Refuse(FrontErrors.PartlyDone(error ?? "-a slot has moved or a link broke meanwhile, so send it again\r\n"u8));
        }
        else if (results[0][0] == ':')
        {
            AnswerSum(results);
        }
        else
        {
            front.Output.Reply(results[0]);
        }
    }

    /// <returns>True after the client has got the error.</returns>
    private bool IsRefused(PendingCommand deletion, in KeyScope scope)
    {
        var refusal = front.Routes.IsSharded ? CrossingRules.RefusalOfDeletion(deletion.Spec, deletion.Args, scope) : null;
        if (refusal is not null)
        {
            front.Refuse(refusal);
        }

        return refusal is not null;
    }

    private async ValueTask<Attempt> SendAsync(SlotSet needed, SpreadRule rule, byte[][] commands, bool isWrite, Predicate<byte[]>? isResult = null)
    {
        byte[][] probed = [ChannelWords.WatchSlotsCommand, .. commands, ChannelWords.CheckCommand];
        using var pipeline = new Pipeline();
        foreach (var shard in front.Routes.OwnersOf(needed))
        {
            Array.ForEach(probed, command => pipeline.AddFor(shard, command, isWrite));
        }

        await front.Exchange.RunAsync(pipeline);
        byte[][] replies = [.. Enumerable.Range(0, pipeline.Count).Select(i => pipeline[i].Fate == Fate.Answered ? pipeline.ReplyOf(i).ToArray() : [])];
        ShardPart[] parts = [.. replies.Chunk(probed.Length).Select(ofShard => new ShardPart(ofShard[1..^1], ProbeReply.Read(ofShard[^1], rule)))];
        var areAnswered = Array.TrueForAll(replies, static reply => reply.Length > 0) && Array.TrueForAll(parts, static part => part.Served is not null);
        return new Attempt(
            parts,
            IsComplete: areAnswered && SnapshotRules.CoverOnce(needed, parts.Select(static part => part.Served!)),
            Error: Array.Find(replies, reply => reply is [(byte)'-', ..] && isResult?.Invoke(reply) != true),
            SetupError: pipeline.FindSetupError(0, pipeline.Count));
    }

    private void AnswerSum(IEnumerable<byte[]> integers)
    {
        var reply = front.Output.BeginOwn();
        reply.Integer(integers.Sum(static integer => KeySplit.IntegerIn(integer)));
        front.Output.Reply(reply.Written);
    }

    /// <param name="IsComplete">All replies have come, and each needed slot was served by exactly one shard.</param>
    /// <param name="Error">The first one among the replies.</param>
    /// <param name="SetupError">See <see cref="Pipeline.FindSetupError"/>.</param>
    private sealed record Attempt(ShardPart[] Parts, bool IsComplete, byte[]? Error, byte[]? SetupError);
}
