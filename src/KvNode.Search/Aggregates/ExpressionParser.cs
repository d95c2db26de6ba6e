using KvNode.Protocol.Resp;
using KvNode.Search.Queries;

namespace KvNode.Search.Aggregates;

/// <summary>Reads the expression of APPLY or FILTER.</summary>
internal sealed class ExpressionParser(Query query, Scanner text, Func<string, Expression> property)
{
    // The weakest first.
    private static readonly string[][] Operators = [["||"], ["&&"], ["==", "!=", "<=", ">=", "<", ">"], ["+", "-"], ["*", "/", "%"], ["^"]];

    public Expression Read() => Read(level: 0) is var expression && text.Peek() < 0 ? expression : throw text.Error();

    private static Value Apply(string sign, Value left, Value right) => sign switch
    {
        "||" or "&&" => Functions.IsTrue(right),
        "==" => Compare(left, right) == 0,
        "!=" => Compare(left, right) != 0,
        "<=" => Compare(left, right) <= 0,
        ">=" => Compare(left, right) >= 0,
        "<" => Compare(left, right) < 0,
        ">" => Compare(left, right) > 0,
        _ when left.IsNull || right.IsNull => default(Value),
        "+" => Functions.NumberOf(left) + Functions.NumberOf(right),
        "-" => Functions.NumberOf(left) - Functions.NumberOf(right),
        "*" => Functions.NumberOf(left) * Functions.NumberOf(right),
        "/" => Functions.NumberOf(left) / Functions.NumberOf(right),
        "%" => Functions.NumberOf(left) % Functions.NumberOf(right),
        _ => Math.Pow(Functions.NumberOf(left), Functions.NumberOf(right)),
    };

    /// <summary>A text beside a number counts as one. Null: they have no order.</summary>
    private static int? Compare(Value left, Value right) => left.IsNull != right.IsNull ? null
        : left.Number is null && right.Number is null ? Value.Compare(left, right)
        : left.AsNumber is { } first && right.AsNumber is { } second ? first.CompareTo(second) : null;

    private Expression Read(int level)
    {
        if (level == Operators.Length)
        {
            return text.Nested(ReadOperand);
        }

        // A list and no tree, so that a long sum takes no stack.
        var (first, further) = (Read(level + 1), new List<(string Sign, Expression Operand)>());
        while (Array.Find(Operators[level], text.Take) is { } sign)
        {
            further.Add((sign, sign == "^" ? text.Nested(() => Read(level)) : Read(level + 1)));
        }

        return further.Count == 0 ? first : row =>
        {
            var value = first(row);
            foreach (var (sign, operand) in further)
            {
                query.Index.Budget.Spend(value.Bytes / 64);
                value = sign is "||" or "&&" && Functions.IsTrue(value) == (sign == "||") ? sign == "||" : Apply(sign, value, operand(row));
            }

            return value;
        };
    }

    private Expression ReadOperand()
    {
        switch (text.Peek())
        {
            case '@' when text.Take("@"):
                return property(text.Name());
            case '!' or '-' or '+':
                var sign = text.Next(1).ToText();
                var operand = text.Nested(ReadOperand);
                return row => sign == "!" ? !Functions.IsTrue(operand(row)) : Apply(sign, 0, operand(row));
            case '(':
                return ReadArguments() is [var inner] ? inner : throw text.Error();
            case '"' or '\'':
                return Constant(new Value(Scanner.Unescape(text.Quoted())));
            case '$' when text.Take("$"):
                return Constant(new Value(query.Parameter(text.Name())));
            case '.' or (>= '0' and <= '9'):
                return Constant(ReadNumber());
            default:
                return text.Take("NULL") ? Constant(default) : text.Take("inf") ? Constant(double.PositiveInfinity)
                    : Functions.Call(text.Name().ToLowerInvariant(), ReadArguments(), query.Index.Budget);
        }

        static Expression Constant(Value value) => _ => value;
    }

    private Expression[] ReadArguments()
    {
        var arguments = new List<Expression>();
        text.Expect("(");
        while (!text.Take(")"))
        {
            arguments.Add(arguments.Count == 0 || text.Take(",") ? Read(level: 0) : throw text.Error());
        }

        return [.. arguments];
    }

    private double ReadNumber()
    {
        var rest = text.Rest;
        var length = 0;
        while (length < rest.Length && ("0123456789.eE"u8.Contains(rest[length]) || ("+-"u8.Contains(rest[length]) && "eE"u8.Contains(rest[length - 1]))))
        {
            length++;
        }

        return RespDouble.TryParse(text.Next(length), out var number) ? number : throw text.Error();
    }
}
