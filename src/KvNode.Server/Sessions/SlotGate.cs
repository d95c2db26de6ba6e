using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>The part of the <see cref="Gate"/> that knows slots. It spares the log, and lets commands wait for a hand-over. The check that counts
/// is the executor's.</summary>
internal sealed class SlotGate(SessionServices services, ClientState client)
{
    private readonly bool _isClusterMode = services.Node.IsClusterMode;
    private readonly ClusterState _state = services.Executor.State;

    // Null until the client has sent a command that shards might refuse or redirect.
    private ForecastGate? _forecast;

    // The commands since MULTI.
    private ShardCheck _queued;

    // One of them runs a script.
    private bool _hasQueuedScript;

    // One of them runs a script that has reached keys without naming them.
    private bool _hasQueuedWalker;

    // The command that was not admitted; null: none since the last wait.
    private ShardCheck? _stopped;

    // The check that the held command waits for, and since when.
    private (Task Passed, long Since)? _start;

    // A wait has ended without success since the client's last bytes came. The rest of a pipeline does not wait as long again.
    private bool _hasGivenUp;

    // So many more commands of one key pass without a look at their slot.
    private int _unseenLeft;

    /// <summary>False: <see cref="Passes"/> must decide.</summary>
    /// <remarks>A client that has the right map keeps it. So most commands of a pipeline pay only the executor's check.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool PassesUnseen(CommandSpec spec) => SlotTable.Of(services.Store) is { } table
        ? spec.NamesOneKey && !table.HasClosing && !client.Queued.IsOpen && _unseenLeft-- > 0
        : !_isClusterMode && !_state.SpreadKeys.HasAnchor;

    /// <param name="stoppedBy">The table that <see cref="Refuse"/> needs, if the command does not pass.</param>
    public bool Passes(CommandSpec spec, CommandArgs args, out SlotTable stoppedBy)
    {
        var table = SlotTable.Of(services.Store);
        var database = client.Queued.IsOpen ? client.Queued.Database : client.Info.Database;
        (stoppedBy, _unseenLeft) = (table!, 0);
        if (table is null && client.Info is { IsAtBalancerPort: false, HasFront: false } && services.Stats.Forecast.DataPortClient is null)
        {
            (_forecast ??= new ForecastGate(services, client)).LookAtDataPort(spec, args, database);
        }

        if (!client.Queued.IsOpen && (table is null ? spec.NamesOneKey && database == 0 : ShardCheck.PassesAtOnce(table, spec, args, database)))
        {
            // The order of a front's commands depends on each slot.
            _unseenLeft = client.Channel is null ? Limits.UnseenCommandsMax : 0;
            return true;
        }

        if (table is null)
        {
            (_forecast ??= new ForecastGate(services, client)).Look(spec, args);
        }
        else if (client.Info.HasFront && !client.Queued.IsOpen && ShardCheck.PassesForFront(table, spec, args, database))
        {
            return true;
        }

        // SUNSUBSCRIBE may name the channels of any slot.
        var rule = table?.Rule ?? _state.SpreadKeys;
        var check = spec is LocalCommand { IsAfterWrites: false } ? default : ShardCheck.Of(spec, args, rule, database, services.Engine.ClusterLevel);
        var isCrossSlot = check.IsCrossSlot;
        if (spec is TransactionCommand { Step: TransactionStep.Begin } && !client.Queued.IsOpen)
        {
            (_queued, _hasQueuedScript, _hasQueuedWalker) = (default, false, false);
        }
        else if (spec is TransactionCommand { Step: TransactionStep.Execute })
        {
            isCrossSlot = client.Queued.IsOpen && _queued.IsCrossSlot;

            // EXEC only waits here. The executor refuses it, because the gate's refusal would be EXECABORT.
            // A script that only reads cannot take its transaction back, so a known one waits before it runs.
            var queued = _queued with { ReachesUnnamedKeys = _queued.ReachesUnnamedKeys || _hasQueuedWalker };
            check = table is not null && MayMeetHandOver(spec) && queued.WaitsIn(table) ? queued : check;
        }
        else if (client.Queued.IsOpen && !isCrossSlot)
        {
            _queued.Add(spec, args, rule, database, services.Engine.ClusterLevel);
            _hasQueuedScript |= spec.RunsScript;
            _hasQueuedWalker |= IsWalker(spec, args);
        }

        // A front's part of a split read is no mistake of a client.
        var isPart = table is not null && client.Info.HasFront && spec.Crossing.MaySplit;
        if (isCrossSlot && !isPart)
        {
            _ = Interlocked.Increment(ref services.Stats.CrossSlotCommands);
        }

        _stopped = table is null || check.RefusalBy(table) == SlotRefusal.None ? null : check;
        return _stopped is null;
    }

