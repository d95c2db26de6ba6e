using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>A function of the script that can pause. It has a thread of its own, which waits meanwhile.</summary>
internal sealed class Coroutine : IThread
{
    /// <summary>The memory that a coroutine costs a script: its part of the machine's stack, and some of its thread's.</summary>
    private const int Bytes = 128 * 1024;
    private const int Slots = 4096;
    private const int StackBytes = 16 << 20;

    /// <summary>The depth of calls that a coroutine has paid for, and the one that costs it memory once more.</summary>
    private const int ShallowLevelsMax = 1000;
    private const int DeepLevelsMax = 40_000;
    private const int DeepBytes = 4 << 20;

    /// <summary>To begin a thread takes about as long as so many steps.</summary>
    private const int BeginSteps = 10_000;

    /// <summary>Coroutines of a run that have begun and not ended. Each has a thread, and a process to which the system refuses one more
    /// ends: every node would, and again at each start.</summary>
    private const int LivingMax = 64;

    private readonly Closure _function;
    private readonly LuaValue[] _slots = new LuaValue[Slots];
    private Fiber? _fiber;
    private StackState _stack;

    /// <summary>The values on their way in or out.</summary>
    private LuaValue[] _values = [];

    public Coroutine(Machine machine, Closure function)
    {
        machine.Allocate(Bytes);
        machine.Spend(BeginSteps);

        // A count cannot see the values of a thread that waits.
        machine.EndCounting();
        _function = function;
        _slots[0] = LuaValue.WithBits(function, 0);
    }

    /// <summary>In Lua's words: suspended, running, normal (it has resumed another one) or dead.</summary>
    public string Status { get; private set; } = "suspended";

    /// <summary>Goes on until the function pauses, ends or fails. Its values are results of the running library function.</summary>
    public LuaValue Resume(Machine machine, ReadOnlySpan<LuaValue> values)
    {
        if (Status != "suspended")
        {
            throw machine.Error(0, $"cannot resume {Status} coroutine");
        }

        machine.Spend(Fiber.SwitchSteps);
        _values = values.ToArray();
        _fiber ??= Begin(machine);
        var (resumer, before) = (machine.Coroutine, machine.SwitchStack(_stack));
        resumer?.Status = "normal";
        (machine.Coroutine, Status) = (this, "running");
        try
        {
            _fiber.Resume(before.Host);
        }
        finally
        {
            _stack = machine.SwitchStack(before);
            machine.Coroutine = resumer;
            resumer?.Status = "running";
            Status = "suspended";
            if (_fiber.HasEnded)
            {
                Status = "dead";
                Abandon(machine);
            }
        }

        return machine.Return(_values);
    }

    /// <summary>Called by the function itself: pauses it. Returns what the next <see cref="Resume"/> brings.</summary>
    public LuaValue Yield(Machine machine, ReadOnlySpan<LuaValue> values)
    {
        _values = values.ToArray();
        _fiber!.Pause();
        return machine.Return(_values);
    }

    /// <summary>The depth to which calls may go on from here: deep ones touch much more of the thread's stack.</summary>
    public static int Deepen(Machine machine, int levelsMax)
    {
        if (levelsMax < DeepLevelsMax)
        {
            machine.Allocate(DeepBytes);
        }

        return DeepLevelsMax;
    }

    /// <summary>Ends the thread, whether the function has ended or not.</summary>
    public void Abandon(Machine machine)
    {
        _fiber?.Dispose();
        _ = machine.Coroutines.Remove(this);
    }

    private Fiber Begin(Machine machine)
    {
        if (machine.Coroutines.Count == LivingMax)
        {
            throw machine.Error(0, $"more than {LivingMax} coroutines have begun and not ended");
        }

        var fiber = new Fiber(machine, StackBytes).With(() => Run(machine));
        _stack = new StackState(_slots, ShallowLevelsMax, fiber, new CallState(1, 0, 0, 0, null, Uncountable: 1));
        machine.Coroutines.Add(this);
        return fiber;
    }

    private void Run(Machine machine)
    {
        machine.CallerLine = 0;
        var first = _function.Call(machine, _values);
        _values = machine.ResultCount > 1 ? machine.Results.AsSpan(0, machine.ResultCount).ToArray()
            : machine.ResultCount == 1 ? [first] : [];
    }
}
