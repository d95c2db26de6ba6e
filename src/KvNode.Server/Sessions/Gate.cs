using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Admin;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>The reasons for which a client's command does not run: its name, its user's rights, its size, the cluster level and its slot. The gate
/// decides by this node's state, which may be behind. A client can send ACL SETUSER to one node, and its next command to another. So the gate
/// holds a command that it would refuse until the node has caught up, and then looks again.</summary>
/// <remarks>The methods stand in the order in which they are asked. A method that refuses has written the error, unless it has held the command. A user
/// that may do everything costs one comparison a command.</remarks>
internal sealed class Gate(SessionServices services, ClientState client, Reader reader, HeldCommand held)
{
    private readonly SlotGate _slots = new(services, client);

    // The node has caught up since it received the last bytes.
    private bool _hasCaughtUp;

    /// <summary>Refuses a write for the state of this node, such as a full one, unless that state may be out of date.</summary>
    public void RefuseByState(CommandSpec spec, CommandArgs args, RespWriter reply, ReadOnlySpan<byte> error)
    {
        if (!TryHoldRefused(args))
        {
            _ = Reject(spec, reply, error);
        }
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

        return spec is not null && IsKnownToAll(spec, reply) && (_slots.PassesUnseen(spec) || AdmitsSlots(spec, args, reply)) ? spec : null;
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
        if (spec.Reach.LeavesDatabase is not null && !DatabaseNumber.MaySelect(services.Node, client.Info) && ShardCheck.LeavesFirstDatabase(spec, args))
        {
            RespError.NotInClusterMode(reply, spec.Name);
            return false;
        }

        return true;
    }

    public bool AdmitsAfterMulti(CommandSpec spec, CommandArgs args, RespWriter reply) =>
        (spec is not AsyncCommand { MayQueue: { } mayQueue } || mayQueue(args, client.Info, services.Node, reply))
        && (!spec.Flags.HasFlag(CommandFlags.NoMulti) || Reject(spec, reply, "ERR Command not allowed inside a transaction"u8))
        && AreQueuedReadsKnownToAll(spec, reply);

    /// <summary>A deferred command may be the read form of the one that was admitted. The user's rights were asked for that one.</summary>
    public bool AdmitsDeferred(PendingCommand command, RespWriter reply) =>
        CommandTable.AdmitResolved(command.Spec, command.Args, reply, services.RespLimits.ValueBytesMax) is not null
        && IsKnownToAll(command.Spec, reply);

    /// <summary>For a command that another one gives in the client's place, whatever its rights.</summary>
    /// <returns>Null: it is refused.</returns>
    public PendingCommand? AdmitInner(byte[] raw, RespWriter reply)
    {
        if (services.Table.AdmitInner(CommandReader.Parse(raw), reply, services.RespLimits.ValueBytesMax) is not { } spec || !IsKnownToAll(spec, reply))
        {
            return null;
        }

        var command = new PendingCommand(spec, raw);
        Estimate(command);
        return command;
    }

    /// <summary>Estimates a write, to pace it.</summary>
    public void Estimate(PendingCommand command)
    {
        if (command.Spec is not WriteCommand)
        {
            return;
        }

        using var view = reader.OpenView();
        var size = CallSize.Of(command.Spec, command.Args, services.Store.HoldsLongValues);
        _ = size.EstimateOn(view, command.Spec, command.Args);
        if (services.Store.HoldsLongValues)
        {
            _ = size.ReplyBytesOn(view, command.Spec, command.Args);
        }

        command.Size = size;
    }

    /// <summary>Applies the writes that are acknowledged by now, as far as this node can. Until more bytes come, each refusal is final.</summary>
    public async ValueTask CatchUpAsync()
    {
        _ = await reader.TryCatchUpAsync(reader.Level);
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

        if (held.Wait is null)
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
                    : spec.Flags.HasFlag(CommandFlags.NoAuth) || reply.Refuse(client.LoginRefusal);
            }
        }

        var denial = client.Check(spec, args, out var at);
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

        held.Hold(args, CatchUpWait.Instance);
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

        if (client.Channel is { } channel && !AdmitsInOrder(channel.Order, spec, args, reply))
        {
            return false;
        }

        if (_slots.Passes(spec, args, out var table))
        {
            return true;
        }

        if (_slots.MustWait(table))
        {
            held.Hold(args, SlotWait.Instance);
        }
        else if (!_slots.MayPassLater(table) || !TryHoldRefused(args))
        {
            Reject(spec);
            var replyAt = reply.Length;
            _slots.Refuse(table, reply);
            if (reply.Written[replyAt..].StartsWith("-MOVED "u8) || reply.Written[replyAt..].StartsWith(ShardCheck.AnchoredError))
            {
                client.Channel?.Order.RefuseRest();
            }
        }

        return false;
    }

    private bool AdmitsInOrder(RunOrder order, CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        var step = order.Judge(spec, args, client.Info.Database);
        if (step == RunStep.Wait)
        {
            held.Hold(args, BackPressure.Wait);
        }
        else if (step == RunStep.Refuse)
        {
            reply.Raw(RunOrder.Again);
        }

        return step == RunStep.Pass;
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

        held.Hold(args, SlotWait.Instance);
        return false;
    }

    /// <summary>False: a member's program is too old for the write.</summary>
    private bool IsKnownToAll(CommandSpec spec, RespWriter reply) =>
        HasLevelOf(spec) || !(spec is WriteCommand || spec.Acl.HasFlag(AclCategories.Write)) || RefuseLevel(spec, "", spec.Level, reply);

    private bool HasLevelOf(CommandSpec spec) => spec.Level <= ClusterLevel.Minimum || spec.Level <= services.Engine.ClusterLevel;

    /// <summary>A transaction with a write takes its reads into the log, where one that an older member does not know would stop it.</summary>
    private bool AreQueuedReadsKnownToAll(CommandSpec next, RespWriter reply)
    {
        var queued = client.Queued;
        if (next is LocalCommand or AsyncCommand || !(queued.HasWrites || next is WriteCommand))
        {
            return true;
        }

        var newest = queued.Newest?.Level > next.Level ? queued.Newest : next;
        return HasLevelOf(newest) || RefuseLevel(newest, "a transaction with a write and ", newest.Level, reply);
    }

    private bool RefuseLevel(CommandSpec spec, string part, int level, RespWriter reply)
    {
        Reject(spec);
        var status = services.Engine.Status;
        var hold = status.LevelHold > 0 && status.LevelHold < level ? $"; this node runs with --hold-cluster-level {status.LevelHold}" : "";
        return reply.Refuse(Encoding.UTF8.GetBytes(
            $"ERR {part}'{spec.DisplayName}' needs cluster level {level}; {MemberCommands.OldestOf(status)} is at {status.Level}{hold}"));
    }

    /// <summary>The wait of a command that this node would refuse, until the node has the writes that could allow it.</summary>
    private sealed class CatchUpWait : IWait
    {
        public static readonly CatchUpWait Instance = new();

        public bool EndsBarrier => true;

        public ValueTask WaitAsync(Session session) => session.Gate.CatchUpAsync();
    }

    /// <summary>The wait of a command whose slot is being handed over, or whose shard has not passed the check at its start.</summary>
    private sealed class SlotWait : IWait
    {
        public static readonly SlotWait Instance = new();

        public bool EndsBarrier => true;

        public ValueTask WaitAsync(Session session) => session.Gate._slots.WaitAsync();
    }
}
