using System.Runtime.CompilerServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Refuses a write before it enters the log, if it must read a key that is damaged. It is on from the first write that has failed for damage.</summary>
/// <remarks>The apply would refuse such a write too, but it syncs a note of each refusal, while all other writes wait. So a client that retries an INCR would
/// slow down the node. The check sees only the key's own record. A script, a transaction and a write that meets a damaged item still fail in the apply.</remarks>
internal sealed class DamageCheck : RareCheck
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Executor.HasRefusedWrites;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        // An outstanding write of the client may replace the key.
        if (call.Row is not WriteCommand write || !pass.Direct || pass.Client.Queued.IsOpen || !ReadsFirstKey(write, call.Args))
        {
            return call.Proceed(ref pass);
        }

        // The gate refuses a client without the right, which must learn nothing of the key.
        if (!pass.Client.IsLoggedIn || pass.Client.Check(write, call.Args, out _) != Denial.None)
        {
            return call.Proceed(ref pass);
        }

        var view = pass.Estimates();
        try
        {
            _ = view.Exists(call.Args[write.Keys.First]);
        }
        catch (IOException e) when (view.Survives(e))
        {
            var replyAt = pass.Reply.Length;
            pass.Session.Gate.RefuseByState(write, call.Args, pass.Reply, DamageReply.TextOf(e, write, call.Args));
            return Dispatcher.EndRefused(ref pass, call.Args[0], replyAt);
        }

        return call.Proceed(ref pass);
    }

    private static bool ReadsFirstKey(WriteCommand write, CommandArgs args) =>
        write.Keys.First > 0 && write.KeyAccess.HasFlag(KeyAccess.ReadWrite) && write.Cost.IsBlind?.Invoke(args) != true && !CallSize.AreLong(args);
}
