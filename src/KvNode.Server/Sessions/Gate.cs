using System.Text;
using KvNode.Commands;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Level1;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Admin;

namespace KvNode.Server.Sessions;

/// <summary>All reasons for which a client's command does not run. The methods stand in the order in which they are asked.</summary>
/// <remarks>A method that refuses has written the error, unless it has held the command until the node has caught up. A user that may do
/// everything costs one comparison a command.</remarks>
internal sealed class Gate(SessionServices services, ClientState client, Reader reader, HeldCommand held)
{
    private readonly SlotGate _slots = new(services, client);

    // The node has caught up since it received the last bytes.
    private bool _hasCaughtUp;

    // The present command has waited for the node's size to settle.
    private bool _hasWaitedForSize;

    /// <summary>False: neither <see cref="IsPaused"/> nor <see cref="AdmitsInNodeState"/> need be asked.</summary>
    public bool IsNodeRestricted => services.Node.Pause.IsOn || services.Node.IsFull || services.Node.IsSizeUnsettled || IsNodeReadOnly;

    /// <summary>The cluster's level, as far as this node knows it.</summary>
    public int Level => services.Engine.ClusterLevel;

    /// <summary>An estimate that is so high, beside the arguments, need not go on.</summary>
    public long CostMax => EstimateLimits.CostMax(services.RespLimits.ValueBytesMax);

    private bool IsNodeReadOnly => services.Executor.State.IsReadOnly;

    /// <summary>CLIENT PAUSE holds it up. Redis holds up scripts and messages too: they may reach its replicas.</summary>
    public bool IsPaused(CommandSpec spec, CommandArgs args) => services.Node.Pause.IsOn && !services.IsSentinelPort && services.Node.Pause.Holds(
        writes: (spec.Flags & ~spec.HiddenFlags).HasFlag(CommandFlags.Write) || spec.Acl.HasFlag(AclCategories.Write)
        || (spec is WriteCommand && spec.Acl.HasFlag(AclCategories.Scripting) && spec.KeyRules.CountAt > 0 && !DeclaresNoWrites(spec, args))
        || (spec is TransactionCommand { Step: TransactionStep.Execute } && client.Queued.HasWrites));

    /// <summary>Refuses a write while the node is read-only, or has no space for it.</summary>
    /// <param name="hasOutstanding">Earlier commands of the client have not run yet, and may make room.</param>
    public bool AdmitsInNodeState(CommandSpec spec, CommandArgs args, RespWriter reply, bool hasOutstanding)
    {
        (var hasWaited, _hasWaitedForSize) = (_hasWaitedForSize, false);
        if (!hasWaited && client.WantsReplies && (services.Node.IsSizeUnsettled || (hasOutstanding && services.Node.IsFull)) && MayTakeSpace(spec, args))
        {
            _hasWaitedForSize = true;
            held.Hold(args, HoldReason.CatchUp);
            return false;
        }

        var refusal = IsNodeReadOnly && spec.ShownFlags.HasFlag(CommandFlags.Write) ? RespError.ReadOnlyReplica
            : services.Node.IsFull && TakesSpace(spec, args) ? RespError.OutOfMemory
            : default;
        if (!refusal.IsEmpty && !TryHoldRefused(args))
        {
            Reject(spec);
            reply.Error(refusal);
        }

        return refusal.IsEmpty;
    }

    /// <summary>Every command passes here: name and arity, login, rights, limits and options, a subscriber's few commands, the cluster level, slots.</summary>
    /// <returns>The row that runs; null: it is refused.</returns>
    public CommandSpec? Admit(CommandArgs args, RespWriter reply)
    {
        var spec = client.Login.IsUnrestricted ? services.Table.Admit(args, reply, services.RespLimits.ValueBytesMax) : AdmitWithinRights(args, reply);
        if (spec is { Routing.IsForSubscribers: false } && client.Protocol == 2 && client.IsSubscriber)
        {
            Reject(spec);
            RespError.NotForSubscribers(reply, spec.DisplayName);
            return null;
        }

        return spec is not null && IsKnownToAll(spec, args, reply) && (_slots.PassesUnseen(spec) || AdmitsSlots(spec, args, reply)) ? spec : null;
    }

