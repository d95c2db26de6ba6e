using System.Text;
using KvNode.Search.Schemas;

namespace KvNode.Search.Expressions;

/// <summary>The functions and operators in which an index's FILTER differs from a query's. They use neither libm nor a table of the runtime. PERSISTED.</summary>
internal static class PortableFunctions
{
    /// <returns>Null: the query's function serves both.</returns>
    public static Function? Find(string name, int arguments) => (name, arguments) switch
    {
        ("exp", 1) => Functions.OfNumber(PortableMath.Exp),
        ("log", 1) => Functions.OfNumber(PortableMath.Log),
        ("log2", 1) => Functions.OfNumber(Log2),
        ("lower", 1) => static all => TextFunctions.ChangeCase(all[0].AsText, static letter => new Rune(LowerCase.Of(letter.Value))),
        ("upper", 1) => static all => TextFunctions.ChangeCase(all[0].AsText, static letter => new Rune(LowerCase.CapitalOf(letter.Value))),
        _ => null,
    };

    public static Value Power(ReadOnlySpan<Value> both) => Operators.Compute(both, PortableMath.Pow);

    /// <summary>As in Redis, a missing field makes each comparison false, also <c>!=</c>.</summary>
    public static Function OfPresentValues(Function comparison) => both => both[0].IsNull || both[1].IsNull ? false : comparison(both);

    private static double Log2(double number) => double.IsPow2(number) ? Math.ILogB(number) : PortableMath.Log(number) / PortableMath.Log(2);
}
