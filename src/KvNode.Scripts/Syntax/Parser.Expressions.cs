using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Syntax;

// This part reads expressions.
internal sealed partial class Parser
{
    /// <summary>Operators with one operand bind more tightly than all others but <c>^</c>.</summary>
    private const int UnaryPriority = 8;

    /// <summary>An operator binds the tighter, the higher its numbers. A lower right one groups from the right.</summary>
    private static (int Left, int Right) PriorityOf(TokenKind kind) => kind switch
    {
        TokenKind.Or => (1, 1),
        TokenKind.And => (2, 2),
        TokenKind.Less or TokenKind.Greater or TokenKind.LessOrEqual or TokenKind.GreaterOrEqual or TokenKind.Equal
            or TokenKind.NotEqual => (3, 3),
        TokenKind.Concatenate => (5, 4),
        TokenKind.Plus or TokenKind.Minus => (6, 6),
        TokenKind.Star or TokenKind.Slash or TokenKind.Percent => (7, 7),
        TokenKind.Caret => (10, 9),
        _ => (0, 0),
    };

    private Expression ParseExpression() => ParseOperators(0);

    /// <summary>Reads operators that bind more tightly than <paramref name="limit"/>.</summary>
    private Expression ParseOperators(int limit)
    {
        Enter();
        var outside = _links;
        _links = 0;
        var left = ParseUnary();
        while (true)
        {
            var operation = _token.Kind;
            var (leftPriority, rightPriority) = PriorityOf(operation);
            if (leftPriority <= limit)
            {
                _links = Math.Max(_links, outside);
                Leave();
                return left;
            }

            _scope.Steps += operation == TokenKind.Caret ? PortableMath.Steps : 1;
            CountLevels(++_links);
            Advance();
            left = operation == TokenKind.Concatenate
                ? ParseConcatenation(left)
                : Combine(operation, left, ParseOperators(rightPriority));
        }
    }

    private Expression ParseUnary()
    {
        switch (_token.Kind)
        {
            case TokenKind.Not:
                Advance();
                return new Not(ParseOperators(UnaryPriority));
            case TokenKind.Minus:
                Advance();
                var operand = ParseOperators(UnaryPriority);
                return operand is Constant { Value: { IsNumber: true } value }
                    ? new Constant(-value.Number)
                    : new Negation(operand) { Line = _lastLine };
            case TokenKind.Hash:
                Advance();
                return new LengthOf(ParseOperators(UnaryPriority)) { Line = _lastLine };
            default:
                return ParseSimple();
        }
    }

    /// <summary>The first <c>..</c> has been read. All parts of the chain become one expression.</summary>
    private Concatenation ParseConcatenation(Expression first)
    {
        var slot = _scope.FreeSlot;
        var parts = new List<Expression> { first };
        do
        {
            Reserve(parts.Count);
            _scope.FreeSlot = slot + parts.Count;
            parts.Add(ParseOperators(PriorityOf(TokenKind.Concatenate).Left));
        }
        while (Skip(TokenKind.Concatenate));

        _scope.FreeSlot = slot;
        Reserve(parts.Count);
        return new Concatenation([.. parts], slot) { Line = _lastLine };
    }

    private Expression Combine(TokenKind operation, Expression left, Expression right) => operation switch
    {
        TokenKind.Or => new Or(left, right),
        TokenKind.And => new And(left, right),
        TokenKind.Equal => new Equality(left, right, wanted: true) { Line = _lastLine },
        TokenKind.NotEqual => new Equality(left, right, wanted: false) { Line = _lastLine },
        TokenKind.Less => new Less(left, right) { Line = _lastLine },
        TokenKind.LessOrEqual => new LessOrEqual(left, right) { Line = _lastLine },
        TokenKind.Greater => new Greater(left, right, orEqual: false) { Line = _lastLine },
        TokenKind.GreaterOrEqual => new Greater(left, right, orEqual: true) { Line = _lastLine },
        TokenKind.Plus => Calculate<Addition>(left, right),
        TokenKind.Minus => Calculate<Subtraction>(left, right),
        TokenKind.Star => Calculate<Multiplication>(left, right),
        TokenKind.Slash => Calculate<Division>(left, right),
        TokenKind.Percent => Calculate<Remainder>(left, right),
        _ => (Expression?)Power.Fold(left, right) ?? new Power(left, right) { Line = _lastLine },
    };

