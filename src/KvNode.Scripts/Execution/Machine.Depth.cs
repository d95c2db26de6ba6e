using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

// Room for the calls of a script.
internal sealed partial class Machine
{
    /// <summary>
    /// So deep a script runs on its caller's thread. A level takes less than 300 bytes of the thread's stack, and less than 100
    /// where the compiler has optimised the code.
    /// </summary>
    private const int ShallowLevelsMax = 1000;

    /// <summary>About 20,000 calls, which is Lua's own bound.</summary>
    private const int DeepLevelsMax = 160_000;

    private const int DeepStackSlots = 256 * 1024;
    private const int DeepStackBytes = 64 << 20;

    /// <summary>To change to another thread and back takes about as long as so many steps.</summary>
    private const int FiberSteps = 10_000;

    /// <summary>The price of an exception, beside the levels that it leaves.</summary>
    public const int ErrorSteps = 1000;

    private const int NestingLevels = 2;

    private Fiber? _deepFiber;
    private LuaValue[]? _deepSlots;
    private int _levelsMax = ShallowLevelsMax;

    /// <summary>Makes a call for which there is no room. The script goes on with a larger stack, unless it has that already.</summary>
    public LuaValue CallOnDeepStack(Closure closure, ReadOnlySpan<LuaValue> arguments)
    {
        if (Coroutine is not null)
        {
            _levelsMax = Coroutine.Deepen(this, _levelsMax);
            return HasRoomFor(closure.Prototype) ? closure.Call(this, arguments) : throw Error(CallerLine, "stack overflow");
        }

        if (_levelsMax != ShallowLevelsMax)
        {
            throw Error(CallerLine, "stack overflow");
        }

        Spend(FiberSteps);
        var list = arguments.ToArray();
        LuaValue result = default;
        var fiber = (_deepFiber ??= new Fiber(this, DeepStackBytes)).With(() => result = closure.Call(this, list));
        _deepSlots ??= new LuaValue[DeepStackSlots];

        // Errors look for the caller in the frame before the call's own.
        _deepSlots[0] = LuaValue.WithBits(_stack[Frame].Reference!, 0);
        var before = SwitchStack(new StackState(_deepSlots, DeepLevelsMax, fiber, new CallState(1, 0, Levels, _callBacks, null, Uncountable: 1)));
        try
        {
            fiber.Resume(before.Host);
        }
        catch (Exception e)
        {
            var levels = SwitchStack(before).Calls.Levels - before.Calls.Levels;
            SpendOnError(e is LuaException ? levels : 0);
            throw;
        }

        _ = SwitchStack(before);
        return result;
    }

    /// <summary>A library function goes into a nested value (1), or comes out of it (-1). An error pays for the levels that it leaves.</summary>
    public void Nest(int direction) => Levels += HasFullPrices ? direction * NestingLevels : 0;

    /// <summary>An exception costs a script more, the more levels it leaves.</summary>
    public void SpendOnError(int levels)
    {
        const int StepsPerLevel = 50;
        Spend(ErrorSteps + ((long)levels * StepsPerLevel));
    }

    private void EndDeepStack()
    {
        _deepFiber?.Dispose();
        (_deepFiber, _deepSlots) = (null, null);
    }

    /// <summary>Goes on with another stack. Returns the state of this one.</summary>
    public StackState SwitchStack(in StackState next)
    {
        var state = new StackState(_stack, _levelsMax, Host, SaveCalls());
        (_stack, _levelsMax, Host) = (next.Slots, next.LevelsMax, next.Host);
        RestoreCalls(next.Calls);
        return state;
    }
}

/// <summary>A stack of the machine with the calls on it.</summary>
/// <param name="Slots">The frames.</param>
/// <param name="LevelsMax">How deep the calls may be.</param>
/// <param name="Host">The host, as the thread of this stack reaches it.</param>
/// <param name="Calls">The state of the calls on it.</param>
internal readonly record struct StackState(LuaValue[] Slots, int LevelsMax, IScriptHost Host, CallState Calls);