    /// <inheritdoc cref="SlotGate.MayMeetHandOver"/>
    public bool MayMeetHandOver(CommandSpec spec) => _slots.MayMeetHandOver(spec);

    /// <inheritdoc cref="SlotGate.MustRunAlone"/>
    public bool MustRunAlone(CommandSpec spec, CommandArgs args) => _slots.MustRunAlone(spec, args);

    /// <inheritdoc cref="SlotGate.WaitForScriptAsync"/>
    public ValueTask WaitForScriptAsync(CommandSpec spec) => _slots.WaitForScriptAsync(spec);

    /// <summary>Clients of Redis Cluster have one database.</summary>
    public bool AdmitsDatabase(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        if (spec.Reach.LeavesDatabase is not null && services.Node.IsClusterMode && ShardCheck.LeavesFirstDatabase(spec, args))
        {
            RespError.NotInClusterMode(reply, spec.Name);
            return false;
        }

        return true;
    }

    public bool AdmitsAfterMulti(CommandSpec spec, CommandArgs args, RespWriter reply) =>
        (spec is not AsyncCommand { Routing.MayQueue: { } mayQueue } || mayQueue(args, client.Info, services.Node, reply))
        && (!spec.Flags.HasFlag(CommandFlags.NoMulti) || Reject(spec, reply, "ERR Command not allowed inside a transaction"u8))
        && AreQueuedReadsKnownToAll(spec, reply);

    /// <summary>A deferred command may be the read form of the one that was admitted. The user's rights were asked for that one.</summary>
    public bool AdmitsDeferred(PendingCommand command, RespWriter reply) =>
        CommandTable.AdmitResolved(command.Spec, command.Args, reply, services.RespLimits.ValueBytesMax) is not null
        && IsKnownToAll(command.Spec, command.Args, reply);

    /// <summary>For a command that another one gives in the client's place, whatever its rights.</summary>
    /// <returns>Null: it is refused.</returns>
    public PendingCommand? AdmitInner(byte[] raw, RespWriter reply) =>
        services.Table.AdmitInner(CommandReader.Parse(raw), reply, services.RespLimits.ValueBytesMax) is { } spec
        && new PendingCommand(spec, raw) is var command && IsKnownToAll(spec, command.Args, reply) && AdmitsCost(command, reply) ? command : null;

    /// <summary>Estimates a write, to pace it. Cluster level 1 has no meter, so there the estimate also refuses.</summary>
    public bool AdmitsCost(PendingCommand command, RespWriter reply)
    {
        if (command.Spec is not WriteCommand)
        {
            return true;
        }

        using var view = reader.OpenView();
        command.Cost = CommandCost.Estimate(command.Spec, command.Args, view, Level);
        command.ReplyBytes = services.Store.HoldsLongValues ? ReplyRoom.Estimate(command.Spec, command.Args, view) : 0;
        if (AdmitsCost(command.Cost, CommandCost.OfArguments(command.Args), "ERR "u8, reply))
        {
            return true;
        }

        Reject(command.Spec);
        return false;
    }

    /// <param name="errorCode">The beginning of the error.</param>
    public bool AdmitsCost(long cost, long costOfArguments, ReadOnlySpan<byte> errorCode, RespWriter reply) =>
        Level >= ClusterLevel.Second || EstimateLimits.CostFits(cost - costOfArguments, services.RespLimits.ValueBytesMax, errorCode, reply);

    /// <summary>For a command that is held with <see cref="HoldReason.CatchUp"/>.</summary>
    public async ValueTask CatchUpAsync()
    {
        // The command may wait for a later entry, such as an eviction.
        reader.Shared.Expire();
        _ = await reader.TryCatchUpAsync(reader.Level);
        await services.Node.SettleSizeAsync();
        await _slots.WaitAsync();
        _hasCaughtUp = true;
    }

