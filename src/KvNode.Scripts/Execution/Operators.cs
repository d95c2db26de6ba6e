using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

/// <summary>The calculation of an operator on two numbers.</summary>
internal interface ICalculation
{
    static abstract LuaString Metamethod { get; }

    static abstract double Calculate(double left, double right);
}

internal readonly struct Addition : ICalculation
{
    public static LuaString Metamethod => Metamethods.Add;

    public static double Calculate(double left, double right) => left + right;
}

internal readonly struct Subtraction : ICalculation
{
    public static LuaString Metamethod => Metamethods.Subtract;

    public static double Calculate(double left, double right) => left - right;
}

internal readonly struct Multiplication : ICalculation
{
    public static LuaString Metamethod => Metamethods.Multiply;

    public static double Calculate(double left, double right) => left * right;
}

internal readonly struct Division : ICalculation
{
    public static LuaString Metamethod => Metamethods.Divide;

    public static double Calculate(double left, double right) => left / right;
}

internal readonly struct Remainder : ICalculation
{
    public static LuaString Metamethod => Metamethods.Modulo;

    // Lua 5.1 defines it so. The product must be rounded by itself: no fused multiplication.
    public static double Calculate(double left, double right) => left - (Math.Floor(left / right) * right);
}

/// <summary>An operator on two numbers; see <see cref="Arithmetic{T}"/>.</summary>
internal abstract class Arithmetic(Expression left, Expression right) : Expression
{
    protected Expression Left { get; } = left;

    protected Expression Right { get; } = right;

    public abstract LuaString Metamethod { get; }

    public abstract double Calculate(Machine machine, double left, double right);
}

/// <summary>One class for each operator, so that the calculation is part of its code.</summary>
internal sealed class Arithmetic<T>(Expression left, Expression right) : Arithmetic(left, right)
    where T : struct, ICalculation
{
    public override LuaString Metamethod => T.Metamethod;

    public override double Calculate(Machine machine, double left, double right) => T.Calculate(left, right);

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var x = Left.Evaluate(machine, frame);
        var y = Right.EvaluateBeside(x, machine, frame);
        return x.IsNumber && y.IsNumber
            ? T.Calculate(x.Number, y.Number)
            : machine.Calculate(this, x, y, new Operands(Left, Right, Line));
    }
}

/// <summary><c>x + 1</c>: the right side is a number of the source.</summary>
internal sealed class ArithmeticWithConstant<T>(Expression left, Constant right) : Arithmetic(left, right)
    where T : struct, ICalculation
{
    private readonly double _right = right.Value.Number;

    public override LuaString Metamethod => T.Metamethod;

    public override double Calculate(Machine machine, double left, double right) => T.Calculate(left, right);

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var x = Left.Evaluate(machine, frame);
        return x.IsNumber
            ? T.Calculate(x.Number, _right)
            : machine.Calculate(this, x, _right, new Operands(Left, Right, Line));
    }
}

/// <summary><c>x ^ y</c>: its result depends on <see cref="Machine.HasUnguardedMath"/>.</summary>
internal sealed class Power(Expression left, Expression right) : Arithmetic(left, right)
{
    public override LuaString Metamethod => Metamethods.Power;

    /// <summary>The power of two numbers of the source, if it is the same in every run; else null.</summary>
    public static Constant? Fold(Expression left, Expression right) =>
        left is Constant { Value: { IsNumber: true } x } && right is Constant { Value: { IsNumber: true } y }
            && PortableMath.PowUnguarded(x.Number, y.Number) is var power && power.Equals(PortableMath.Pow(x.Number, y.Number))
            ? new Constant(power)
            : null;

    public override double Calculate(Machine machine, double left, double right) =>
        machine.HasUnguardedMath ? PortableMath.PowUnguarded(left, right) : PortableMath.Pow(left, right);

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var x = Left.Evaluate(machine, frame);
        var y = Right.EvaluateBeside(x, machine, frame);
        return x.IsNumber && y.IsNumber
            ? Calculate(machine, x.Number, y.Number)
            : machine.Calculate(this, x, y, new Operands(Left, Right, Line));
    }
}

internal sealed class Negation(Expression operand) : Expression
{
    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var value = operand.Evaluate(machine, frame);
        return value.IsNumber ? -value.Number : machine.Negate(value, operand, Line);
    }
}

internal sealed class LengthOf(Expression operand) : Expression
{
    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var value = operand.Evaluate(machine, frame);
        return value.Reference switch
        {
            LuaTable table => table.GetLength(machine),
            LuaString text => text.Length,
            _ => throw machine.TypeError(Line, "get length of", value, operand),
        };
    }
}

