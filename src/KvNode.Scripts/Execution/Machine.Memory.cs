using System.Runtime.CompilerServices;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

// Finds garbage: from time to time the machine counts the memory that the script can still reach, and frees the rest in its budget.
internal sealed partial class Machine
{
    // At least this share of the budget is allocated between two counts.
    private const int CountsPerBudget = 16;
    private const int HeldSlots = 32;

    // Values that an unfinished expression or loop has outside of the frames.
    private HeldValue[] _held = new HeldValue[HeldSlots];

    // The next count is due when fewer bytes are left.
    private long _countBelow;

    // Above 0 while code waits for the script whose values a count cannot see: a library function, an operator, or another stack.
    private int _uncountable;
    private long _keptBytes;

    /// <summary>The mark for <see cref="Release"/>.</summary>
    public int Held { get; private set; }

    /// <summary>Counts see this value until it is released. After an error, the call that catches it releases it.</summary>
    /// <returns><see cref="Held"/> as it was before.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Hold(object? value)
    {
        var held = Held;
        if (held == _held.Length)
        {
            Array.Resize(ref _held, 2 * held);
        }

        _held[held].Reference = value;
        Held = held + 1;
        return held;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Release(int held) => Held = held;

    /// <summary>No count frees these allocated bytes.</summary>
    public void KeepForGood(long bytes) => _keptBytes += bytes;

    /// <summary>Pays for a turn of a loop.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void BeginTurn(int steps)
    {
        Spend(steps);
        CountIfDue();
    }

    /// <summary>For the places at which all values of the script are in frames or held.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void CountIfDue()
    {
        if (BytesLeft < _countBelow && _uncountable == 0)
        {
            Count();
        }
    }

    /// <summary>For a library function that has made nothing yet, and is about to make the values that a text describes.</summary>
    public void CountBeforeDecoding(int textBytes)
    {
        const int BytesPerTextByte = 16;
        if (BytesLeft < (long)textBytes * BytesPerTextByte && _countBelow != long.MinValue && _uncountable == 0)
        {
            Count();
        }
    }

    public void EndCounting() => _countBelow = long.MinValue;

    private void BeginCounting(bool findsGarbage)
    {
        (FindsGarbage, Held, _uncountable, _keptBytes) = (findsGarbage, 0, 0, 0);
        PlanCount();
    }

    private void ForgetHeld()
    {
        if (_held.Length > HeldSlots)
        {
            _held = new HeldValue[HeldSlots];
        }

        _held.AsSpan().Clear();
    }

    /// <summary>A count costs by what is alive, so as much may be allocated until the next one. But half of the room stays for a library
    /// function that needs much at once.</summary>
    private void PlanCount() => _countBelow = !FindsGarbage ? long.MinValue
        : BytesLeft - Math.Max(Math.Min(BytesUsed, BytesLeft / 2), (BytesUsed + BytesLeft) / CountsPerBudget);

    private void Count()
    {
        // The runtime must be able to free what the count does not see.
        _stack.AsSpan(Top).Clear();
        _deepSlots.AsSpan(0, _deepSlots is null ? 0 : _topMax).Clear();
        _held.AsSpan(Held).Clear();
        SpendOnScan((long)_stack.Length * LuaTable.ValueBytes);
        var reachable = new ReachableMemory(this);
        reachable.Add(_stack.AsSpan(0, Top));
        foreach (var held in _held.AsSpan(0, Held))
        {
            reachable.Add(held.Reference);
        }

        reachable.Add([Keys, Argv, Returned, new LuaValue(_globals), new LuaValue(TailTarget), new LuaValue(Results), new LuaValue(_tailArguments)]);
        foreach (var function in Functions)
        {
            reachable.Add(function);
        }

        foreach (var (named, _) in _addresses ?? [])
        {
            reachable.Add(named);
        }

        // Constants and libraries are reachable too, and were never allocated.
        Free(Math.Max(0, BytesUsed - reachable.Count() - _keptBytes));
        PlanCount();
    }

    // An array of structs needs no check of the type at each store.
    private struct HeldValue
    {
        public object? Reference;
    }
}
