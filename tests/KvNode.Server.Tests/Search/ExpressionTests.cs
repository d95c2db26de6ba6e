using System.Text;
using System.Text.Json.Nodes;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>The operators and functions of APPLY and FILTER.</summary>
public sealed class ExpressionTests : IDisposable
{
    private const int OfNot = 3;
    private const int OfValue = 8;

    private static readonly (string Sign, int Precedence, Func<double, double, double> Apply)[] Binary =
    [
        ("||", 1, static (a, b) => Truth(a != 0 || b != 0)), ("&&", 2, static (a, b) => Truth(a != 0 && b != 0)),
        ("==", 4, static (a, b) => Truth(a == b)), ("!=", 4, static (a, b) => Truth(a != b)),
        ("<", 4, static (a, b) => Truth(a < b)), ("<=", 4, static (a, b) => Truth(a <= b)),
        (">", 4, static (a, b) => Truth(a > b)), (">=", 4, static (a, b) => Truth(a >= b)),
        ("+", 5, static (a, b) => a + b), ("-", 5, static (a, b) => a - b),
        ("*", 6, static (a, b) => a * b), ("/", 6, static (a, b) => a / b), ("%", 6, static (a, b) => a % b),
        ("^", 7, Math.Pow),
    ];

    private readonly SearchNode _node = new();

    public ExpressionTests() => _node.Run("FT.CREATE i SCHEMA n NUMERIC", "HSET a n 1", "HSET b n 2", "HSET c n 3.0");

    public void Dispose() => _node.Dispose();

    [Fact]
    public void NotTakesAWholeComparison() => Assert.Equal("[2 [n 1] [n 3]]", _node.Ask("FT.AGGREGATE i * FILTER !@n==2 DIALECT 2"));

    [Theory]
    [InlineData("-2^2 2^-1 2*3^2 1-2-3 !0&&0 !1-1 1+!0+1 --@n", "4 0.5 18 -4 0 1 1 3")]
    [InlineData("1||'x'+1 0&&'x'+1 case(1,2,'x'+1) case(0,'x'+1,2)", "1 0 2 2")]
    [InlineData("substr('hello',1,-2) substr('hello',1,-1) substr('hello',-2,9) strlen(substr('hello',1,-9))", "el ello lo 0")]
    [InlineData(@"'CORP\bob' 'a\\b' 'it\'s'", @"CORP\bob a\b it's")]
    [InlineData("contains('aaa','aa') 0/0<1 0/0>1 to_str(@n) format('%s',@n)", "2 0 0 3 3")]
    [InlineData("upper('münchen') lower('ÄЖ') strlen(upper(substr('ü',0,1)))", "MÜNCHEN äж 1")]
    [InlineData("timefmt(-1) year(-1) geodistance('0','0','1','0')", "1969-12-31T23:59:59Z nil 111226.3")]
    public void AnExpressionHasItsValue(string expressions, string values) => Assert.Equal(values.Split(' '), expressions.Split(' ').Select(ValueOf));

    [Fact]
    public void AWrongExpressionIsRefused() => Assert.All(
        ["", "()", "(1", "1)", "1,2", "(1,2)", "1+", "1 2", "1!", "abs(1,)", "abs 1", "case(1)", "case(1,2)", "case(1,2,3,4)"],
        expression => Assert.Matches("^-(Syntax error|ERR .* the function case)", ValueOf(expression)));

    [Theory]
    [InlineData("(", " || @n==7)", "1")]
    [InlineData("(@n>0 && ", ")", "1")]
    [InlineData("abs(1+", ")", "30003")]
    [InlineData("case(@n==0,0,", ")", "3")]
    [InlineData("!", "", "1")]
    [InlineData("1^", "", "1")]
    public void AnExpressionNestsToAnyDepth(string before, string behind, string value) =>
        Assert.Equal(value, ValueOf($"{Many(30_000, _ => before)}@n{Many(30_000, _ => behind)}"));

    [Fact]
    public void ATreeWithOnlyTheNeededBracketsKeepsItsValue() => Seeds.Run(nameof(ATreeWithOnlyTheNeededBracketsKeepsItsValue), random =>
    {
        for (var i = 0; i < 1000; i++)
        {
            var term = NextTerm(random, depth: 4);
            Assert.True(ValueOf($"({term.Text})=={term.Value:R}") == "1", $"{term}");
        }
    });

    private static double Truth(bool isTrue) => isTrue ? 1 : 0;

    private static Term NextTerm(Random random, int depth)
    {
        if (depth == 0)
        {
            var number = random.Next(-2, 4);
            return new Term(number == 3 ? "@n" : $"{number}", OfValue, number);
        }

        var left = NextTerm(random, depth - 1);
        var right = NextTerm(random, random.Next(depth));
        var (sign, precedence, apply) = Binary[random.Next(Binary.Length)];
        var term = random.Next(8) switch
        {
            0 => new Term($"!{left.Within(OfNot)}", OfNot, Truth(left.Value == 0)),
            1 => new Term($"case({left.Text},{right.Text},7)", OfValue, left.Value != 0 ? right.Value : 7),
            _ when sign == "^" => new Term($"{left.Within(precedence + 1)}^{right.Within(precedence)}", precedence, apply(left.Value, right.Value)),
            _ => new Term(left.Within(precedence) + sign + right.Within(precedence + 1), precedence, apply(left.Value, right.Value)),
        };
        return term.Value == 0 || double.IsNormal(term.Value) ? term : left;
    }

    private string ValueOf(string expression)
    {
        var reply = _node.Call("FT.AGGREGATE", "i", "@n>2", "APPLY", Wire.Text(Encoding.UTF8.GetBytes(expression)), "AS", "x", "DIALECT", "2");
        return Encoding.UTF8.GetString(Wire.Bytes(Show(reply is JsonArray ? reply[1]!.AsArray()[^1] : reply)));
    }

    private sealed record Term(string Text, int Precedence, double Value)
    {
        public string Within(int precedence) => Precedence < precedence ? $"({Text})" : Text;
    }
}
