using System.Runtime.CompilerServices;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Refuses a write while the node is read-only, or beyond <c>maxmemory</c>. The size may be about to change: an eviction can be on its way,
/// or a DEL can stand before the write in the same pipeline. Redis would have finished both. So the write first waits until the size has settled,
/// and only then gets its answer. In a cluster with limited namespaces, the <see cref="NamespaceCheck"/> applies all limits instead.</summary>
internal sealed class NodeStateCheck : RareCheck, IWait
{
    public override bool Supervises => true;

    // The size may depend on a later entry, such as an eviction.
    public bool EndsBarrier => true;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session)
    {
        var services = session.Services;
        return LimitOf(services) is { IsFull: true } or { IsUnsettled: true } || services.Executor.State.IsReadOnly;
    }

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        if (call.Row is not { } row)
        {
            return call.Proceed(ref pass);
        }

        var limit = LimitOf(pass.Services);
        var maySizeChange = limit is not null && (limit.IsUnsettled || (!pass.Direct && limit.IsFull));
        if (maySizeChange && !pass.HasWaitedFor(this) && pass.Client.WantsReplies && (TakesSpace(ref pass, row, call.Args) || IsScript(row)))
        {
            return pass.Hold(call.Args, this);
        }

        if (pass.Services.Executor.State.IsReadOnly && row.ShownFlags.HasFlag(CommandFlags.Write))
        {
            return Refuse(ref pass, row, call.Args, RespError.ReadOnlyReplica);
        }

        if (limit is { IsFull: true } && TakesSpace(ref pass, row, call.Args))
        {
            return Refuse(ref pass, row, call.Args, RespError.OutOfMemory);
        }

        return call.Proceed(ref pass);
    }

    public async ValueTask WaitAsync(Session session)
    {
        await session.Gate.CatchUpAsync();
        await (LimitOf(session.Services)?.SettleAsync() ?? Task.CompletedTask);
    }

    private static SizeLimit? LimitOf(SessionServices services) =>
        services.Stats.Settings.MaxMemoryBytes > 0 && services.Node.SizeLimits?.Present is { HasNamespaceLimits: false } present ? present.Other : null;

    private static bool IsScript(CommandSpec spec) => spec is WriteCommand && spec.Acl.HasFlag(AclCategories.Scripting);

    private static bool TakesSpace(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        if (spec is TransactionCommand { Step: TransactionStep.Execute })
        {
            return pass.Client.Queued.TakesSpace;
        }

        if (spec.Flags.HasFlag(CommandFlags.DenyOutOfSpace))
        {
            return true;
        }

        // Nothing tells a script within another command that there is no space.
        return spec.Reach.InnerCommandAt > 0 && pass.Services.Table.TryFindForClients(args.From(spec.Reach.InnerCommandAt), out var inner)
            && (inner.Flags.HasFlag(CommandFlags.DenyOutOfSpace) || IsScript(inner));
    }
}
