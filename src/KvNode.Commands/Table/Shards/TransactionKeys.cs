using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Shards;

/// <summary>Gathers the keys of a client's WATCH and MULTI, and decides whether the balancer port of shards runs its EXEC.</summary>
/// <remarks>A transaction needs one slot, even if one shard has all its keys, so that no move breaks it. Reads and loose keys are the exceptions.</remarks>
internal struct TransactionKeys
{
    private CallKeys _keys;
    private MissingPrefix _missing;
    private int? _watchedSlot;
    private bool _isWatchCrossSlot;
    private bool _watchesAnchor;
    private bool _mayPublish;
    private bool _hasUnsplittable;

    // A command that only the client's own node can answer.
    private CommandSpec? _ofNode;

    /// <summary>Of the queued commands.</summary>
    public readonly CallKeys Keys => _keys;

    public readonly bool HasWatch => _watchedSlot is not null || _isWatchCrossSlot;

    /// <summary>Not all commands are plain reads.</summary>
    public bool MayWrite { get; private set; }

    /// <summary>Of the last queued SELECT; null: there is none.</summary>
    public int? Database { get; private set; }

    /// <summary>The error for a command that cannot be queued; null: it can.</summary>
    public readonly string? RefusalToQueue(CommandSpec spec, CommandArgs args, KeyScope scope)
    {
        scope = scope with { Database = Database ?? scope.Database };
        var crossing = spec.Crossing;
        var isAllowed = crossing is Crossing.Node or Crossing.Connection or Crossing.OneSlot or Crossing.Messages or Crossing.Anchor or Crossing.Report or Crossing.Transaction
            || crossing.MaySplit || (crossing.NeedsAllKeys && !CallKeys.Of(spec, args, scope).NeedsAllShards);

        // The shard would give its own refusal only at EXEC, while the other parts of a split transaction run.
        return isAllowed ? spec.ShardRefusal?.Invoke(args, scope) ?? CrossingRules.RefusalOfPrefix(spec, args, scope) : CrossingRules.InTransaction(spec);
    }

    /// <param name="databases">The number that SELECT accepts.</param>
    public void Add(CommandSpec spec, CommandArgs args, KeyScope scope, int databases)
    {
        scope = scope with { Database = Database ?? scope.Database };
        _keys.Add(spec, args, scope);
        _missing.Add(spec, args, scope);
        _mayPublish |= spec.Crossing is Crossing.Messages or Crossing.Anchor || spec.RunsScript;
        _hasUnsplittable |= !spec.HasKeys || !(spec.Crossing.MaySplit || CallKeys.Of(spec, args, scope) is { IsCrossSlot: false, Slot: not null });
        MayWrite |= !CallKeys.IsPlainRead(spec);
        if (spec.Name == "SELECT")
        {
            Database = DatabaseNumber.TryParse(args[1], isClusterMode: false, databases, out var database) ? database : scope.Database;
        }
        else if (spec.Crossing is Crossing.Connection or Crossing.Report)
        {
            _ofNode ??= spec;
        }
    }

    /// <returns>The error if the watched keys have several slots, else null. EXEC is refused too, because a client that ignores the error must not write
    /// without its watch.</returns>
    public string? AddWatch(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        var keys = CallKeys.Of(spec, args, scope);
        _missing.Add(spec, args, scope);
        var isCrossSlot = keys.IsCrossSlot || keys.Slot != (_watchedSlot ??= keys.Slot);
        _isWatchCrossSlot |= isCrossSlot;
        _watchesAnchor |= keys.HasAnchor;
        return isCrossSlot ? CrossingRules.OfSeveralSlots(_watchesAnchor, maySplit: false, _missing) : null;
    }

    /// <summary>The slot at whose owner it runs, unless its keys have several. Null: at the client's own node.</summary>
    public readonly int? SlotIn(SpreadRule rule) => _keys.Slot ?? _watchedSlot ?? (_mayPublish ? rule.MessageSlot : null);

    /// <summary>The error for EXEC; null: it runs.</summary>
    public readonly string? RefusalToExecute(SpreadRule rule)
    {
        var slot = SlotIn(rule);
        if (slot is not null && _ofNode is not null)
        {
            return $"EXECABORT Transaction discarded because of: {CrossingRules.InTransaction(_ofNode)}";
        }

        var hasAnchor = _keys.HasAnchor || _watchesAnchor;
        var leavesWatch = _isWatchCrossSlot || (_watchedSlot is { } watched && (_keys.IsCrossSlot || slot != watched));
        if (leavesWatch || (_keys.IsCrossSlot && _hasUnsplittable))
        {
            return CrossingRules.OfSeveralSlots(hasAnchor, maySplit: false, _missing);
        }

        return _keys is { IsCrossSlot: true, AreLoose: false } && MayWrite ? CrossingRules.OfSeveralSlots(hasAnchor, maySplit: true, _missing) : null;
    }
}
