using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Scripts;

namespace KvNode.Commands.Scripting;

/// <summary>Checks the slots of one script's commands, and remembers what the script has met. One thread at a time.</summary>
/// <remarks>The refusals are a part of the log's meaning.</remarks>
internal sealed class ScriptSlots
{
    private SlotTable? _table;
    private bool _isStrict;
    private bool _hasOneSlot;
    private bool _isOfFront;
    private SpreadRule _rule = SpreadRule.Everything;

    // The slot at whose owner a front runs the script, or would run it.
    private int? _frontSlot;
    private bool _forecasts;

    /// <summary>The slot of the declared keys, of the transaction, or of the first command with a key. Null: there is none yet.</summary>
    public int? Slot { get; private set; }

    /// <summary>The first error that a command got from this check; null: none.</summary>
    public byte[]? FirstRefusal { get; private set; }

    /// <summary>That command may pass when a hand-over has ended.</summary>
    public bool HasMetHandOver { get; private set; }

    /// <summary>Any command was refused while its slots were being handed over, to this shard or from it.</summary>
    public bool HasMetUnsettledSlot { get; private set; }

    /// <summary>The error of a command such as KEYS, which a front's script must not run; null: there was none. Redis would run it, so no script expects that.</summary>
    public byte[]? AllShardsRefusal { get; private set; }

    /// <summary>The script has done what <see cref="ScriptSlotRule.Strict"/> refuses.</summary>
    public bool BreaksStrictRule { get; private set; }

    /// <summary>The first command that shards would refuse at their balancer port; null: there is none, or the cluster is a shard.</summary>
    public (string Example, string Error)? Forecast { get; private set; }

    /// <summary>The script has called a command such as KEYS or FLUSHALL.</summary>
    public bool ReachesUnnamedKeys { get; private set; }

    /// <param name="table">Null: the cluster is no shard, and nothing is refused.</param>
    /// <param name="spread">Of the table. Without one, it says what shards would do.</param>
    /// <param name="slot">See <see cref="Slot"/>.</param>
    /// <param name="expectsShards">A node that is no shard yet finds <see cref="BreaksStrictRule"/> and the <see cref="Forecast"/>.</param>
    /// <param name="isInOneSlot">See <see cref="ReadContext.IsInOneSlot"/>.</param>
    /// <returns>The error if the script must not begin; else empty.</returns>
    public ReadOnlySpan<byte> Begin(IRunnable script, SlotTable? table, SpreadRule spread, ScriptSlotRule rule, int? slot, bool expectsShards, bool isInOneSlot = false)
    {
        _isOfFront = isInOneSlot && table is not null;
        _forecasts = expectsShards && table is null;
        _rule = spread;
        _frontSlot = slot ?? (_rule.HasAnchor ? ClusterSlots.Anchor : null);
        Forecast = null;
        var isChecked = table is not null || expectsShards;
        (_table, _isStrict, Slot) = (table, table is not null && rule == ScriptSlotRule.Strict, slot);
        _hasOneSlot = isChecked && script is not Script { HasHeader: false } && !script.Flags.HasFlag(ScriptFlags.AllowCrossSlotKeys);
        (FirstRefusal, HasMetHandOver, ReachesUnnamedKeys) = (null, false, false);
        (AllShardsRefusal, HasMetUnsettledSlot) = (null, false);

        // The anchor shard runs it as a standalone cluster would.
        BreaksStrictRule = isChecked && script.Flags.HasFlag(ScriptFlags.NoCluster) && _frontSlot != ClusterSlots.Anchor;
        return _isStrict && BreaksStrictRule ? "ERR Can not run script on cluster, 'no-cluster' flag is set."u8 : default;
    }

    /// <returns>Empty when the command may run.</returns>
    public ReadOnlySpan<byte> Refusal(CommandSpec spec, CommandArgs args, int database, int level)
    {
        if (_table is null && !_forecasts)
        {
            ReachesUnnamedKeys |= spec.Reach.HasUnnamedKeys;
            return default;
        }

        var check = ShardCheck.Of(spec, args, _rule, database, level);
        ReachesUnnamedKeys |= check.ReachesUnnamedKeys;
        if (_isOfFront && RefusalForFront(spec, check) is { } outside)
        {
            var text = Encoding.ASCII.GetBytes(outside);
            FirstRefusal ??= text;
            AllShardsRefusal ??= check.NeedsAllShards ? text : null;
            return text;
        }

        if (_forecasts && Forecast is null && (RefusalForFront(spec, check) ?? check.Unsupported) is { } error)
        {
            Forecast = (RequestExample.Of(spec, args, new KeyScope(_rule, database)), error);
        }

        var isSecondSlot = _hasOneSlot && (check.IsCrossSlot || (check.Slot is { } slot && slot != (Slot ??= slot)));
        BreaksStrictRule |= isSecondSlot;
        if (_table is null)
        {
            return default;
        }

        var isForbidden = isSecondSlot && _isStrict;
        var refusal = check.RefusalInScript(_table);
        refusal = refusal.IsEmpty && isForbidden ? ShardCheck.CrossSlotInScript : refusal;
        if (!refusal.IsEmpty && FirstRefusal is null)
        {
            (FirstRefusal, HasMetHandOver) = (refusal.ToArray(), !isForbidden && check.WaitsIn(_table));
        }

        HasMetUnsettledSlot |= !refusal.IsEmpty && !isForbidden && (check.WaitsIn(_table) || check.IsLeaving(_table));
        return refusal;
    }

    /// <summary>The verdict must not depend on the slots that this shard happens to have, or a move would break a script that worked.</summary>
    private string? RefusalForFront(CommandSpec spec, in ShardCheck check)
    {
        if (check.NeedsAllShards)
        {
            return $"ERR Script attempted to run '{spec.DisplayName}', which would see only one shard";
        }

        if (check.Slot is not null && _frontSlot is null)
        {
            return "ERR Script attempted to access a key, and declares none that names its shard";
        }

        return check.IsCrossSlot || (check.Slot is { } slot && slot != _frontSlot) ? Encoding.ASCII.GetString(ShardCheck.CrossSlotInScript) : null;
    }
}
