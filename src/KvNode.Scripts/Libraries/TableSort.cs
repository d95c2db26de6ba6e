using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>table.sort</c></summary>
/// <remarks>
/// The sort is not stable, so scripts see its way of working in the order of equal elements, and in the result of an order function that
/// contradicts itself. So each comparison is Lua's: a quicksort around the median of the first, the middle and the last element.
/// </remarks>
internal static class TableSort
{
    public static LuaValue Sort(in Arguments arguments)
    {
        var table = arguments.Table(1);
        if (!arguments[2].IsNil && arguments[2].Reference is not LuaFunction)
        {
            throw arguments.BadType(2, "function");
        }

        arguments.Machine.CheckWritable(table);
        new Range(arguments.Machine, table, arguments[2]).Sort(1, table.GetLength(arguments.Machine));
        return arguments.Machine.Return([]);
    }

    private readonly ref struct Range(Machine machine, LuaTable table, LuaValue order)
    {
        private readonly LuaValue _order = order;

        public void Sort(int first, int last)
        {
            while (first < last)
            {
                _ = TryOrder(first, last);
                if (last - first == 1)
                {
                    return;
                }

                // A new middle that was smaller than the first one is not compared with the last one.
                var middle = first + ((last - first) / 2);
                _ = TryOrder(first, middle) || TryOrder(middle, last);
                if (last - first == 2)
                {
                    return;
                }

                var border = Divide(first, middle, last);

                // The recursion takes the smaller part, so that it stays shallow.
                if (border - first < last - border)
                {
                    Sort(first, border - 1);
                    first = border + 1;
                }
                else
                {
                    Sort(border + 1, last);
                    last = border - 1;
                }
            }
        }

        /// <summary>Puts the smaller elements before the larger ones; returns where the middle one has come to.</summary>
        private int Divide(int first, int middle, int last)
        {
            var pivot = table[middle];
            Swap(middle, last - 1);
            var (low, high) = (first, last - 1);
            while (true)
            {
                while (IsLess(table[++low], pivot))
                {
                    CheckInside(low <= last);
                }

                while (IsLess(pivot, table[--high]))
                {
                    CheckInside(high >= first);
                }

                if (high < low)
                {
                    Swap(last - 1, low);
                    return low;
                }

                Swap(low, high);
            }
        }

        /// <summary>An order that contradicts itself runs over the end.</summary>
        private void CheckInside(bool isInside)
        {
            if (!isInside)
            {
                throw machine.Error("invalid order function for sorting");
            }
        }

        /// <summary>Exchanges two elements if the upper one is smaller. False when they were in order.</summary>
        private bool TryOrder(int lower, int upper)
        {
            if (!IsLess(table[upper], table[lower]))
            {
                return false;
            }

            Swap(lower, upper);
            return true;
        }

        private void Swap(int one, int other)
        {
            var value = table[one];
            table.Set(machine, one, table[other]);
            table.Set(machine, other, value);
        }

        private bool IsLess(in LuaValue left, in LuaValue right)
        {
            machine.Spend(2);
            machine.CountIfDue();
            return _order.IsNil ? machine.IsLess(left, right, 0) : machine.CallBack(_order, [left, right]).IsTruthy;
        }
    }
}
