namespace KvNode.Search.Expressions;

/// <summary>The comparisons and the arithmetic of expressions.</summary>
internal static class Operators
{
    public static Function Of(string sign) => sign switch
    {
        "==" => static both => Compare(both[0], both[1]) == 0,
        "!=" => static both => Compare(both[0], both[1]) != 0,
        "<=" => static both => Compare(both[0], both[1]) <= 0,
        ">=" => static both => Compare(both[0], both[1]) >= 0,
        "<" => static both => Compare(both[0], both[1]) < 0,
        ">" => static both => Compare(both[0], both[1]) > 0,
        "+" => static both => Compute(both, static (left, right) => left + right),
        "-" => static both => Compute(both, static (left, right) => left - right),
        "*" => static both => Compute(both, static (left, right) => left * right),
        "/" => static both => Compute(both, static (left, right) => left / right),
        "%" => static both => Compute(both, static (left, right) => left % right),
        _ => static both => Compute(both, Math.Pow),
    };

    public static Value Compute(ReadOnlySpan<Value> both, Func<double, double, double> operation)
    {
        if (both[0].IsNull || both[1].IsNull)
        {
            return default;
        }

        return operation(Functions.NumberOf(both[0]), Functions.NumberOf(both[1]));
    }

    /// <summary>A text beside a number counts as one. Null: they have no order.</summary>
    private static int? Compare(Value left, Value right)
    {
        if (left.IsNull != right.IsNull)
        {
            return null;
        }

        if (left.Number is null && right.Number is null)
        {
            return Value.Compare(left, right);
        }

        if (left.AsNumber is not { } first || right.AsNumber is not { } second || double.IsNaN(first) != double.IsNaN(second))
        {
            return null;
        }

        return first.CompareTo(second);
    }
}
