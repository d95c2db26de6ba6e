using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Admin;

/// <summary>Writes the reply of HOTKEYS GET, with Redis's fields in Redis's order. Only a result that lacks a member has a further field.</summary>
internal static class HotKeyReply
{
    /// <param name="report">With a recording.</param>
    public static void Write(RespWriter reply, HotKeyReport report, SlotSet slots)
    {
        var plan = report.Recording!.Plan;
        var numbers = Array.FindAll(NumbersOf(report), static number => number.IsShown);
        bool[] hasLists = [plan.RanksTime, plan.RanksBytes, report.Missing.Length > 0];
        reply.ArrayHeader(1);
        reply.MapHeader(3 + numbers.Length + hasLists.Count(static hasList => hasList));
        reply.Pair("tracking-active"u8, report.IsActive ? 1 : 0);
        reply.Pair("sample-ratio"u8, plan.SampleRatio);
        reply.Bulk("selected-slots"u8);
        WriteRanges(reply, [.. slots.Ranges]);
        foreach (var (name, value, _) in numbers)
        {
            reply.Pair(Encoding.ASCII.GetBytes(name), value);
        }

        if (plan.RanksTime)
        {
            reply.Bulk("by-cpu-time-us"u8);
            WriteKeys(reply, HotKey.Heaviest(report.Keys, static cost => cost.Nanoseconds, plan.Count), Microseconds);
        }

        if (plan.RanksBytes)
        {
            reply.Bulk("by-net-bytes"u8);
            WriteKeys(reply, HotKey.Heaviest(report.Keys, static cost => cost.Bytes, plan.Count), static cost => cost.Bytes);
        }

        if (report.Missing.Length > 0)
        {
            reply.Bulk("missing-members"u8);
            reply.Bulks(report.Missing, Encoding.UTF8);
        }
    }

    /// <summary>Rounds up, because a GET takes less than one.</summary>
    private static long Microseconds(KeyCost cost) => (cost.Nanoseconds + 999) / 1000;

    private static (string Name, long Value, bool IsShown)[] NumbersOf(HotKeyReport report)
    {
        var (recording, plan) = (report.Recording!, report.Recording!.Plan);
        var (all, selected, sampled) = report.Totals;
        var hasSlots = plan.Slots is not null;
        var samplesSlots = hasSlots && plan.SampleRatio > 1;
        return
        [
            ("sampled-commands-selected-slots-us", Microseconds(sampled), samplesSlots),
            ("all-commands-selected-slots-us", Microseconds(selected), hasSlots),
            ("all-commands-all-slots-us", Microseconds(all), true),
            ("net-bytes-sampled-commands-selected-slots", sampled.Bytes, samplesSlots),
            ("net-bytes-all-commands-selected-slots", selected.Bytes, hasSlots),
            ("net-bytes-all-commands-all-slots", all.Bytes, true),
            ("collection-start-time-unix-ms", recording.StartMs, true),
            ("collection-duration-ms", recording.ElapsedMs, true),
            ("total-cpu-time-user-ms", report.Cpu.UserMs, plan.RanksTime),
            ("total-cpu-time-sys-ms", report.Cpu.SystemMs, plan.RanksTime),
            ("total-net-bytes", sampled.Bytes, plan.RanksBytes),
        ];
    }

    private static void WriteRanges(RespWriter reply, SlotRange[] ranges)
    {
        reply.ArrayHeader(ranges.Length);
        foreach (var (first, last) in ranges)
        {
            reply.ArrayHeader(first == last ? 1 : 2);
            reply.Integer(first);
            if (first != last)
            {
                reply.Integer(last);
            }
        }
    }

    private static void WriteKeys(RespWriter reply, HotKey[] keys, Func<KeyCost, long> shown)
    {
        reply.ArrayHeader(2 * keys.Length);
        foreach (var key in keys)
        {
            reply.Pair(key.Name, shown(key.Cost));
        }
    }
}