    /// <summary>The client may have sent these bytes after further writes were acknowledged.</summary>
    public void NoteInput()
    {
        _hasCaughtUp = false;
        _slots.NoteInput();
    }

    private static void Reject(CommandSpec spec) => Interlocked.Increment(ref spec.Stats.Rejected);

    private static bool Reject(CommandSpec spec, RespWriter reply, ReadOnlySpan<byte> error)
    {
        Reject(spec);
        return reply.Refuse(error);
    }

    private static bool RejectAsDown(CommandSpec spec, RespWriter reply, string reason) =>
        Reject(spec, reply, Encoding.UTF8.GetBytes($"CLUSTERDOWN {reason.ReplaceLineEndings(" ")}"));

    private bool DeclaresNoWrites(CommandSpec spec, CommandArgs args)
    {
        using var view = services.Store.OpenView();
        return ScriptCommands.DeclaresNoWrites(spec, args, view);
    }

    private bool MayTakeSpace(CommandSpec spec, CommandArgs args) => TakesSpace(spec, args) || (spec is WriteCommand && spec.Acl.HasFlag(AclCategories.Scripting));

    private bool TakesSpace(CommandSpec spec, CommandArgs args) => spec.Flags.HasFlag(CommandFlags.DenyOutOfSpace) || TakesSpaceWithin(spec, args)
        || (spec is TransactionCommand { Step: TransactionStep.Execute } && client.Queued.TakesSpace);

    /// <summary>Nothing tells a script within another command that there is no space.</summary>
    private bool TakesSpaceWithin(CommandSpec spec, CommandArgs args) => spec.Reach.InnerCommandAt > 0
        && services.Table.TryFindForClients(args.From(spec.Reach.InnerCommandAt), out var inner)
        && (inner.Flags.HasFlag(CommandFlags.DenyOutOfSpace) || (inner is WriteCommand && inner.Acl.HasFlag(AclCategories.Scripting)));

    private CommandSpec? AdmitWithinRights(CommandArgs args, RespWriter reply)
    {
        if (services.Table.Resolve(args, reply) is not { } spec)
        {
            return null;
        }

        if (IsPermitted(spec, args, reply))
        {
            return CommandTable.AdmitResolved(spec, args, reply, services.RespLimits.ValueBytesMax);
        }

        if (held.Reason != HoldReason.CatchUp)
        {
            Reject(spec);
        }

        return null;
    }

    private bool IsPermitted(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        var users = services.Executor.State.Users;
        if (!client.IsLoggedIn)
        {
            // The user default may have lost its password since the client came.
            client.Logout();
            if (!client.IsLoggedIn)
            {
                return users.IsPending ? spec.Name == "QUIT" || reply.Refuse(RespError.Loading)
                    : spec.Flags.HasFlag(CommandFlags.NoAuth) || reply.Refuse(RespError.AuthRequired);
            }
        }

        var denial = client.Login.Rights.Check(spec, args, out var at);
        if (denial == Denial.None || TryHoldRefused(args))
        {
            return denial == Denial.None;
        }

        client.Refuse(denial, spec, args, at, reply);
        return false;
    }

    /// <summary>This node's state refuses a command, but an acknowledged write may have allowed it: ACL SETUSER or REPLICAOF NO ONE, say.</summary>
    /// <returns>True when the command runs again after the node has caught up.</returns>
    private bool TryHoldRefused(CommandArgs args)
    {
        if (_hasCaughtUp || !client.WantsReplies || reader.CanReadLocally)
        {
            return false;
        }

        held.Hold(args, HoldReason.CatchUp);
        return true;
    }

    private bool AdmitsSlots(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        if (services.Executor.State.NewShard is { } cluster && !AdmitsBeforeMeeting(cluster, spec, args, reply))
        {
            return false;
        }

        if (services.Executor.State.StartCheck is { } check && !AdmitsAtStart(check, spec, args, reply))
        {
            return false;
        }

        if (_slots.Passes(spec, args, out var table))
        {
            return true;
        }

        if (_slots.MustWait(table))
        {
            held.Hold(args, HoldReason.CatchUp);
        }
        else if (!_slots.MayPassLater(table) || !TryHoldRefused(args))
        {
            Reject(spec);
            _slots.Refuse(table, reply);
        }

        return false;
    }

