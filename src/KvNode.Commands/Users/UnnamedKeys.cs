using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>A selector's rights to the keys that a command reaches without naming them. The row's <see cref="KeyReach"/> says which it needs.</summary>
internal static class UnnamedKeys
{
    /// <summary>For a command that learns or changes their values.</summary>
    public static bool AllowsValues(Selector selector, CommandSpec command, CommandArgs args, int level)
    {
        if (command.Reach.NeedsAllKeys?.Invoke(args) != true)
        {
            return true;
        }

        var right = command.Reach.Right;
        if (level >= Since.RightsToUnnamedKeys && (right == UnnamedRight.ReadFound || (right == UnnamedRight.ReadAll && selector.ReadsAllKeys)))
        {
            return true;
        }

        return level >= Since.Namespaces && HasOwnPrefix(selector, command, args);
    }

    /// <summary>For a command that Redis allows to every user, although it shows or removes the keys of others. Only <c>acl-strict-keyspace</c> asks.</summary>
    public static bool AllowsStrictly(Selector selector, CommandSpec command, CommandArgs args, int databases)
    {
        if (command.Reach.HeardPrefixes?.Invoke(args) is { } prefixes)
        {
            return Array.TrueForAll(prefixes, prefix => selector.HasPrefix(prefix, isWritten: false));
        }

        return command.Reach.Strict?.Invoke(args) switch
        {
            StrictNeed.SomeKeys => selector.HasSomeKeys,
            StrictNeed.ReadAll => selector.ReadsAllKeys,
            StrictNeed.AllKeys => selector.HasAllKeys,
            StrictNeed.AllData => selector.HasAllKeys && selector.Databases.ContainsAll(databases),
            _ => true,
        };
    }

    private static bool HasOwnPrefix(Selector selector, CommandSpec command, CommandArgs args)
    {
        var right = command.Reach.OwnPrefix;
        if (right is PrefixRight.None or PrefixRight.Stored)
        {
            return right == PrefixRight.Stored;
        }

        var isWritten = right == PrefixRight.Write;
        if (command.Reach.PatternAt is not { } patternAt)
        {
            return selector.HasPrefix(args[command.Routing.PrefixAt].ToArray(), isWritten);
        }

        var pattern = args[patternAt(args)];
        var prefix = KeyPattern.PrefixOf(pattern);
        return KeyPattern.IsLiteral(pattern) ? selector.HasKey(prefix, isRead: !isWritten, isWritten) : selector.HasPrefix(prefix, isWritten);
    }
}
