using System.Runtime.CompilerServices;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>A variable that can stand on the left of an assignment.</summary>
internal interface IVariable
{
    void Assign(Machine machine, Span<LuaValue> frame, in LuaValue value);
}

internal sealed class Constant(LuaValue value) : Expression
{
    public LuaValue Value { get; } = value;

    /// <summary>Set where the source names a library's value.</summary>
    public override Symbol? Symbol => Name;

    public Symbol? Name { get; init; }

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => Value;
}

/// <summary>A local variable that no closure captures: it lies in the frame itself.</summary>
internal sealed class Local(int slot, string name) : Expression, IVariable
{
    public override Symbol Symbol => new("local", name);

    public int Slot { get; } = slot;

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => frame[Slot];

    public void Assign(Machine machine, Span<LuaValue> frame, in LuaValue value) => frame[Slot] = value;
}

/// <summary>A local variable that a closure captures.</summary>
internal sealed class CapturedLocal(int slot, string name) : Expression, IVariable
{
    public override Symbol Symbol => new("local", name);

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => CellIn(frame, slot).Value;

    public void Assign(Machine machine, Span<LuaValue> frame, in LuaValue value) => CellIn(frame, slot).Value = value;

    /// <summary>The parser has put a cell into this slot and nothing else.</summary>
    public static Cell CellIn(Span<LuaValue> frame, int slot) => Unsafe.As<Cell>(frame[slot].Reference!);
}

/// <summary>A variable of an enclosing function.</summary>
internal sealed class Upvalue(int index, string name) : Expression, IVariable
{
    public override Symbol Symbol => new("upvalue", name);

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => Of(frame)[index].Value;

    public void Assign(Machine machine, Span<LuaValue> frame, in LuaValue value) => Of(frame)[index].Value = value;

    /// <summary>A frame begins with its closure.</summary>
    public static Cell[] Of(Span<LuaValue> frame) => Unsafe.As<Closure>(frame[0].Reference!).Upvalues;
}

/// <summary>A global that each run has for itself.</summary>
internal sealed class RunGlobal(RunGlobal.Kind kind) : Expression
{
    public enum Kind
    {
        Keys,
        Arguments,
        Globals,
    }

    public override Symbol Symbol => new("global", kind switch { Kind.Keys => "KEYS", Kind.Arguments => "ARGV", _ => "_G" });

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => kind switch
    {
        Kind.Keys => machine.Keys,
        Kind.Arguments => machine.Argv,
        _ => machine.Globals,
    };
}

/// <summary>A global that does not exist. Nobody can make it: the global table is read-only.</summary>
internal sealed class UnknownGlobal(string name) : Expression, IVariable
{
    public override Symbol Symbol => new("global", name);

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => throw machine.Error(Line, Problem(name));

    public void Assign(Machine machine, Span<LuaValue> frame, in LuaValue value) =>
        throw machine.Error(Line, Machine.ReadOnlyProblem);

    public static string Problem(string name) => $"Script attempted to access nonexistent global variable '{name}'";
}

/// <summary><c>...</c></summary>
internal sealed class VarArgs : Expression
{
    public override bool HasManyValues => true;

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var values = Of(frame);
        return values.Length == 0 ? default : values[0];
    }

    public override LuaValue EvaluateAll(Machine machine, Span<LuaValue> frame) => machine.Return(Of(frame));

    private static LuaValue[] Of(Span<LuaValue> frame) => Unsafe.As<LuaValue[]>(frame[1].Reference!);
}

/// <summary><c>container[key]</c></summary>
internal sealed class Element(Expression target, Expression index) : Expression
{
    public override Symbol Symbol => new("field", "?");

    public Expression Container { get; } = target;

    public Expression Key { get; } = index;

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var container = Container.Evaluate(machine, frame);
        var key = Key is Local local ? frame[local.Slot] : Key.EvaluateBeside(container, machine, frame);
        if (container.Reference is LuaTable table)
        {
            var value = table[key];
            if (!value.IsNil || table.Metatable is null)
            {
                return value;
            }
        }

        return machine.Index(container, key, Container, Line);
    }

    public void Assign(Machine machine, in LuaValue container, in LuaValue key, in LuaValue value)
    {
        if (container.Reference is LuaTable { Metatable: null, IsReadOnly: false } table && !key.IsNil && !double.IsNaN(key.Number))
        {
            table.Set(machine, key, value);
        }
        else
        {
            machine.SetIndex(container, key, value, Container, Line);
        }
    }
}

/// <summary><c>container.name</c></summary>
internal sealed class Field(Expression target, LuaString key) : Expression
{
    public override Symbol Symbol => new("field", Name.ToString());

    public Expression Container { get; } = target;

    public LuaString Name { get; } = key;

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var container = Container.Evaluate(machine, frame);
        if (container.Reference is LuaTable table)
        {
            var value = table[Name];
            if (!value.IsNil || table.Metatable is null)
            {
                return value;
            }
        }

        return machine.Index(container, Name, Container, Line);
    }

    public void Assign(Machine machine, in LuaValue container, in LuaValue value)
    {
        if (container.Reference is LuaTable { Metatable: null, IsReadOnly: false } table)
        {
            table.Set(machine, Name, value);
        }
        else
        {
            machine.SetIndex(container, Name, value, Container, Line);
        }
    }
}
