using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Lets the SUBSCRIBEs of a pipeline share one log entry. They run one by one, so each would wait for a commit of its own.</summary>
internal static class SubscribesAhead
{
    /// <summary>Finds the new topics of a permitted command and of those behind it, up to one that could see them too early.</summary>
    /// <returns>See <see cref="Topic.Key"/>.</returns>
    public static byte[][] TopicsOf(PendingCommand command, CommandTable table, ClientState client)
    {
        var keys = new HashSet<byte[]>(KeyComparer.Instance);
        if (!CallSize.AreLong(command.Args))
        {
            AddTopics(command.Spec, command.Args, client, keys);
        }

        var pipeline = command.Pipeline.Span;
        Span<ArgRange> ranges = stackalloc ArgRange[CommandCost.FewArguments];
        for (var i = 0; i < Limits.SubscribesAheadMax && CommandReader.TryParse(pipeline, ranges, out var args, out var consumed); i++)
        {
            pipeline = pipeline[consumed..];
            if (args.Count == 0 || !table.TryFindForClients(args, out var spec) || !spec.Routing.IsForSubscribers || spec is LocalCommand { IsNeverQueued: true })
            {
                break;
            }

            if (spec is LocalCommand { IsAfterWrites: true } && client.Check(spec, args, out _) == Denial.None)
            {
                AddTopics(spec, args, client, keys);
            }
        }

        return [.. keys];
    }

    private static void AddTopics(CommandSpec spec, CommandArgs args, ClientState client, HashSet<byte[]> keys)
    {
        var kind = spec.Routing.Topics ?? TopicKind.Channel;
        var bytesMax = kind == TopicKind.Pattern ? CommandLimits.PatternBytesMax : Limits.ChannelBytesMax;
        for (var at = 1; at < args.Count && args[at].Length <= bytesMax; at++)
        {
            if (!client.Subscriptions.Has(kind, args[at]))
            {
                _ = keys.Add([(byte)kind, .. args[at]]);
            }
        }
    }
}
