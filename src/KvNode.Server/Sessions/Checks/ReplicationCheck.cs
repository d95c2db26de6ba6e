using System.Runtime.CompilerServices;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Obeys <c>min-replicas-to-write</c> and <c>replica-serve-stale-data no</c>. A write waits only if the node has not counted its replicas yet.
/// The commands that an operator needs to end such a state always pass.</summary>
internal sealed class ReplicationCheck : RareCheck, IWait
{
    public bool EndsBarrier => false;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Replication is { MayRefuse: true } && !session.Services.IsSentinelPort;

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        // The gate has the first word for a stranger.
        if (call.Row is not { } row || !pass.Client.IsLoggedIn)
        {
            return call.Proceed(ref pass);
        }

        var watch = pass.Services.Replication!;
        if ((watch.IsUncounted || watch.LacksReplicas) && MayWrite(ref pass, row, call.Args))
        {
            if (watch.IsUncounted)
            {
                return pass.Hold(call.Args, this);
            }

            if (watch.LacksReplicas)
            {
                return Refuse(ref pass, row, call.Args, "NOREPLICAS Not enough good replicas to write."u8);
            }
        }

        return watch.RefusesReads(pass.Session.Reader.Level) && NeedsFreshData(ref pass, row)
            ? Refuse(ref pass, row, call.Args, "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."u8)
            : call.Proceed(ref pass);
    }

    public async ValueTask WaitAsync(Session session) => await session.Services.Replication!.RefreshAsync();

    private static bool MayWrite(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        if (spec is WriteCommand && spec.RunsScript)
        {
            using var view = pass.Services.Store.OpenView();
            return !ScriptCommands.DeclaresNoWrites(spec, args, view);
        }

        return spec is TransactionCommand { Step: TransactionStep.Execute } ? pass.Client.Queued.HasWrites : spec.AllCategories.HasFlag(AclCategories.Write);
    }

    /// <summary>Redis checks the commands of a script one by one. Here all nodes must run a script alike, so the whole script is refused.</summary>
    private static bool NeedsFreshData(ref Pass pass, CommandSpec spec) => spec is TransactionCommand { Step: TransactionStep.Execute }
        ? !pass.Client.Queued.IsLocal
        : spec.RunsScript || (spec.Flags & (CommandFlags.Stale | CommandFlags.Admin)) == CommandFlags.None;
}
