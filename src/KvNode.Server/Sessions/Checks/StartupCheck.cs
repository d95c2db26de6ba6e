using System.Runtime.CompilerServices;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Holds commands while the <see cref="StartupGate"/> is closed. A new member listens before it has its cluster's state, and so knows no
/// password yet. Only health checks pass meanwhile. A client whose command has waited in vain is turned away for good: that command may have been
/// SELECT or MULTI, and the next one would run without it.</summary>
internal sealed class StartupCheck : RareCheck, IWait
{
    public bool EndsBarrier => false;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => !session.Services.Startup.IsOpen || session.IsTurnedAway;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        if (IsHealthCheck(pass.Services, call.Args))
        {
            return call.Proceed(ref pass);
        }

        return pass.Session.IsTurnedAway ? TurnAway(ref pass, call.Args) : pass.Hold(call.Args, this);
    }

    public async ValueTask WaitAsync(Session session) => session.IsTurnedAway = !await session.Services.Startup.WaitAsync(session.Connection.Gone);

    /// <summary>The command still has the name that its client has sent.</summary>
    public Turn Resume(ref Pass pass, CommandArgs args) => RareChecks.Run(ref pass, args);

    // A renamed command could have the name of a health check.
    private static bool IsHealthCheck(SessionServices services, CommandArgs args) =>
        services.Executor.State.ClientRenames?.TryTranslate(ref args) != false
        && services.Table.TryFindForClients(args, out var spec) && services.Startup.LetsPass(spec);

    private static Turn TurnAway(ref Pass pass, CommandArgs args)
    {
        if (pass.Services.Table.TryFindForClients(args, out var spec) && spec.Routing.Publishes is not null)
        {
            // Redis refuses no message, so many publishers end by an error.
            pass.Reply.Integer(0);
        }
        else
        {
            pass.Reply.Error(pass.Services.Startup.WaitsForUpgrade ? RespError.LoadingForUpgrade : RespError.Loading);
            pass.Connection.HangUp();
        }

        pass.Connection.Stop();
        return Turn.Next;
    }
}
