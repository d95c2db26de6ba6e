using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>A function that a script can call.</summary>
internal abstract class LuaFunction
{
    /// <summary>
    /// Returns the first result, or nil. <see cref="Machine.ResultCount"/> then says how many there are; if more than one, all of
    /// them are in <see cref="Machine.Results"/> until the next call.
    /// </summary>
    public abstract LuaValue Call(Machine machine, ReadOnlySpan<LuaValue> arguments);
}

/// <summary>The code of a library function. It returns one result unless it says otherwise, see <see cref="Machine.Return(ReadOnlySpan{LuaValue})"/>.</summary>
internal delegate LuaValue NativeCode(in Arguments arguments);

/// <summary>A function of a library. All runs share it.</summary>
internal sealed class NativeFunction(NativeCode code) : LuaFunction
{
    /// <summary>The most memory of one that a run makes for itself.</summary>
    public const int Bytes = 600;

    private const int Steps = 4;

    /// <summary>The values that its code has captured.</summary>
    public LuaValue[]? Captured { get; init; }

    public override LuaValue Call(Machine machine, ReadOnlySpan<LuaValue> arguments)
    {
        machine.Spend(Steps);
        machine.ResultCount = 1;
        return code(new Arguments(machine, arguments));
    }
}

/// <summary>A function of the script with the variables that it has captured.</summary>
internal sealed class Closure(Prototype code, Cell[] upvalues) : LuaFunction
{
    public const int BaseBytes = 64;

    public Prototype Prototype { get; } = code;

    public Cell[] Upvalues { get; } = upvalues;

    public override LuaValue Call(Machine machine, ReadOnlySpan<LuaValue> arguments)
    {
        var (bottom, callerFrame, levels) = (machine.Top, machine.Frame, machine.Levels);
        var closure = this;
        while (true)
        {
            var prototype = closure.Prototype;
            machine.Spend(prototype.Steps);
            if (!machine.HasRoomFor(prototype))
            {
                return machine.CallOnDeepStack(closure, arguments);
            }

            var frame = machine.Enter(closure, arguments, callerFrame);
            machine.CountIfDue();
            var signal = Statement.Run(prototype.Body, machine, frame);
            if (signal == Signal.TailCall)
            {
                machine.Leave(bottom, callerFrame, levels);
                closure = machine.TailTarget!;
                arguments = machine.TailArguments;
                machine.CallerLine = 0;
                continue;
            }

            LuaValue result = default;
            if (signal == Signal.Return)
            {
                result = machine.Returned;
            }
            else if (prototype.Result is { } expression)
            {
                result = expression.Evaluate(machine, frame);
                machine.ResultCount = 1;
            }
            else
            {
                machine.ResultCount = 0;
            }

            machine.Leave(bottom, callerFrame, levels);
            return result;
        }
    }
}

/// <summary>A local variable that a closure has captured.</summary>
internal sealed class Cell(LuaValue value)
{
    public const int Bytes = 32;

    public LuaValue Value = value;
}

/// <summary>The compiled form of one function. It never changes, so that all threads can share it.</summary>
internal sealed class Prototype
{
    /// <summary>
    /// The first slots of each frame: the closure with its caller's line and frame, and the surplus arguments. Parameters and
    /// local variables follow, then temporary values.
    /// </summary>
    public const int HeaderSlots = 2;

    public required string Chunk { get; init; }

    public required Statement[] Body { get; init; }

    /// <summary>The value of a last <c>return</c> that has a single plain value. It is not part of
    /// <see cref="Body"/>.</summary>
    public required Expression? Result { get; init; }

    public required int FrameSize { get; init; }

    /// <summary>Steps of one call, without the turns of its loops.</summary>
    public required int Steps { get; init; }

    /// <summary>How deeply its expressions and statements are nested: a measure of the thread's stack that a call takes.</summary>
    public required int Levels { get; init; }

    public required int ParameterCount { get; init; }

    public required bool HasVarArgs { get; init; }

    /// <summary><c>arg</c>, Lua 5.0's variable for the surplus arguments. Null when the function does not name it.</summary>
    public required Variable? ArgTable { get; init; }

    /// <summary>Without it, <see cref="ArgTable"/> is nil.</summary>
    public required bool FillsArgTable { get; init; }

    /// <summary>Parameters that a closure captures. Null when there are none.</summary>
    public required bool[]? CapturedParameters { get; init; }
}
