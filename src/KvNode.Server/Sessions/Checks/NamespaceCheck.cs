using System.Runtime.CompilerServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Applies the limits in a cluster with limited namespaces. A write waits only for the limits of its own keys, so a full cache holds up no queue.
/// A full namespace admits what the disk reserve admits, so that its workers can drain it.</summary>
internal sealed class NamespaceCheck : RareCheck, IWait
{
    [ThreadStatic]
    private static ArgRange[]? t_ranges;

    // The size may depend on a later entry, such as an eviction.
    public bool EndsBarrier => true;

    /// <summary>The form of a script in the log, which names the namespaces that are full.</summary>
    /// <param name="form">The script as it would stand there otherwise; null: as the client sent it.</param>
    public static byte[]? LogFormOfScript(SessionServices services, ClientState client, CommandSpec spec, CommandArgs args, byte[]? form)
    {
        if (services.Node.SizeLimits is not { AreNamespacesTight: true, Present: var limits })
        {
            return form;
        }

        // The script has waited for the eviction under these limits. It could outrun that of the others.
        var awaited = AwaitedByScript(limits, spec, args, client.Queued.IsOpen ? client.Queued.Database : client.Info.Database);
        var full = limits.Where(LimitSet.All, static limit => limit.IsFull) | limits.Where(LimitSet.All.Except(awaited), static limit => limit.IsOverrun);
        if (full.IsEmpty)
        {
            return form;
        }

        var allowance = HasCredit(services, client, args.Raw) ? SpaceTally.AllowanceFor(args.Raw.Length) : 0;
        var names = Array.ConvertAll(Array.FindAll(limits.All, limit => full.Has(limit.Rule.Group)), static limit => (limit.Rule.Name, IsClosed: !limit.AdmitsWorkers));
        return FullNamespaces.LogForm(form is null ? args : CommandReader.Parse(form), allowance, names);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public override bool IsOn(Session session) => session.Services.Stats.Settings.Namespaces.HasLimits && session.Services.Node.SizeLimits is { AreNamespacesTight: true };

    public override Turn Run(ref Pass pass, CheckedCall call)
    {
        var isExecute = call.Row is TransactionCommand { Step: TransactionStep.Execute };
        var queued = pass.Client.Queued;
        if (call.Row is not { } row || row is ReadCommand || isExecute != queued.IsOpen || (isExecute && !queued.HasWrites))
        {
            return call.Proceed(ref pass);
        }

        var limits = pass.Services.Node.SizeLimits!.Present;
        var writes = isExecute ? FindWrites(ref pass, limits) : default(Writes).With(pass.Services.Table, limits, row, call.Args, pass.Client.Info.Database);
        if (!pass.HasWaitedFor(this) && MustWait(ref pass, limits, writes.Need.All | writes.OfScripts))
        {
            pass.Session.Held.AwaitedLimits = writes.Need.All | writes.OfScripts;
            return pass.Hold(call.Args, this);
        }

        var refusing = FindRefusing(ref pass, limits, writes, isExecute ? queued.Commands : call.Args.Raw);
        return refusing.IsEmpty ? call.Proceed(ref pass) : RefuseAsFull(ref pass, row, call.Args, limits[refusing.First].Rule.Name);
    }

    public async ValueTask WaitAsync(Session session)
    {
        var limits = session.Services.Node.SizeLimits!.Present;
        var tight = limits.Where(session.Held.AwaitedLimits, static limit => limit.IsFull || limit.IsUnsettled);
        if (!tight.IsEmpty)
        {
            await session.Gate.CatchUpAsync();
        }

        for (; !tight.IsEmpty; tight = tight.WithoutFirst)
        {
            await limits[tight.First].SettleAsync();
        }
    }

    /// <summary>The gate's errors come first. A client without the right learns nothing about the namespace, and a key of another shard is redirected.</summary>
    private static Turn RefuseAsFull(ref Pass pass, CommandSpec row, CommandArgs args, string name)
    {
        var replyAt = pass.Reply.Length;
        if (pass.Session.Gate.Admit(args, pass.Reply) is null)
        {
            return Dispatcher.EndRefused(ref pass, args[0], replyAt);
        }

        var turn = Refuse(ref pass, row, args, SpaceNeed.Refusal(name));
        if (pass.Session.Held.Wait is null)
        {
            pass.Services.Stats.Namespaces.CountRefusal(name);
        }

        return turn;
    }

    /// <summary>A script that declares no key may write anywhere.</summary>
    private static LimitSet AwaitedByScript(PresentLimits limits, CommandSpec spec, CommandArgs args, int database) =>
        SpaceNeed.OfDeclaredKeys(limits.Parts.Groups, spec, args, database) is { IsEmpty: false } declared ? declared : limits.Set;

    private static bool HasCredit(SessionServices services, ClientState client, ReadOnlySpan<byte> commands) =>
        commands.Length <= EntryHeader.CreditBytesMax && (commands.Length <= client.Info.ReserveCreditBytes || services.Executor.Credit.Jobs.TryCharge(commands));

    /// <summary>As without namespaces, a write waits for an eviction that is on its way, and for the client's earlier writes if they may change the answer.</summary>
    private static bool MustWait(ref Pass pass, PresentLimits limits, LimitSet touched)
    {
        for (var left = touched; !left.IsEmpty; left = left.WithoutFirst)
        {
            var limit = limits[left.First];
            if (limit.IsUnsettled || (!pass.Direct && (limit.IsFull || pass.Sink.WrittenBytes > limit.RoomBytes)))
            {
                return true;
            }
        }

        return false;
    }

    private static LimitSet FindRefusing(ref Pass pass, PresentLimits limits, in Writes writes, ReadOnlySpan<byte> commands)
    {
        var full = limits.Where(writes.Need.All, static limit => limit.IsFull);
        if (full.IsEmpty || !(full & writes.Need.Brings).IsEmpty)
        {
            return full & writes.Need.Brings;
        }

        var isRegistration = !writes.Adds && commands.Length <= Limits.RegistrationBytesMax;
        var refusing = isRegistration ? limits.Where(full, static limit => !limit.AdmitsRegistrations) : full;
        return !refusing.IsEmpty && (writes.Takes || HasCredit(pass.Services, pass.Client, commands))
            ? limits.Where(refusing, static limit => !limit.AdmitsWorkers)
            : refusing;
    }

    /// <summary>The writes of the client's transaction.</summary>
    private static Writes FindWrites(ref Pass pass, PresentLimits limits)
    {
        var (writes, database) = (default(Writes), pass.Client.Info.Database);
        t_ranges ??= new ArgRange[16];
        for (var rest = pass.Client.Queued.Commands; CommandReader.TryParse(rest, ref t_ranges, out var args, out var length); rest = rest[length..])
        {
            _ = pass.Services.Table.TryFindRow(args, out var spec);
            if (spec is WriteCommand)
            {
                var sent = RunAsCommands.SentBy(spec, ref args);
                writes = writes.With(pass.Services.Table, limits, sent, args, database);
            }
            else if (spec is LocalCommand { Name: "SELECT" } && DatabaseNumber.TryParse(args[1], out var selected))
            {
                database = selected;
            }
        }

        return writes;
    }

    /// <summary>The needs of a command, or of all commands of a transaction.</summary>
    /// <param name="OfScripts">Scripts wait for these limits. Their entries decide what they may store.</param>
    /// <param name="Adds">Some command that needs space is no registration of a worker.</param>
    /// <param name="Takes">Some command hands out jobs.</param>
    private readonly record struct Writes(SpaceNeed Need, LimitSet OfScripts, bool Adds, bool Takes)
    {
        public Writes With(CommandTable table, PresentLimits limits, CommandSpec spec, CommandArgs args, int database)
        {
            if (spec.Reach.InnerCommandAt is > 0 and var at && table.TryFindForClients(args.From(at), out var inner) && inner.ArityFits(args.Count - at))
            {
                // Nothing tells a script within another command that there is no space.
                var ofInner = With(table, limits, inner, args.From(at), database);
                return ofInner with { Need = ofInner.Need | new SpaceNeed(default, inner.RunsScript ? limits.Set : default) };
            }

            if (spec is WriteCommand { RunsScript: true })
            {
                return this with { OfScripts = OfScripts | AwaitedByScript(limits, spec, args, database) };
            }

            var (need, use) = (SpaceNeed.Of(limits.Parts.Groups, spec, args, database), (spec as WriteCommand)?.SpaceOf(args));
            return new Writes(Need | need, OfScripts, Adds || (!need.All.IsEmpty && use != SpaceUse.Registers), Takes || use == SpaceUse.Takes);
        }
    }
}
