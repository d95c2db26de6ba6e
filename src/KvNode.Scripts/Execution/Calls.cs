using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>A place in a script where a function is called. Error messages of library functions name it.</summary>
internal interface ICallSite
{
    int Line { get; }

    /// <summary>The function's name at this call.</summary>
    Symbol? Callee { get; }
}

/// <summary>An expression that calls a function.</summary>
/// <param name="arguments">The arguments.</param>
/// <param name="slot">The frame's first slot for the arguments.</param>
internal abstract class CallExpression(Expression[] arguments, int slot) : Expression, ICallSite
{
    public sealed override bool HasManyValues => true;

    public abstract Symbol? Callee { get; }

    protected Expression[] Arguments { get; } = arguments;

    protected int Slot { get; } = slot;

    /// <summary>Evaluates the function and its arguments. The machine holds them until the caller releases them.</summary>
    public abstract LuaValue Prepare(Machine machine, Span<LuaValue> frame, out ReadOnlySpan<LuaValue> arguments);

    public sealed override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var held = machine.Held;
        var result = Invoke(machine, Prepare(machine, frame, out var arguments), arguments);
        machine.Release(held);
        return result;
    }

    public sealed override LuaValue EvaluateAll(Machine machine, Span<LuaValue> frame) => Evaluate(machine, frame);

    public LuaValue Invoke(Machine machine, in LuaValue function, ReadOnlySpan<LuaValue> arguments)
    {
        machine.CountIfDue();
        var callee = function.Reference as LuaFunction ?? machine.FunctionOf(function, Line, this, ref arguments);
        machine.CallerLine = Line;
        machine.Site = this;
        return callee.Call(machine, arguments);
    }
}

/// <summary><c>f(x)</c></summary>
internal sealed class FunctionCall(Expression function, Expression[] arguments, int slot) : CallExpression(arguments, slot)
{
    public override Symbol? Callee => function.Symbol;

    public override LuaValue Prepare(Machine machine, Span<LuaValue> frame, out ReadOnlySpan<LuaValue> arguments)
    {
        var callee = function.Evaluate(machine, frame);
        _ = machine.Hold(callee.Reference);
        arguments = ExpressionList.EvaluateAll(Arguments, machine, frame, Slot);
        return callee;
    }
}

/// <summary><c>x:name(y)</c>: the arguments begin with the object itself.</summary>
internal sealed class MethodCall(Expression target, LuaString name, Expression[] arguments, int slot)
    : CallExpression([new Receiver(slot), .. arguments], slot)
{
    public override Symbol Callee => new(Symbol.Method, name.ToString());

    public override LuaValue Prepare(Machine machine, Span<LuaValue> frame, out ReadOnlySpan<LuaValue> arguments)
    {
        var receiver = target.Evaluate(machine, frame);
        var method = machine.Index(receiver, name, target, Line);
        frame[Slot] = receiver;
        _ = machine.Hold(method.Reference);
        arguments = ExpressionList.EvaluateAll(Arguments, machine, frame, Slot);
        return method;
    }

    /// <summary>The object, which has been evaluated already.</summary>
    private sealed class Receiver(int slot) : Expression
    {
        public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => frame[slot];
    }
}

/// <summary><c>function (x) ... end</c></summary>
/// <param name="prototype">The function.</param>
/// <param name="captures">The variables that it uses of the functions around it.</param>
internal sealed class FunctionExpression(Prototype prototype, Capture[] captures) : Expression
{
    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        machine.Allocate(Closure.BaseBytes + (8L * captures.Length));
        var cells = captures.Length == 0 ? [] : new Cell[captures.Length];
        for (var i = 0; i < captures.Length; i++)
        {
            var (isLocal, index) = captures[i];
            cells[i] = isLocal ? CapturedLocal.CellIn(frame, index) : Upvalue.Of(frame)[index];
        }

        return new LuaValue(new Closure(prototype, cells));
    }
}

/// <summary>A captured variable: a local one of the enclosing function, by its slot, or one that this has captured itself.</summary>
internal readonly record struct Capture(bool IsLocal, int Index);

/// <summary><c>{ a, b, name = c, [key] = d }</c></summary>
/// <param name="entries">In the order of the source. Entries without a key are the elements 1, 2 and so on.</param>
internal sealed class TableConstructor((Expression? Key, Expression Value)[] entries) : Expression
{
    private readonly int _elements = entries.Count(static entry => entry.Key is null);

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var list = _elements == 0 && entries.Length > 0
            ? LuaTable.WithKeys(machine, entries.Length)
            : LuaTable.WithArray(machine, _elements);
        var keyed = _elements == 0 || _elements == entries.Length ? list : LuaTable.WithKeys(machine, entries.Length - _elements);
        var held = machine.Hold(list);
        _ = machine.Hold(keyed);
        var count = 0;
        foreach (var (key, value) in entries)
        {
            if (key is not null)
            {
                var name = key.Evaluate(machine, frame);
                machine.SetIndex(keyed, name, value.EvaluateBeside(name, machine, frame), null, Line);
            }
            else if (++count < _elements || !value.HasManyValues || !ReferenceEquals(value, entries[^1].Value))
            {
                list.Array[count - 1] = value.Evaluate(machine, frame);
            }
            else
            {
                AddAll(machine, list, count - 1, value.EvaluateAll(machine, frame));
            }
        }

        machine.Release(held);
        return ReferenceEquals(keyed, list) ? list : Merge(machine, list, keyed);
    }

    /// <summary>An element wins over a key with the same number, wherever they stand.</summary>
    private static LuaTable Merge(Machine machine, LuaTable list, LuaTable keyed)
    {
        var position = 0;
        while (keyed.TryNext(machine, ref position, out var key, out var value))
        {
            if (!key.IsNumber || key.Number < 1 || key.Number > list.Array.Length)
            {
                list.Set(machine, key, value);
            }
        }

        return list;
    }

    /// <summary>The last element stands for all values of a call.</summary>
    private static void AddAll(Machine machine, LuaTable table, int before, in LuaValue first)
    {
        if (machine.ResultCount == 1)
        {
            table.Array[before] = first;
            return;
        }

        table.ResizeArray(machine, before + machine.ResultCount);
        machine.Results.AsSpan(0, machine.ResultCount).CopyTo(table.Array[before..]);
    }
}