    /// <summary>The command may reach keys without naming them. If it meets a hand-over after it has passed, it must wait and run again.</summary>
    public bool MayMeetHandOver(CommandSpec spec) => !_hasGivenUp && client.WantsReplies && SlotTable.Of(services.Store) is { } table
        && (!client.Queued.IsOpen ? spec.Reach.HasUnnamedKeys || spec.RunsScript
            : spec is TransactionCommand { Step: TransactionStep.Execute } && (_queued.ReachesUnnamedKeys || _hasQueuedWalker || (_hasQueuedScript && table.IsHandingOver)));

    /// <summary>The script is likely to meet a hand-over. Only a command that runs alone can be repeated, and other scripts keep their pipeline.</summary>
    public bool MustRunAlone(CommandSpec spec, CommandArgs args) =>
        SlotTable.Of(services.Store) is { } table && MayMeetHandOver(spec) && (table.IsHandingOver || IsWalker(spec, args));

    /// <summary>The command has met a hand-over. A script waits here, because <see cref="Passes"/> cannot know its keys.</summary>
    public ValueTask WaitForScriptAsync(CommandSpec spec) =>
        (client.Queued.IsOpen ? _hasQueuedScript : spec.RunsScript) ? WaitWhileAsync(static table => table?.IsHandingOver == true) : default;

    /// <summary>The command that has not passed waits in <see cref="WaitAsync"/>.</summary>
    public bool MustWait(SlotTable? table) => !_hasGivenUp && client.WantsReplies && table is not null && _stopped?.WaitsIn(table) == true;

    /// <summary>A newer table may let the command pass.</summary>
    public bool MayPassLater(SlotTable stoppedBy) => _stopped?.RefusalBy(stoppedBy) is SlotRefusal.NotServed or SlotRefusal.Sealed;

    /// <summary>Writes the error for the command that has not passed.</summary>
    public void Refuse(SlotTable stoppedBy, RespWriter reply)
    {
        var stopped = _stopped.GetValueOrDefault();
        _stopped = null;
        if (stopped.WaitsIn(stoppedBy))
        {
            // After MOVED the source would send the client back.
            RespError.Say(reply, ShardCheck.HandingOver);
        }
        else
        {
            _ = stopped.Admits(stoppedBy, reply);
        }
    }

    /// <returns>True: the command waits for the check in <see cref="WaitAsync"/>.</returns>
    public bool TryWaitFor(IStartCheck check)
    {
        _start = !_hasGivenUp && client.WantsReplies ? (check.Passed, Stopwatch.GetTimestamp()) : null;
        return _start is not null;
    }

    /// <summary>Waits for the end of the hand-over or the start check that holds up the command.</summary>
    public async ValueTask WaitAsync()
    {
        if (_start is { } start)
        {
            _start = null;
            await WaitForAsync(start.Passed, start.Since);
        }
        else
        {
            await WaitWhileAsync(MustWait);
        }

        _stopped = null;
    }

    public void NoteInput() => (_hasGivenUp, _unseenLeft) = (false, 0);

    private bool IsWalker(CommandSpec spec, CommandArgs args) => spec.RunsScript && services.Executor.State.Scripts.Walkers.Contains(args);

    private async ValueTask WaitWhileAsync(Func<SlotTable?, bool> waits)
    {
        var began = Stopwatch.GetTimestamp();
        for (var changed = services.Executor.Slots.Changed; !_hasGivenUp && waits(SlotTable.Of(services.Store)); changed = services.Executor.Slots.Changed)
        {
            await WaitForAsync(changed, began);
        }
    }

    private async ValueTask WaitForAsync(Task change, long began)
    {
        var left = services.Options.HandOverWait - Stopwatch.GetElapsedTime(began);
        var ended = client.FinishesForFront ? CancellationToken.None : client.Info.Ended;
        await change.WaitAsync(left > TimeSpan.Zero ? left : TimeSpan.Zero, ended).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        // A hand-over dismisses the subscribers of a front, and their commands in flight must not fail by that.
        _hasGivenUp = !change.IsCompleted && !(ended.IsCancellationRequested && client.FinishesForFront);
    }
}
