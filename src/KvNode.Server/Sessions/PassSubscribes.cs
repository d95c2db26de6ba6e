using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Runs consecutive SUBSCRIBEs of a pipeline in one pass, as when a client restores 50,000 channels after a reconnect. Deferred one by one,
/// each would cost a send to the client and a note to each member. Here their confirmations count as one outstanding reply. That reply leaves when
/// the log has the new subscribers, and the client's messages wait for it.</summary>
internal static class PassSubscribes
{
    /// <summary>False: the command is deferred. That takes the read barrier, and lets a short or mixed pipeline share one log entry
    /// (<see cref="SubscribesAhead"/>).</summary>
    public static bool CanRun(ref Pass pass, CommandSpec spec) =>
        IsSubscribe(spec) && pass.Direct && !pass.IsSupervised && pass.Session.Reader.CanReadLocally
        && (pass.Client.Subscriptions.HasAnnounced || ManyFollow(pass.Services, pass.Following));

    public static Turn Run(ref Pass pass, LocalCommand command, CommandArgs args)
    {
        if (!pass.Session.Reader.IsStillPermitted(command, args, pass.Reply))
        {
            return Turn.Next;
        }

        var connection = pass.Connection;
        pass.Settle();
        connection.Replies.Expect(1);
        connection.Replies.Stream([]);

        var subscriptions = pass.Client.Subscriptions;
        var reply = connection.NewReply();
        subscriptions.HoldsNotes = true;
        try
        {
            pass.Session.Invoker.RunLocal(command, args, reply);
            RunFollowing(ref pass, reply);
        }
        finally
        {
            subscriptions.HoldsNotes = false;
        }

        subscriptions.Notify();
        _ = ConfirmAsync(subscriptions.IsAheadOfLog ? subscriptions.FlushAsync(connection.Gone) : Task.CompletedTask, connection.Replies, reply);
        if (pass.Session.Held.Wait is { } wait)
        {
            return pass.WaitFor(wait);
        }

        if (!pass.Direct)
        {
            return pass.WaitFor(BackPressure.Wait);
        }

        return connection.IsTurnOver || connection.ClosesAfterReply ? Turn.Yield : Turn.Next;
    }

    /// <summary>These commands skip the <see cref="RareChecks"/>. Only a check that supervises or renames concerns them.</summary>
    private static void RunFollowing(ref Pass pass, RespWriter reply)
    {
        var session = pass.Session;
        var pipeline = pass.Following[..Math.Min(pass.Following.Length, Limits.SubscribeRunBytesMax)];
        Span<ArgRange> ranges = stackalloc ArgRange[CommandCost.FewArguments];
        while (session.Held.Wait is null && !session.Connection.ClosesAfterReply && TryParseSubscribe(session.Services, pipeline, ranges, out var args, out var bytes))
        {
            pipeline = pipeline[bytes..];
            pass.TakeParsed(bytes);
            if (session.Gate.Admit(args, reply) is LocalCommand command)
            {
                session.Info.LastCommand = command.DisplayName;
                session.Invoker.RunLocal(command, args, reply);
            }
        }
    }

    private static async Task ConfirmAsync(Task logged, ReplyQueue replies, RespWriter reply)
    {
        using (reply)
        {
            await logged;
            replies.Deliver(reply.Written, 1);
        }
    }

    private static bool ManyFollow(SessionServices services, ReadOnlySpan<byte> pipeline)
    {
        Span<ArgRange> ranges = stackalloc ArgRange[CommandCost.FewArguments];
        for (var i = 0; i < Limits.SubscribesAheadMax; i++)
        {
            if (!TryParseSubscribe(services, pipeline, ranges, out _, out var bytes))
            {
                return false;
            }

            pipeline = pipeline[bytes..];
        }

        return true;
    }

    private static bool TryParseSubscribe(SessionServices services, ReadOnlySpan<byte> pipeline, Span<ArgRange> ranges, out CommandArgs args, out int bytes) =>
        CommandReader.TryParse(pipeline, ranges, out args, out bytes)
        && services.Executor.State.ClientRenames?.TryTranslate(ref args) != false
        && services.Table.TryFindForClients(args, out var spec) && IsSubscribe(spec);

    private static bool IsSubscribe(CommandSpec spec) => spec is LocalCommand { IsAfterWrites: true, Routing.IsForSubscribers: true };
}
