using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Proposes a blocking pop within the pass, if its key has an element and no other client of this node waits there.</summary>
/// <remarks>
/// <para>The workers of a queue with a backlog never block, so they need no place among the <see cref="WaitingClients"/>, and no timer. Only the log
/// decides who gets an element, however. A pop that finds nothing has had no effect, and then blocks as any other does.</para>
/// <para>The commands after a blocking pop must not run before it has its element, so the session waits for the outcome. Exact copies of the pop are the
/// exception, and share its entry: if ten copies find seven elements, the first seven have them, and the eighth blocks. The copies stay in the
/// session's input until they have their replies.</para>
/// </remarks>
internal static class PassPops
{
    public static Turn Run(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        var session = pass.Session;
        if (session.ReadyPops is { Answered: 0 })
        {
            // This command has found nothing already. Its client may now stay blocked for hours, and needs no buffer meanwhile.
            session.ReadyPops = null;
            return pass.Defer(new PendingCommand(spec, args.Raw.ToArray()) { HasMissed = true });
        }

        var work = 0L;
        var count = MayPropose(ref pass, spec, args) ? CountReady(ref pass, spec, args, out work) : 0;
        if (count == 0 || !pass.Services.Waiting.TryBeginReadyPops(spec, args, pass.Client.Info.Database))
        {
            return pass.Defer(spec, args);
        }

        if (session.ReadyPops?.Login != pass.Connection.Login)
        {
            session.ReadyPops = new ReadyPops(session) { Login = pass.Connection.Login };
        }

        pass.Settle();
        session.Reader.Round = null;
        session.ReadyPops.Propose(spec, args.Raw, count, WriteCost.Of(work));
        return pass.Hold(args, OutcomeWait.Instance);
    }

    /// <summary>False in each unusual state, because a <see cref="BlockedClient"/> has the rules for these.</summary>
    private static bool MayPropose(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        var (services, connection) = (pass.Services, pass.Connection);
        if (!pass.Direct || pass.IsSupervised || args.Raw.Length > Limits.ReadyPopBytesMax)
        {
            return false;
        }

        if (connection.Channel is not null || connection.IsOverHttp || connection.IsEnding || connection.Output.Behind)
        {
            return false;
        }

        var isWatched = WriteCost.HasWatchers(services.Store) && pass.Session.Invoker.IsWatched(spec, args);
        return !isWatched && services.Engine.CanMoveClock && !services.Proposer.ExpectsRefusal;
    }

    /// <returns>The number of commands to propose: this one and its copies, as far as there are elements and the replies are short.</returns>
    private static int CountReady(ref Pass pass, CommandSpec spec, CommandArgs args, out long work)
    {
        var lookup = new Lookup(spec, args);
        var outcome = ReadAttempt.Run(ref lookup, pass.Estimates(), pass.Reply, clock: null).Outcome;
        var elements = outcome == ReadOutcome.Done ? lookup.Elements : 0;
        work = lookup.Work;

        // A check would miss the copies.
        var count = (int)Math.Min(elements, pass.Checks == 0 ? 1 + CountCopies(args.Raw, pass.Following) : 1);
        var mustMeasure = count > 1 || (count == 1 && pass.Services.Store.HoldsLongValues);
        var bytes = mustMeasure ? Math.Max(work, pass.ReplyBytesOf(spec, args)) : work;
        var bytesMax = Math.Min(Limits.ReadyPopsReplyBytesMax, pass.Services.Options.OutputBufferBytesMax / 4);
        return (int)Math.Min(count, bytesMax / Math.Max(bytes, 1));
    }

    /// <summary>The length of the first key that has elements. The target of BLMOVE is only written.</summary>
    private static long CountElements(CommandSpec spec, CommandArgs args, StoreReadView view)
    {
        foreach (var at in new KeyPositions(spec, args))
        {
            var elements = view.Hides(args[at]) ? 0 : spec.Wait!.Count(view, args[at], []);
            if (elements > 0 || spec.KeyRules.FurtherAccess != KeyAccess.None)
            {
                return elements;
            }
        }

        return 0;
    }

    private static int CountCopies(ReadOnlySpan<byte> command, ReadOnlySpan<byte> following)
    {
        var copies = 0;
        for (; copies < Limits.ReadyPopsMax - 1 && following.StartsWith(command); copies++)
        {
            following = following[command.Length..];
        }

        return copies;
    }

    private ref struct Lookup(CommandSpec spec, CommandArgs args) : IRead
    {
        private readonly CommandArgs _args = args;

        public long Elements { get; private set; }

        public long Work { get; private set; }

        public void Run(StoreReadView view, RespWriter reply)
        {
            Elements = CountElements(spec, _args, view);
            Work = Elements == 0 ? 0 : CommandCost.EstimateWork(spec, _args, view);
        }
    }

    /// <summary>The wait for the outcome of the <see cref="ReadyPops"/>.</summary>
    private sealed class OutcomeWait : IWait
    {
        public static readonly OutcomeWait Instance = new();

        public bool FollowsReplies => false;

        public bool EndsBarrier => false;

        public ValueTask WaitAsync(Session session) => session.ReadyPops!.WhenEndedAsync();

        public Turn Resume(ref Pass pass, CommandArgs args)
        {
            var pops = pass.Session.ReadyPops!;
            if (pops.Answered == 0)
            {
                // The client's rights may have changed, so the command passes the gate again before it blocks.
                var turn = RareChecks.RunAgain(ref pass, args, this);
                if (pass.Session.Held.Wait is null)
                {
                    pass.Session.ReadyPops = null;
                }

                return turn;
            }

            for (var copy = 1; copy < pops.Answered; copy++)
            {
                pass.TakeParsed(args.Raw.Length);
            }

            if (!pops.IsWorthKeeping)
            {
                pass.Session.ReadyPops = null;
            }

            // The pop is the read barrier of the commands after it. The pass has opened no view yet.
            pass.Session.Reader.Shared.TakeCommitted();
            return Turn.Next;
        }
    }
}
