using System.Runtime.CompilerServices;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Sessions;

/// <summary>Holds the writes of a node that has just started, until it has heard whether the cluster is paused. Otherwise the clients of a member that
/// restarts or joins during a cutover would write at once. The wait takes one round trip. A node that reaches no member has no leader either, so a
/// write then gets the reply of a cluster that is down.</summary>
internal sealed class UnknownPauseCheck : RareCheck, IWait
{
    public bool EndsBarrier => false;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Node.ClusterPause is { IsKnown: false } && !session.Services.IsSentinelPort;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        if (call.Row is not { } row || !WouldBeLogged(pass.Session, row, call.Args))
        {
            return call.Proceed(ref pass);
        }

        // The pass has begun without the check of a pause that the node has learned since, so only the next pass may run the write.
        if (pass.Services.Node.ClusterPause!.IsKnown || !pass.HasWaitedFor(this))
        {
            return pass.Hold(call.Args, this);
        }

        // A blocking command gets no such error before the close.
        var outcome = new ProposalOutcome(ProposalStatus.NoLeader);
        if (row.Wait?.TryReadTime(call.Args, out _) != true || pass.Connection.IsOverHttp)
        {
            pass.Services.Proposer.Failures.NotExecuted(pass.Reply, outcome);
        }

        pass.Connection.SendAwayAfter(outcome);
        return Turn.Close;
    }

    public async ValueTask WaitAsync(Session session) => await session.Services.Node.ClusterPause!.WhenKnownAsync(session.Connection.Gone);

    /// <summary>False also if the node refuses the write at once for another reason. A message changes no data, and must not fail.</summary>
    private static bool WouldBeLogged(Session session, CommandSpec spec, CommandArgs args)
    {
        var (client, engine) = (session.Client, session.Services.Engine);
        return (!client.Queued.IsOpen || spec is TransactionCommand) && !spec.Flags.HasFlag(CommandFlags.PubSub) && PauseCheck.CountsAsWrite(session, spec, args)
            && client.IsLoggedIn && !engine.Redirects && engine.Status is { IsRemoved: false, IsLeftBehind: false };
    }
}
