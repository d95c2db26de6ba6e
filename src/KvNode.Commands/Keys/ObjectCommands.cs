using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Help;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Level1;
using KvNode.Commands.Types.Strings;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>OBJECT and MEMORY USAGE. The answers follow from a value's size, not from its history.</summary>
internal static class ObjectCommands
{
    private const int SharedNumbers = 10_000;

    // Redis's counter after a key's first use.
    private const int FrequencyOfNewKey = 5;

    // Redis's default of lfu-log-factor. The nth step of its counter takes about n times so many uses.
    private const int FrequencyLogFactor = 10;

    // LMDB and the store put so much around a key or an item.
    private const int RecordBytes = 32;
    private const int SamplesDefault = 5;
    private const int SamplesMax = 1000;

    public static CommandSpec[] Table { get; } =
    [
        new ContainerCommand("OBJECT", "generic", "Answers what Redis's tools ask of a value.")
        {
            Since = "2.2.3",
            Subcommands =
            [
                About("ENCODING", "Returns how a Redis would hold the value.", Encoding),
                About("FREQ", "Returns the logarithm of how often the key is used, as this node counts under an LFU policy.", Frequency),
                About("IDLETIME", "Returns 0: no key has a time of its last use.", IdleTime),
                About("REFCOUNT", "Returns how many references a Redis would have to the value.", References),
                CommandHelp.Row("OBJECT", "generic", "6.2.0"),
            ],
        },
    ];

    /// <summary>The subcommand of MEMORY that is about a key.</summary>
    public static ReadCommand UsageRow { get; } =
        new("MEMORY|USAGE", -3, KeySpec.At(2), CommandFlags.None, "server",
            "Estimates the bytes that a key and its value take on disk.", Usage)
        {
            Syntax = "key [SAMPLES count]",
            Complexity = "O(N) where N is the number of samples.",
            KeyAccess = KeyAccess.ReadOnly,
            Cost = new() { PlainArgumentsMax = 0, Work = WorkOfItems },
        };

    private static ReadCommand About(string name, string summary, ReadHandler run) =>
        new($"OBJECT|{name}", 3, KeySpec.At(2), CommandFlags.None, "generic", summary, run)
        {
            Syntax = "key",
            Since = name == "FREQ" ? "4.0.0" : "2.2.3",
            KeyAccess = KeyAccess.ReadOnly,
            Cost = new() { PlainArgumentsMax = 0, Work = WorkOfItems },
            Tips = ["nondeterministic_output"],
        };

    /// <summary>The answer may look at so many items.</summary>
    private static long WorkOfItems(CommandArgs args, KeyspaceView view) => Math.Min(SamplesMax, view.CountItems(args[2])) * RecordBytes;

    /// <summary>False after the reply for a key that is not there.</summary>
    private static bool TryFind(ref ReadContext cx, out StringValue text, out ValueKind kind)
    {
        var isFound = cx.Db.TryGet(cx.Args[2], out text, out kind);
        cx.CountLookup(isFound);
        if (!isFound)
        {
            cx.Reply.Null();
        }

        return isFound;
    }

    private static void Encoding(ref ReadContext cx)
    {
        if (TryFind(ref cx, out _, out var kind))
        {
            var encoding = DataType.Of(kind).Encoding(cx.Db, cx.Args[2]);
            cx.Reply.Bulk(cx.Level < Since.Redis74Replies ? FirstEncodings.Of(kind, encoding) : encoding);
        }
    }

    private static ReadOnlySpan<byte> NoLfuPolicy => "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when "u8
        + "switching between policies at runtime LRU and LFU data will take some time to adjust."u8;

    private static void Frequency(ref ReadContext cx)
    {
        if (!TryFind(ref cx, out _, out _))
        {
            return;
        }

        // A script's commands have no client.
        var client = ClientInfo.Behind(cx.Reply);
        var stats = client?.Stats;
        if (stats?.KeyUses is { CountsFrequency: true } uses)
        {
            var count = uses.WorthOf(cx.Db, cx.Db.Database, cx.Args[2]).Major;
            var steps = Math.Ceiling(Math.Sqrt(2.0 * Math.Max(0, count - 1) / FrequencyLogFactor));
            cx.Reply.Integer(count == 0 ? 0 : Math.Min(FrequencyOfNewKey + (long)steps, byte.MaxValue));
        }
        else if (stats is null && cx.Level >= Since.Redis74Replies && HasLfuPolicy(cx.Db))
        {
            cx.Reply.Error("ERR OBJECT FREQ is not allowed from script, because each node counts for itself"u8);
        }
        else
        {
            // redis-cli --hotkeys prints this error. A script gets Redis's words alone, because it could store them.
            var advice = stats is null ? ""u8 : " To find hot keys under any policy, send HOTKEYS START METRICS 2 CPU NET DURATION 10, and then HOTKEYS GET."u8;
            var isOfOneShard = stats is not null && SlotTable.HidesOtherShards(SlotTable.In(cx.Db), client!);
            var scope = isOfOneShard ? " Send them to a balancer port (--balancer-addr) to cover all shards."u8 : ""u8;
            cx.Reply.Error([.. NoLfuPolicy, .. advice, .. scope]);
        }
    }

    private static bool HasLfuPolicy(KeyspaceView view)
    {
        using var paused = view.Meter.Pause();
        return ClusterSettings.In(view).OrderOfUses == EvictionOrder.LeastFrequent;
    }

    private static void IdleTime(ref ReadContext cx)
    {
        if (TryFind(ref cx, out _, out _))
        {
            cx.Reply.Integer(0);
        }
    }

    private static void References(ref ReadContext cx)
    {
        if (TryFind(ref cx, out var text, out var kind))
        {
            var isShared = kind == ValueKind.String && StringType.IsNumber(text, out var number) && number is >= 0 and < SharedNumbers;
            cx.Reply.Integer(isShared ? int.MaxValue : 1);
        }
    }

    private static void Usage(ref ReadContext cx)
    {
        long samples = SamplesDefault;
        for (var i = 3; i < cx.Args.Count; i += 2)
        {
            if (!System.Text.Ascii.EqualsIgnoreCase(cx.Args[i], "SAMPLES"u8) || i + 1 == cx.Args.Count)
            {
                cx.Reply.Error(RespError.Syntax);
                return;
            }

            if (!CommandNumbers.TryParse(cx.Args[i + 1], out samples))
            {
                cx.Reply.Error(RespError.NotInteger);
                return;
            }

            if (samples < 0)
            {
                cx.Reply.Error(RespError.Syntax);
                return;
            }
        }

        if (TryFind(ref cx, out var text, out var kind))
        {
            var items = kind == ValueKind.String ? text.Length : BytesOfItems(cx.Db, cx.Args[2], samples);
            cx.Reply.Integer(RecordBytes + cx.Args[2].Length + items);
        }
    }

    /// <summary>The average of the first items, times their number. 0 samples ask for all of them, as far as that is quick.</summary>
    private static long BytesOfItems(KeyspaceView db, ReadOnlySpan<byte> key, long samples)
    {
        var (taken, bytes) = db.SampleItems(key, samples == 0 ? SamplesMax : Math.Min(samples, SamplesMax));
        return (long)((double)(bytes + (taken * RecordBytes)) / Math.Max(taken, 1) * db.CountItems(key));
    }
}
