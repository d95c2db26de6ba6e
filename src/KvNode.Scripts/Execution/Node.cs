using System.Runtime.CompilerServices;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>How a statement ended.</summary>
internal enum Signal
{
    Next,
    Break,

    /// <summary>The results are in the machine: <see cref="Machine.Returned"/> and <see cref="Machine.Results"/>.</summary>
    Return,

    /// <summary>The function's result is that of a call that its caller must make; see <see cref="Machine.PrepareTailCall"/>.</summary>
    TailCall,
}

/// <summary>A named value in Lua's words: <c>local 'x'</c>, <c>field 'y'</c>.</summary>
internal sealed record Symbol(string Kind, string Name)
{
    public const string Method = "method";

    public override string ToString() => $"{Kind} '{Name}'";
}

/// <summary>A part of a function that has a value. It never changes.</summary>
internal abstract class Expression
{
    /// <summary>For error messages.</summary>
    public int Line { get; init; }

    /// <summary>A call or <c>...</c>: at the end of a list it stands for all of its values.</summary>
    public virtual bool HasManyValues => false;

    /// <summary>Its name in error messages. Null when it has none.</summary>
    public virtual Symbol? Symbol => null;

    /// <summary>The value, or the first of many.</summary>
    public abstract LuaValue Evaluate(Machine machine, Span<LuaValue> frame);

    /// <summary>Evaluates it while the caller has a value that may be in no variable.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public LuaValue EvaluateBeside(in LuaValue kept, Machine machine, Span<LuaValue> frame)
    {
        if (kept.IsNumber)
        {
            return Evaluate(machine, frame);
        }

        var held = machine.Hold(kept.Reference);
        var value = Evaluate(machine, frame);
        machine.Release(held);
        return value;
    }

    /// <summary>As <see cref="Evaluate"/>; afterwards the machine has all of the values, as after a call.</summary>
    public virtual LuaValue EvaluateAll(Machine machine, Span<LuaValue> frame)
    {
        var value = Evaluate(machine, frame);
        machine.ResultCount = 1;
        return value;
    }

    /// <summary>Is the value true?</summary>
    public virtual bool Test(Machine machine, Span<LuaValue> frame) => Evaluate(machine, frame).IsTruthy;
}

/// <summary>A part of a function that does something. It never changes.</summary>
internal abstract class Statement
{
    public abstract Signal Execute(Machine machine, Span<LuaValue> frame);

    public static Signal Run(Statement[] block, Machine machine, Span<LuaValue> frame)
    {
        foreach (var statement in block)
        {
            var signal = statement.Execute(machine, frame);
            if (signal != Signal.Next)
            {
                return signal;
            }
        }

        return Signal.Next;
    }
}
