using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>The options of HOTKEYS START.</summary>
/// <param name="Count">The length of each list in the reply.</param>
/// <param name="Slots">Null: all.</param>
internal sealed record HotKeyPlan(bool RanksTime, bool RanksBytes, int Count, int Seconds, int SampleRatio, SlotSet? Slots)
{
    private const int MetricsAt = 4;
    private const int CountDefault = 10;

    // As in Redis.
    private const int CountMax = 64;
    private const int SecondsMax = 1_000_000;

    /// <param name="args">With <c>HOTKEYS START</c>.</param>
    /// <param name="served">The slots that the caller may choose; null: the node is not in cluster mode.</param>
    /// <exception cref="FormatException">The arguments are wrong. The message is that of Redis.</exception>
    public static HotKeyPlan Parse(byte[][] args, SlotSet? served)
    {
        var plan = ParseMetrics(args, out var at);
        for (; at < args.Length; at += 2)
        {
            var option = at + 1 < args.Length ? Encoding.Latin1.GetString(args[at]).ToUpperInvariant() : "";
            switch (option)
            {
                case "COUNT":
                    plan = plan with { Count = Number(args[at + 1], 1, CountMax, $"COUNT must be between 1 and {CountMax}") };
                    break;
                case "DURATION":
                    plan = plan with { Seconds = Number(args[at + 1], 1, SecondsMax, $"DURATION must be between 1 and {SecondsMax}") };
                    break;
                case "SAMPLE":
                    plan = plan with { SampleRatio = Number(args[at + 1], 1, int.MaxValue, "SAMPLE ratio must be positive") };
                    break;
                case "SLOTS":
                    Require(served is not null, "SLOTS parameter cannot be used in non-cluster mode");
                    Require(plan.Slots is null, "SLOTS parameter already specified");
                    plan = plan with { Slots = ParseSlots(args.AsSpan(at + 1), served!) };
                    at += plan.Slots!.Count;
                    break;
                default:
                    throw new FormatException("syntax error");
            }
        }

        return plan;
    }

    /// <param name="end">Gets the position of the first option after the metrics.</param>
    private static HotKeyPlan ParseMetrics(byte[][] args, out int end)
    {
        Require(args.Length >= MetricsAt && Ascii.EqualsIgnoreCase(args[2], "METRICS"u8), "METRICS parameter is required");
        end = MetricsAt + Number(args[3], 1, 2, "METRICS count must be > 0 and <= 2");
        Require(end <= args.Length, "METRICS count does not match number of metric types provided");

        // Redis skips a metric that it does not know.
        var metrics = args[MetricsAt..end];
        var cpu = metrics.Count(static metric => Ascii.EqualsIgnoreCase(metric, "CPU"u8));
        var net = metrics.Count(static metric => Ascii.EqualsIgnoreCase(metric, "NET"u8));
        Require(cpu <= 1, "METRICS CPU defined more than once!");
        Require(net <= 1, "METRICS NET defined more than once!");
        Require(cpu + net > 0, "METRICS no valid metrics passed. Supported: CPU|NET");
        return new HotKeyPlan(RanksTime: cpu > 0, RanksBytes: net > 0, CountDefault, Limits.HotKeySecondsDefault, SampleRatio: 1, Slots: null);
    }

    /// <param name="words">The count, the slots, and any further options.</param>
    private static SlotSet ParseSlots(ReadOnlySpan<byte[]> words, SlotSet served)
    {
        var count = Number(words[0], 1, ClusterSlots.Count, $"SLOTS count must be between 1 and {ClusterSlots.Count}");
        Require(count < words.Length, "not enough slot numbers provided");
        var slots = new HashSet<int>();
        foreach (var word in words.Slice(1, count))
        {
            var slot = Number(word, 0, ClusterSlots.Count - 1, "Invalid or out of range slot");
            Require(served.Contains(slot), $"slot {slot} not handled by this node");
            Require(slots.Add(slot), "duplicate slot number");
        }

        return SlotSet.Where(slots.Contains);
    }

    private static int Number(byte[] word, int least, int most, string error) =>
        CommandNumbers.TryParse(word, out var number) && number >= least && number <= most ? (int)number : throw new FormatException(error);

    private static void Require(bool holds, string error)
    {
        if (!holds)
        {
            throw new FormatException(error);
        }
    }
}
