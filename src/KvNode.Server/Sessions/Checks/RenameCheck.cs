using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Applies <c>rename-command</c>: a command gets its true name before anything else looks at it, so rights, the log and statistics know only
/// that one. A name that was taken away is refused as an unknown command.</summary>
internal sealed class RenameCheck : RareCheck
{
    /// <summary>A front translates the names itself.</summary>
    public override bool IsOn(Session session) =>
        session.Services.Executor.State.ClientRenames is not null && !session.Services.IsSentinelPort && session.Connection.Channel is null;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        var args = call.Args;
        if (pass.Services.Executor.State.ClientRenames?.TryTranslate(ref args) != false)
        {
            return call.With(pass.Services.Table, args).Proceed(ref pass);
        }

        var isSkipped = pass.Client.BeginCommand();
        RespError.UnknownCommand(pass.Reply, args);
        pass.Session.Transaction.Refuse();
        return isSkipped ? pass.WaitFor(BackPressure.Wait) : Turn.Next;
    }
}
