using System.Runtime.CompilerServices;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Holds commands during CLIENT PAUSE: all of them, or the writes. Operators pause clients to move them to another server, and write there
/// meanwhile. So the commands behind a pause take a new read barrier.</summary>
internal sealed class PauseCheck : RareCheck, IWait
{
    public override bool Supervises => true;

    public bool EndsBarrier => true;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Node.Pause.IsOn && !session.Services.IsSentinelPort;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        var isWrite = call.Row is { } row && CountsAsWrite(pass.Session, row, call.Args);
        pass.Session.Held.IsWrite = isWrite;
        return call.Row is not null && pass.Services.Node.Pause.Holds(isWrite) ? pass.Hold(call.Args, this) : call.Proceed(ref pass);
    }

    public async ValueTask WaitAsync(Session session)
    {
        var pause = session.Services.Node.Pause;
        session.Info.IsPaused = pause.IsOn;

        // The wait throws when the client leaves, which ends the session. That client may have written a newer value elsewhere, so its write must not run.
        _ = await pause.WaitAsync(session.Held.IsWrite, session.Info.Ended);
        session.Info.IsPaused = false;
    }

    /// <summary>The row has the flag or the category of a write.</summary>
    public static bool IsWrite(CommandSpec spec) => (spec.Flags & ~spec.HiddenFlags).HasFlag(CommandFlags.Write) || spec.Acl.HasFlag(AclCategories.Write);

    /// <summary>Redis holds up scripts and messages too: they may reach its replicas.</summary>
    public static bool CountsAsWrite(Session session, CommandSpec spec, CommandArgs args)
    {
        if (IsWrite(spec))
        {
            return true;
        }

        if (spec is WriteCommand && spec.RunsScript)
        {
            using var view = session.Services.Store.OpenView();
            return !ScriptCommands.DeclaresNoWrites(spec, args, view);
        }

        return spec is TransactionCommand { Step: TransactionStep.Execute } && session.Client.Queued.HasWrites;
    }
}