    private Expression Calculate<T>(Expression left, Expression right)
        where T : struct, ICalculation
    {
        if (right is not Constant { Value.IsNumber: true } constant)
        {
            return new Arithmetic<T>(left, right) { Line = _lastLine };
        }

        return left is Constant { Value.IsNumber: true } other
            ? new Constant(T.Calculate(other.Value.Number, constant.Value.Number))
            : new ArithmeticWithConstant<T>(left, constant) { Line = _lastLine };
    }

    private Expression ParseSimple()
    {
        var value = _token.Value;
        switch (_token.Kind)
        {
            case TokenKind.Number or TokenKind.String or TokenKind.Nil:
                Advance();
                return new Constant(value);
            case TokenKind.True or TokenKind.False:
                var truth = _token.Kind == TokenKind.True;
                Advance();
                return new Constant(truth);
            case TokenKind.VarArgs:
                if (!_scope.HasVarArgs)
                {
                    throw ErrorNear("cannot use '...' outside a vararg function");
                }

                Advance();
                _scope.UsesVarArgs = true;
                return new VarArgs();
            case TokenKind.OpenBrace:
                return ParseTable();
            case TokenKind.Function:
                Advance();
                return ParseFunction(hasSelf: false, _lastLine);
            default:
                return ParseSuffixed();
        }
    }

    /// <summary>A name or parentheses, followed by any number of fields, keys and calls.</summary>
    private Expression ParseSuffixed()
    {
        var expression = ParsePrimary();
        while (true)
        {
            switch (_token.Kind)
            {
                case TokenKind.Dot:
                    Advance();
                    expression = FieldOf(expression, ExpectName());
                    break;
                case TokenKind.OpenBracket:
                    Advance();
                    var key = ParseExpression();

                    // The key can lie anywhere in memory.
                    _scope.Steps += 2;
                    Expect(TokenKind.CloseBracket, "]");
                    expression = key is Constant { Value.Reference: LuaString name }
                        ? FieldOf(expression, name)
                        : new Element(expression, key) { Line = _lastLine };
                    break;
                case TokenKind.Colon:
                    Advance();
                    var method = ExpectName();
                    expression = ParseMethodCall(expression, method);
                    break;
                case TokenKind.OpenParenthesis or TokenKind.String or TokenKind.OpenBrace:
                    var line = _token.Line;
                    var arguments = ParseArguments(out var slot);
                    expression = new FunctionCall(expression, arguments, slot) { Line = line };
                    break;
                default:
                    return expression;
            }

            _scope.Steps++;
            CountLevels(++_links);
        }
    }

    private Expression ParsePrimary()
    {
        if (_token.Kind == TokenKind.Name)
        {
            return ResolveName(ExpectName());
        }

        var line = _token.Line;
        if (!Skip(TokenKind.OpenParenthesis))
        {
            throw ErrorNear("unexpected symbol");
        }

        var inner = ParseExpression();
        ExpectClosing(TokenKind.CloseParenthesis, ")", "(", line);
        return new Parenthesized(inner) { Line = line };
    }

    /// <summary>A function of a library is known now.</summary>
    private Expression FieldOf(Expression container, LuaString name)
    {
        if (container is Constant { Value.Reference: LuaTable { IsReadOnly: true } library } && !library[name].IsNil)
        {
            return new Constant(library[name]) { Name = new Symbol("field", name.ToString()), Line = _lastLine };
        }

        return new Field(container, name) { Line = _lastLine };
    }

    private MethodCall ParseMethodCall(Expression target, LuaString method)
    {
        // One slot more, for the object.
        var receiver = _scope.FreeSlot;
        Reserve(1);
        _scope.FreeSlot++;
        var line = _token.Line;
        var arguments = ParseArguments(out _);
        _scope.FreeSlot = receiver;
        return new MethodCall(target, method, arguments, receiver) { Line = line };
    }

    private Expression[] ParseArguments(out int slot)
    {
        slot = _scope.FreeSlot;
        Reserve(1);
        var value = _token.Value;
        switch (_token.Kind)
        {
            case TokenKind.String:
                Advance();
                return [new Constant(value)];
            case TokenKind.OpenBrace:
                return [ParseTable()];
            case TokenKind.OpenParenthesis when _token.Line != _lastLine:
                throw ErrorNear("ambiguous syntax (function call x new statement)");
            case not TokenKind.OpenParenthesis:
                throw ErrorNear("function arguments expected");
        }

        var line = _token.Line;
        Advance();
        var arguments = _token.Kind == TokenKind.CloseParenthesis ? [] : ParseList(out slot);
        ExpectClosing(TokenKind.CloseParenthesis, ")", "(", line);
        return arguments;
    }