/// <summary>An expression whose value is a truth.</summary>
internal abstract class Condition : Expression
{
    public sealed override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => Test(machine, frame);

    public abstract override bool Test(Machine machine, Span<LuaValue> frame);
}

internal sealed class Not(Expression operand) : Condition
{
    public override bool Test(Machine machine, Span<LuaValue> frame) => !operand.Test(machine, frame);
}

/// <summary><c>==</c>, or <c>~=</c> when <paramref name="wanted"/> is false.</summary>
internal sealed class Equality(Expression left, Expression right, bool wanted) : Condition
{
    public override bool Test(Machine machine, Span<LuaValue> frame)
    {
        var x = left.Evaluate(machine, frame);
        var y = right.EvaluateBeside(x, machine, frame);
        return (x.IsNumber ? y.IsNumber && x.Number == y.Number : machine.AreEqual(x, y, Line)) == wanted;
    }
}

internal sealed class Less(Expression left, Expression right) : Condition
{
    public override bool Test(Machine machine, Span<LuaValue> frame)
    {
        var x = left.Evaluate(machine, frame);
        var y = right.EvaluateBeside(x, machine, frame);
        return x.IsNumber && y.IsNumber ? x.Number < y.Number : machine.IsLess(x, y, Line);
    }
}

internal sealed class LessOrEqual(Expression left, Expression right) : Condition
{
    public override bool Test(Machine machine, Span<LuaValue> frame)
    {
        var x = left.Evaluate(machine, frame);
        var y = right.EvaluateBeside(x, machine, frame);
        return x.IsNumber && y.IsNumber ? x.Number <= y.Number : machine.IsLessOrEqual(x, y, Line);
    }
}

/// <summary><c>a &gt; b</c> and <c>a &gt;= b</c>: the left side is evaluated first and compared as the right one.</summary>
internal sealed class Greater(Expression left, Expression right, bool orEqual) : Condition
{
    public override bool Test(Machine machine, Span<LuaValue> frame)
    {
        var x = left.Evaluate(machine, frame);
        var y = right.EvaluateBeside(x, machine, frame);
        return orEqual ? machine.IsLessOrEqual(y, x, Line) : machine.IsLess(y, x, Line);
    }
}

internal sealed class And(Expression left, Expression right) : Expression
{
    public override Symbol? Symbol => right.Symbol;

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var value = left.Evaluate(machine, frame);
        return value.IsTruthy ? right.EvaluateBeside(value, machine, frame) : value;
    }

    public override bool Test(Machine machine, Span<LuaValue> frame) => left.Test(machine, frame) && right.Test(machine, frame);
}

internal sealed class Or(Expression left, Expression right) : Expression
{
    public override Symbol? Symbol => right.Symbol;

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var value = left.Evaluate(machine, frame);
        return value.IsTruthy ? value : right.Evaluate(machine, frame);
    }

    public override bool Test(Machine machine, Span<LuaValue> frame) => left.Test(machine, frame) || right.Test(machine, frame);
}

/// <summary><c>(f())</c>: one value only, and no name in error messages.</summary>
internal sealed class Parenthesized(Expression inner) : Expression
{
    public override Symbol? Symbol => inner.HasManyValues ? null : inner.Symbol;

    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame) => inner.Evaluate(machine, frame);
}

/// <summary><c>a .. b .. c</c>: one string is made of all parts at once.</summary>
internal sealed class Concatenation(Expression[] parts, int slot) : Expression
{
    public override LuaValue Evaluate(Machine machine, Span<LuaValue> frame)
    {
        var values = frame.Slice(slot, parts.Length);
        for (var i = 0; i < parts.Length; i++)
        {
            values[i] = parts[i].Evaluate(machine, frame);
        }

        var length = 0L;
        foreach (ref var value in values)
        {
            if (!machine.TryGetText(value, out var text))
            {
                return FoldFromRight(machine, values);
            }

            value = text;
            length += text.Length;
        }

        machine.AllocateString(length);
        var bytes = new byte[length];
        var rest = bytes.AsSpan();
        foreach (ref readonly var value in values)
        {
            var part = ((LuaString)value.Reference!).Bytes;
            part.CopyTo(rest);
            rest = rest[part.Length..];
        }

        return new LuaString(bytes);
    }

    private LuaValue FoldFromRight(Machine machine, Span<LuaValue> values)
    {
        var result = values[^1];
        for (var i = values.Length - 2; i >= 0; i--)
        {
            var right = i == values.Length - 2 ? parts[^1] : null;
            result = machine.Concatenate(values[i], result, new Operands(parts[i], right, Line));
        }

        return result;
    }
}
