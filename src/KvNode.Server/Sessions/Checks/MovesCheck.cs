using System.Runtime.CompilerServices;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Holds a command until the blocked BLMOVEs that earlier writes have woken have run. In Redis, a push and the moves that it sets off are
/// one step. Here each move is an entry of its own, so an LLEN after the push could see an element that is about to leave.
/// <see cref="WaitingMoves"/> knows which keys are concerned.</summary>
internal sealed class MovesCheck : RareCheck, IWait
{
    public bool EndsBarrier => false;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Waiting.HasMoves;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        var mustWait = call.Row is { } row && !pass.HasWaitedFor(this) && MustFollowMoves(ref pass, row, call.Args);
        return mustWait ? pass.Hold(call.Args, this) : call.Proceed(ref pass);
    }

    public async ValueTask WaitAsync(Session session)
    {
        _ = await session.Reader.TryCatchUpAsync(session.Reader.Level);
        await session.Services.Waiting.WhenMovedAsync().WaitAsync(TimeSpan.FromSeconds(Limits.MovesWaitSeconds)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static bool MustFollowMoves(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        var waiting = pass.Services.Waiting;
        var client = pass.Client;
        return waiting.MayConcernMoves(spec, args) && client.WantsReplies && client.IsLoggedIn
            && waiting.MustFollowMoves(spec, args, client.Info.Database, isCurrent: pass.Direct && pass.Session.Reader.CanReadLocally);
    }
}
