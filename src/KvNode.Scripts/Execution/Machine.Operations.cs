using KvNode.Scripts.Values;

namespace KvNode.Scripts.Execution;

// The rare cases of expressions: metatables, strings that are numbers, errors.
internal sealed partial class Machine
{
    /// <summary>Lua's bound on a chain of <c>__index</c> tables.</summary>
    private const int MetatableLinksMax = 100;
    private const int MetatableLinkSteps = 4;

    /// <param name="container">The indexed value.</param>
    /// <param name="key">The key.</param>
    /// <param name="source">The expression that gave the container, for the error message.</param>
    /// <param name="line">The line of the access.</param>
    public LuaValue Index(in LuaValue container, in LuaValue key, Expression? source, int line)
    {
        var current = container;
        for (var i = 0; i < MetatableLinksMax; i++)
        {
            Spend(MetatableLinkSteps);
            LuaValue handler;
            if (current.Reference is LuaTable table)
            {
                var value = table[key];
                if (!value.IsNil || table.Metatable is null)
                {
                    return value;
                }

                handler = table.Metatable[Metamethods.Index];
                if (handler.IsNil)
                {
                    return default;
                }
            }
            else
            {
                handler = current.Reference is LuaString ? _environment.StringMetatable[Metamethods.Index] : default;
                if (handler.IsNil)
                {
                    throw TypeError(line, "index", current, i == 0 ? source : null);
                }
            }

            if (handler.Reference is LuaFunction)
            {
                return CallBack(handler, [current, key], line);
            }

            current = handler;
        }

        throw Error(line, "loop in gettable");
    }

    public void SetIndex(in LuaValue container, in LuaValue key, in LuaValue value, Expression? source, int line)
    {
        var current = container;
        for (var i = 0; i < MetatableLinksMax; i++)
        {
            Spend(MetatableLinkSteps);
            if (current.Reference is not LuaTable table)
            {
                throw TypeError(line, "index", current, i == 0 ? source : null);
            }

            if (table.IsReadOnly)
            {
                throw Error(line, ReadOnlyProblem);
            }

            var handler = table.Metatable is { } metatable && table[key].IsNil ? metatable[Metamethods.NewIndex] : default;
            if (handler.IsNil)
            {
                CheckKey(key, line);
                table.Set(this, key, value);
                return;
            }

            if (handler.Reference is LuaFunction)
            {
                _ = CallBack(handler, [current, key, value], line);
                return;
            }

            current = handler;
        }

        throw Error(line, "loop in settable");
    }

    /// <summary>Arithmetic on values that are not both numbers.</summary>
    public LuaValue Calculate(Arithmetic operation, in LuaValue left, in LuaValue right, in Operands operands)
    {
        if (left.TryGetNumber(this, out var x) && right.TryGetNumber(this, out var y))
        {
            return operation.Calculate(this, x, y);
        }

        var handler = Metamethods.OfEither(left, right, operation.Metamethod);
        if (!handler.IsNil)
        {
            return CallBack(handler, [left, right], operands.Line);
        }

        var isLeftFine = left.TryGetNumber(this, out _);
        throw TypeError(
            operands.Line, "perform arithmetic on", isLeftFine ? right : left, isLeftFine ? operands.Right : operands.Left);
    }

    public LuaValue Negate(in LuaValue value, Expression source, int line)
    {
        if (value.TryGetNumber(this, out var number))
        {
            return -number;
        }

        var handler = Metamethods.Of(value, Metamethods.Negate);
        return handler.IsNil
            ? throw TypeError(line, "perform arithmetic on", value, source)
            : CallBack(handler, [value, value], line);
    }

    /// <summary>Equal as a script sees it: two tables may say so by a metamethod that they share.</summary>
    public bool AreEqual(in LuaValue left, in LuaValue right, int line)
    {
        if (LuaValue.RawEquals(left, right))
        {
            return true;
        }

        if (left.Reference is not LuaTable { Metatable: not null } || right.Reference is not LuaTable { Metatable: not null })
        {
            return false;
        }

        var handler = Metamethods.Of(left, Metamethods.Equal);
        return !handler.IsNil && LuaValue.RawEquals(handler, Metamethods.Of(right, Metamethods.Equal)) &&
            CallBack(handler, [left, right], line).IsTruthy;
    }

