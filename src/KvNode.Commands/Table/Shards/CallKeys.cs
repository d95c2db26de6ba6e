using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Shards;

/// <summary>Gathers the slots of one command or transaction. Shards and fronts decide by them, so they are a part of the log's meaning.</summary>
internal struct CallKeys
{
    private bool _hasStrictKey;

    /// <summary>Of the first key; null: there is none.</summary>
    public int? Slot { get; private set; }

    public bool IsCrossSlot { get; private set; }

    /// <summary>One of the slots is <see cref="ClusterSlots.Anchor"/>.</summary>
    public bool HasAnchor { get; private set; }

    /// <summary>There are keys, and all are loose.</summary>
    public readonly bool AreLoose => Slot is not null && !_hasStrictKey;

    /// <summary>A command such as KEYS or DBSIZE may find hashed keys, which any shard may have.</summary>
    public bool NeedsAllShards { get; private set; }

    public static CallKeys Of(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        var keys = default(CallKeys);
        keys.Add(spec, args, scope);
        return keys;
    }

    /// <summary>The command reads the keys that it names and nothing else, so a probe of these keys covers it.</summary>
    public static bool IsPlainRead(CommandSpec spec) =>
        spec is ReadCommand { HasKeys: true, Wait: null, Reach.NeedsAllKeys: null, ShardRefusal: null, CursorAt: 0 } && !spec.RunsScript;

    public void Add(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        var database = scope.Database;
        if (scope.Rule.HasAnchor)
        {
            database = AddAnchor(spec, args, scope);
        }
        else if (!spec.HasKeys)
        {
            NeedsAllShards |= spec.Crossing.NeedsAllKeys;
        }

        foreach (var at in new KeyPositions(spec, args))
        {
            AddKey(args[at], database, scope);
        }

        for (var at = KeyPositions.NextTarget(spec, args); at > 0; at = KeyPositions.NextTarget(spec, args, at))
        {
            AddKey(args[at], database, scope);
        }
    }

    /// <summary>Adds the anchor slot for a command that needs it whatever keys it names.</summary>
    /// <returns>The database by which its keys have their slots.</returns>
    private int AddAnchor(CommandSpec spec, CommandArgs args, in KeyScope scope)
    {
        var database = scope.Database;
        if (database == 0 ? ShardCheck.LeavesFirstDatabase(spec, args) : spec.Reach.LeavesDatabase?.Invoke(args) == true)
        {
            // A key that enters database 0 must be anchored there too.
            AddSlot(ClusterSlots.Anchor, isLoose: false);
            return args.HasWord(from: spec.Keys.Last + 1, "0"u8) ? 0 : database;
        }

        if (spec.HasKeys)
        {
            // The name of a shard channel belongs to no database.
            return spec.KeyAccess.HasFlag(KeyAccess.NotKey) ? 0 : database;
        }

        if (spec.Crossing.NeedsAllKeys && !scope.Rule.SlotsOf(spec, args, database).Equals(SlotSet.Anchor))
        {
            NeedsAllShards = true;
        }
        else if (spec.Crossing.NeedsAllKeys || spec.Crossing == Crossing.Anchor)
        {
            AddSlot(ClusterSlots.Anchor, isLoose: false);
        }

        return database;
    }

    private void AddKey(ReadOnlySpan<byte> key, int database, in KeyScope scope) =>
        AddSlot(scope.Rule.SlotOf(database, key), scope.LooseKeys.Cover(key));

    private void AddSlot(int slot, bool isLoose)
    {
        Slot ??= slot;
        IsCrossSlot |= slot != Slot;
        HasAnchor |= slot == ClusterSlots.Anchor;
        _hasStrictKey |= !isLoose;
    }
}
