using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Types.Common;

namespace KvNode.Transfer.Sync.Files;

/// <summary>The errors that the <see cref="ModuleSettings"/> can cause when a node loads an append-only file.</summary>
/// <remarks>The file has the clients' plain commands, and no CONFIG SET. So its older commands may have run under other settings than the present ones.
/// Redis ignores the errors that they get at its next start. A node does the same if it has such settings, but it warns.</remarks>
internal static class ModuleRefusals
{
    public const string Advice = ". If that Redis had settings such as ts-duplicate-policy, or words after loadmodule, give the node the same";

    public static bool IsOfModule(CommandSpec command) => RedisModule.All.Any(module => module.HasCommand(command.Name));

    /// <summary>A missing setting, such as a retention, causes no error, and no later start corrects the keys. So a load always names the settings that it uses.</summary>
    public static string DescribeUse(ClusterSettings settings)
    {
        var changed = ModuleSettings.Rows.Where(row => row.TextOf(settings) != row.TextOf(ClusterSettings.Default)).Select(row => $"{row.Name} {row.TextOf(settings)}");
        return $"the writes of time series and Bloom filters depend on the settings ts-* and bf-*. The node has {string.Join(", ", changed.DefaultIfEmpty("the defaults"))}. "
            + "If that Redis had others, stop the node, move all but Redis's files away, and start it with those";
    }

    /// <summary>A Redis with these settings would refuse the command too, and go on.</summary>
    public static bool FollowsFrom(ModuleSettings settings, ReadOnlySpan<byte> reply) => settings != ModuleSettings.Default && ModuleErrors.Has(reply);
}
