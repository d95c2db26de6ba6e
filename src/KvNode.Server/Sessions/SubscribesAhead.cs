using System.Text;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Lets the SUBSCRIBEs of a pipeline share one log entry. They run one by one, so each would wait for a commit of its own.</summary>
internal static class SubscribesAhead
{
    /// <summary>Announces the channels of the same commands behind this one. It changes no result but a count that may be too high for a moment.</summary>
    public static void Expect(PendingCommand command, ClientState client)
    {
        // A pattern may be refused, and each one slows down all messages.
        if (command.Spec.Name == "PSUBSCRIBE")
        {
            return;
        }

        var kind = command.Spec.HasKeys ? TopicKind.ShardChannel : TopicKind.Channel;
        var rest = command.Pipeline.Span;
        Span<ArgRange> ranges = stackalloc ArgRange[CommandCost.FewArguments];
        for (var i = 0; i < Limits.SubscribesAheadMax && CommandReader.TryParse(rest, ranges, out var args, out var consumed); i++)
        {
            rest = rest[consumed..];
            if (args.Count < 2 || !Ascii.EqualsIgnoreCase(args[0], command.Spec.Name) || client.Login.Rights.Check(command.Spec, args, out _) != Denial.None)
            {
                continue;
            }

            for (var at = 1; at < args.Count && args[at].Length <= Limits.ChannelBytesMax; at++)
            {
                client.Subscriptions.Expect(kind, args[at]);
            }
        }
    }
}
