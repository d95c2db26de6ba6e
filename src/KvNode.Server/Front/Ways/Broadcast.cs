using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Admin;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>A change of users, functions, scripts or settings. Each shard has its own, so all must run it. <see cref="Agreement"/> decides the reply.</summary>
internal sealed class Broadcast(FrontParts front, PendingCommand command)
{
    public async ValueTask RunAsync()
    {
        if (command.Spec.Crossing == Crossing.Settings && await TryAnswerAtNodeAsync())
        {
            return;
        }

        var answers = await (command.Spec.Crossing == Crossing.Settings && Array.Exists(SettingNames(), IsSpreadKeys) ? SendToAnchorAsync() : SendAsync());

        // Another client's change of the same item may be on its way.
        ulong[] missed;
        do
        {
            answers = await AddStatesAsync(answers);
            missed = Agreement.Missed(answers);
        }
        while (missed.Length > 0 && Array.TrueForAll(answers, static answer => answer.HasSucceeded) && await front.Channels.TryRepeatAsync());

        if (missed.Length == 0)
        {
            front.Output.Reply(Agreement.ReplyOf(answers));
            return;
        }

        var cause = answers.FirstOrDefault(answer => missed.Contains(answer.Shard) && answer.Reply is [(byte)'-', ..])?.Reply;
        front.Refuse($"UNKNOWN the change may have missed these shards, and is safe to repeat: {string.Join(' ', missed.Select(front.Routes.NameOf))}"
            + (cause is null ? "" : $" ({Encoding.UTF8.GetString(cause.AsSpan(1..^2))})"));
    }

    private static bool IsSpreadKeys(byte[] name) => Ascii.EqualsIgnoreCase(name, ClusterSettings.SpreadKeysName);

    private string[] UserNames() => [.. command.Args.CopyFrom(2).Take(command.Spec.Name == "ACL|SETUSER" ? 1 : int.MaxValue).Select(Encoding.Latin1.GetString)];

    /// <summary>The names of a CONFIG SET.</summary>
    private byte[][] SettingNames() => [.. command.Args.CopyFrom(2).Where(static (_, i) => i % 2 == 0)];

    /// <summary>A setting such as <c>maxclients</c> is the node's own. <c>sync-pairs</c> is each shard's.</summary>
    private async ValueTask<bool> TryAnswerAtNodeAsync()
    {
        var names = SettingNames();
        var own = names.Count(static name => OwnConfigCommands.OwnNameOf(name) is not null);
        if (Array.Exists(names, static name => Ascii.EqualsIgnoreCase(name, "sync-pairs"u8)))
        {
            front.Refuse(CrossingRules.OfDataPort(command.Spec));
        }
        else if (names.Length > 1 && Array.Exists(names, IsSpreadKeys))
        {
            front.Refuse($"ERR CONFIG SET over shards takes {ClusterSettings.SpreadKeysName} in a command of its own");
        }
        else if (own == names.Length)
        {
            await front.ForwardAsync(new Request { IsWrite = true }, command.Raw);
        }
        else if (own > 0)
        {
            front.Refuse("ERR CONFIG SET over shards takes the settings of this node and those of the cluster in separate commands");
        }
        else
        {
            return false;
        }

        return true;
    }

    /// <summary>All shards get the command before any reply counts, because it may end the client's own session.</summary>
    private async ValueTask<ShardAnswer[]> SendAsync()
    {
        var shards = front.Routes.All;
        foreach (var shard in shards)
        {
            _ = await front.Channels.OpenAsync(shard);
        }

        using var pipeline = new Pipeline();
        Array.ForEach(shards, shard => pipeline.AddFor(shard, command.Raw, isWrite: true));
        await front.Exchange.RunAsync(pipeline);
        return [.. shards.Select((shard, i) =>
            new ShardAnswer(shard, pipeline[i].Fate == Fate.Answered && !FrontErrors.IsFailure(pipeline.ReplyOf(i).Span) ? pipeline.ReplyOf(i).ToArray() : null, State: null))];
    }

    /// <summary>The anchor shard decides on a new prefix, and the others learn it from there. So its reply stands for all.</summary>
    private async ValueTask<ShardAnswer[]> SendToAnchorAsync()
    {
        var reply = await front.AskAsync(new Request { Slot = front.Routes.Rule.MessageSlot, IsWrite = true }, command.Raw);
        return Array.ConvertAll(front.Routes.All, shard => new ShardAnswer(shard, FrontErrors.IsFailure(reply) ? null : reply, State: null));
    }

    private async ValueTask<ShardAnswer[]> AddStatesAsync(ShardAnswer[] answers)
    {
        var (kind, names) = command.Spec.Crossing switch
        {
            Crossing.Users => (ChannelWords.Users, UserNames()),
            Crossing.Functions => (ChannelWords.Functions, [ChannelWords.Functions]),
            Crossing.Settings => (ChannelWords.Settings, [.. SettingNames().Select(static name => ClusterSettings.Find(name)?.Name ?? "")]),
            _ => ("", []),
        };

        // Scripts are named by their content, so a success says all.
        if (kind.Length == 0 || !Array.Exists(answers, static answer => answer.HasSucceeded))
        {
            return Array.ConvertAll(answers, static answer => answer with { State = answer.HasSucceeded ? "" : null });
        }

        var question = ChannelWords.Encode(ChannelWords.State, ChannelWords.Of(kind));
        var asking = Task.WhenAll(answers.Select(answer => answer.Reply is null ? Task.FromResult<byte[]?>(null) : front.Fronts.Calls.AskAsync(answer.Shard, question)));
        if (!await front.Channels.TryWaitAsync(asking, front.Routes.All))
        {
            return Array.ConvertAll(answers, static answer => answer with { Reply = null, State = null });
        }

        var states = await asking;
        return [.. answers.Zip(states, (answer, state) => answer with { State = state is null ? null : Describe(StateItem.Read(state), names) })];
    }

    private static string Describe(Dictionary<string, string> items, string[] names) => string.Join('\0', names.Select(name => items.GetValueOrDefault(name, "\0")));
}