    /// <summary>A cluster that is to become a shard has no slot table yet, and so would serve all slots. Tools ask it for its functions, size and time.</summary>
    private bool AdmitsBeforeMeeting(INewShard cluster, CommandSpec spec, CommandArgs args, RespWriter reply) =>
        spec is LocalCommand or AsyncCommand or TransactionCommand or { Name: "DBSIZE" or "TIME" }
        || (spec.Keys.First == 0 && spec.Name.Contains('|', StringComparison.Ordinal))
        || cluster.Waiting is not { } reason
        || (!TryHoldRefused(args) && RejectAsDown(spec, reply, reason));

    /// <summary>A shard that may have been replaced reads no key and takes no write. The operator's commands pass.</summary>
    private bool AdmitsAtStart(IStartCheck check, CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        var isAdministrative = spec is LocalCommand or AsyncCommand or TransactionCommand || (spec is not WriteCommand && spec.Name.Contains('|', StringComparison.Ordinal));
        if (isAdministrative && !spec.HasKeys && !spec.Reach.HasUnnamedKeys)
        {
            return true;
        }

        if (check.Waiting is not { } reason)
        {
            // The rest of the log may show that this cluster is a shard.
            return !TryHoldRefused(args);
        }

        if (!_slots.TryWaitFor(check))
        {
            return RejectAsDown(spec, reply, reason);
        }

        held.Hold(args, HoldReason.CatchUp);
        return false;
    }

    /// <summary>False: a member's program is too old for the command, or for an option, a name or an offset in it.</summary>
    private bool IsKnownToAll(CommandSpec spec, CommandArgs args, RespWriter reply) =>
        (spec.Level <= 1 || spec.Level <= Level || !(spec is WriteCommand || spec.Acl.HasFlag(AclCategories.Write)) || RefuseLevel(spec, "", spec.Level, reply))
        && (spec.Level1.LacksOption is not { } hasOption || Level >= ClusterLevel.Second || !hasOption(args)
            || RefuseLevel(spec, "this option of ", ClusterLevel.Second, reply))
        && ((!ShortNames.MayRefuse(args) && spec.Cost.LengthAfter is null) || FitsLevel(spec, args, reply));

    /// <summary>A transaction with a write takes its reads into the log, where one that an older member does not know would stop it.</summary>
    private bool AreQueuedReadsKnownToAll(CommandSpec next, RespWriter reply)
    {
        var queued = client.Queued;
        if (next is LocalCommand or AsyncCommand || !(queued.HasWrites || next is WriteCommand))
        {
            return true;
        }

        var newest = queued.Newest?.Level > next.Level ? queued.Newest : next;
        return newest.Level <= ClusterLevel.First || newest.Level <= Level || RefuseLevel(newest, "a transaction with a write and ", newest.Level, reply);
    }

    private bool FitsLevel(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        if (spec is not WriteCommand || (EstimateLimits.ArgumentsFit(spec, args, Level, reply) && ShortNames.Fit(spec, args, Level, reply)
            && WholeStrings.Fit(spec, args, Level, reply, services.RespLimits.ValueBytesMax)))
        {
            return true;
        }

        Reject(spec);
        return false;
    }

    private bool RefuseLevel(CommandSpec spec, string part, int level, RespWriter reply)
    {
        Reject(spec);
        var status = services.Engine.Status;
        var hold = status.LevelHold > 0 && status.LevelHold < level ? $"; this node runs with --hold-cluster-level {status.LevelHold}" : "";
        return reply.Refuse(Encoding.UTF8.GetBytes(
            $"ERR {part}'{spec.DisplayName}' needs cluster level {level}; {MemberCommands.OldestOf(status)} is at {status.Level}{hold}"));
    }
}
