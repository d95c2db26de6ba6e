using System.Collections.Frozen;
using KvNode.Commands.Table.Help;

namespace KvNode.Commands.Users;

/// <summary>Commands and ACL categories that Redis 8.8, Valkey 9.1 or their modules have, and KvNode may not.</summary>
/// <remarks>A rule may name them. Any other unknown name is an error, because a mistyped <c>-flushal</c> would forbid nothing.</remarks>
internal static class ForeignCommands
{
    private static readonly FrozenSet<string> Commands = Names("""
        failover pfdebug pfselftest clusterscan trimslots
        """);

    private static readonly FrozenSet<string> WithSubcommands = Names("""
        client|import-source module|load module|loadex module|unload script|debug
        cluster|flushslot cluster|migration cluster|slot-stats cluster|syncslots
        sentinel|debug sentinel|info-cache sentinel|simulate-failure
        """);

    private static readonly FrozenSet<string> Categories = Names("array cms cuckoo tdigest topk");

    /// <param name="name">A rule without its sign: <c>vadd</c>, <c>script|debug</c> or <c>@array</c>.</param>
    /// <param name="isAllowed">Only a rule with <c>+</c> may name a first argument.</param>
    public static bool Contains(string name, bool isAllowed)
    {
        if (name.StartsWith('@'))
        {
            return Categories.Contains(name[1..]);
        }

        return WithSubcommands.Contains(name) || name.Split('|') switch
        {
            [var command] => Commands.Contains(command) || MissingFamilies.Of(command) is not null,
            [var command, { Length: > 0 }] => (isAllowed && Contains(command, isAllowed)) || IsOfModule(command),
            _ => false,
        };
    }

    // The commands of a module depend on its version, so any name with its prefix counts.
    private static bool IsOfModule(string command) => command.Contains('.', StringComparison.Ordinal) && MissingFamilies.Of(command) is not null;

    private static FrozenSet<string> Names(string text) =>
        text.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries).ToFrozenSet(StringComparer.OrdinalIgnoreCase);
}
