using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

// Calls from library functions and metamethods, and what limits the depth of all calls.
internal sealed partial class Machine
{
    /// <summary>Lua's own bound on calls that go through a library function or a metamethod.</summary>
    private const int CallBacksMax = 200;

    /// <summary>The share of the thread's stack that such a call takes, see <see cref="Prototype.Levels"/>.</summary>
    private const int CallBackLevels = 8;

    private const int CallBackSteps = 4;

    public const string ReadOnlyProblem = "Attempt to modify a readonly table";

    private int _callBacks;

    /// <summary>Calls a function for a library function or an operator, and returns its first result.</summary>
    /// <param name="function">The function, or a value with <c>__call</c>.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="line">The line of the operator; 0 for a library function.</param>
    public LuaValue CallBack(in LuaValue function, ReadOnlySpan<LuaValue> arguments, int line = 0)
    {
        var held = Held;
        _uncountable++;
        var result = CallBackForAll(function, arguments, line);
        Release(held);
        _uncountable--;
        ResultCount = 1;
        return result;
    }

    /// <summary>As <see cref="CallBack"/>; afterwards the machine has all results. The caller has no values of its own meanwhile.</summary>
    public LuaValue CallBackForAll(in LuaValue function, ReadOnlySpan<LuaValue> arguments, int line = 0)
    {
        if (_callBacks >= CallBacksMax)
        {
            throw Error(line, "C stack overflow");
        }

        Spend(CallBackSteps);
        var site = Site;
        var callee = FunctionOf(function, line, null, ref arguments);
        _callBacks++;
        Levels += CallBackLevels;

        // A library function as metamethod names the line of the operator in its errors.
        (Site, CallerLine) = (line > 0 && callee is NativeFunction ? new OperatorSite(line) : null, line);
        var result = callee.Call(this, arguments);
        Site = site;
        Levels -= CallBackLevels;
        _callBacks--;
        return result;
    }

    /// <summary>No library function and no metamethod waits for the running function.</summary>
    public bool CanYield => _callBacks == 0;

    /// <summary>Saves the state from which an error handler of the script goes on after an exception.</summary>
    public CallState SaveCalls() => new(Top, Frame, Levels, _callBacks, Site, _uncountable);

    public void RestoreCalls(in CallState state)
    {
        Leave(state.Top, state.Frame, state.Levels);
        _callBacks = state.CallBacks;
        Site = state.Site;
        _uncountable = state.Uncountable;
    }
}

/// <summary>An operator of the script that calls a metamethod.</summary>
internal sealed record OperatorSite(int Line) : ICallSite
{
    public Symbol? Callee => null;
}

/// <summary>The state of the calls in progress.</summary>
internal readonly record struct CallState(int Top, int Frame, int Levels, int CallBacks, ICallSite? Site, int Uncountable);
