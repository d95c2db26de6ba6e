using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>The verdict of the <see cref="RunOrder"/> on a command.</summary>
internal enum RunStep
{
    Pass,

    /// <summary>The command waits for the replies before it, and then comes again.</summary>
    Wait,

    /// <summary>It gets <see cref="RunOrder.Again"/>.</summary>
    Refuse,
}

/// <summary>Keeps a front's pipeline repeatable while slots leave the shard. The session's.</summary>
/// <remarks>Take SET x and SET y, where x has just moved. The front cannot send SET x to the new owner if SET y has run, because that would change
/// their order. Its client would get TRYAGAIN. So after a MOVED the session refuses the rest, until the front says FRONT.RESUME. A MOVED may also
/// come from the apply thread, when y is in the log already. So a command waits for those before it if their slot is being moved, and its own is not.
/// The front is correct without this class, which only keeps that error rare.</remarks>
internal sealed class RunOrder(SessionServices services)
{
    private bool _isRefusing;
    private bool _hasWaited;

    // The slot of an earlier command that a move may have refused.
    private int? _leavingSlot;

    /// <summary>The whole reply. No statistic counts it, because no client gets it.</summary>
    public static ReadOnlySpan<byte> Again => "-AGAIN\r\n"u8;

    public RunStep Judge(CommandSpec spec, CommandArgs args, int database)
    {
        var leaving = services.Executor.State.OtherShards?.LeavingSlots;
        if ((leaving is null && _leavingSlot is null && !_isRefusing) || !(spec.HasKeys || spec is WriteCommand))
        {
            return RunStep.Pass;
        }

        if (_isRefusing)
        {
            return RunStep.Refuse;
        }

        var keys = new KeyPositions(spec, args);
        if (keys.MoveNext() && SpreadRule.Of(services.Store).SlotOf(database, args[keys.Current]) is var slot && leaving?.Contains(slot) == true)
        {
            // Nothing overtakes a loose key but a command of its own slot, which leaves with it.
            _leavingSlot = services.Executor.State.LooseKeys.Cover(args[keys.Current]) ? _leavingSlot : slot;
            return RunStep.Pass;
        }

        if (_leavingSlot is not { } earlier)
        {
            return RunStep.Pass;
        }

        _hasWaited = !_hasWaited;
        if (_hasWaited)
        {
            return RunStep.Wait;
        }

        _leavingSlot = null;
        _isRefusing = SlotTable.Of(services.Store)?.Serves(earlier) == false;
        return _isRefusing ? RunStep.Refuse : RunStep.Pass;
    }

    /// <summary>The gate has answered MOVED.</summary>
    public void RefuseRest() => _isRefusing = true;

    /// <summary>The front has all replies, and begins again with the first refused command.</summary>
    public void Resume()
    {
        _isRefusing = false;
        _hasWaited = false;
        _leavingSlot = null;
    }
}
