using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Search.Expressions;

/// <summary>Reads the expression of APPLY or FILTER, by the shunting-yard algorithm. So brackets may nest to any depth.</summary>
/// <remarks>The FILTER of an index decides stored state. So the grammar, the results and the steps of this folder are PERSISTED.</remarks>
internal sealed class ExpressionParser<TRow>(Scanner text, IBudget budget, Func<string, Func<TRow, Value>> property, Func<string, byte[]> parameter)
{
    private const string Case = "case";

    private static readonly string[] BinarySigns = ["||", "&&", "==", "!=", "<=", ">=", "<", ">", "+", "-", "*", "/", "%", "^"];

    private readonly StackMachine<TRow> _code = new(budget);
    private readonly Stack<Pending> _pending = new();

    // The length of the code behind the last NULL.
    private int _nullEnd;

    /// <summary>Redis's order, the weakest first. So <c>!a==b</c> is <c>!(a==b)</c>, and <c>-2^2</c> is 4.</summary>
    private enum Precedence
    {
        Bracket,
        Or,
        And,
        Not,
        Comparison,
        Sum,
        Product,
        Power,
        Sign,
    }

    /// <summary>It is the FILTER of an index, and has the <see cref="PortableFunctions"/>.</summary>
    public bool IsOfIndex { get; init; }

    private bool IsBehindNull => _nullEnd == _code.Length;

    public Func<TRow, Value> Read()
    {
        do
        {
            ReadOperand();
            while (text.Peek() == ')')
            {
                CloseBracket();
            }
        }
        while (TryReadOperator() || TryReadComma());

        EndOperators(Precedence.Or);
        if (_pending.Count > 0 || text.Peek() >= 0)
        {
            throw text.Error();
        }

        return _code.Run;
    }

    private static Precedence PrecedenceOf(string sign) => sign switch
    {
        "||" => Precedence.Or,
        "&&" => Precedence.And,
        "+" or "-" => Precedence.Sum,
        "*" or "/" or "%" => Precedence.Product,
        "^" => Precedence.Power,
        _ => Precedence.Comparison,
    };

    private static Func<TRow, Value> Constant(Value value) => _ => value;

    /// <summary>Reads signs, opening brackets and names of functions, and then one value.</summary>
    private void ReadOperand()
    {
        while (true)
        {
            text.CountOperand();
            if (text.Take("("))
            {
                _pending.Push(new Pending(Precedence.Bracket, ""));
            }
            else if (text.Take("!"))
            {
                _pending.Push(new Pending(Precedence.Not, "!"));
            }
            else if (text.Here is '-' or '+')
            {
                _code.AddValue(Constant(0));
                _pending.Push(new Pending(Precedence.Sign, text.Next(1).ToText()));
            }
            else if (text.Take("NULL"))
            {
                _code.AddValue(Constant(default));
                _nullEnd = _code.Length;
                return;
            }
            else if (TryReadValue() is { } value)
            {
                _code.AddValue(value);
                return;
            }
            else
            {
                OpenCall();
            }
        }
    }

    private Func<TRow, Value>? TryReadValue() => text.Here switch
    {
        '"' or '\'' => Constant(new Value(Escapes.RemoveBeforePunctuation(text.Quoted()))),
        '.' or (>= '0' and <= '9') => Constant(ReadNumber()),
        _ when text.Take("@") => property(text.Name()),
        _ when text.Take("$") => Constant(new Value(parameter(text.Name()))),
        _ when text.Take("inf") => Constant(double.PositiveInfinity),
        _ => null,
    };

    private double ReadNumber()
    {
        var rest = text.Rest;
        var length = 1;
        for (; length < rest.Length; length++)
        {
            var isSignOfExponent = "+-"u8.Contains(rest[length]) && "eE"u8.Contains(rest[length - 1]);
            if (!isSignOfExponent && !"0123456789.eE"u8.Contains(rest[length]))
            {
                break;
            }
        }

        if (!RespDouble.TryParse(text.Next(length), out var number))
        {
            throw text.Error();
        }

        return number;
    }

