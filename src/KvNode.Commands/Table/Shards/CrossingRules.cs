using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Shards;

/// <summary>Decides which commands the balancer port of shards refuses for their keys. It has no state.</summary>
/// <remarks>The front gives these errors. A cluster without shards counts them in its <see cref="Stats.RefusalForecast"/>.</remarks>
internal static class CrossingRules
{
    public static string OfDataPort(CommandSpec spec) => $"ERR '{spec.DisplayName}' works only at a data port; with several shards, send it to each one";

    public static string InTransaction(CommandSpec spec) => $"ERR '{spec.DisplayName}' is not allowed in a transaction over shards";

    /// <param name="hasAnchor">One of them is the anchor slot, so no hash tag helps.</param>
    /// <param name="maySplit">The write could be split if its keys were loose.</param>
    /// <param name="missing">Has seen the same keys.</param>
    public static string OfSeveralSlots(bool hasAnchor, bool maySplit, in MissingPrefix missing)
    {
        var remedy = hasAnchor ? "keep those of spread-keys apart from the others" : "give them one hash tag";
        if (missing.Word is { } prefix)
        {
            remedy = $"a hash tag counts only in spread keys, so add {prefix} to spread-keys";
        }

        var example = hasAnchor ? "" : ", such as {user:1}";
        return $"CROSSSLOT Keys in request don't hash to the same slot; {remedy}"
            + (maySplit ? ". The write is split only if ALL its keys have a prefix in the setting loose-keys" : example);
    }

    /// <summary>The keys of a command outside a transaction have several slots, and the front may split it.</summary>
    public static bool Splits(CommandSpec spec, in CallKeys keys) => keys.IsCrossSlot && spec.Crossing.MaySplit && (keys.AreLoose || spec is ReadCommand);

    /// <summary>For a command outside a transaction.</summary>
    /// <returns>Null: its keys have one slot, or the front may split it.</returns>
    public static string? RefusalOfKeys(CommandSpec spec, CommandArgs args, in KeyScope scope, in CallKeys keys)
    {
        if (!keys.IsCrossSlot || Splits(spec, keys))
        {
            return null;
        }

        var missing = default(MissingPrefix);
        missing.Add(spec, args, scope);
        return OfSeveralSlots(keys.HasAnchor, spec.Crossing.MaySplit, missing);
    }

    /// <inheritdoc cref="RoutingRules.PrefixAt"/>
    /// <returns>Null: the command has no such prefix, or its key's slot has all keys of the prefix.</returns>
    public static string? RefusalOfPrefix(CommandSpec spec, CommandArgs args, in KeyScope scope) =>
        spec.Routing.PrefixAt > 0 ? RefusalOfPrefix(spec.DisplayName, args[spec.Keys.First], args[spec.Routing.PrefixAt], scope) : null;

    /// <summary>A feed sees only the shard of its stream.</summary>
    /// <returns>Null: one slot has the stream and all keys of the prefix.</returns>
    public static string? RefusalOfPrefix(string command, ReadOnlySpan<byte> key, ReadOnlySpan<byte> prefix, in KeyScope scope) =>
        scope.Rule.HaveOneSlot(scope.Database, key, prefix)
            ? null
            : $"ERR '{command}' works only at a data port if other shards may have keys of the prefix; "
                + "give the stream and the prefix one hash tag, or keep both out of spread-keys";

    /// <summary>PDEL, FLUSHDB and FLUSHALL are not atomic over shards. So their keys must have one slot, or all the spread ones must be loose.</summary>
    public static string? RefusalOfDeletion(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        var rule = scope.Rule;
        if (rule.SlotsOf(spec, args, scope.Database).Only is not null || rule.AreAllIn(scope.LooseKeys, SpreadRule.PrefixOf(spec, args)))
        {
            return null;
        }

        var wanted = spec.Reach.PatternAt is null ? "*" : "its prefix";
        return $"CROSSSLOT {spec.Name} is not atomic over shards; it is split only if the setting loose-keys has "
            + (rule.HasAnchor ? "each prefix of spread-keys that it reaches" : wanted);
    }
}
