using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Blooms;
using KvNode.Commands.Types.Hashes;
using KvNode.Commands.Types.Json;
using KvNode.Commands.Types.Lists;
using KvNode.Commands.Types.Sets;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.Streams;
using KvNode.Commands.Types.Strings;
using KvNode.Commands.Types.TimeSeries;
using KvNode.Storage;

namespace KvNode.Commands.Types;

/// <summary>The types of value that this program has.</summary>
internal static class DataTypes
{
    /// <summary>One line a type. COMMAND lists their rows in this order.</summary>
    public static IReadOnlyList<DataType> All { get; } =
    [
        new StringType(),
        new HashType(),
        new TimedHashType(),
        new SetType(),
        new ListType(),
        new SortedSetType(),
        new StreamType(),
        new JsonType(),
        new BloomType(),
        new SeriesType(),
#if NEXT_CLUSTER_LEVEL
        new Bags.BagType(),
#endif
    ];

    /// <summary>For a store, and for a reader of snapshots.</summary>
    public static ValueLayouts Layouts { get; } = new(All.Select(static type => type.Layout));

    /// <summary>The rows of all types.</summary>
    public static CommandSpec[] Commands => [.. All.SelectMany(static type => type.Commands)];

    [ModuleInitializer]
    [SuppressMessage("Usage", "CA2255", Justification = "Folders below this one find a type by its tag, and cannot name this list.")]
    internal static void Register() => DataType.Register(All);
}