    private void OpenCall()
    {
        var name = text.Name();
        if (Ascii.IsValid(name))
        {
            name = name.ToLowerInvariant();
        }

        text.Expect("(");
        if (text.Take(")"))
        {
            throw Functions.Unknown(name, arguments: 0);
        }

        _pending.Push(new Pending(Precedence.Bracket, name));
    }

    private bool TryReadOperator()
    {
        if (Array.Find(BinarySigns, text.Take) is not { } sign)
        {
            return false;
        }

        // Only ^ groups from the right.
        var precedence = PrecedenceOf(sign);
        EndOperators(precedence == Precedence.Power ? Precedence.Sign : precedence);
        var pending = new Pending(precedence, sign) { FollowsNull = IsBehindNull };
        if (precedence is Precedence.Or or Precedence.And)
        {
            pending.Jump = _code.AddJump(precedence == Precedence.Or ? Opcode.JumpIfTrueOrPop : Opcode.JumpIfFalseOrPop);
        }

        _pending.Push(pending);
        return true;
    }

    private bool TryReadComma()
    {
        if (text.Peek() != ',')
        {
            return false;
        }

        var call = EndArgument();
        if (call.Name == Case && call.Arguments == 1)
        {
            call.Jump = _code.AddJump(Opcode.PopAndJumpIfFalse);
        }
        else if (call.Name == Case)
        {
            var toEnd = _code.AddJump(Opcode.Jump);
            _code.SetTarget(call.Jump);
            call.Jump = toEnd;
        }

        return true;
    }

    private void CloseBracket()
    {
        var call = EndArgument();
        _ = _pending.Pop();
        if (call.Name == Case && call.Arguments == 3)
        {
            _code.SetTarget(call.Jump);
        }
        else if (call.Name.Length > 0)
        {
            _code.AddCall(Functions.Named(call.Name, call.Arguments, budget, IsOfIndex), call.Arguments);
        }
        else if (call.Arguments > 1)
        {
            throw text.Error();
        }
    }

    /// <summary>Takes a comma or a closing bracket.</summary>
    /// <returns>The bracket that it belongs to.</returns>
    private Pending EndArgument()
    {
        EndOperators(Precedence.Or);
        if (!_pending.TryPeek(out var bracket))
        {
            throw text.Error();
        }

        text.At++;
        bracket.Arguments++;
        return bracket;
    }

    /// <summary>Adds the code of the pending operators that bind at least so strongly.</summary>
    private void EndOperators(Precedence weakest)
    {
        while (_pending.TryPeek(out var pending) && pending.Precedence >= weakest)
        {
            _ = _pending.Pop();
            switch (pending.Precedence)
            {
                case Precedence.Or or Precedence.And:
                    _code.SetTarget(pending.Jump);
                    _code.AddCall(static all => Functions.IsTrue(all[0]), arguments: 1);
                    break;
                case Precedence.Not:
                    _code.AddCall(static all => !Functions.IsTrue(all[0]), arguments: 1);
                    break;
                default:
                    _code.AddCall(OperatorOf(pending), arguments: 2);
                    break;
            }
        }
    }

    private Function OperatorOf(Pending pending) => pending.Precedence switch
    {
        Precedence.Power when IsOfIndex => PortableFunctions.Power,
        Precedence.Comparison when IsOfIndex && !pending.FollowsNull && !IsBehindNull => PortableFunctions.OfPresentValues(Operators.Of(pending.Name)),
        _ => Operators.Of(pending.Name),
    };

    /// <summary>An operator that waits for its right operand, or an open bracket.</summary>
    /// <param name="Name">The sign, or the function before the bracket. Empty for a plain bracket.</param>
    private sealed record Pending(Precedence Precedence, string Name)
    {
        /// <summary>Its left operand is the word NULL.</summary>
        public bool FollowsNull { get; init; }

        public int Arguments { get; set; }

        /// <summary>The instruction that skips the present operand of <c>||</c>, <c>&amp;&amp;</c> or <c>case</c>.</summary>
        public int Jump { get; set; }
    }
}
