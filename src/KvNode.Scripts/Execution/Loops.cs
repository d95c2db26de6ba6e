using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

internal sealed class While(Expression condition, Statement[] body, int steps) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        while (condition.Test(machine, frame))
        {
            machine.BeginTurn(steps);
            var signal = Run(body, machine, frame);
            if (signal != Signal.Next)
            {
                return signal == Signal.Break ? Signal.Next : signal;
            }
        }

        return Signal.Next;
    }
}

/// <summary><c>repeat ... until</c>: the condition sees the variables of the body.</summary>
internal sealed class Repeat(Statement[] body, Expression condition, int steps) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        do
        {
            machine.BeginTurn(steps);
            var signal = Run(body, machine, frame);
            if (signal != Signal.Next)
            {
                return signal == Signal.Break ? Signal.Next : signal;
            }
        }
        while (!condition.Test(machine, frame));

        return Signal.Next;
    }
}

/// <summary><c>for i = first, last, step</c></summary>
internal sealed class NumericFor(Variable variable, Expression first, Expression last, Expression? step, Statement[] body, int steps)
    : Statement
{
    public required int Line { get; init; }

    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        var start = first.Evaluate(machine, frame);
        var held = machine.Hold(start.Reference);
        var limit = last.Evaluate(machine, frame);
        _ = machine.Hold(limit.Reference);
        var stride = step is null ? 1 : step.Evaluate(machine, frame);
        _ = machine.Hold(stride.Reference);
        var signal = Loop(machine, frame, NumberOf(machine, start, "initial value"), NumberOf(machine, limit, "limit"), NumberOf(machine, stride, "step"));
        machine.Release(held);
        return signal;
    }

    private Signal Loop(Machine machine, Span<LuaValue> frame, double value, double end, double by)
    {
        for (; by > 0 ? value <= end : end <= value; value += by)
        {
            machine.BeginTurn(steps);
            LocalDeclaration.Declare(machine, frame, variable.Slot, variable.IsCaptured, value);
            var signal = Run(body, machine, frame);
            if (signal != Signal.Next)
            {
                return signal == Signal.Break ? Signal.Next : signal;
            }
        }

        return Signal.Next;
    }

    private double NumberOf(Machine machine, in LuaValue value, string what) =>
        value.TryGetNumber(machine, out var number) ? number : throw machine.Error(Line, $"'for' {what} must be a number");
}

/// <summary><c>for k, v in pairs(t)</c></summary>
internal sealed class GenericFor(Variable[] variables, Expression[] iterator, int slot, Statement[] body, int steps)
    : Statement, ICallSite
{
    public required int Line { get; init; }

    public Symbol Callee { get; } = new("local", "(for generator)");

    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        ExpressionList.EvaluateExactly(iterator, 3, machine, frame, slot);
        var (function, state, control) = (frame[slot], frame[slot + 1], frame[slot + 2]);
        var held = machine.Hold(function.Reference);
        _ = machine.Hold(state.Reference);
        _ = machine.Hold(control.Reference);
        Signal signal;
        if (state.Reference is LuaTable table && control.IsNil && ReferenceEquals(function.Reference, Iterators.Next))
        {
            signal = Traverse(machine, frame, table);
        }
        else if (state.Reference is LuaTable list && control.IsNumber && ReferenceEquals(function.Reference, Iterators.NextIndex))
        {
            signal = TraverseIndexes(machine, frame, list, (int)control.Number);
        }
        else
        {
            signal = Iterate(machine, frame, function, state, control);
        }

        machine.Release(held);
        return signal == Signal.Break ? Signal.Next : signal;
    }

    /// <summary>The loop over <c>pairs</c>, without a call for each pair.</summary>
    private Signal Traverse(Machine machine, Span<LuaValue> frame, LuaTable table)
    {
        var position = 0;
        while (table.TryNext(machine, ref position, out var key, out var value))
        {
            machine.BeginTurn(steps);
            Set(machine, frame, 0, key);
            Set(machine, frame, 1, value);
            for (var i = 2; i < variables.Length; i++)
            {
                Set(machine, frame, i, default);
            }

            var signal = RunBody(machine, frame, key, value);
            if (signal != Signal.Next)
            {
                return signal;
            }
        }

        return Signal.Next;
    }

    /// <summary>The loop over <c>ipairs</c>, likewise.</summary>
    private Signal TraverseIndexes(Machine machine, Span<LuaValue> frame, LuaTable table, int index)
    {
        while (true)
        {
            var value = table[++index];
            machine.BeginTurn(steps);
            if (value.IsNil)
            {
                return Signal.Next;
            }

            Set(machine, frame, 0, index);
            Set(machine, frame, 1, value);
            for (var i = 2; i < variables.Length; i++)
            {
                Set(machine, frame, i, default);
            }

            var signal = RunBody(machine, frame, key: default, value);
            if (signal != Signal.Next)
            {
                return signal;
            }
        }
    }

    private Signal Iterate(Machine machine, Span<LuaValue> frame, LuaValue function, LuaValue state, LuaValue control)
    {
        while (true)
        {
            machine.BeginTurn(steps);
            var held = machine.Hold(control.Reference);
            ReadOnlySpan<LuaValue> arguments = [state, control];
            var callee = machine.FunctionOf(function, Line, null, ref arguments);
            machine.CallerLine = Line;
            machine.Site = this;
            control = callee.Call(machine, arguments);
            machine.Release(held);
            if (control.IsNil)
            {
                return Signal.Next;
            }

            Set(machine, frame, 0, control);
            for (var i = 1; i < variables.Length; i++)
            {
                Set(machine, frame, i, i < machine.ResultCount ? machine.Results[i] : default);
            }

            var signal = RunBody(machine, frame, control, value: default);
            if (signal != Signal.Next)
            {
                return signal;
            }
        }
    }

    /// <summary>The loop keeps its key and value, even if the body assigns to their variables.</summary>
    private Signal RunBody(Machine machine, Span<LuaValue> frame, in LuaValue key, in LuaValue value)
    {
        var held = machine.Hold(key.Reference);
        _ = machine.Hold(value.Reference);
        var signal = Run(body, machine, frame);
        machine.Release(held);
        return signal;
    }

    private void Set(Machine machine, Span<LuaValue> frame, int index, in LuaValue value)
    {
        if (index < variables.Length)
        {
            LocalDeclaration.Declare(machine, frame, variables[index].Slot, variables[index].IsCaptured, value);
        }
    }
}
