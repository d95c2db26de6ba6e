using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Commands that need each slot exactly once, and promise no snapshot: DBSIZE, RANDOMKEY, PDEL, FLUSHALL, and a page of SCAN.</summary>
/// <remarks>Each shard runs the command between FRONT.WATCH and FRONT.CHECK, which say which slots it has served all the while.</remarks>
internal sealed class AllSlots(FrontParts front)
{
    /// <summary>Sends the same reads to the owners of the slots, until one attempt has covered each slot once.</summary>
    /// <param name="accepts">Looks at the replies of an attempt, and may ask for another one. Null: it does not.</param>
    /// <returns>For each shard, its replies. Null after the client has got an error.</returns>
    public async ValueTask<byte[][][]?> ReadAsync(SlotSet needed, byte[][] commands, Func<byte[][][], bool>? accepts = null)
    {
        var patience = front.NewPatience();
        do
        {
            if (front.Routes.FindOwnerless(needed) is not null)
            {
                front.Refuse(FrontErrors.Ownerless);
                return null;
            }

            var shards = front.Routes.OwnersOf(needed);
            var replies = await SendAsync(shards, [ChannelWords.WatchSlotsCommand, .. commands, ChannelWords.CheckCommand], isWrite: false);
            if (replies.SelectMany(static ofShard => ofShard).FirstOrDefault(static reply => reply is [(byte)'-', ..]) is { } error)
            {
                front.Output.Reply(error);
                return null;
            }

            var ofCommands = Array.ConvertAll(replies, static ofShard => ofShard[1..^1]);
            if (CoverOnce(needed, replies.Select(static ofShard => ofShard[^1])) && accepts?.Invoke(ofCommands) != false)
            {
                return ofCommands;
            }

            _ = Interlocked.Increment(ref front.Session.Services.Stats.Front.RepeatedReads);
        }
        while (await patience.TryRepeatAsync());

        front.Output.Reply(front.Exchange.SetupError ?? front.ErrorOf(FrontErrors.StillMoving));
        return null;
    }

    public async ValueTask CountAsync(PendingCommand command)
    {
        if (await ReadAsync(SlotSet.All, [command.Raw]) is { } replies)
        {
            AnswerSum(replies.Select(static ofShard => ofShard[0]));
        }
    }

    /// <summary>Each shard draws a key, and the front one of these. The keys are spread evenly over the slots, so a shard counts by its slots.</summary>
    public async ValueTask DrawKeyAsync(PendingCommand command)
    {
        if (await ReadAsync(SlotSet.All, [ChannelWords.WatchSlotsCommand, command.Raw]) is not { } replies)
        {
            return;
        }

        var found = Array.FindAll(replies, static ofShard => ofShard[1] is [(byte)'$', not (byte)'-', ..]);
        var weights = Array.ConvertAll(found, static ofShard => SlotsIn(ofShard[0])!.Count);
        var drawn = Random.Shared.Next(Math.Max(1, weights.Sum()));
        var at = Array.FindIndex(weights, weight => (drawn -= weight) < 0);
        front.Output.Reply(at < 0 ? replies[0][1] : found[at][1]);
    }

    /// <summary>PDEL, FLUSHDB and FLUSHALL. Over shards they are not atomic, so their keys must be loose, or have one slot.</summary>
    public async ValueTask DeleteAsync(PendingCommand command)
    {
        byte[] pattern = command.Spec.Name == "PDEL" ? command.Args[1].ToArray() : [(byte)'*'];
        var needed = SnapshotRules.SlotsOf(pattern);
        if (front.Routes.IsSharded && needed.Count > 1 && !front.LooseKeys.Cover(SnapshotRules.PrefixOf(pattern)))
        {
            front.Refuse(FrontErrors.NotLooseDeletion(command.Spec));
            return;
        }

        // Nothing is deleted unless all owners answer.
        if (await ReadAsync(needed, []) is null)
        {
            return;
        }

        var replies = await SendAsync(front.Routes.OwnersOf(needed), [ChannelWords.WatchSlotsCommand, command.Raw, ChannelWords.CheckCommand], isWrite: true);
        var results = Array.ConvertAll(replies, static ofShard => ofShard[1]);
        var error = Array.Find(results, static result => result is [(byte)'-', ..]);
        if (Array.TrueForAll(results, static result => result is [(byte)'-', ..] && !result.AsSpan().StartsWith("-UNKNOWN "u8)))
        {
            front.Output.Reply(error);
        }
        else if (error is not null || !CoverOnce(needed, replies.Select(static ofShard => ofShard[2])))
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
    private static bool CoverOnce(SlotSet needed, IEnumerable<byte[]> checks)
    {
        var served = checks.Select(SlotsIn).ToArray();
        return Array.TrueForAll(served, static slots => slots is not null) && SnapshotRules.CoverOnce(needed, served!);
    }

    private static SlotSet? SlotsIn(byte[] reply) => reply is [(byte)'$', not (byte)'-', ..] ? SlotTexts.Parse(new ReplyReader(reply).ReadText()) : null;

    /// <returns>For each shard, its replies. One that has not come is empty.</returns>
    private async ValueTask<byte[][][]> SendAsync(ulong[] shards, byte[][] commands, bool isWrite)
    {
        using var pipeline = new Pipeline();
        foreach (var shard in shards)
        {
            Array.ForEach(commands, command => pipeline.AddFor(shard, command, isWrite));
        }

        await front.Exchange.RunAsync(pipeline);
        return [.. Enumerable.Range(0, pipeline.Count).Select(i => pipeline[i].Fate == Fate.Answered ? pipeline.ReplyOf(i).ToArray() : []).Chunk(commands.Length)];
    }

    private void AnswerSum(IEnumerable<byte[]> integers)
    {
        var reply = front.Output.BeginOwn();
        reply.Integer(integers.Sum(static integer => KeySplit.IntegerIn(integer)));
        front.Output.Reply(reply.Written);
    }
}
