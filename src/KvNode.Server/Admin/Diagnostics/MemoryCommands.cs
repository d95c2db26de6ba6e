using System.Globalization;
using System.Text;
using KvNode.Commands.Keys;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;

namespace KvNode.Server.Admin;

/// <summary>MEMORY's reports of the whole node.</summary>
internal static class MemoryCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("MEMORY", "server", "Tells how much space a key takes.")
        {
            Since = "4.0.0",
            Subcommands =
            [
                ObjectCommands.UsageRow,
                PrefixCommands.Row,
                Report("DOCTOR", "Says in words whether the memory is used well.", Explain),
                Report("MALLOC-STATS", "Returns the figures of the memory allocator.", AllocatorStatistics),
                new LocalCommand("MEMORY|PURGE", 2, CommandFlags.None, "server", "Gives unused memory back to the system.", Purge)
                {
                    Tips = ["request_policy:all_shards", "response_policy:all_succeeded"],
                },
                Report("STATS", "Returns names and figures of the node's memory.", Statistics),
                CommandHelp.Row("MEMORY", "server", "4.0.0",
                    shardNote: "This port covers only its own shard. At a balancer port (--balancer-addr), PREFIXES covers all shards."),
            ],
        },
    ];

    private static LocalCommand Report(string name, string summary, LocalHandler run) =>
        new($"MEMORY|{name}", 2, CommandFlags.None, "server", summary, run)
        {
            Tips = ["nondeterministic_output", "request_policy:all_shards", "response_policy:special"],
        };

    private static void Statistics(ref LocalContext cx)
    {
        var stats = cx.Node.Stats;
        var heap = stats.MeasureHeap();
        var process = cx.Control.SharedInfo.ProcessMemory;
        var dataset = cx.Control.DatasetBytes;
        var keys = CountKeys(cx.Control);
        ReadOnlySpan<(string Name, long Value)> numbers =
        [
            ("peak.allocated", stats.HeapPeakBytes),
            ("total.allocated", heap),
            ("clients.normal", cx.Control.ClientMemory.BufferBytes),
            ("write-buffer", cx.Control.StoreStatus.BufferBytes),
            ("keys.count", keys),
            ("keys.bytes-per-key", dataset / Math.Max(1, keys)),
            ("dataset.bytes", dataset),
            ("allocator.allocated", heap),
            ("allocator.active", GC.GetGCMemoryInfo().TotalCommittedBytes),
            ("allocator.resident", process.Anonymous),
            ("rss-overhead.bytes", process.Resident - process.Anonymous),
        ];
        cx.Reply.MapHeader(numbers.Length + 1);
        foreach (var (name, value) in numbers)
        {
            cx.Reply.Bulk(Encoding.ASCII.GetBytes(name));
            cx.Reply.Integer(value);
        }

        var ratio = (double)process.Resident / Math.Max(1, heap);
        cx.Reply.Pair("fragmentation"u8, ratio.ToString("F2", CultureInfo.InvariantCulture));
    }

    private static long CountKeys(INodeControl node)
    {
        using var view = node.OpenPresentView();
        var keys = 0L;
        foreach (var database in view.ListDatabases())
        {
            view.Database = database;
            keys += view.Count;
        }

        return keys;
    }

    private static void Explain(ref LocalContext cx)
    {
        var process = ProcessMemory.Read();
        var collector = GC.GetGCMemoryInfo();
        var text = collector.MemoryLoadBytes > collector.HighMemoryLoadThresholdBytes
            ? "The machine is short of memory. The node works on, but reads more from the disk. --write-buffer can be smaller.\n"
            : $"The memory is in order. The process has {InfoFields.Human(process.Anonymous)} of its own. "
                + $"{InfoFields.Human(process.MappedFiles)} more are pages of the store, which the system takes back when it needs them.\n";
        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(text));
    }

    private static void AllocatorStatistics(ref LocalContext cx)
    {
        var collector = GC.GetGCMemoryInfo();
        var text = string.Create(CultureInfo.InvariantCulture, $"""
            heap size: {collector.HeapSizeBytes}
            committed: {collector.TotalCommittedBytes}
            fragmented: {collector.FragmentedBytes}
            collections by generation: {GC.CollectionCount(0)} {GC.CollectionCount(1)} {GC.CollectionCount(2)}
            pauses: {GC.GetTotalPauseDuration().TotalMilliseconds:F1} ms
            purges: {cx.Node.Stats.Purges.Count}

            """);
        cx.Reply.VerbatimText(Encoding.UTF8.GetBytes(text));
    }

    private static void Purge(ref LocalContext cx)
    {
        cx.Node.Stats.Purges.Request();
        cx.Reply.Ok();
    }
}
