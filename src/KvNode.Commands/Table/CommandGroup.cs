using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table.Costs;

namespace KvNode.Commands.Table;

/// <summary>Redis's documentation group of a row, and what follows from it for all its rows.</summary>
/// <remarks>A row names one of Redis's groups by its name. A type of value that Redis lacks can pass a group of its own.</remarks>
/// <param name="Acl">The rows' ACL category, unless a row says otherwise.</param>
/// <param name="Events">The class of their keyspace events.</param>
/// <param name="Values">For <see cref="TransactionCost"/>.</param>
/// <param name="WriteSteps">A script pays so many steps for each argument of a write: the time of changing one item, as measured, where 10 ns
/// are a step. It is a part of the log's meaning.</param>
internal sealed record CommandGroup(
    string Name, AclCategories Acl = AclCategories.None, KeyEventKinds Events = KeyEventKinds.Generic, GroupValues Values = GroupValues.Any, int WriteSteps = 80)
{
    private static readonly CommandGroup[] OfRedis =
    [
        new("generic", AclCategories.Keyspace, WriteSteps: 30),
        new("string", AclCategories.String, KeyEventKinds.String, GroupValues.Strings, WriteSteps: 30),
        new("bitmap", AclCategories.Bitmap, KeyEventKinds.String, GroupValues.Strings),
        new("hyperloglog", AclCategories.HyperLogLog, KeyEventKinds.String, GroupValues.Strings),
        new("hash", AclCategories.Hash, KeyEventKinds.Hash, GroupValues.Collections),
        new("list", AclCategories.List, KeyEventKinds.List, GroupValues.Collections),
        new("set", AclCategories.Set, KeyEventKinds.Set, GroupValues.Collections),
        new("sorted-set", AclCategories.SortedSet, KeyEventKinds.SortedSet, GroupValues.Collections, WriteSteps: 120),
        new("geo", AclCategories.Geo, KeyEventKinds.SortedSet, GroupValues.Collections, WriteSteps: 120),
        new("stream", AclCategories.Stream, KeyEventKinds.Stream, GroupValues.Collections),
        new("scripting", AclCategories.Scripting),
        new("connection", AclCategories.Connection),
        new("transactions", AclCategories.Transaction),
    ];

    public static implicit operator CommandGroup(string name) => Array.Find(OfRedis, group => group.Name == name) ?? new(name);
}

/// <summary>The values that the commands of a group work on.</summary>
internal enum GroupValues
{
    Any,
    Strings,
    Collections,
}
