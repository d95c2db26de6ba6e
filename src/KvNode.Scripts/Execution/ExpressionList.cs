using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>Values separated by commas. The last one may stand for any number of values.</summary>
internal static class ExpressionList
{
    /// <summary>All values, in the frame from <paramref name="slot"/> on or, when they do not fit, in an array of their own.</summary>
    public static ReadOnlySpan<LuaValue> EvaluateAll(Expression[] list, Machine machine, Span<LuaValue> frame, int slot)
    {
        var values = frame.Slice(slot, list.Length);
        for (var i = 0; i < list.Length - 1; i++)
        {
            values[i] = list[i].Evaluate(machine, frame);
        }

        if (list.Length == 0)
        {
            return values;
        }

        if (!list[^1].HasManyValues)
        {
            values[^1] = list[^1].Evaluate(machine, frame);
            return values;
        }

        values[^1] = list[^1].EvaluateAll(machine, frame);
        return machine.ResultCount == 1 ? values : WithResults(machine, values[..^1]);
    }

    /// <summary>Exactly <paramref name="count"/> values in the frame: surplus ones are dropped, missing ones are nil.</summary>
    public static void EvaluateExactly(Expression[] list, int count, Machine machine, Span<LuaValue> frame, int slot)
    {
        var values = frame.Slice(slot, Math.Max(count, list.Length));
        for (var i = 0; i < list.Length; i++)
        {
            if (i < list.Length - 1 || !list[i].HasManyValues || count <= list.Length)
            {
                values[i] = list[i].Evaluate(machine, frame);
                continue;
            }

            values[i] = list[i].EvaluateAll(machine, frame);
            var given = machine.ResultCount;
            for (var k = 1; k < given && i + k < count; k++)
            {
                values[i + k] = machine.Results[k];
            }

            values[Math.Min(count, i + Math.Max(1, given))..].Clear();
            return;
        }

        values[list.Length..].Clear();
    }

    private static LuaValue[] WithResults(Machine machine, ReadOnlySpan<LuaValue> first)
    {
        var count = machine.ResultCount;
        machine.Allocate((first.Length + count) * 16L);
        var all = new LuaValue[first.Length + count];
        first.CopyTo(all);
        machine.Results.AsSpan(0, count).CopyTo(all.AsSpan(first.Length));

        // The call that takes them, or returns them, releases them.
        _ = machine.Hold(all);
        return all;
    }
}
