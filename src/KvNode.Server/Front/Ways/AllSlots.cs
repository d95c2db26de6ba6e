using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Commands that need each slot exactly once, and promise no snapshot: DBSIZE, RANDOMKEY, PDEL, FLUSHALL, and a page of SCAN.</summary>
/// <remarks>Each shard runs the command between FRONT.WATCH and FRONT.CHECK, which say which slots it has served all the while.</remarks>
internal sealed class AllSlots(FrontParts front)
{
    /// <summary>Sends the same reads to the owners of the slots, until one attempt has covered each slot once.</summary>
    /// <param name="slotsBy">Names the slots. It is asked for each attempt, because the rule may gain a prefix.</param>
    /// <param name="accepts">Looks at the replies of an attempt, and may ask for another one. Null: it does not.</param>
    /// <returns>For each shard, its replies. Null after the client has got an error.</returns>
    public async ValueTask<byte[][][]?> ReadAsync(Func<SpreadRule, SlotSet> slotsBy, byte[][] commands, Func<byte[][][], bool>? accepts = null)
    {
        var patience = front.NewPatience();
        byte[]? setupError;
        do
        {
            var rule = front.Routes.Rule;
            var needed = slotsBy(rule);
            if (front.Routes.FindOwnerless(needed) is not null)
            {
                front.Refuse(FrontErrors.Ownerless);
                return null;
            }

            var shards = front.Routes.OwnersOf(needed);
            (var replies, setupError) = await SendAsync(shards, [ChannelWords.WatchSlotsCommand, .. commands, ChannelWords.CheckCommand], isWrite: false);
            if (replies.SelectMany(static ofShard => ofShard).FirstOrDefault(static reply => reply is [(byte)'-', ..]) is { } error)
            {
                front.Output.Reply(error);
                return null;
            }

            var ofCommands = Array.ConvertAll(replies, static ofShard => ofShard[1..^1]);
            var areAnswered = Array.TrueForAll(replies, static ofShard => !Array.Exists(ofShard, static reply => reply.Length == 0));
            if (areAnswered && CoverOnce(needed, rule, replies.Select(static ofShard => ofShard[^1])) && accepts?.Invoke(ofCommands) != false)
            {
                return ofCommands;
            }

            _ = Interlocked.Increment(ref front.Session.Services.Stats.Front.RepeatedReads);
        }
        while (await patience.TryRepeatAsync());

        front.Output.Reply(setupError ?? front.ErrorOf(FrontErrors.StillMoving));
        return null;
    }

    /// <summary>The same for the slots in which a command finds keys.</summary>
    public ValueTask<byte[][][]?> ReadAsync(PendingCommand command, byte[][] commands, Func<byte[][][], bool>? accepts = null) =>
        ReadAsync(rule => rule.SlotsOf(command.Spec, command.Args, front.Session.Info.Database), commands, accepts);

    public async ValueTask CountAsync(PendingCommand command)
    {
        if (await ReadAsync(command, [command.Raw]) is { } replies)
        {
            AnswerSum(replies.Select(static ofShard => ofShard[0]));
        }
    }

    /// <summary>Each shard draws a key, and the front one of these. The keys are spread evenly over the slots, so a shard counts by its slots.
    /// The anchor slot counts as much as an average shard.</summary>
    public async ValueTask DrawKeyAsync(PendingCommand command)
    {
        if (await ReadAsync(command, [ChannelWords.WatchSlotsCommand, command.Raw]) is not { } replies)
        {
            return;
        }

        var found = Array.FindAll(replies, static ofShard => ofShard[1] is [(byte)'$', not (byte)'-', ..]);
        var weights = Array.ConvertAll(found, ofShard => WeightOf(SlotsIn(ofShard[0], front.Routes.Rule)!));
        var drawn = Random.Shared.Next(Math.Max(1, weights.Sum()));
        var at = Array.FindIndex(weights, weight => (drawn -= weight) < 0);
        front.Output.Reply(at < 0 ? replies[0][1] : found[at][1]);

        int WeightOf(SlotSet slots) => Math.Max(1, slots.Count + (slots.HasAnchor ? ClusterSlots.Count / replies.Length : 0));
    }

    /// <summary>PDEL, FLUSHDB and FLUSHALL. Over shards they are not atomic, so their keys must be loose, or have one slot.</summary>
    public async ValueTask DeleteAsync(PendingCommand command)
    {
        if (IsRefused(command, front.ScopeOfLists))
        {
            return;
        }

        // Nothing is deleted unless all owners answer. This node may learn a new prefix meanwhile.
        var areReady = await ReadAsync(command, []) is not null;
        var scope = front.ScopeOfLists;
        if (!areReady || IsRefused(command, scope))
        {
            return;
        }

        var needed = scope.Rule.SlotsOf(command.Spec, command.Args, scope.Database);
        var (replies, _) = await SendAsync(front.Routes.OwnersOf(needed), [ChannelWords.WatchSlotsCommand, command.Raw, ChannelWords.CheckCommand], isWrite: true);
        var results = Array.ConvertAll(replies, static ofShard => ofShard[1]);
        var error = Array.Find(results, static result => result is [(byte)'-', ..]);
        if (Array.TrueForAll(results, static result => result is [(byte)'-', ..] && !result.AsSpan().StartsWith("-UNKNOWN "u8)))
        {
            front.Output.Reply(error);
        }
        else if (error is not null || Array.Exists(results, static result => result.Length == 0) || !CoverOnce(needed, scope.Rule, replies.Select(static ofShard => ofShard[2])))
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

    /// <param name="checks">The replies of FRONT.CHECK.</param>
    private static bool CoverOnce(SlotSet needed, SpreadRule rule, IEnumerable<byte[]> checks)
    {
        var served = checks.Select(check => SlotsIn(check, rule)).ToArray();
        return Array.TrueForAll(served, static slots => slots is not null) && SnapshotRules.CoverOnce(needed, served!);
    }

    private static SlotSet? SlotsIn(byte[] reply, SpreadRule rule) => reply is [(byte)'$', not (byte)'-', ..] ? SlotTexts.Parse(new ReplyReader(reply).ReadText(), rule) : null;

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

    /// <returns>For each shard, its replies. One that has not come is empty.</returns>
    private async ValueTask<(byte[][][] Replies, byte[]? SetupError)> SendAsync(ulong[] shards, byte[][] commands, bool isWrite)
    {
        using var pipeline = new Pipeline();
        foreach (var shard in shards)
        {
            Array.ForEach(commands, command => pipeline.AddFor(shard, command, isWrite));
        }

        await front.Exchange.RunAsync(pipeline);
        var replies = Enumerable.Range(0, pipeline.Count).Select(i => pipeline[i].Fate == Fate.Answered ? pipeline.ReplyOf(i).ToArray() : []);
        return ([.. replies.Chunk(commands.Length)], pipeline.FindSetupError(0, pipeline.Count));
    }

    private void AnswerSum(IEnumerable<byte[]> integers)
    {
        var reply = front.Output.BeginOwn();
        reply.Integer(integers.Sum(static integer => KeySplit.IntegerIn(integer)));
        front.Output.Reply(reply.Written);
    }
}