    /// <summary>Expressions separated by commas. The frame has a slot for each, from <paramref name="slot"/> on.</summary>
    private Expression[] ParseList(out int slot)
    {
        slot = _scope.FreeSlot;
        var list = new List<Expression>();
        do
        {
            _scope.FreeSlot = slot + list.Count;
            Reserve(1);
            list.Add(ParseExpression());
        }
        while (Skip(TokenKind.Comma));

        _scope.FreeSlot = slot;
        return [.. list];
    }

    private TableConstructor ParseTable()
    {
        var line = _token.Line;
        Advance();
        var entries = new List<(Expression? Key, Expression Value)>();
        while (_token.Kind != TokenKind.CloseBrace)
        {
            entries.Add(ParseTableEntry());
            if (!Skip(TokenKind.Comma) && !Skip(TokenKind.Semicolon))
            {
                break;
            }
        }

        ExpectClosing(TokenKind.CloseBrace, "}", "{", line);
        return new TableConstructor([.. entries]) { Line = line };
    }

    private (Expression? Key, Expression Value) ParseTableEntry()
    {
        Expression? key = null;
        if (_token.Kind == TokenKind.Name && PeekKind() == TokenKind.Assign)
        {
            key = new Constant(ExpectName());
            Advance();
        }
        else if (Skip(TokenKind.OpenBracket))
        {
            key = ParseExpression();
            Expect(TokenKind.CloseBracket, "]");
            Expect(TokenKind.Assign, "=");
        }

        return (key, ParseExpression());
    }

    private FunctionExpression ParseFunction(bool hasSelf, int line)
    {
        _scope = new FunctionScope(_scope, _names, _nesting) { Line = line };
        var parameters = new List<LocalName>();
        if (hasSelf)
        {
            parameters.Add(Declare(_lexer.Intern("self"u8)));
        }

        ParseParameters(parameters);
        if (_scope.HasVarArgs)
        {
            _scope.ArgTable = Declare(_lexer.Intern("arg"u8));
        }

        var body = ParseBlock();
        ExpectClosing(TokenKind.EndWord, "end", "function", line);
        var scope = _scope;
        scope.CloseBlock(0);
        _scope = scope.Outer!;
        _scope.Steps++;
        _links = 0;
        return new FunctionExpression(Finish(scope, [.. parameters], body), scope.Captures) { Line = line };
    }

    private void ParseParameters(List<LocalName> parameters)
    {
        Expect(TokenKind.OpenParenthesis, "(");
        if (_token.Kind != TokenKind.CloseParenthesis)
        {
            do
            {
                if (Skip(TokenKind.VarArgs))
                {
                    _scope.HasVarArgs = true;
                    break;
                }

                parameters.Add(Declare(ExpectName()));
            }
            while (Skip(TokenKind.Comma));
        }

        Expect(TokenKind.CloseParenthesis, ")");
    }

    /// <summary>A local variable, one of an outer function, or a global.</summary>
    private Expression ResolveName(LuaString name)
    {
        var line = _lastLine;
        if (_names.Find(name) is not { } variable)
        {
            var globals = _scope.Outer is null ? _environment.MainGlobals : _environment.Globals;
            return ResolveGlobal(name.ToString(), globals[name], line);
        }

        variable.Owner.NoteUse(variable);
        if (ReferenceEquals(variable.Owner, _scope))
        {
            return variable.IsCaptured
                ? new CapturedLocal(variable.Slot, name.ToString()) { Line = line }
                : new Local(variable.Slot, name.ToString()) { Line = line };
        }

        _ = _captured.Add(variable.Number);
        var index = _scope.Capture(variable);
        return index < FunctionScope.UpvaluesMax
            ? new Upvalue(index, name.ToString()) { Line = line }
            : throw Error($"{FunctionName()} has more than {FunctionScope.UpvaluesMax} upvalues");
    }

    private Expression ResolveGlobal(string name, LuaValue value, int line)
    {
        RunGlobal.Kind? kind = name switch
        {
            "_G" when !value.IsNil => RunGlobal.Kind.Globals,
            "KEYS" when _environment.HasKeys => RunGlobal.Kind.Keys,
            "ARGV" when _environment.HasKeys => RunGlobal.Kind.Arguments,
            _ => null,
        };
        if (kind is { } known)
        {
            return new RunGlobal(known) { Line = line };
        }

        return value.IsNil
            ? new UnknownGlobal(name) { Line = line }
            : new Constant(value) { Name = new Symbol("global", name), Line = line };
    }
}
