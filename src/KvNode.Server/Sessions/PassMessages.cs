using System.Diagnostics;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Publishes a message of a pass. The log only orders messages and brings them to other servers, so a node without any needs no entry.</summary>
internal static class PassMessages
{
    public static Turn Publish(ref Pass pass, WriteCommand command, TopicKind kind, CommandArgs args)
    {
        if (pass.Connection.IsPublisherSentAway)
        {
            pass.Reply.Integer(0);
            return Turn.Next;
        }

        if (NeedsEntry(ref pass))
        {
            return PassWrites.Write(ref pass, command, args);
        }

        var executor = pass.Services.Executor;
        var began = command.Stats.IsTimed ? Stopwatch.GetTimestamp() : 0;
        if (!executor.Channels.TryPublishNow(kind, args[1], args[2], out var receivers))
        {
            return PassWrites.Write(ref pass, command, args);
        }

        var replyAt = pass.Reply.Length;
        pass.Reply.Integer(receivers);
        _ = command.Stats.Calls.Add();
        executor.Stats.NoteSizes(command, args, pass.Reply, pass.Reply.Length - replyAt);
        if (began != 0)
        {
            executor.Account(command, args, began, pass.Reply, pass.Reply.Errors);
        }

        return Turn.Next;
    }

    private static bool NeedsEntry(ref Pass pass)
    {
        // The message follows its client's writes, and a subscriber gets its reply before its own message.
        if (!pass.Direct || pass.IsSupervised || pass.Client.Info.Subscriptions is not null)
        {
            return true;
        }

        // It also follows the event of a key that its client has found expired, and only an entry makes that event.
        var services = pass.Services;
        if (services.Executor.Channels.Events.WantsExpired)
        {
            return true;
        }

        var hasReplicas = services.Executor.State.Sink is { IsOnlyTapped: false };
        return !services.Engine.IsAlone || hasReplicas || SlotTable.Of(services.Store) is not null || services.Proposer.ExpectsRefusal;
    }
}