    public bool IsLess(in LuaValue left, in LuaValue right, int line)
    {
        if (left.IsNumber && right.IsNumber)
        {
            return left.Number < right.Number;
        }

        return left.Reference is LuaString text && right.Reference is LuaString other
            ? Compare(text, other) < 0
            : TryCompare(Metamethods.Less, left, right, line) ?? throw ComparisonError(left, right, line);
    }

    public bool IsLessOrEqual(in LuaValue left, in LuaValue right, int line)
    {
        if (left.IsNumber && right.IsNumber)
        {
            return left.Number <= right.Number;
        }

        if (left.Reference is LuaString text && right.Reference is LuaString other)
        {
            return Compare(text, other) <= 0;
        }

        // Lua 5.1 may answer "not greater" instead.
        return TryCompare(Metamethods.LessOrEqual, left, right, line) ??
            !(TryCompare(Metamethods.Less, right, left, line) ?? throw ComparisonError(left, right, line));
    }

    /// <summary>Two values next to each other in a chain of <c>..</c>, when one is neither text nor a number.</summary>
    public LuaValue Concatenate(in LuaValue left, in LuaValue right, in Operands operands)
    {
        if (TryGetText(left, out var text) && TryGetText(right, out var more))
        {
            AllocateString((long)text.Length + more.Length);
            return new LuaString([.. text.Bytes, .. more.Bytes]);
        }

        var handler = Metamethods.OfEither(left, right, Metamethods.Concatenate);
        if (!handler.IsNil)
        {
            return CallBack(handler, [left, right], operands.Line);
        }

        var isLeftFine = left.IsNumber || left.Reference is LuaString;
        throw TypeError(operands.Line, "concatenate", isLeftFine ? right : left, isLeftFine ? operands.Right : operands.Left);
    }

    /// <summary>Gets the text of a value that Lua takes for a string: a string or a number.</summary>
    public bool TryGetText(in LuaValue value, out LuaString text)
    {
        text = value.Reference as LuaString ?? (value.IsNumber ? NewString(value.Number) : LuaString.Empty);
        return value.IsNumber || value.Reference is LuaString;
    }

    /// <param name="value">A function, or a value with <c>__call</c>.</param>
    /// <param name="line">The line of the call.</param>
    /// <param name="site">Knows the function's name for the error message.</param>
    /// <param name="arguments">Its arguments. <c>__call</c> gets the value before them.</param>
    public LuaFunction FunctionOf(in LuaValue value, int line, ICallSite? site, ref ReadOnlySpan<LuaValue> arguments)
    {
        if (value.Reference is LuaFunction function)
        {
            return function;
        }

        if (Metamethods.Of(value, Metamethods.Call).Reference is LuaFunction handler)
        {
            Allocate((arguments.Length + 1) * 16L);
            arguments = (LuaValue[])[value, .. arguments];
            return handler;
        }

        var problem = site?.Callee is { } symbol
            ? $"attempt to call {symbol} (a {value.TypeName} value)"
            : $"attempt to call a {value.TypeName} value";
        throw Error(line, problem);
    }

    public void CheckKey(in LuaValue key, int line)
    {
        if (key.IsNil)
        {
            throw Error(line, "table index is nil");
        }

        if (key.IsNumber && double.IsNaN(key.Number))
        {
            throw Error(line, "table index is NaN");
        }
    }

    private int Compare(LuaString left, LuaString right)
    {
        Spend(Math.Min(left.Length, right.Length) >> 4);
        return left.Bytes.AsSpan().SequenceCompareTo(right.Bytes);
    }

    /// <summary>Null when the two values do not share such a metamethod.</summary>
    private bool? TryCompare(LuaString name, in LuaValue left, in LuaValue right, int line)
    {
        var handler = Metamethods.Of(left, name);
        return handler.IsNil || !LuaValue.RawEquals(handler, Metamethods.Of(right, name))
            ? null
            : CallBack(handler, [left, right], line).IsTruthy;
    }

    private LuaException ComparisonError(in LuaValue left, in LuaValue right, int line) =>
        Error(line, left.TypeName == right.TypeName
            ? $"attempt to compare two {left.TypeName} values"
            : $"attempt to compare {left.TypeName} with {right.TypeName}");
}

/// <summary>The expressions on both sides of an operator, for its error message.</summary>
internal readonly record struct Operands(Expression? Left, Expression? Right, int Line);
