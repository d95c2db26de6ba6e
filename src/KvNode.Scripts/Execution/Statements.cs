using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary><c>local x = value</c></summary>
internal sealed class LocalDeclaration(int slot, bool isCaptured, Expression? value) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        var initial = value is null ? default : value.Evaluate(machine, frame);
        Declare(machine, frame, slot, isCaptured, initial);
        return Signal.Next;
    }

    /// <summary>Each turn of a loop makes its variables anew, so a captured one gets a new cell.</summary>
    public static void Declare(Machine machine, Span<LuaValue> frame, int slot, bool isCaptured, in LuaValue value)
    {
        if (isCaptured)
        {
            machine.Allocate(Cell.Bytes);
            frame[slot] = new LuaValue(new Cell(value));
        }
        else
        {
            frame[slot] = value;
        }
    }
}

/// <summary><c>local a, b = f()</c></summary>
internal sealed class LocalDeclarations(Variable[] variables, Expression[] values, int slot) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        ExpressionList.EvaluateExactly(values, variables.Length, machine, frame, slot);
        for (var i = 0; i < variables.Length; i++)
        {
            LocalDeclaration.Declare(machine, frame, variables[i].Slot, variables[i].IsCaptured, frame[slot + i]);
        }

        return Signal.Next;
    }
}

/// <summary>The place of a local variable in its function's frame.</summary>
internal readonly record struct Variable(int Slot, bool IsCaptured);

/// <summary><c>local function f() end</c>: the function sees its own name.</summary>
internal sealed class LocalFunction(Variable variable, Expression function) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        LocalDeclaration.Declare(machine, frame, variable.Slot, variable.IsCaptured, default);
        var value = function.Evaluate(machine, frame);
        if (variable.IsCaptured)
        {
            CapturedLocal.CellIn(frame, variable.Slot).Value = value;
        }
        else
        {
            frame[variable.Slot] = value;
        }

        return Signal.Next;
    }
}

/// <summary><c>x = value</c></summary>
internal sealed class Assignment(IVariable target, Expression value) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        target.Assign(machine, frame, value.Evaluate(machine, frame));
        return Signal.Next;
    }
}

/// <summary><c>t[i] = value</c>: the table and the key are evaluated first.</summary>
internal sealed class ElementAssignment(Element target, Expression value) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        var container = target.Container.Evaluate(machine, frame);
        var held = machine.Hold(container.Reference);
        var key = target.Key.Evaluate(machine, frame);
        target.Assign(machine, container, key, value.EvaluateBeside(key, machine, frame));
        machine.Release(held);
        return Signal.Next;
    }
}

/// <summary><c>t.name = value</c></summary>
internal sealed class FieldAssignment(Field target, Expression value) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        var container = target.Container.Evaluate(machine, frame);
        target.Assign(machine, container, value.EvaluateBeside(container, machine, frame));
        return Signal.Next;
    }
}

/// <summary><c>a, t[i] = f()</c>: tables and keys are evaluated first, then the values.</summary>
/// <param name="targets">The left side.</param>
/// <param name="values">The right side.</param>
/// <param name="slot">The frame's first slot for two values of each target, followed by those of the right side.</param>
internal sealed class Assignments(Expression[] targets, Expression[] values, int slot) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        for (var i = 0; i < targets.Length; i++)
        {
            var at = slot + (2 * i);
            if (targets[i] is Element element)
            {
                frame[at] = element.Container.Evaluate(machine, frame);
                frame[at + 1] = element.Key.Evaluate(machine, frame);
            }
            else if (targets[i] is Field field)
            {
                frame[at] = field.Container.Evaluate(machine, frame);
            }
        }

        var first = slot + (2 * targets.Length);
        ExpressionList.EvaluateExactly(values, targets.Length, machine, frame, first);
        for (var i = targets.Length - 1; i >= 0; i--)
        {
            Assign(machine, frame, i, frame[first + i]);
        }

        return Signal.Next;
    }

    private void Assign(Machine machine, Span<LuaValue> frame, int index, in LuaValue value)
    {
        var at = slot + (2 * index);
        switch (targets[index])
        {
            case Element element:
                element.Assign(machine, frame[at], frame[at + 1], value);
                break;
            case Field field:
                field.Assign(machine, frame[at], value);
                break;
            default:
                ((IVariable)targets[index]).Assign(machine, frame, value);
                break;
        }
    }
}

internal sealed class CallStatement(CallExpression call) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        _ = call.Evaluate(machine, frame);
        return Signal.Next;
    }
}

internal sealed class Block(Statement[] body) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame) => Run(body, machine, frame);
}

/// <summary><c>if</c> with one condition</summary>
internal sealed class If(Expression condition, Statement[] body, Statement[] otherwise) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame) =>
        Run(condition.Test(machine, frame) ? body : otherwise, machine, frame);
}

/// <summary><c>if</c> with <c>elseif</c></summary>
internal sealed class IfChain((Expression Condition, Statement[] Body)[] branches, Statement[] otherwise) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        foreach (var (condition, body) in branches)
        {
            if (condition.Test(machine, frame))
            {
                return Run(body, machine, frame);
            }
        }

        return Run(otherwise, machine, frame);
    }
}

internal sealed class Break : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame) => Signal.Break;
}

/// <summary><c>return</c> with one plain value</summary>
internal sealed class ReturnValue(Expression value) : Statement
{
    public Expression Value { get; } = value;

    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        machine.Returned = Value.Evaluate(machine, frame);
        machine.ResultCount = 1;
        return Signal.Return;
    }
}

/// <summary><c>return f(x)</c>: a function of the script takes the place of the running one, so such calls may go on for ever.</summary>
internal sealed class ReturnCall(CallExpression call) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        var held = machine.Held;
        var function = call.Prepare(machine, frame, out var arguments);
        if (function.Reference is Closure closure)
        {
            machine.PrepareTailCall(closure, arguments);
            machine.Release(held);
            return Signal.TailCall;
        }

        machine.Returned = call.Invoke(machine, function, arguments);
        machine.Release(held);
        return Signal.Return;
    }
}

/// <summary><c>return</c> with any list of values</summary>
internal sealed class ReturnValues(Expression[] values, int slot) : Statement
{
    public override Signal Execute(Machine machine, Span<LuaValue> frame)
    {
        machine.Returned = machine.Return(ExpressionList.EvaluateAll(values, machine, frame, slot));
        return Signal.Return;
    }
}
