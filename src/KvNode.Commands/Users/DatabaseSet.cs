using System.Globalization;
using System.Numerics;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

/// <summary>The databases of a selector, by Valkey's rules <c>db=3,4</c>, <c>alldbs</c> and <c>resetdbs</c>. It never changes.</summary>
internal sealed class DatabaseSet
{
    private const AclCategories OfKeys = AclCategories.Keyspace | AclCategories.Read | AclCategories.Write;

    // Ascending. Null: all.
    private readonly int[]? _numbers;

    private DatabaseSet(int[]? numbers) => _numbers = numbers;

    public static DatabaseSet All { get; } = new(numbers: null);

    public static DatabaseSet None { get; } = new([]);

    public bool IsAll => _numbers is null;

    /// <summary>The lowest database of the set; 0 if it is empty.</summary>
    public int First => _numbers is [var first, ..] ? first : 0;

    /// <summary>Empty for all databases, so that the line of such a user still loads in Redis.</summary>
    public string Rule => _numbers switch
    {
        null => "",
        [] => "resetdbs",
        _ => "db=" + string.Join(',', _numbers),
    };

    /// <summary>As in Valkey, a number may be beyond the cluster's databases.</summary>
    /// <param name="list">The text after <c>db=</c>.</param>
    /// <returns>A <see cref="RuleProblem"/>, or null.</returns>
    public static string? Parse(string list, out DatabaseSet set)
    {
        set = None;
        var numbers = new SortedSet<int>();
        foreach (var word in list.Split(','))
        {
            if (UserRights.HasBlanks(word) || !BigInteger.TryParse(word, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number))
            {
                return RuleProblem.Syntax;
            }

            if (number < 0 || number > int.MaxValue)
            {
                return RuleProblem.DatabaseRange;
            }

            _ = numbers.Add((int)number);
        }

        set = new DatabaseSet([.. numbers]);
        return null;
    }

    public bool Contains(int database) => _numbers is null || Array.BinarySearch(_numbers, database) >= 0;

    /// <summary>Whether the set has each database of a cluster with so many.</summary>
    public bool ContainsAll(int databases) => _numbers is null || (_numbers.Length >= databases && _numbers[databases - 1] == databases - 1);

    /// <summary>Whether a call stays within the set.</summary>
    /// <param name="at">The argument that names a forbidden database; 0 if none does.</param>
    public bool Allows(CommandSpec command, CommandArgs args, in AccessScope scope, out int at)
    {
        at = 0;
        var reach = command.Reach;
        if (reach.HasAllDatabases)
        {
            return ContainsAll(scope.Databases);
        }

        foreach (var place in reach.DatabasesAt?.Invoke(args) ?? [])
        {
            // The command itself refuses a number that no database has.
            if (DatabaseNumber.TryParse(args[place], isClusterMode: false, scope.Databases, out var named) && !Contains(named))
            {
                at = place;
                return false;
            }
        }

        if (reach.HasFirstDatabase && !Contains(0))
        {
            return false;
        }

        return Contains(scope.Database) || !UsesSelected(command);
    }

    private static bool UsesSelected(CommandSpec command)
    {
        if (command.HasKeys)
        {
            // A shard channel stands in the place of a key.
            return !command.KeyAccess.HasFlag(KeyAccess.NotKey);
        }

        // SWAPDB names both of its databases.
        return command.Reach.DatabasesAt is null && ((command.AllCategories & OfKeys) != AclCategories.None || command.Reach.NeedsAllKeys is not null);
    }
}
