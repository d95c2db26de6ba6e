using KvNode.Commands.Scripting;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>The facts about the keys of one command or transaction by which the front chooses its way.</summary>
internal struct CallKeys
{
    private bool _hasStrictKey;

    /// <summary>Of the first key; null: there is none.</summary>
    public int? Slot { get; private set; }

    public bool IsCrossSlot { get; private set; }

    /// <summary>There are keys, and all are loose.</summary>
    public readonly bool AreLoose => Slot is not null && !_hasStrictKey;

    public static CallKeys Of(CommandSpec spec, CommandArgs args, PrefixList loose)
    {
        var keys = default(CallKeys);
        keys.Add(spec, args, loose);
        return keys;
    }

    /// <inheritdoc cref="Request.IsPlainRead"/>
    public static bool IsPlainRead(CommandSpec spec) =>
        spec is ReadCommand { HasKeys: true, Wait: null, Reach.NeedsAllKeys: null, ShardRefusal: null, CursorAt: 0 } && !ScriptCommands.RunsScript(spec);

    public void Add(CommandSpec spec, CommandArgs args, PrefixList loose)
    {
        foreach (var at in new KeyPositions(spec, args))
        {
            Add(args[at], loose);
        }

        for (var at = KeyPositions.NextTarget(spec, args); at > 0; at = KeyPositions.NextTarget(spec, args, at))
        {
            Add(args[at], loose);
        }
    }

    private void Add(ReadOnlySpan<byte> key, PrefixList loose)
    {
        var slot = ClusterSlots.Of(key);
        IsCrossSlot |= slot != (Slot ??= slot);
        _hasStrictKey |= !loose.Cover(key);
    }
}
