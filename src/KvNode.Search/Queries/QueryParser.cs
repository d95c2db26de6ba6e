using System.Runtime.InteropServices;
using KvNode.Search.Expressions;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries;

/// <summary>Reads the operators of a query, without recursion. A null node has only stop words, and counts as not written.</summary>
/// <remarks><code>
/// query    expression ['=>' '[' KNN … ']' [attributes]]
/// operand  '-' operand | '~' operand | '(' expression ')' | '@' fields ':' operand | '*' | word | pattern | phrase, and then [attributes]
/// </code>
/// From dialect 2 on, <c>|</c> binds weaker than a blank. In dialect 1 it binds stronger than a blank and a field, a sign takes all up to the
/// next one, and a run of plain words is one operand.</remarks>
internal sealed class QueryParser(Query query, Scanner text)
{
    private readonly FieldParser _fields = new(query, text);
    private readonly TextParser _words = new(query, text);

    // The rules that have begun, and their operands so far.
    private readonly Stack<OpenRule> _open = new();
    private readonly List<QueryNode> _operands = [];
    private bool _hasRequiredWord;

    private enum Rule
    {
        Union,
        Intersection,
        Bracket,
        Negation,
        Optional,
        Field,

        // Only dialect 1 has these.
        UnionInField,
        IntersectionBehindSign,
    }

    private Rule WeakestRule => query.Dialect == 1 ? Rule.Intersection : Rule.Union;

    public Clause Read()
    {
        var filter = text.Peek() < 0 ? null : ReadExpression();
        var hasNearest = text.Take("=>");
        if (hasNearest)
        {
            query.Nearest = _fields.ReadNearest();
        }

        if (_words.Peek() >= 0)
        {
            throw text.Error();
        }

        if (filter is null)
        {
            // A filter such as @team:it must not open the whole index to KNN.
            return hasNearest && !_hasRequiredWord ? new Everything() : new Union([]);
        }

        return filter.ToClause(query.Proximity);
    }

    private QueryNode? ReadExpression()
    {
        Open(WeakestRule, query.TextFields);
        var node = ReadOperand();
        while (_open.TryPeek(out var open))
        {
            if (node is not null)
            {
                _operands.Add(node);
            }

            if (TryContinue(open.Rule))
            {
                OpenStrongerRule(open.Rule, open.Fields);
                node = ReadOperand();
            }
            else
            {
                node = Close(_open.Pop());
            }
        }

        return node;
    }

    private void Open(Rule rule, Field[] fields)
    {
        var onlyRanks = rule switch
        {
            Rule.Optional => true,
            Rule.Negation => false,
            _ => _open.TryPeek(out var outer) && outer.OnlyRanks,
        };
        _open.Push(new OpenRule(rule, fields, _operands.Count, onlyRanks));
        OpenStrongerRule(rule, fields);
    }

    /// <summary>Opens the rule that reads the next part of this one, unless that part is a single operand.</summary>
    private void OpenStrongerRule(Rule rule, Field[] fields)
    {
        Rule? stronger = (rule, query.Dialect) switch
        {
            (Rule.Bracket, _) => WeakestRule,
            (Rule.Union, > 1) => Rule.Intersection,
            (Rule.Intersection or Rule.IntersectionBehindSign, 1) => Rule.Union,
            (Rule.Negation or Rule.Optional, 1) => Rule.IntersectionBehindSign,
            (Rule.Field, 1) => Rule.UnionInField,
            _ => null,
        };
        if (stronger is not null)
        {
            Open(stronger.Value, fields);
        }
    }

    /// <summary>Whether a further part of the rule follows. It takes the <c>|</c> of a union.</summary>
    private bool TryContinue(Rule rule) => rule switch
    {
        Rule.Union => _words.Peek() == '|' && text.Take("|"),
        Rule.UnionInField => _words.Peek() == '|' && !text.IsAt("|", "@") && text.Take("|"),
        Rule.Intersection => _words.Peek() is not (-1 or '|' or ')' or '='),
        Rule.IntersectionBehindSign => _words.Peek() is not (-1 or '|' or ')' or '=' or '~' or '"') && !_words.IsAtNegation,
        _ => false,
    };

    private QueryNode? Close(OpenRule open)
    {
        var kind = open.Rule switch
        {
            Rule.Union or Rule.UnionInField => QueryOperator.Or,
            Rule.Negation => QueryOperator.Not,
            Rule.Optional => QueryOperator.Optional,
            _ => QueryOperator.And,
        };
        var node = QueryNode.Of(kind, CollectionsMarshal.AsSpan(_operands)[open.FirstOperand..]);
        CollectionsMarshal.SetCount(_operands, open.FirstOperand);
        if (open.Rule == Rule.Bracket)
        {
            _words.Expect(")");
        }

        if (open.Rule is Rule.Bracket or Rule.Negation or Rule.Optional or Rule.Field)
        {
            _fields.ReadAttributes(node);
        }

        return node;
    }

    private QueryNode? ReadOperand()
    {
        var node = ReadInnermost();
        _fields.ReadAttributes(node);
        return node;
    }

    /// <summary>Opens a rule for each sign, bracket and text field, and reads the operand behind them.</summary>
    private QueryNode? ReadInnermost()
    {
        while (true)
        {
            text.CountOperand();
            var fields = _open.Peek().Fields;
            switch (_words.Peek())
            {
                case '-' when _words.IsAtNegation:
                    text.At++;
                    Open(Rule.Negation, fields);
                    break;
                case '~':
                    text.At++;
                    Open(Rule.Optional, fields);
                    break;
                case '(':
                    text.At++;
                    Open(Rule.Bracket, fields);
                    break;
                case '@':
                    var named = _fields.ReadNames();
                    if (named is [{ Kind: not FieldKind.Text } field])
                    {
                        return new QueryNode(_fields.ReadCondition(field), hasWords: false);
                    }

                    OpenTextFields(named);
                    break;
                case '*' when fields == query.TextFields && !_words.IsAtSuffix():
                    text.At++;
                    return new QueryNode(new Everything(), hasWords: false);
                default:
                    _words.OnlyRanks = _open.Peek().OnlyRanks;
                    _hasRequiredWord |= !_words.OnlyRanks;
                    return text.Take("ismissing(") ? ReadMissing() : _words.Read(fields);
            }
        }
    }

    private void OpenTextFields(List<Field> fields)
    {
        text.Expect(":");
        if (text.Peek() is '{' or '[' || fields.Exists(static field => field.Kind != FieldKind.Text))
        {
            throw _fields.WrongKind();
        }

        Open(Rule.Field, [.. fields.Distinct()]);
    }

    private QueryNode ReadMissing()
    {
        var missing = _fields.ReadMissing();
        _words.Expect(")");
        return new QueryNode(missing, hasWords: false);
    }

    /// <param name="Fields">Its words are searched in these.</param>
    /// <param name="FirstOperand">A position in <see cref="_operands"/>.</param>
    private readonly record struct OpenRule(Rule Rule, Field[] Fields, int FirstOperand, bool OnlyRanks);
}
