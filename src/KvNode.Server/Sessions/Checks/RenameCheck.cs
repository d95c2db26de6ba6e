using System.Runtime.CompilerServices;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Applies <c>rename-command</c>: a command gets its true name before anything else looks at it, so rights, the log and statistics know only
/// that one. A name that was taken away is refused as an unknown command, and its twins with an error of their own.</summary>
internal sealed class RenameCheck : RareCheck
{
    /// <summary>A front translates the names itself.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) =>
        session.Services.Executor.State.ClientRenames is not null && !session.Services.IsSentinelPort && session.Connection.Channel is null;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        var args = call.Args;
        var renames = pass.Services.Executor.State.ClientRenames;
        var isKnown = renames?.TryTranslate(ref args) != false;
        var refusal = isKnown ? renames?.RefusalOfTwin(args) : null;
        if (isKnown && refusal is null)
        {
            return call.With(pass.Services.Table, args).Proceed(ref pass);
        }

        var isSkipped = pass.Client.BeginCommand();
        if (refusal is null)
        {
            RespError.UnknownCommand(pass.Reply, args);
        }
        else
        {
            pass.Reply.Error(refusal);
        }

        pass.Session.Transaction.Refuse();
        return isSkipped ? pass.WaitFor(BackPressure.Wait) : Turn.Next;
    }
}
