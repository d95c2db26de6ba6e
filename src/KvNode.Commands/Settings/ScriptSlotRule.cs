namespace KvNode.Commands.Settings;

/// <summary>The setting <c>script-slots</c>: the slots that a script may use in a shard.</summary>
internal enum ScriptSlotRule
{
    /// <summary>As <see cref="Loose"/>, with a warning. The shards of release 1.1.0 have it.</summary>
    Unset,

    /// <summary>Redis's rule: a function or a script with a shebang has one slot, and its flags count.</summary>
    Strict,

    /// <summary>Each script may use all slots that the shard serves.</summary>
    Loose,
}
